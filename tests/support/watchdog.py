"""Ends a test that hangs, and prints the stack of each thread. Otherwise the run would wait for ever, without a word.

It uses an alarm, because that needs no thread, does not pass to forks, and works while a thread holds the GIL.
"""

from __future__ import annotations

import faulthandler
import os
import signal
import sys

import pytest


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--hung-after", type=int, default=0, help="end the process if one test takes so many seconds")


def pytest_configure(config: pytest.Config) -> None:
    if config.getoption("hung_after"):
        faulthandler.register(signal.SIGALRM, os.dup(sys.stderr.fileno()), chain=True)


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item: pytest.Item) -> None:
    signal.alarm(item.config.getoption("hung_after"))


@pytest.hookimpl(trylast=True)
def pytest_sessionfinish() -> None:
    """A worker that has ended its tests may wait long for the others."""
    signal.alarm(0)
