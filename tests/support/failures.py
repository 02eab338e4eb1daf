"""Ends a run with the command that repeats each failed test. `.ci/run` gathers these lines."""

from __future__ import annotations

import os
import re
import shlex
import sys

import pytest

_VARIABLES = ("CI", "TEST_SEED", "EXAMPLES", "SOAK", "BARNABAS_PURE_PYTHON")
_XDIST_GROUP = re.compile(r"@\w+$")


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter, config: pytest.Config) -> None:
    command = [f"{name}={os.environ[name]}" for name in _VARIABLES if name in os.environ]
    command += [os.path.relpath(sys.executable, config.rootpath), "-m", "pytest"]
    command += [option for option in ("--no-skips", "--ask-kafka") if option in config.invocation_params.args]
    reports = [*terminalreporter.getreports("failed"), *terminalreporter.getreports("error")]
    for test in sorted({_XDIST_GROUP.sub("", report.nodeid) for report in reports}):
        terminalreporter.write_line(f"  again: {shlex.join([*command, test])}")
