"""Quotas on real sockets: a limited client gets what it may have, whether it heeds the pauses or is held up."""

from __future__ import annotations

import time
from collections.abc import Iterator

import pytest
import trio
from confluent_kafka import Producer as Librdkafka

from barnabas.client import Admin, Consumer, Producer
from barnabas.client.admin import NewTopic, QuotaEntity
from barnabas.testing import cluster
from barnabas.testing.processes import Cluster
from tests.support.waiting import SECONDS

pytestmark = pytest.mark.cluster

LIMIT = 1_000_000
"""Bytes a second. With two windows of a second, a client may use so much at once."""
SIZE = 100_000
COUNT = 30


@pytest.fixture(scope="module")
def running() -> Iterator[Cluster]:
    with cluster(brokers=1, controllers=1, settings={"quota.window.num": "2"}) as found:
        yield found


async def limit(running: Cluster, client_id: str, quota: str) -> None:
    """Return when the broker knows it."""
    entity = QuotaEntity(client_id=client_id)
    async with Admin(running.bootstrap) as admin:
        assert await admin.alter_quotas({entity: {quota: LIMIT}}) == {entity: None}
        while True:
            if await admin.describe_quotas(entity) == {entity: {quota: LIMIT}}:
                break
            await trio.sleep(0.01)
        if quota == "producer_byte_rate":
            await admin.create_topics([NewTopic(client_id, 1, 1)])


async def test_our_clients_get_what_they_may_have(running: Cluster) -> None:
    with trio.fail_after(SECONDS):
        await limit(running, "slow", "producer_byte_rate")
        started = trio.current_time()
        async with Producer(running.bootstrap, client_id="slow") as producer:
            for _ in range(COUNT):
                await producer.send("slow", bytes(SIZE))
        produced = trio.current_time()
        assert produced - started >= (COUNT - 1) * SIZE / LIMIT - 1

        await limit(running, "reader", "consumer_byte_rate")
        started = trio.current_time()
        async with Consumer(running.bootstrap, client_id="reader", fetch_max_bytes=2 * SIZE) as consumer:
            await consumer.assign({("slow", 0): "earliest"}, stop_at_end=True)
            assert len([record async for record in consumer]) == COUNT
        assert trio.current_time() - started >= (COUNT - 4) * SIZE / LIMIT - 1


async def test_readers_that_connect_anew_get_no_more(running: Cluster) -> None:
    with trio.fail_after(SECONDS):
        async with Admin(running.bootstrap) as admin, Producer(running.bootstrap) as producer:
            await admin.create_topics([NewTopic("exported", 12, 1)])
            for number in range(120):
                await producer.send("exported", bytes(SIZE), partition=number % 12)
        await limit(running, "export", "consumer_byte_rate")
        started, read = trio.current_time(), 0
        for _ in range(3):
            async with Consumer(running.bootstrap, client_id="export") as consumer:
                await consumer.assign({("exported", partition): "earliest" for partition in range(12)})
                read += SIZE * len(await consumer.read(1000))
        assert 3 * SIZE <= read <= LIMIT * (3 + trio.current_time() - started)


async def test_librdkafka_is_told_and_held_up(running: Cluster) -> None:
    with trio.fail_after(SECONDS):
        await limit(running, "other", "producer_byte_rate")
    producer = Librdkafka({"bootstrap.servers": running.bootstrap, "client.id": "other"})
    started = time.monotonic()
    for _ in range(COUNT):
        producer.produce("other", bytes(SIZE))
        producer.flush(SECONDS)
    assert time.monotonic() - started >= (COUNT - 1) * SIZE / LIMIT - 1
