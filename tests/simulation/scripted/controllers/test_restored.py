"""Controllers that are restored from a backup: a few runs; `python -m tests.simulation restored` makes many."""

from __future__ import annotations

import pytest

from tests.simulation.fixed_seeds import seeds
from tests.simulation.scripted.controllers.restored import run_restored


@pytest.mark.parametrize("seed", seeds(1, 3, 4, 6, 7, 16, proof=[2, 9]))
def test_no_acknowledged_record_is_lost_with_the_controllers_memory(seed: int) -> None:
    run_restored(seed)


@pytest.mark.parametrize("seed", [2, 29])
def test_metadata_logs_that_begin_behind_snapshots(seed: int) -> None:
    run_restored(seed, snapshots=True)
