"""How serializers choose the subject and the schema, and what they refuse."""

from __future__ import annotations

import random
from collections.abc import AsyncIterator
from dataclasses import dataclass, make_dataclass
from datetime import date
from typing import Any

import pytest

from barnabas.client.errors import ConfigurationError, SchemaRegistryError, SerializationError
from barnabas.client.positions import ConsumerRecord
from barnabas.client.schemas import AvroSerializer, Schema, SchemaDeserializer, SchemaRegistry
from barnabas.client.schemas.serializers import SchemaSerializer, Strategy
from barnabas.client.serializer import LookUpFirst
from barnabas.net.memory import MemoryNetwork
from tests.support.registry.registry_server import REGISTRY, serving

OLD = Schema('{"type":"record","name":"Order","namespace":"shop","fields":[{"name":"item","type":"string"}]}')
NEW = Schema(OLD.text.replace("}]}", '},{"name":"count","type":"int","default":1}]}'))


@dataclass
class Order:
    item: str


@pytest.fixture
async def registry() -> AsyncIterator[SchemaRegistry]:
    network = MemoryNetwork()
    async with serving(network):
        yield SchemaRegistry(REGISTRY, network=network, rng=random.Random(1))


async def write(serializer: SchemaSerializer[Any], value: Any, *, is_key: bool = False) -> bytes:
    with pytest.raises(LookUpFirst) as first:
        serializer.encode(value, "orders", is_key=is_key)
    await first.value.look_up()
    return serializer.encode(value, "orders", is_key=is_key) or b""


@pytest.mark.parametrize(
    ("strategy", "subjects"),
    [
        ("topic", ["orders-key", "orders-value"]),
        ("record", ["shop.Order"]),
        ("topic_record", ["orders-shop.Order"]),
    ],
)
async def test_subjects(registry: SchemaRegistry, strategy: Strategy, subjects: list[str]) -> None:
    serializer = AvroSerializer(registry, schema=OLD, subject_name_strategy=strategy)
    for is_key in (True, False):
        await write(serializer, {"item": "tea"}, is_key=is_key)
    assert await registry.subjects() == subjects


async def test_a_schema_must_be_there_without_registration(registry: SchemaRegistry) -> None:
    serializer = AvroSerializer(registry, schema=OLD, auto_register_schemas=False)
    with pytest.raises(SchemaRegistryError, match="not found"):
        await write(serializer, {"item": "tea"})
    await registry.register("orders-value", OLD)
    assert await write(serializer, {"item": "tea"}) == b"\0\0\0\0\1\6tea"


async def test_the_latest_version(registry: SchemaRegistry) -> None:
    await registry.register("orders-value", OLD)
    await registry.register("orders-value", NEW)
    data = await write(AvroSerializer(registry, Order, use_latest_version=True), Order("tea"))
    assert data == b"\0\0\0\0\2\6tea\2"
    assert await registry.versions("orders-value") == [1, 2]


async def test_rules_are_not_passed_over(registry: SchemaRegistry) -> None:
    rules = {"domainRules": [{"name": "encrypt", "kind": "TRANSFORM", "type": "ENCRYPT", "mode": "WRITEREAD"}]}
    await registry.register("orders-value", Schema(OLD.text, rule_set=rules))
    with pytest.raises(ConfigurationError, match="rule 'encrypt'"):
        await write(AvroSerializer(registry, Order, use_latest_version=True), Order("tea"))


async def test_old_records_get_the_defaults_of_a_newer_schema(registry: SchemaRegistry) -> None:
    data = await write(AvroSerializer(registry, schema=OLD), {"item": "tea"})
    deserializer = SchemaDeserializer(registry, schema=NEW)
    record = ConsumerRecord("orders", 0, 0, 0, None, data, [])
    with pytest.raises(LookUpFirst) as first:
        deserializer.decode(data, record, is_key=False)
    await first.value.look_up()
    assert deserializer.decode(data, record, is_key=False) == {"item": "tea", "count": 1}


async def test_a_value_that_does_not_fit(registry: SchemaRegistry) -> None:
    with pytest.raises(SerializationError, match=r"orders-value: the value does not fit the schema: itm: "):
        await write(AvroSerializer(registry, schema=OLD), {"itm": "tea"})


@pytest.mark.parametrize(
    ("settings", "reason"),
    [
        ({"json_values": True}, "give a type or a schema"),
        ({"schema": OLD, "auto_register_schemas": True, "use_latest_version": True}, "cannot both be on"),
        ({"schema": OLD, "subject_name_strategy": "TopicName"}, 'it is "topic"'),
    ],
)
def test_settings_that_make_no_sense(settings: dict[str, Any], reason: str) -> None:
    with pytest.raises(ConfigurationError, match=reason):
        AvroSerializer(REGISTRY, **settings)


DATED = make_dataclass("Order", [("item", str), ("due", date, date(2020, 1, 1))])


async def test_a_new_date_with_a_default_is_compatible(registry: SchemaRegistry) -> None:
    await write(AvroSerializer(registry, Order), Order("tea"))
    assert (await write(AvroSerializer(registry, DATED), DATED("tea")))[:5] == b"\0\0\0\0\2"


@pytest.mark.parametrize("registers", [True, False])
async def test_a_schema_that_lacks_the_default_keeps_its_id(registry: SchemaRegistry, registers: bool) -> None:
    fields = '{"name":"item","type":"string"},{"name":"due","type":{"type":"int","logicalType":"date"}}'
    await registry.register("orders-value", Schema(f'{{"type":"record","name":"Order","fields":[{fields}]}}'))
    data = await write(AvroSerializer(registry, DATED, auto_register_schemas=registers), DATED("tea"))
    assert data[:5] == b"\0\0\0\0\1"
