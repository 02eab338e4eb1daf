"""Clusters in which nobody has set a replication factor or a minimum."""

from __future__ import annotations

from collections.abc import Awaitable, Callable

import trio

from barnabas.client.admin import Admin
from barnabas.client.admin_types import NewTopic
from barnabas.client.consumer import Consumer
from barnabas.client.errors import ClientError
from barnabas.client.producer import Producer
from tests.simulation.scripted.script import play, until
from tests.simulation.world.cluster import START_MS, Cluster, Node, Violation

TIMEOUT = 60.0
FEW_PARTITIONS = {"offsets.topic.num.partitions": 2, "transaction.state.log.num.partitions": 2}
_RECORDS = 20


def run(seed: int, script: Callable[[Cluster], Awaitable[None]], brokers: int = 3, **settings: object) -> None:
    given = FEW_PARTITIONS | {name.replace("_", "."): value for name, value in settings.items()}
    play(seed, script, controllers=1, brokers=brokers, settings=given)


async def start(*nodes: Node) -> None:
    for node in nodes:
        node.start()
    await until(lambda: all(each.handle and each.handle.ready() for each in nodes), TIMEOUT, "a node is not ready")


async def stop(cluster: Cluster, node: Node) -> None:
    await node.stop()
    await until(lambda: cluster.newest_image.cluster.broker(node.id).fenced, TIMEOUT, f"{node} is not fenced")


async def create(cluster: Cluster, *topics: NewTopic) -> None:
    async with cluster.client("client-0") as client:
        for outcome in (await Admin(client).create_topics(topics)).values():
            if isinstance(outcome, Exception):
                raise Violation(f"a topic cannot be created: {outcome}")


async def use_all(cluster: Cluster) -> None:
    """Creates `orders` by writing to it, and the topics of offsets and transactions."""
    async with cluster.client("client-0") as client, Producer(client, transactional_id="shop") as producer:
        async with producer.transaction():
            for number in range(_RECORDS):
                await producer.send("orders", b"%d" % number, timestamp=START_MS)
        await Admin(client).alter_group_offsets("billing", {("orders", 0): 7})


async def is_acknowledged(cluster: Cluster, topic: str) -> bool:
    try:
        async with cluster.client("client-0") as client, Producer(client, delivery_timeout=5) as producer:
            await producer.send(topic, b"x", timestamp=START_MS)
    except ClientError:
        return False
    return True


def partitions(cluster: Cluster) -> list:
    return [partition for topic in cluster.newest_image.topics for partition in topic]


async def _outlives_a_disk(cluster: Cluster, node: Node) -> None:
    def is_whole() -> bool:
        return all(len(each.isr) == len(each.replicas) for each in partitions(cluster))

    await trio.sleep(1)
    await until(is_whole, TIMEOUT, "the replicas are not in sync")
    await node.kill()
    node.replace_disks(*node.platters)
    await start(node)
    await until(is_whole, TIMEOUT, "one lost disk has taken a partition")
    async with cluster.client("client-0") as client:
        offsets = await Admin(client).group_offsets("billing")
        async with Consumer(client) as consumer:
            await consumer.assign({("orders", 0): 0}, stop_at_end=True)
            found = [record.value async for record in consumer]
    if found != [b"%d" % number for number in range(_RECORDS)] or not offsets:
        raise Violation(f"one lost disk has taken records or offsets: {len(found)} records, and {offsets}")


def lost_disk(seed: int) -> None:
    """Two brokers are down for a moment. The topics begin when one of them is back. Then the first loses its disk."""

    async def script(cluster: Cluster) -> None:
        await start(*cluster.nodes)
        first, second, third = cluster.brokers
        await stop(cluster, second)
        await stop(cluster, third)
        await create(cluster, NewTopic("orders"))
        await start(second)
        await use_all(cluster)
        await start(third)
        await _outlives_a_disk(cluster, first)

    run(seed, script)


def early_topics(seed: int) -> None:
    """A program begins when only the first broker has ever started. Later that broker loses its disk."""

    async def script(cluster: Cluster) -> None:
        first, second, third = cluster.brokers
        await start(*cluster.controllers, first)
        await use_all(cluster)
        await start(second, third)
        await _outlives_a_disk(cluster, first)
        if short := [each for each in partitions(cluster) if len(each.replicas) != 3]:
            raise Violation(f"a partition has too few replicas: {short[0]}")

    run(seed, script)


def only_copy(seed: int) -> None:
    """Two of three brokers are down."""

    async def script(cluster: Cluster) -> None:
        await start(*cluster.nodes)
        await create(cluster, NewTopic("orders"))
        await stop(cluster, cluster.brokers[2])
        if not await is_acknowledged(cluster, "orders"):
            raise Violation("one stopped broker stops the producers")
        await stop(cluster, cluster.brokers[1])
        if await is_acknowledged(cluster, "orders"):
            raise Violation("a record with only one of three copies is acknowledged")

    run(seed, script)
