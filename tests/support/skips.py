"""With `pytest --no-skips`, a test that would be skipped fails. Otherwise a missing program would pass for a proof."""

from __future__ import annotations

from collections.abc import Generator
from typing import Final, TypeVar

import pytest

DOES_NOT_APPLY: Final = "does not apply: "
"""Begins the reason of a skip that no installation can cure, such as a codec that a client lacks."""

Report = TypeVar("Report", pytest.TestReport, pytest.CollectReport)


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--no-skips", action="store_true", help="fail the tests that lack a program or a right")


def judged(report: Report, config: pytest.Config) -> Report:
    if report.skipped and not hasattr(report, "wasxfail") and config.getoption("no_skips"):
        path, line, reason = report.longrepr
        if not reason.removeprefix("Skipped: ").startswith(DOES_NOT_APPLY):
            report.outcome, report.longrepr = "failed", f"{reason} ({path}:{line}), which --no-skips forbids"
    return report


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    return judged((yield), item.config)


@pytest.hookimpl(wrapper=True)
def pytest_make_collect_report(
    collector: pytest.Collector,
) -> Generator[None, pytest.CollectReport, pytest.CollectReport]:
    return judged((yield), collector.config)
