"""Disks are lost, added, reordered and filled, and brokers are unregistered: see each script for what must hold."""

from __future__ import annotations

from dataclasses import replace

import pytest
import trio

from barnabas.operations.voters import remove_voter
from tests.simulation.run import run_seed
from tests.simulation.scenario import Scenario
from tests.simulation.scripted.disks.changes import blank, faults, full_targets, layouts, unregistered
from tests.simulation.scripted.disks.changes.stage import Stage, perform


@pytest.mark.parametrize("seed", range(4))
def test_a_partition_that_never_had_a_record_needs_no_operator(seed: int) -> None:
    blank.run(seed)


@pytest.mark.parametrize("seed", [1, 2])
def test_a_node_finds_its_metadata_log_or_names_its_place(seed: int) -> None:
    layouts.run(seed)


@pytest.mark.costly
@pytest.mark.parametrize(
    "script", ["between_disks", "new_replicas", "between_brokers", "by_the_balancer", "taken_back"]
)
def test_no_replica_takes_the_room_that_producers_need(script: str) -> None:
    getattr(full_targets, script)(1)


@pytest.mark.parametrize("seed", range(5))
def test_partitions_outlive_an_unregistered_broker(seed: int) -> None:
    unregistered.run(seed)


def test_a_voter_does_not_run_as_a_broker_only() -> None:
    async def script(stage: Stage) -> None:
        node = stage.cluster.brokers[2]
        await node.stop()
        node.configure({"process.roles": "broker", "listeners": f"PLAINTEXT://{node.host}:9092"})
        with trio.fail_after(30):
            assert (await node.start_again()).endswith("barnabas quorum remove 3")
            await remove_voter(stage.admin, 3, 10.0)
        node.is_controller = False
        node.start()
        await stage.until_ready()

    perform(1, script, controllers=3, both_roles=True)


@pytest.mark.costly
def test_an_operators_changes_break_nothing_under_load() -> None:
    drawn = Scenario.drawn(2, seconds=5.0, extras=()).with_only(tuple(faults.KINDS))
    assert drawn.plan is not None
    outcome = run_seed(2, replace(drawn, plan=replace(drawn.plan, pause=0.3, length=0.3)))
    assert outcome.failure is None
    assert all(outcome.counts[kind] for kind in faults.KINDS)
