"""One broker and a few clients' hosts, for simulations in which several members need a real group coordinator."""

from __future__ import annotations

import random
from collections.abc import Awaitable, Callable

import trio

from tests.simulation.trace import Trace
from tests.simulation.world import scheduler
from tests.simulation.world.cluster import Cluster

HOSTS = ("client-0", "client-1", "client-2")
"""These meet faults. There is one more, for whoever watches."""
WATCHER = "client-3"
_START_SECONDS = 5.0
_SETTINGS = {
    "http.listener": "none",
    "offsets.topic.replication.factor": 1,
    "offsets.topic.num.partitions": 1,
    "transaction.state.log.replication.factor": 1,
    "transaction.state.log.min.isr": 1,
    "transaction.state.log.num.partitions": 1,
    "group.initial.rebalance.delay.ms": 0,
    "group.min.session.timeout.ms": 1000,
    "group.consumer.min.heartbeat.interval.ms": 100,
    "group.consumer.heartbeat.interval.ms": 500,
}


def play(seed: int, title: object, story: Callable[[Cluster], Awaitable[None]]) -> None:
    """Raises the story's first AssertionError, from whichever task."""

    async def main() -> None:
        async with trio.open_nursery() as nursery:
            cluster = Cluster(seed, nursery, trace, controllers=1, brokers=1, clients=4, settings=dict(_SETTINGS))
            cluster.start()
            await trio.sleep(_START_SECONDS)
            await story(cluster)
            nursery.cancel_scope.cancel()

    trace = Trace()
    with trace.takes_logs():
        scheduler.run(seed, main, title)


async def trouble(cluster: Cluster, rng: random.Random, *, seconds: float, longest: float) -> None:
    """Connections break, the broker restarts, and each host is cut off or frozen for up to `longest` seconds."""
    broker, end = cluster.brokers[0], trio.current_time() + seconds

    async def at_broker() -> None:
        while trio.current_time() < end:
            await trio.sleep(rng.expovariate(2))
            if rng.random() < 0.02:
                await broker.kill()
                broker.start()
                await trio.sleep(_START_SECONDS)
            else:
                broker.lose_connection(rng)

    async def at_client(host: str) -> None:
        while trio.current_time() < end:
            await trio.sleep(rng.expovariate(1 / longest / 2))
            if rng.random() < 0.25:
                cluster.pauses.pause(host)
                try:
                    await trio.sleep(rng.uniform(0, longest))
                finally:
                    cluster.pauses.resume(host)
                continue
            routes = cluster.routes([broker.host], [host], both_ways=rng.random() < 0.5)
            for route in routes:
                route.cut()
            await trio.sleep(rng.uniform(0, longest))
            if rng.random() < 0.5:  # the answers that were held up never arrive
                for connection in list(broker.connections):
                    if connection.peer.startswith(f"{host}:"):
                        connection.abort()
            for route in routes:
                route.heal()

    async with trio.open_nursery() as nursery:
        nursery.start_soon(at_broker)
        for host in HOSTS:
            nursery.start_soon(at_client, host)


async def settle(what_is_wrong: Callable[[], Awaitable[str | None]], seconds: float) -> None:
    """AssertionError unless all is well within this time."""
    end = trio.current_time() + seconds
    while wrong := await what_is_wrong():
        assert trio.current_time() < end, f"after {seconds:g} s: {wrong}"
        await trio.sleep(0.5)
