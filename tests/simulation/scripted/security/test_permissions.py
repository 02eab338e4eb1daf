"""Permissions come and go while nodes die, and users without them learn and change nothing."""

from __future__ import annotations

import pytest

from tests.simulation.fixed_seeds import seeds
from tests.simulation.scripted.security import intruder, permissions, twin_clusters

USERS = list(twin_clusters.USERS)


def test_permissions_count_as_long_as_they_are_there() -> None:
    permissions.run_seed(1)


def test_users_without_permissions_race_with_an_operator() -> None:
    intruder.run_seed(1)


@pytest.mark.costly
@pytest.mark.parametrize("seed", seeds(1, proof=[0, 2]), ids=USERS.__getitem__)
def test_clusters_that_differ_in_hidden_things_give_the_same_answers(seed: int) -> None:
    twin_clusters.run_seed(seed, USERS[seed], draws=2)
