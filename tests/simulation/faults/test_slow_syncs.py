"""A slow disk is not a dead node: nobody is replaced because syncs take seconds."""

from __future__ import annotations

from dataclasses import replace
from random import Random
from types import SimpleNamespace

import pytest

from tests.simulation.faults.schedule import Plan
from tests.simulation.faults.slow_syncs import NAME, slow_syncs
from tests.simulation.fixed_seeds import seeds
from tests.simulation.run import run_seed
from tests.simulation.scenario import Scenario
from tests.simulation.scripted.script import play, until
from tests.simulation.world.cluster import Violation


def slow(seed: int) -> Scenario:
    """Half of the time disks are slow, and nothing else is wrong. Few records are enough to keep the disks busy."""
    drawn = Scenario.drawn(seed, seconds=30.0, extras=()).with_only((NAME,))
    assert drawn.plan is not None
    load = replace(drawn.load, pause=5 * drawn.load.pause)
    return replace(drawn, load=load, plan=replace(drawn.plan, pause=6.0, length=8.0))


@pytest.mark.costly
@pytest.mark.parametrize("seed", seeds(1, proof=[2]))
def test_slow_syncs_change_no_leader(seed: int) -> None:
    outcome = run_seed(seed, slow(seed))
    assert outcome.failure is None
    assert outcome.counts[NAME]


def test_a_broker_that_is_fenced_meanwhile_is_noticed() -> None:
    async def script(cluster):
        cluster.start()
        await until(cluster.is_ready, 30.0, "the cluster is not ready")
        plan = Plan((NAME,), pause=1.0, length=1.0, synced=False)
        nemesis = SimpleNamespace(cluster=cluster, plan=plan, rng=Random(1), note=print, length=lambda: 60.0)
        await slow_syncs(nemesis)
        cluster.pauses.pause(cluster.brokers[0].host)
        try:
            with pytest.raises(Violation, match="brokers are fenced"):
                await slow_syncs(nemesis)
        finally:
            cluster.pauses.resume(cluster.brokers[0].host)

    play(1, script, controllers=1, brokers=1, settings={})
