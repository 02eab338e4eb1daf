"""Brokers fall silent under clients with default settings. Each client has its own connections, and nobody warns it."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Sequence
from functools import partial
from typing import Final, Literal

import trio

from barnabas.client.admin import Admin
from barnabas.client.admin_types import NewTopic
from barnabas.client.cluster import Cluster as Client
from barnabas.client.consumer import Consumer
from barnabas.client.producer import Producer
from barnabas.client.queues.share_consumer import ShareConsumer
from tests.simulation.scripted.script import play, until
from tests.simulation.world.cluster import Cluster, Node, Violation

FAULTS: Final = ("frozen", "vanished", "cut off")
_PAUSE: Final = 0.1
_LIMIT: Final = 1.0
"""Seconds from the fencing until work that began after it is done. A reader has to wait for the writer, too."""
_SETTINGS: Final = {
    "offsets.topic.num.partitions": 1,
    "transaction.state.log.num.partitions": 1,
    "share.coordinator.state.topic.num.partitions": 1,
}

Done = Callable[[float], None]
"""Takes the time at which a finished piece of work began."""


async def _repeat(work: Callable[[], Awaitable[object]], done: Done) -> None:
    while True:
        began = trio.current_time()
        await work()
        done(began)
        await trio.sleep_until(began + _PAUSE)


async def _produce(client: Client, done: Done) -> None:
    async with Producer(client) as producer:
        await _repeat(lambda: producer.send("t", b"%f" % trio.current_time(), timestamp=1), done)


async def _transact(client: Client, done: Done) -> None:
    async def once() -> None:
        async with producer.transaction():
            await producer.send("u", b"x", timestamp=1)

    async with Producer(client, transactional_id="x") as producer:
        await _repeat(once, done)


async def _read(client: Client, done: Done) -> None:
    async with Consumer(client) as consumer:
        await consumer.assign({("t", 0): "latest"})
        async for record in consumer:
            done(float(record.value or 0))


async def _commit(protocol: Literal["classic", "consumer"], client: Client, done: Done) -> None:
    async with Consumer(
        client, group=protocol, topics="t", group_protocol=protocol, auto_offset_reset="latest"
    ) as consumer:
        async for record in consumer:
            await consumer.commit()
            done(float(record.value or 0))


async def _share(client: Client, done: Done) -> None:
    async with ShareConsumer(client, group="queue", topics="t") as queue:
        async for record in queue:
            done(float(record.value or 0))


async def _administer(client: Client, done: Done) -> None:
    await _repeat(Admin(client).list_groups, done)


async def _look_up(client: Client, done: Done) -> None:
    await _repeat(client.refresh, done)


_CLIENTS: Final[dict[str, Callable[[Client, Done], Awaitable[None]]]] = {
    "producer": _produce,
    "transactions": _transact,
    "reader": _read,
    "classic member": partial(_commit, "classic"),
    "member": partial(_commit, "consumer"),
    "share consumer": _share,
    "admin": _administer,
    "metadata": _look_up,
}


def _silence(cluster: Cluster, nodes: Sequence[Node], fault: str) -> None:
    hosts = [node.host for node in nodes]
    if fault == "frozen":
        for host in hosts:
            cluster.pauses.pause(host)
        return
    others = cluster.hosts if fault == "vanished" else [node.host for node in cluster.nodes]
    for route in cluster.routes(hosts, [host for host in others if host not in hosts]):
        route.cut()


async def _script(fault: str, topic: str, cluster: Cluster) -> None:
    latest = dict.fromkeys(_CLIENTS, 0.0)

    async def run(name: str) -> None:
        async with cluster.client("client-0") as client:
            await _CLIENTS[name](client, partial(latest.__setitem__, name))

    for node in cluster.brokers:
        node.configure({"broker.rack": f"rack-{node.id % 3}"})
    cluster.start()
    await until(cluster.is_ready, 30, "the cluster is not ready")
    async with cluster.client("client-1") as client:
        await Admin(client).create_topics([NewTopic("t", 1, 3), NewTopic("u", 1, 3)])
        for name in _CLIENTS:
            cluster.nursery.start_soon(run, name)
        await until(lambda: all(latest.values()), 30, "not all clients work")
        await trio.sleep(4 + client.rng.random())
        leader = await client.leader(topic, 0)
    # A rack has one replica of each partition, as a host has.
    silent = [node for node in cluster.brokers if node.id % 3 == leader.id % 3]
    _silence(cluster, silent, fault)
    try:
        await until(lambda: not any(cluster.newest_image.cluster.is_active(it.id) for it in silent), 20, "no fencing")
        fenced = trio.current_time()
        # A broker that is cut off may serve a client until now. The first request that it holds is not late yet.
        await trio.sleep(_LIMIT + (0.6 if fault == "cut off" else 0))
    finally:
        for node in silent:
            cluster.pauses.resume(node.host)
    if late := [name for name, began in latest.items() if began < fenced]:
        raise Violation(f"still at a silent broker: {', '.join(late)}")


def leave(seed: int, fault: str = "vanished", topic: str = "t", count: int = 1) -> None:
    """`count` brokers fall silent, among them the leader of `topic`."""
    play(seed, partial(_script, fault, topic), controllers=1, brokers=3 * count, settings=_SETTINGS)
