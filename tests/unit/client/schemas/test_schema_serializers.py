"""Records whose schemas are in a registry, from producers to consumers."""

from __future__ import annotations

from collections.abc import AsyncIterator
from dataclasses import dataclass
from typing import Any

import pytest
import trio
from trio.testing import MockClock

from barnabas.client import Consumer, Producer, UndecodableRecord
from barnabas.client.cluster import Cluster
from barnabas.client.errors import NoRegistryAvailable
from barnabas.client.schemas import AvroSerializer, Schema, SchemaDeserializer, SchemaRegistry
from barnabas.client.schemas.framing import prefix
from barnabas.protocol.records.builder import build_batch
from barnabas.runtime.http.server import HttpRequest, HttpResponse
from tests.support.client.fake_brokers import FakeCluster
from tests.support.client.fake_group import FakeGroup
from tests.support.registry.registry_server import REGISTRY, registry_handler, serving


@dataclass
class Order:
    item: str
    price: float = 0.0


@pytest.fixture
async def brokers(nursery: trio.Nursery, autojump_clock: MockClock) -> FakeCluster:
    brokers = FakeCluster(nursery)
    brokers.create("orders", (1,))
    return brokers


@pytest.fixture
def group(brokers: FakeCluster) -> FakeGroup:
    return FakeGroup(brokers)


@pytest.fixture
def registry(brokers: FakeCluster) -> SchemaRegistry:
    return SchemaRegistry(REGISTRY, network=brokers.network, request_timeout=5.0)


@pytest.fixture
async def cluster(brokers: FakeCluster, group: FakeGroup) -> AsyncIterator[Cluster]:
    await brokers.start()
    async with Cluster(brokers.bootstrap, network=brokers.network) as cluster:
        yield cluster


class Counting:
    """Counts the requests to a registry."""

    def __init__(self) -> None:
        self.lines: list[str] = []
        self._handle = registry_handler()

    async def __call__(self, request: HttpRequest) -> HttpResponse:
        self.lines.append(f"{request.method} {request.path}")
        await trio.sleep(0.1)
        return await self._handle(request)


def append(brokers: FakeCluster, *values: bytes | None) -> None:
    """One batch."""
    brokers.topics["orders"][0].append(memoryview(build_batch([(1000, None, value) for value in values])))


async def test_dataclasses_go_there_and_back(
    brokers: FakeCluster, registry: SchemaRegistry, cluster: Cluster, autojump_clock: MockClock
) -> None:
    orders = [Order("tea", 3.5), Order("milk"), None]
    async with serving(brokers.network):
        key, value = AvroSerializer(registry, schema='"string"'), AvroSerializer(registry, Order)
        async with Producer(cluster, key_serializer=key, value_serializer=value) as producer:
            for order in orders:
                await producer.send("orders", order, key="k")  # type: ignore[arg-type]
        text, made = SchemaDeserializer(registry), SchemaDeserializer(registry, Order)
        async with Consumer(cluster, key_deserializer=text, value_deserializer=made) as consumer:
            await consumer.assign({("orders", 0): 0}, stop_at_end=True)
            assert [(record.key, record.value) async for record in consumer] == [("k", order) for order in orders]
        assert await registry.subjects() == ["orders-key", "orders-value"]


async def test_a_schema_is_looked_up_once(
    brokers: FakeCluster, registry: SchemaRegistry, cluster: Cluster, autojump_clock: MockClock
) -> None:
    counting = Counting()
    async with serving(brokers.network, counting):
        serializer = AvroSerializer(registry, Order)
        async with Producer(cluster, value_serializer=serializer) as producer, trio.open_nursery() as nursery:
            for _ in range(20):
                nursery.start_soon(producer.send, "orders", Order("tea"))
        assert counting.lines == ["POST /subjects/orders-value/versions", "GET /schemas/ids/1"]
        deserializer = SchemaDeserializer(registry, Order)
        for _ in range(2):
            async with Consumer(cluster, value_deserializer=deserializer) as consumer:
                await consumer.assign({("orders", 0): 0}, stop_at_end=True)
                assert len([record async for record in consumer]) == 20
        assert counting.lines[2:] == ["GET /schemas/ids/1"]


@pytest.mark.parametrize(("most", "wait"), [(None, None), (7, 0.0), (100, 1.0)])
async def test_records_of_many_schemas_keep_their_order(
    brokers: FakeCluster,
    registry: SchemaRegistry,
    cluster: Cluster,
    most: int | None,
    wait: float | None,
    autojump_clock: MockClock,
) -> None:
    async with serving(brokers.network):
        for number in range(5):
            schema = Schema(f'{{"type":"record","name":"R{number}","fields":[{{"name":"f{number}","type":"int"}}]}}')
            assert await registry.register(f"s{number}", schema) == number + 1
        numbers = [0, 0, 1, 0, 2, 2, 1, 3, 0, 4, 4, 4]
        for batch in (numbers[:8], numbers[8:]):
            append(brokers, *(prefix(number + 1) + b"\2" for number in batch))
        async with Consumer(cluster, value_deserializer=SchemaDeserializer(registry)) as consumer:
            await consumer.assign({("orders", 0): 0}, stop_at_end=True)
            lists = [records async for records in consumer.batches(most, wait)]
    assert all(lists)
    assert [record.value for records in lists for record in records] == [{f"f{number}": 1} for number in numbers]


@pytest.mark.parametrize("by_lists", [False, True])
async def test_a_record_waits_for_a_registry_that_is_away(
    brokers: FakeCluster,
    registry: SchemaRegistry,
    cluster: Cluster,
    group: FakeGroup,
    by_lists: bool,
    autojump_clock: MockClock,
) -> None:
    append(brokers, None, prefix(1) + b"\6tea", prefix(1) + b"\6two")

    async def next_value(consumer: Consumer[Any, Any]) -> Any:
        if by_lists:
            return (await anext(consumer.batches(1)))[0].value
        return (await anext(consumer)).value

    settings: dict[str, Any] = {"group": "g", "auto_offset_reset": "earliest", "topics": "orders"}
    async with Consumer(cluster, value_deserializer=SchemaDeserializer(registry), **settings) as consumer:
        assert await next_value(consumer) is None
        for _ in range(2):
            with pytest.raises(NoRegistryAvailable):
                await next_value(consumer)
            assert consumer.consumed(with_record_in_hand=True) == {("orders", 0): 1}
        async with serving(brokers.network):
            await registry.register("s", Schema('"string"'))
            assert await next_value(consumer) == "tea"
    assert group.committed == {("orders", 0): 2}


async def test_records_that_cannot_be_decoded_go_to_a_topic_of_their_own(
    brokers: FakeCluster, registry: SchemaRegistry, cluster: Cluster, autojump_clock: MockClock
) -> None:
    brokers.create("dead", (1,))
    good = prefix(1) + b"\6tea"
    bad = [b"no schema", b"", prefix(9) + b"\6tea", prefix(1) + b"\7", prefix(1) + b"\6t", prefix(2**31)]
    append(brokers, bad[0], good, *bad[1:], good)
    values = []
    async with serving(brokers.network), Producer(cluster) as producer:
        await registry.register("s", Schema('"string"'))
        async with Consumer(cluster, value_deserializer=SchemaDeserializer(registry)) as consumer:
            await consumer.assign({("orders", 0): 0}, stop_at_end=True)
            while True:
                try:
                    values.append((await anext(consumer)).value)
                except UndecodableRecord as error:
                    await producer.send("dead", error.record.value, headers=[("error", str(error).encode())])
                except StopAsyncIteration:
                    break
        async with Consumer(cluster) as consumer:
            await consumer.assign({("dead", 0): 0}, stop_at_end=True)
            dead = [record async for record in consumer]
    assert values == ["tea", "tea"]
    assert [record.value for record in dead] == bad
    reasons = [dict(record.headers)["error"] or b"" for record in dead]
    assert reasons[0].startswith(b"orders-0, offset 0: the deserializer failed: it does not begin with the id")
    assert b"Schema 9 not found" in reasons[2]
