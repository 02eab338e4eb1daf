"""confluent-kafka reads what our serializers write, and the other way round."""

from __future__ import annotations

import json
from collections.abc import Iterator
from datetime import UTC, date, datetime, time
from decimal import Decimal
from typing import Any
from uuid import UUID

import pytest
import trio
from confluent_kafka.schema_registry import SchemaRegistryClient, header_schema_id_serializer
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from opentelemetry.proto.common.v1.common_pb2 import AnyValue, KeyValue
from opentelemetry.proto.trace.v1.trace_pb2 import ResourceSpans, Span

from barnabas.client import schemas
from barnabas.client.positions import ConsumerRecord
from barnabas.client.serializer import LookUpFirst, TopicSerializer
from tests.support.registry.registry_server import registry_in_thread

AVRO: dict[str, tuple[Any, Any]] = {
    "record": (
        {
            "type": "record",
            "name": "Order",
            "namespace": "shop",
            "fields": [
                {"name": "item", "type": "string"},
                {"name": "note", "type": ["null", "string"], "default": None},
                {"name": "at", "type": {"type": "long", "logicalType": "timestamp-micros"}},
                {"name": "day", "type": {"type": "int", "logicalType": "date"}},
                {"name": "hour", "type": {"type": "long", "logicalType": "time-micros"}},
                {"name": "id", "type": {"type": "string", "logicalType": "uuid"}},
                {"name": "price", "type": {"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2}},
                {"name": "tags", "type": {"type": "array", "items": "string"}},
                {"name": "colour", "type": {"type": "enum", "name": "Colour", "symbols": ["RED", "BLUE"]}},
            ],
        },
        {
            "item": "tea",
            "note": None,
            "at": datetime(2026, 12, 24, 5, 0, 0, 7, UTC),
            "day": date(2026, 12, 24),
            "hour": time(5, 6, 7),
            "id": UUID(int=7),
            "price": Decimal("3.50"),
            "tags": ["a", "b"],
            "colour": "BLUE",
        },
    ),
    "string": ("string", "tea"),
    "long": ({"type": "long"}, -70000),
    "bytes": ("bytes", b"\0\1"),
    "union": (["null", "double"], 2.5),
    "map": ({"type": "map", "values": "int"}, {"a": 1}),
}


@pytest.fixture(scope="module")
def url() -> Iterator[str]:
    with registry_in_thread() as url:
        yield url


@pytest.fixture
def confluent(url: str) -> Iterator[SchemaRegistryClient]:
    with SchemaRegistryClient({"url": url}) as client:
        yield client


def context(topic: str, headers: list[tuple[str, bytes]] | None = None) -> SerializationContext:
    return SerializationContext(topic, MessageField.VALUE, headers)


def write(serializer: TopicSerializer[Any], topic: str, value: Any) -> bytes:
    """As the blocking producer does it."""
    try:
        serializer.encode(value, topic, is_key=False)
        raise AssertionError("it must look up the schema first")
    except LookUpFirst as first:
        trio.run(first.look_up)
    data = serializer.encode(value, topic, is_key=False)
    assert data is not None
    return data


def read(deserializer: schemas.SchemaDeserializer[Any], data: bytes, headers: Any = ()) -> Any:
    record = ConsumerRecord("t", 0, 0, 0, None, data, list(headers))
    try:
        deserializer.decode(data, record, is_key=False)
        raise AssertionError("it must look up the schema first")
    except LookUpFirst as first:
        trio.run(first.look_up)
    return deserializer.decode(data, record, is_key=False)


@pytest.mark.parametrize("kind", AVRO)
def test_avro(url: str, confluent: SchemaRegistryClient, kind: str) -> None:
    schema, value = AVRO[kind]
    text = json.dumps(schema)
    ours = write(schemas.AvroSerializer(url, schema=text), kind, value)
    theirs = AvroSerializer(confluent, text)(value, context(kind))
    assert ours == theirs
    assert AvroDeserializer(confluent)(ours, context(kind)) == value
    assert read(schemas.SchemaDeserializer(url), ours) == value


@pytest.mark.parametrize("kind", AVRO)
def test_avro_as_json(url: str, kind: str) -> None:
    schema, value = AVRO[kind]
    data = write(schemas.AvroSerializer(url, schema=json.dumps(schema)), kind, value)
    text = json.dumps(read(schemas.SchemaDeserializer(url, json_values=True), data))
    serializer = schemas.AvroSerializer[Any](url, schema=json.dumps(schema), json_values=True)
    assert write(serializer, kind, json.loads(text)) == data


def test_avro_with_references(url: str, confluent: SchemaRegistryClient) -> None:
    item = schemas.Schema('{"type":"record","name":"Item","namespace":"a","fields":[{"name":"id","type":"long"}]}')
    refund = schemas.Schema(
        '{"type":"record","name":"Refund","namespace":"a","fields":[{"name":"item","type":"Item"}]}',
        references=(schemas.Reference("a.Item", "item", 1),),
    )
    registry = schemas.SchemaRegistry(url)
    registry.blocking.register("item", item)
    registry.blocking.register("refund", refund)
    either = schemas.Schema(
        '["a.Item","a.Refund"]',
        references=(schemas.Reference("a.Item", "item", 1), schemas.Reference("a.Refund", "refund", 1)),
    )
    data = write(schemas.AvroSerializer(registry, schema=either), "either", {"item": {"id": 3}})
    assert data[5:] == b"\2\6"
    assert AvroDeserializer(confluent)(data, context("either")) == {"item": {"id": 3}}
    assert read(schemas.SchemaDeserializer(registry), data) == {"item": {"id": 3}}


def test_json(url: str, confluent: SchemaRegistryClient) -> None:
    text = '{"title": "Order", "type": "object", "properties": {"item": {"type": "string"}}}'
    value = {"item": "tée"}
    ours = write(schemas.JsonSerializer(url, schema=text), "json", value)
    theirs = JSONSerializer(text, confluent)(value, context("json"))
    assert theirs is not None
    assert ours[:5] == theirs[:5]
    assert JSONDeserializer(None, schema_registry_client=confluent)(ours, context("json")) == value
    assert read(schemas.SchemaDeserializer(url), theirs) == value


@pytest.mark.parametrize(
    "message",
    [AnyValue(int_value=7), KeyValue(key="a"), ResourceSpans(schema_url="x"), Span.Event(name="e")],
    ids=["first", "second", "with imports", "inner"],
)
def test_protobuf(url: str, confluent: SchemaRegistryClient, message: Any) -> None:
    topic = type(message).__name__
    theirs = ProtobufSerializer(type(message), confluent)(message, context(topic))
    assert theirs is not None
    ours = write(schemas.ProtobufSerializer(url, type(message)), topic, message)
    assert ours == theirs
    with SchemaRegistryClient({"url": url}) as reader:  # the other one keeps the schema as it has sent it
        assert ProtobufDeserializer(type(message), None, reader)(ours, context(topic)) == message
    assert read(schemas.SchemaDeserializer(url, type(message)), ours) == message
    assert str(read(schemas.SchemaDeserializer(url), ours)) == str(message)
    with pytest.raises(ValueError, match=f"it is a .*{topic}, not a Status"):
        read(schemas.SchemaDeserializer(url, type(Span().status)), ours)


def test_ids_in_headers(url: str, confluent: SchemaRegistryClient) -> None:
    for serializer, value in (
        (AvroSerializer(confluent, '"string"', conf={"schema.id.serializer": header_schema_id_serializer}), "tea"),
        (
            ProtobufSerializer(KeyValue, confluent, {"schema.id.serializer": header_schema_id_serializer}),
            KeyValue(key="a"),
        ),
    ):
        headers: list[tuple[str, bytes]] = []
        data = serializer(value, context(f"headers-{type(value).__name__}", headers))  # type: ignore[operator]
        assert [name for name, _ in headers] == ["__value_schema_id"]
        found = read(schemas.SchemaDeserializer(url), data, headers)
        assert str(found) == str(value)
