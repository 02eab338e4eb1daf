"""Committed offsets last as long as their topic, and no longer."""

from __future__ import annotations

from unittest import mock

import trio

from barnabas.broker import expiry_clock
from barnabas.client.admin import Admin
from barnabas.client.admin_types import NewTopic
from tests.simulation.scripted.script import play, until
from tests.simulation.world.cluster import Cluster, Violation

_TIMEOUT = 60.0
_SETTINGS = {
    "offsets.topic.replication.factor": 1,
    "offsets.topic.num.partitions": 1,
    "offsets.retention.check.interval.ms": 1000,
}


async def _commit(cluster: Cluster) -> None:
    cluster.start()
    await until(cluster.is_ready, _TIMEOUT, "the cluster is not ready")
    async with cluster.client("client-0") as client:
        await Admin(client).create_topics([NewTopic("orders", 1, 1)])
        await Admin(client).alter_group_offsets("billing", {("orders", 0): 20})
    if not await _committed(cluster):
        raise Violation("the group could not commit")


async def _committed(cluster: Cluster) -> object:
    async with cluster.client("client-0") as client:
        return await Admin(client).group_offsets("billing")


def recreated_topic(seed: int) -> None:
    """A topic is deleted and created again while the group's coordinator is down."""

    async def script(cluster: Cluster) -> None:
        await _commit(cluster)
        leader = cluster.newest_image.topics.by_name("__consumer_offsets").partitions[0].leader
        (coordinator,) = [each for each in cluster.brokers if each.id == leader]
        await coordinator.stop()
        await until(lambda: cluster.newest_image.cluster.broker(leader).fenced, _TIMEOUT, "the broker is not fenced")
        async with cluster.client("client-0") as client:
            await Admin(client).delete_topics(["orders"])
            await Admin(client).create_topics([NewTopic("orders", 1, 1)])
        coordinator.start()
        await until(cluster.is_ready, _TIMEOUT, "the cluster is not ready again")
        if found := await _committed(cluster):
            raise Violation(f"a new topic has the offsets of a deleted one: {found}")

    play(seed, script, controllers=1, brokers=2, settings=_SETTINGS)


def idle_group(seed: int) -> None:
    """Nobody uses a group for eight days."""

    async def script(cluster: Cluster) -> None:
        await _commit(cluster)
        cluster.nodes[0].set_clock(8 * 86_400_000)
        await trio.sleep(5)
        if not await _committed(cluster):
            raise Violation("an idle group has lost its offsets")

    with mock.patch.object(expiry_clock, "_WAIT", 1.0):
        play(seed, script, controllers=1, brokers=1, both_roles=True, settings=_SETTINGS)
