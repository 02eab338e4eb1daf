"""Clocks are a year ahead for less than an hour, and nothing expires."""

from __future__ import annotations

from collections.abc import Sequence

import trio

from barnabas.client.admin import Admin
from barnabas.client.admin_types import NewTopic
from barnabas.client.producer import Producer
from tests.simulation.scripted.script import play, until
from tests.simulation.world.anatomy import parts_of, replicas_of
from tests.simulation.world.cluster import START_MS, Cluster, Node, Violation

SETTINGS = {
    "log.retention.check.interval.ms": 1000,
    "log.cleaner.backoff.ms": 1000,
    "offsets.retention.minutes": 10_080,
    "offsets.retention.check.interval.ms": 1000,
    "transaction.remove.expired.transaction.cleanup.interval.ms": 1000,
}
"""With these, everything that expires is looked at within `SECONDS`, except for producers."""
SECONDS = 5.0
YEAR_MS = 365 * 86_400_000
_TIMEOUT = 60.0


async def clocks_a_year_ahead(cluster: Cluster, nodes: Sequence[Node], *, boots: int = 1) -> None:
    """The nodes boot so often with the wrong clock; with 0 it jumps while they run. Then it comes right."""
    for _ in range(max(boots, 1)):
        for node in nodes:
            if boots:
                await node.kill()
                node.start()
            node.set_clock(YEAR_MS)
        await until(cluster.is_ready, _TIMEOUT, "the cluster is not ready with a wrong clock")
        await trio.sleep(SECONDS)
    for node in nodes:
        node.set_clock(0)
        if node.is_broker and parts_of(node).expiry.is_waiting():
            raise Violation(f"retention on {node} waits though the clock is right")


async def _fill(cluster: Cluster) -> None:
    tiered = {"remote.storage.enable": "true", "segment.ms": "1000"}
    compacted = {"cleanup.policy": "compact", "min.compaction.lag.ms": "86400000"}
    topics = [NewTopic("plain", 1, 1), NewTopic("tiered", 1, 1, tiered), NewTopic("compacted", 1, 1, compacted)]
    async with cluster.client("client-0") as client:
        await Admin(client).create_topics(topics)
        await Admin(client).alter_group_offsets("g", {("plain", 0): 1})
        async with Producer(client, transactional_id="x") as producer, producer.transaction():
            for topic in topics * 2:
                await producer.send(topic.name, b"v", key=b"k", timestamp=START_MS)
    await trio.sleep(SECONDS)
    replicas_of(cluster.brokers[0]).logs.get("compacted", 0).roll(START_MS)


async def expired(cluster: Cluster) -> set[str]:
    logs = replicas_of(cluster.brokers[0]).logs
    async with cluster.client("client-0") as client:
        gone = {
            "records": logs.get("plain", 0).log_start_offset,
            "tiered records": logs.get("tiered", 0).log_start_offset,
            "older values": logs.cleaned_offset(logs.get("compacted", 0)),
            "offsets": not await Admin(client).group_offsets("g"),
            "transactional ids": not await Admin(client).list_transactions(),
        }
    return {what for what, is_gone in gone.items() if is_gone}


def on_one_node(seed: int, story) -> None:
    async def script(cluster: Cluster) -> None:
        cluster.start()
        await until(cluster.is_ready, _TIMEOUT, "the cluster is not ready")
        await _fill(cluster)
        await story(cluster)

    settings = {
        **SETTINGS,
        "offsets.topic.replication.factor": 1,
        "offsets.topic.num.partitions": 1,
        "transaction.state.log.replication.factor": 1,
        "transaction.state.log.num.partitions": 1,
        "transaction.state.log.min.isr": 1,
        "remote.log.storage.system.enable": True,
        "barnabas.remote.storage.url": "s3://bucket",
        "remote.log.manager.task.interval.ms": 1000,
    }
    play(seed, script, controllers=1, brokers=1, both_roles=True, settings=settings)


def run(seed: int) -> None:
    async def story(cluster: Cluster) -> None:
        for boots in (0, 2):
            await clocks_a_year_ahead(cluster, cluster.nodes, boots=boots)
            if gone := await expired(cluster):
                raise Violation(f"a wrong clock has deleted {sorted(gone)}")

    on_one_node(seed, story)
