"""Replicas lead in a drawn order, often alone, so that short logs meet the bucket again and again."""

from __future__ import annotations

import trio

from barnabas.client.admin import Admin
from tests.simulation.history.lineages import committed_records
from tests.simulation.scripted.script import until
from tests.simulation.scripted.tiers.disasters import PLACE, TIMEOUT, TOPIC
from tests.simulation.scripted.tiers.rivals import send, settled
from tests.simulation.world.disk import Loss

_TURNS = 8


async def lead_in_any_order(archive):
    """In each turn other brokers run. A reader must get the leader's lineage, from the log's start on."""
    cluster, rng = archive.cluster, archive.rng
    local = {"local.retention.bytes": rng.choice(["0", "0", "150"])}
    await archive.start()
    async with archive.watched():
        await archive.create(TOPIC, 3, {"min.insync.replicas": "1", "unclean.leader.election.enable": "true", **local})
        await send(archive, 2)
        for _ in range(_TURNS):
            await _run_only(archive, rng.sample(cluster.brokers, rng.choice([1, 1, 1, 2])))
            async with archive.troubled():
                await send(archive, rng.randint(0, 4))
            if rng.random() < 0.2:
                await _delete_some(archive)
            await trio.sleep(rng.choice([0.0, 0.6, 2.0]))
            if rng.random() < 0.5:
                await _read(archive)
        await _run_only(archive, cluster.brokers)
        await send(archive, 1)
        await settled(archive)
        await _read(archive)


async def _run_only(archive, wanted):
    cluster, rng = archive.cluster, archive.rng
    running = [node for node in cluster.brokers if node.wants_to_run]
    for node in running:
        if node not in wanted or rng.random() < 0.2:
            await (node.stop() if rng.random() < 0.5 else node.kill())
            if rng.random() < 0.3:
                node.lose_unsynced(rng, rng.choice(list(Loss)))
    cluster.trace.note("nemesis", f"now run {', '.join(map(str, wanted))}")
    for node in wanted:
        if not node.wants_to_run:
            if rng.random() < 0.1:
                cluster.trace.note("nemesis", f"{node} gets a new disk")
                node.replace_disks(*node.platters)
            node.start()

    def are_in_sync():
        is_ready = all(node.handle is not None and node.handle.ready() for node in wanted)
        found = archive.leader() if is_ready else None
        is_leading = found is not None and found[0].id == archive.state().leader and not found[1].awaits_bucket
        return is_leading and set(archive.state().isr) == {node.id for node in wanted}

    await until(are_in_sync, TIMEOUT, "the running brokers are not in sync")


async def _delete_some(archive):
    offset = archive.rng.randint(0, archive.leader()[1].high_watermark)
    archive.deletions.wanted[PLACE] = max(offset, archive.deletions.wanted.get(PLACE, 0))
    archive.cluster.trace.note("operator", f"deletes the records before {offset}")
    async with archive.cluster.client("client-0") as client:
        await Admin(client).delete_records({PLACE: offset})


async def _read(archive):
    await trio.sleep(1.0)  # the leader may still move its start to the head's
    log = archive.leader()[1].log
    records = committed_records(archive.invariants.lineages.of(log))
    if wanted := [each for each in records if each[0] >= log.log_start_offset]:
        await archive.expect(wanted)
