"""A life with chosen settings: a controller and a broker on simulated disks and clocks do all that a setting may touch.

They start, take records within transactions, roll, compact and retain them, give them to a group, stop in order, start
again, and still have what should be there.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from contextlib import suppress
from functools import cache
from typing import Final

import trio

from barnabas.client.admin import Admin
from barnabas.client.admin_types import NewTopic
from barnabas.client.consumer import Consumer
from barnabas.client.errors import BrokerError
from barnabas.client.producer import Producer
from barnabas.runtime.settings.settings import Settings, SettingsError
from barnabas.server.settings.roles import parts_of
from barnabas.server.startup.node_checks import check_node
from tests.simulation.trace import Trace
from tests.simulation.world import scheduler
from tests.simulation.world.cluster import START_MS, Cluster
from tests.support.kafka.example_settings import EXAMPLES

ONE_BROKER: Final[Mapping[str, object]] = {
    "http.listener": "none",
    "offsets.topic.num.partitions": 1,
    "offsets.topic.replication.factor": 1,
    "transaction.state.log.num.partitions": 1,
    "transaction.state.log.replication.factor": 1,
    "transaction.state.log.min.isr": 1,
    "group.initial.rebalance.delay.ms": 0,
    "log.cleaner.backoff.ms": 500,
    "log.retention.check.interval.ms": 1000,
}
_TIMEOUT: Final = 400.0
"""Seconds in which nodes get ready, and a group its first record."""
_WHILE: Final = 2.0
"""Seconds between two records: segments roll, and cleaner and retention look again."""
_KEPT: Final = {
    "cleanup.policy": "delete",
    "max.message.bytes": "1000000",
    "message.timestamp.after.max.ms": "3600000",
    "message.timestamp.before.max.ms": "3600000",
    "retention.bytes": "-1",
    "retention.ms": "-1",
    "segment.ms": "1000",
}
_COMPACTED: Final = {**_KEPT, "cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0"}
_TOPICS: Final = {"kept": _KEPT, "compacted": _COMPACTED, "plain": {}}
"""Each with what it sets itself; the last one follows its broker in everything."""
_VALUES: Final = (b"0", b"1", b"2")


@cache
def names_read() -> frozenset[str]:
    """The settings that nodes heed."""
    return frozenset(live({}))


def mistakes(settings: Mapping[str, object]) -> list[str]:
    """Why nodes do not start with these settings."""
    example = dict(line.split("=", 1) for line in EXAMPLES["server"].split())
    found: list[str] = []
    try:
        for role, own in parts_of(Settings.of({**example, **ONE_BROKER, **settings})).items():
            try:
                check_node(own, role)
            except SettingsError as error:
                found += error.mistakes
    except SettingsError as error:
        found += error.mistakes
    return found


def live(settings: Mapping[str, object]) -> set[str]:
    """Gives the settings that the nodes read; raises whatever goes wrong."""
    read: set[str] = set()

    async def main() -> None:
        async with trio.open_nursery() as nursery:
            given = {**ONE_BROKER, **settings}
            cluster = Cluster(1, nursery, Trace(), controllers=1, brokers=1, clients=1, settings=given)
            await _start(cluster)
            before = await _use(cluster)
            for node in reversed(cluster.nodes):
                await node.stop()
            await _start(cluster)
            _compare(before, await _read(cluster))
            for node in cluster.nodes:
                read.update(node.settings._read)
            nursery.cancel_scope.cancel()

    with Trace().takes_logs():
        scheduler.run(1, main)
    return read


def _compare(before: Mapping[str, list[bytes]], after: Mapping[str, list[bytes]]) -> None:
    """Records may have gone meanwhile by their topic's settings, the oldest first, and no others."""
    assert before["kept"] == after["kept"] == list(_VALUES), (before, after)
    assert after["compacted"][-1] == _VALUES[-1], after
    for topic in ("compacted", "plain"):
        assert after[topic] == before[topic][len(before[topic]) - len(after[topic]) :], (topic, before, after)


async def _start(cluster: Cluster) -> None:
    cluster.start()
    await _until(cluster.is_ready, "nodes are ready")


async def _until(condition: Callable[[], bool], what: str) -> None:
    limit = trio.current_time() + _TIMEOUT
    while not condition():
        assert trio.current_time() < limit, f"{what}: not after {_TIMEOUT:g} s"
        await trio.sleep(0.05)


async def _use(cluster: Cluster) -> dict[str, list[bytes]]:
    async with cluster.client("client-0") as client:
        topics = [NewTopic(name, 1, 1, configs=configs) for name, configs in _TOPICS.items()]
        await Admin(client).create_topics(topics)
        async with Producer(client, transactional_id="x") as producer:
            for value in _VALUES:
                async with producer.transaction():
                    for topic in ("kept", "compacted"):
                        await producer.send(topic, value, key=b"k", partition=0, timestamp=_now_ms())
                async with Producer(client) as plain:
                    with suppress(BrokerError):  # A broker may be told to take no record of this size or time.
                        await plain.send("plain", value, key=b"k", partition=0, timestamp=_now_ms())
                await trio.sleep(_WHILE)
        async with Consumer(client, group="g", topics="kept", auto_offset_reset="earliest") as consumer:
            with trio.fail_after(_TIMEOUT):
                await consumer.__anext__()
            await consumer.commit()
    return await _read(cluster)


def _now_ms() -> int:
    return START_MS + int(trio.current_time() * 1000)


async def _read(cluster: Cluster) -> dict[str, list[bytes]]:
    found: dict[str, list[bytes]] = {}
    async with cluster.client("client-0") as client:
        for topic in _TOPICS:
            async with Consumer(client) as consumer:
                await consumer.assign({(topic, 0): "earliest"}, stop_at_end=True)
                found[topic] = [bytes(record.value or b"") async for record in consumer]
    return found
