"""Async serializers, and those that ask a schema registry."""

from dataclasses import dataclass

import anyio
import pytest

from barnabas.client import UndecodableRecord
from barnabas.client.schemas import AvroSerializer, SchemaDeserializer, SchemaRegistry
from barnabas.testing import kafka
from tests.support.client import kinds
from tests.support.client.kinds import Consumer, Producer
from tests.support.client.suite import unique

pytestmark = pytest.mark.cluster


@pytest.mark.parametrize("kind", ["trio", "asyncio"])
def test_serializers_and_deserializers_may_be_async(bootstrap, kind):
    async def encode(value):
        await anyio.sleep(0.001)
        return str(value).encode()

    async def decode(data):
        await anyio.sleep(0.001)
        return int(data)

    async def main():
        topic, read = unique("t"), []
        async with Producer(bootstrap, key_serializer=encode, value_serializer=encode, linger=60) as producer:
            for key, value in enumerate([10, "no number", 12]):
                await producer.send_soon(topic, value, key=key, partition=0)
        async with Consumer(bootstrap, key_deserializer=decode, value_deserializer=decode) as consumer:
            await consumer.assign({(topic, 0): 0}, stop_at_end=True)
            read.append(await anext(consumer))
            with pytest.raises(UndecodableRecord, match="no number"):
                await anext(consumer)
            read += [record async for records in consumer.batches() for record in records]
        return [(record.key, record.value) for record in read]

    assert kinds.run(kind, main) == [(0, 10), (2, 12)]


@dataclass
class Order:
    item: str


def test_schemas_under_asyncio():
    async def main(bootstrap, registry):
        assert await registry.subjects() == []
        async with Producer(bootstrap, value_serializer=AvroSerializer(registry, Order)) as producer:
            async with anyio.create_task_group() as tasks:
                for _ in range(2):
                    tasks.start_soon(producer.send, "orders", Order("tea"))
            assert await registry.subjects() == ["orders-value"]
        reading = {"auto_offset_reset": "earliest", "value_deserializer": SchemaDeserializer(registry, Order)}
        async with Consumer(bootstrap, group="g", topics="orders", **reading) as consumer:
            return [(await anext(consumer)).value for _ in range(2)]

    with kafka() as running:
        registry = SchemaRegistry(running.service("schema-registry"))
        assert kinds.run("asyncio", main, running.bootstrap, registry) == [Order("tea")] * 2
