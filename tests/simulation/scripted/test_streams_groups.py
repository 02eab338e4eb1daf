"""Streams groups keep their promises while threads, nodes and the network fail."""

from __future__ import annotations

import pytest

from tests.simulation.fixed_seeds import seeds
from tests.simulation.scripted.streams_groups import run_seed


@pytest.mark.costly
@pytest.mark.parametrize("seed", seeds(1, proof=range(2, 9)))
def test_no_task_runs_twice_and_the_group_settles(seed: int) -> None:
    run_seed(seed)
