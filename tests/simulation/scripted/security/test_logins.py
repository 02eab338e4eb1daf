"""Logins end and are renewed, and delegation tokens count as long as they should, while nodes die."""

from __future__ import annotations

from tests.simulation.scripted.security import logins


def test_nobody_is_turned_away() -> None:
    logins.run_seed(1)
