"""A node whose metadata folder is corrupt fetches it again, if a quorum lives without it."""

from __future__ import annotations

import random

import pytest
import trio

from barnabas.server.quorum.metadata_log import METADATA_FOLDER
from tests.simulation.fixed_seeds import seeds
from tests.simulation.scripted.controllers import corrupt_metadata
from tests.simulation.scripted.controllers.corrupt_metadata import (
    BOTH_ROLES,
    bad_block,
    check_identity,
    directory_id,
    heals,
    keeps_its_copy,
    quarantined,
    quorum_state,
    returns,
    root,
    run,
    segment,
    snapshots,
)
from tests.simulation.world.disk import Loss
from tests.support.small_snapshots import small_snapshots


@pytest.mark.parametrize("seed", seeds(1, proof=[2, 3, 4]))
def test_each_voter_rejoins_with_a_new_identity_and_all_its_records(seed):
    corrupt_metadata.each_in_turn(seed)


@pytest.mark.parametrize("damage", [quorum_state, bad_block])
@pytest.mark.parametrize("role", ["controller", "broker", "both"])
def test_any_node_recovers_from_any_damage(role, damage):
    async def script(stage):
        await heals(stage, stage.cluster.nodes[-1 if role == "broker" else 0], damage)

    run(script, 1, controllers=3, both_roles=role == "both", directories=2)


@pytest.mark.parametrize("place", [0, -1], ids=["controller", "broker"])
def test_a_trimmed_log_without_a_good_snapshot(place):
    async def script(stage):
        node = stage.cluster.nodes[place]
        for number in range(20):
            await stage.create(f"topic-{number}", [1])
        assert f"{0:020d}.log" not in root(node)[METADATA_FOLDER].names
        await node.stop()
        before = directory_id(node)
        snapshots(node)
        await returns(stage, node, before)

    trimming = {"metadata.log.max.record.bytes.between.snapshots": 500, "metadata.max.retention.bytes": 1}
    with small_snapshots():
        run(script, 1, trimming, controllers=3)


def test_a_broker_needs_no_setting_and_keeps_its_identity():
    async def script(stage):
        node = stage.cluster.brokers[0]
        before = directory_id(node)
        await heals(stage, node, quorum_state)
        assert directory_id(node) == before

    run(script, 1, {"barnabas.auto.rejoin": False})


def test_a_voter_waits_for_a_living_quorum():
    corrupt_metadata.without_a_quorum(1)


@pytest.mark.parametrize(
    ("voters", "rejoins", "words"),
    [(1, True, "no other controller"), (2, True, "no quorum"), (3, False, "auto.rejoin")],
)
def test_a_voter_that_cannot_rejoin_keeps_its_copy(voters, rejoins, words):
    async def script(stage):
        node = stage.cluster.controllers[0]
        await node.stop()
        segment(node)
        assert words in await keeps_its_copy(node)

    run(script, 1, {"barnabas.auto.rejoin": rejoins}, controllers=voters)


@pytest.mark.costly
@pytest.mark.parametrize("loss", [None, *Loss])
def test_a_crash_between_any_two_writes_is_safe(loss):
    """Each round lets the node make one more change, until it has begun the new log."""

    async def script(stage):
        node, is_through, changes = stage.cluster.brokers[0], False, 0
        while not is_through:
            await node.stop()
            before, kept = directory_id(node), quarantined(node)
            segment(node)
            node.start()
            node.die_after(changes)
            with trio.fail_after(60):
                await node.ended.wait()
            is_through = quarantined(node) != kept and METADATA_FOLDER in root(node)
            if loss is not None:
                node.lose_unsynced(random.Random(changes), loss)
            if quarantined(node) != kept:
                check_identity(node, before)
            await returns(stage, node, before)
            changes += 1

    run(script, 1, **BOTH_ROLES)
