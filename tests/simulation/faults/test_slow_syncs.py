"""A slow disk is not a dead node: nobody is replaced because syncs take seconds."""

from __future__ import annotations

from dataclasses import replace

import pytest

from tests.simulation.faults.slow_syncs import NAME
from tests.simulation.run import run_seed
from tests.simulation.scenario import Scenario


def slow(seed: int) -> Scenario:
    """Half of the time disks are slow, and nothing else is wrong. Few records are enough to keep the disks busy."""
    drawn = Scenario.drawn(seed, seconds=30.0, extras=()).with_only((NAME,))
    assert drawn.plan is not None
    load = replace(drawn.load, pause=5 * drawn.load.pause)
    return replace(drawn, load=load, plan=replace(drawn.plan, pause=6.0, length=8.0))


@pytest.mark.long
@pytest.mark.parametrize("seed", range(1, 3))
def test_slow_syncs_change_no_leader(seed: int) -> None:
    outcome = run_seed(seed, slow(seed))
    assert outcome.failure is None
    assert outcome.counts[NAME]
