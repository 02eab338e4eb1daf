"""Options of the whole test suite."""

from __future__ import annotations

import gc
import os
from collections.abc import Generator

import pytest
from hypothesis import HealthCheck, settings

from barnabas.runtime.settings.provided_values import forget_provided

pytest_plugins = [
    "tests.support.tiers",
    "tests.support.costs",
    "tests.support.failures",
    "tests.support.isolation",
    "tests.support.sample",
    "tests.support.skips",
    "tests.support.watchdog",
    "tests.support.connect.postgres_server",
]

# Examples have no deadline, because machines differ in speed.
# Under CI every run draws the same ones, so that a second run cannot hide a failure.
settings.register_profile(
    "any machine",
    deadline=None,
    derandomize=bool(os.environ.get("CI")),
    max_examples=int(os.environ.get("EXAMPLES", "100")),
    suppress_health_check=[HealthCheck.too_slow],
)
settings.load_profile("any machine")


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption(
        "--rewrite", action="store_true", help="write expected outputs and recordings anew; review the diff"
    )
    parser.addoption(
        "--ask-kafka", action="store_true", help="compare with Apache Kafka itself, not with its recordings"
    )


def pytest_runtest_setup() -> None:
    forget_provided()  # otherwise one test's passwords would vanish from the messages of the next


@pytest.hookimpl(trylast=True)
def pytest_runtest_teardown(item: pytest.Item, nextitem: pytest.Item | None) -> None:
    """End the session's fixtures when a worker goes from tests/cluster to tests/unit, or between other such folders.

    Shared clusters run in threads of this process. They would call what a later test patches, and log what it captures.
    """
    if nextitem is not None and item.nodeid.split("/")[:2] != nextitem.nodeid.split("/")[:2]:
        item.session._setupstate.teardown_exact(None)  # pytest has no public way


def pytest_xdist_auto_num_workers(config: pytest.Config) -> int:
    """Unit tests keep a core busy, but clusters mostly wait. Each worker collects all tests, so not many more."""
    return (os.cpu_count() or 1) + (0 if config.getoption("tier") == "quick" else 2)


@pytest.hookimpl(wrapper=True)
def pytest_collection() -> Generator[None, object, object]:
    """Hide the collected tests from the garbage collector. Scanning them would take a third of the time."""
    gc.disable()
    try:
        return (yield)
    finally:
        gc.freeze()
        gc.set_threshold(50_000)
        gc.enable()
