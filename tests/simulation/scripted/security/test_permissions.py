"""Permissions come and go while nodes die, and users without them learn and change nothing."""

from __future__ import annotations

import pytest

from tests.simulation.scripted.security import intruder, permissions, twin_clusters


def test_permissions_count_as_long_as_they_are_there() -> None:
    permissions.run_seed(1)


def test_users_without_permissions_race_with_an_operator() -> None:
    intruder.run_seed(1)


@pytest.mark.long
@pytest.mark.parametrize(("seed", "user"), list(enumerate(twin_clusters.USERS)))
def test_clusters_that_differ_in_hidden_things_give_the_same_answers(seed: int, user: str) -> None:
    twin_clusters.run_seed(seed, user, draws=2)
