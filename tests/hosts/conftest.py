"""Tests on hosts of their own clean up and print their figures, also when they fail or are ended early."""

from __future__ import annotations

import signal

import pytest

from tests.support.hosts.tables import Tables


def pytest_configure() -> None:
    """SIGTERM ends the tests as Ctrl-C does, so that no node and no network namespace is left."""
    signal.signal(signal.SIGTERM, lambda *_: pytest.exit("terminated", 128 + signal.SIGTERM))


_TABLES = pytest.StashKey[Tables]()


@pytest.fixture(scope="session")
def tables(pytestconfig: pytest.Config) -> Tables:
    return pytestconfig.stash.setdefault(_TABLES, Tables())


def pytest_unconfigure(config: pytest.Config) -> None:
    for line in config.stash.get(_TABLES, Tables()).markdown():
        print(line)
