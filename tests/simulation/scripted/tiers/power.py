"""Runs in which machines lose their power while brokers rely on the bucket."""

from __future__ import annotations

from copy import deepcopy
from functools import partial

import trio

from barnabas.client.admin import Admin
from barnabas.storage.log.recovery import open_log
from tests.simulation.scripted.script import until
from tests.simulation.scripted.tiers.disasters import TIMEOUT, TOPIC
from tests.simulation.scripted.tiers.rivals import send, settled
from tests.simulation.world.anatomy import replicas_of
from tests.simulation.world.cluster import Violation
from tests.simulation.world.disk import Loss, Platter, SimulatedDisk

_SNAPSHOTS = {"metadata.log.max.record.bytes.between.snapshots": "1", "metadata.max.retention.bytes": "0"}


async def cut_power_at_every_change(archive):
    """Replicas delete segments, and one skips to the tail. Their disks must survive a power cut at any time."""
    cluster, failures = archive.cluster, []
    await archive.start()
    async with archive.watched():
        await archive.create(TOPIC, 2, {"min.insync.replicas": "1"})
        for wiped in (False, True):
            await send(archive, 1)
            await archive.restart_leader()
            await until(lambda: len(archive.state().isr) == 2, TIMEOUT, "the old leader does not catch up")
            if wiped:
                await archive.uploaded()
            await archive.restart_follower(wiped=wiped)
            for node in cluster.brokers:
                node.before_each_change(partial(_try_power_cut, archive, node, failures))
            cluster.weather.slow_syncs = {
                node.host: 2.0 for node in cluster.brokers if node.id != archive.state().leader
            }
            for records in (2, 1):
                await send(archive, records)
                await settled(archive)
            await until(lambda: len(archive.state().isr) == 2, TIMEOUT, "the follower does not catch up")
            cluster.weather.clear_up()
            for node in cluster.brokers:
                node.before_each_change(None)
            if failures:
                raise failures[0]
    if not archive.invariants.counts["tiers: replicas that skipped remote records"]:
        raise Violation("the new replica has copied remote records")


def _try_power_cut(archive, node, failures, platter):
    """Open the node's log on a copy of its disk that has lost its power."""
    logs = [] if node.handle is None else [each.log for each in replicas_of(node) if each.topic == TOPIC]
    for log in logs:
        copy = Platter(archive.rng)
        copy.root, copy.journal = deepcopy((platter.root, platter.journal))
        copy.crash(archive.rng, archive.rng.choice(list(Loss)))
        found = open_log(SimulatedDisk(copy, "/copy"), log.directory, TOPIC, 0, log.config, clean=False)
        name = f"after a power cut, {node}"
        try:
            if found.log_start_offset:
                raise Violation(f"{name} starts at {found.log_start_offset}, and nothing was deleted")
            if found.has_remote_part:
                archive.invariants.check_remote_state(name, found)
        except Violation as violation:
            failures.append(violation)


async def delete_topic_in_the_dark(archive):
    """A topic is deleted while the bucket is down. The brokers lose their power, and a snapshot hides the deletion."""
    cluster = archive.cluster
    for node in cluster.nodes:
        node.configure(_SNAPSHOTS)
    await archive.start()
    async with archive.watched():
        await archive.create(TOPIC, 2)
        await send(archive, 3)
        await archive.uploaded()
        cluster.store.moods[""] = "down"
        async with cluster.client("client-0") as client:
            await Admin(client).delete_topics([TOPIC])
        await trio.sleep(2.0)
        for node in cluster.brokers:
            await node.kill()
            node.lose_unsynced(archive.rng, Loss.ANY)
        cluster.store.moods.clear()
        for node in cluster.brokers:
            node.start()
        await until(cluster.is_ready, TIMEOUT, "the brokers are not back")
        await settled(archive)
