"""Topics with several kinds of event: the name chooses the class, and one serializer writes them all."""

import json
from dataclasses import dataclass, make_dataclass

import pytest
from google.protobuf.duration_pb2 import Duration
from google.protobuf.timestamp_pb2 import Timestamp

from barnabas.client.errors import ConfigurationError, SchemaRegistryError
from barnabas.client.look_up import LookUpFirst
from barnabas.client.positions import ConsumerRecord
from barnabas.client.schemas import (
    AvroSerializer,
    JsonSerializer,
    ProtobufSerializer,
    Schema,
    SchemaDeserializer,
    SchemaRegistry,
)
from barnabas.client.schemas.framing import prefix
from tests.support.registry.memory_registry import MemoryConnections

FORMATS = pytest.mark.parametrize("serializer", [AvroSerializer, JsonSerializer])


@dataclass
class Paid:
    order: int


@dataclass
class Cancelled:
    order: int


@dataclass
class Payment:
    order: int


@pytest.fixture
def registry(monkeypatch):
    MemoryConnections(monkeypatch)
    return SchemaRegistry("http://127.0.0.1:8081")


@FORMATS
@pytest.mark.parametrize(
    ("kind", "strategy"),
    [(None, "topic_record"), (None, "record"), (Paid | Cancelled, "topic_record"), (Paid | Cancelled, "topic")],
)
def test_the_name_chooses_the_class(registry, serializer, kind, strategy):
    write = serializer(registry, kind, subject_name_strategy=strategy)
    cancelled, paid = write(Cancelled(2), "orders"), write(Paid(1), "orders")
    both, one = SchemaDeserializer(registry, Paid | Cancelled), SchemaDeserializer(registry, Paid)
    assert [both(cancelled, "orders"), both(paid, "orders")] == [Cancelled(2), Paid(1)]
    with pytest.raises(ValueError, match="Cancelled"):
        one(cancelled, "orders")
    assert one(paid, "orders") == Paid(1)
    with pytest.raises(ValueError, match="Cancelled"):
        SchemaDeserializer(registry, Paid | Payment)(cancelled, "orders")


@FORMATS
@pytest.mark.parametrize(("kind", "strategy"), [(None, "topic_record"), (Paid | Cancelled, "topic")])
def test_a_class_of_another_name_reads_none_of_several_kinds(registry, serializer, kind, strategy):
    write = serializer(registry, kind, subject_name_strategy=strategy)
    for data in [write(Cancelled(2), "orders"), write(Paid(1), "orders")]:
        with pytest.raises(ValueError, match="Payment"):
            SchemaDeserializer(registry, Payment)(data, "orders")


@FORMATS
def test_kinds_may_share_the_subject_of_the_topic(registry, serializer):
    registry.blocking.set_config({"compatibility": "NONE"})
    cancelled = serializer(registry, Cancelled)(Cancelled(2), "orders")
    serializer(registry, Paid)(Paid(1), "orders")
    with pytest.raises(ValueError, match="Cancelled"):
        SchemaDeserializer(registry, Paid)(cancelled, "orders")


@FORMATS
@pytest.mark.parametrize("strategy", ["topic", "record", "topic_record"])
def test_the_only_kind_is_read_under_any_name(registry, serializer, strategy):
    write = serializer(registry, subject_name_strategy=strategy)
    write(Cancelled(2), "orders-eu")
    assert SchemaDeserializer(registry, Payment)(write(Paid(1), "orders"), "orders") == Payment(1)


@FORMATS
async def test_the_class_of_the_keys_is_no_kind_of_event(registry, serializer):
    write, key = serializer(registry, subject_name_strategy="topic_record"), make_dataclass("Key", [("id", int)])
    data = await write.call_async(Paid(1), "orders")
    record = ConsumerRecord("orders", 0, 0, 0, await write.call_async(key(1), "orders", is_key=True), data, [])
    read = SchemaDeserializer(registry, Payment)
    with pytest.raises(LookUpFirst) as missing:
        read.decode(data, record, is_key=False)
    await missing.value.look_up()
    assert read.decode(data, record, is_key=False) == Payment(1)


@FORMATS
def test_a_kind_is_refused_once_the_topic_has_a_second(registry, serializer):
    write, read = serializer(registry, subject_name_strategy="topic_record"), SchemaDeserializer(registry, Paid)
    cancelled = write(Cancelled(2), "orders")
    assert read(cancelled, "orders") == Paid(2)
    read(write(Paid(1), "orders"), "orders")
    with pytest.raises(ValueError, match="Cancelled"):
        read(cancelled, "orders")


@FORMATS
def test_one_class_writes_its_own_branch_of_the_subjects_union(registry, serializer):
    serializer(registry, Paid | Cancelled)(Paid(1), "orders")
    data = serializer(registry, Cancelled, use_latest_version=True)(Cancelled(2), "orders")
    assert SchemaDeserializer(registry, Paid | Cancelled)(data, "orders") == Cancelled(2)


def test_an_avro_alias_is_the_same_kind(registry):
    old = AvroSerializer(registry, Paid)(Paid(1), "orders")
    renamed = {"type": "record", "name": "Payment", "aliases": ["Paid"], "fields": [{"name": "order", "type": "long"}]}
    registry.blocking.register("orders-value", Schema(json.dumps(renamed)))
    assert SchemaDeserializer(registry, Payment)(old, "orders") == Payment(1)


def test_a_reader_that_may_not_list_subjects_keeps_working(registry, monkeypatch, caplog):
    async def forbidden(*_):
        raise SchemaRegistryError(40301, "forbidden", 403)

    data = AvroSerializer(registry, Paid)(Paid(1), "orders")
    monkeypatch.setattr(SchemaRegistry, "subjects", forbidden)
    assert SchemaDeserializer(registry, Payment)(data, "orders") == Payment(1)
    assert "cannot tell" in caplog.text


@FORMATS
def test_the_name_also_chooses_in_a_field(registry, serializer):
    wide, narrow = (make_dataclass("Event", [("what", each)]) for each in (Paid | Cancelled, Paid))
    write, read = serializer(registry, wide), SchemaDeserializer(registry, narrow)
    assert read(write(wide(Paid(1)), "orders"), "orders") == narrow(Paid(1))
    with pytest.raises(ValueError, match="Cancelled"):
        read(write(wide(Cancelled(2)), "orders"), "orders")


def test_the_titles_in_a_union_of_another_program_choose_the_class(registry):
    def titled(title, *names):
        return {"title": title, "properties": {each: {} for each in names}, "required": list(names)}

    kinds = {"a": titled("Paid", "order"), "b": titled("Cancelled", "order", "why")}
    schema = {"anyOf": [{"$ref": f"#/definitions/{each}"} for each in kinds], "definitions": kinds}
    head = prefix(registry.blocking.register("orders-value", Schema(json.dumps(schema), "JSON")))
    read = SchemaDeserializer(registry, Paid)
    assert read(head + b'{"order": 1}', "orders") == Paid(1)
    with pytest.raises(ValueError, match="Cancelled"):
        read(head + b'{"order": 2, "why": "late"}', "orders")


@FORMATS
def test_one_serializer_gives_each_topic_its_class(registry, serializer):
    write = serializer(registry)
    assert write(Paid(1), "payments") == serializer(registry, Paid)(Paid(1), "payments")
    assert write(Cancelled(2), "refunds") == serializer(registry, Cancelled)(Cancelled(2), "refunds")
    with pytest.raises(ConfigurationError, match=r"payments-value.*Paid.*topic_record"):
        write(Cancelled(2), "payments")
    with pytest.raises(ConfigurationError, match="give a type or a schema"):
        write({"order": 1}, "others")
    assert registry.blocking.subjects() == ["payments-value", "refunds-value"]


async def test_one_serializer_takes_any_protobuf_message(registry):
    write = ProtobufSerializer(registry, subject_name_strategy="topic_record")
    for message in (Duration(seconds=1), Timestamp(seconds=2)):
        data = await write.call_async(message, "times")
        assert await SchemaDeserializer(registry, type(message)).call_async(data, "times") == message
