"""A leader is cut off from its cluster, but not from a consumer that starts beyond the end of its log."""

from __future__ import annotations

import trio

from barnabas.client.admin_types import NewTopic
from barnabas.client.consumer import Consumer
from barnabas.client.producer import Producer
from tests.simulation.scripted.controllers.default_replicas import TIMEOUT, create, start
from tests.simulation.scripted.script import play, until
from tests.simulation.world.cluster import START_MS, Cluster, Violation


async def _write(cluster: Cluster, count: int) -> None:
    async with cluster.client("client-0") as client, Producer(client) as producer:
        for _ in range(count):
            await producer.send("orders", b"x", timestamp=START_MS)


def run(seed: int) -> None:
    async def script(cluster: Cluster) -> None:
        await start(*cluster.nodes)
        await create(cluster, NewTopic("orders", assignments=[[1, 2, 3]]))
        await _write(cluster, 5)
        old = cluster.brokers[0]
        others = [each.host for each in cluster.nodes if each is not old]
        routes = cluster.routes([old.host, "client-1"], [*others, "client-0"])
        for route in routes:
            route.cut()
        await until(lambda: cluster.newest_image.cluster.broker(old.id).fenced, TIMEOUT, "the leader is not fenced")
        await _write(cluster, 5)

        async def heal() -> None:
            await trio.sleep(20)
            for route in routes:
                route.heal()

        cluster.nursery.start_soon(heal)
        async with cluster.client("client-1") as client, Consumer(client, auto_offset_reset="earliest") as consumer:
            await consumer.assign({("orders", 0): 8})
            if (first := (await anext(consumer)).offset) != 8:
                raise Violation(f"a consumer at offset 8 has gone back to {first}")

    play(seed, script, controllers=1, brokers=3, settings={})
