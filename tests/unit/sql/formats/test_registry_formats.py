"""AVRO, PROTOBUF and JSON_SR with a real registry, and with confluent-kafka at the other end."""

import json
from datetime import UTC, date, datetime, time
from decimal import Decimal
from functools import partial

import pytest
import trio
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from opentelemetry.proto.trace.v1.trace_pb2 import Status

from barnabas.client.schemas import Schema
from barnabas.client.schemas.schema import WithReferences
from barnabas.sql.errors import SqlError
from barnabas.sql.formats import Format, schemas
from barnabas.sql.formats.printing import Printer
from barnabas.streams.errors import SchemaNotLookedUp
from tests.unit.sql.formats.columns import EVERY_ROW, EVERY_TYPE, columns
from tests.unit.sql.formats.topics import AVRO, JSON_SR, PROTOBUF, codec, infer, looked_up, record


@pytest.mark.parametrize(
    "format", [AVRO, JSON_SR, Format("PROTOBUF", nullable="OPTIONAL"), Format("PROTOBUF", nullable="WRAPPER")], ids=repr
)
def test_every_type_comes_back_and_the_schema_gives_the_columns(topic, format):
    data = topic.write(format, EVERY_TYPE, EVERY_ROW)
    assert topic.columns(format) == EVERY_TYPE
    assert repr(topic.read(format, EVERY_TYPE, data)) == repr(EVERY_ROW)
    assert topic.write(format, EVERY_TYPE, EVERY_ROW) == data
    nulls = topic.read(format, EVERY_TYPE, topic.write(format, EVERY_TYPE, [None] * len(EVERY_ROW)))
    assert nulls == (*[None] * 10, *(([], {}) if format.name == "PROTOBUF" else (None, None)), None)


@pytest.mark.parametrize(
    ("format", "inferred"), [(AVRO, "rowkey INT"), (JSON_SR, "rowkey INT"), (PROTOBUF, "id INT")], ids=str
)
def test_one_key_column_is_bare_except_in_protobuf(topic, format, inferred):
    data = topic.write(format, columns("id INT"), (5,), is_key=True)
    assert data[5:] == {AVRO: b"\x0a", JSON_SR: b"5", PROTOBUF: b"\0\x08\5"}[format]
    assert topic.columns(format, is_key=True) == columns(inferred)
    assert topic.read(format, columns("id INT"), data, is_key=True) == (5,)


def test_confluent_reads_our_avro(topic):
    found = AvroDeserializer(topic.confluent)(topic.write(AVRO, EVERY_TYPE, EVERY_ROW), topic.context)
    times = {"DAY": date(1969, 12, 29), "T": time(0, 1, 1, 1000), "AT": datetime(1969, 12, 31, 23, 59, 59, 999000, UTC)}
    assert found.pop("M") == [{"key": "k", "value": 1}]
    assert (
        found
        == {column.name: value for column, value in zip(EVERY_TYPE, EVERY_ROW, strict=True) if column.name != "M"}
        | times
    )


def test_confluent_reads_our_json_and_finds_it_valid(topic):
    data = topic.write(JSON_SR, EVERY_TYPE, EVERY_ROW)
    found = JSONDeserializer(None, schema_registry_client=topic.confluent)(data, topic.context)
    assert (found["Y"], found["M"], found["R"]["X"]) == ("AP8=", {"k": 1}, 1.5)


def test_protobuf_in_both_directions(topic):
    sent = Status(message="late", code=Status.STATUS_CODE_ERROR)
    data = ProtobufSerializer(Status, topic.confluent)(sent, topic.context)
    format = Format("PROTOBUF", schema_name=Status.DESCRIPTOR.full_name)
    found = topic.columns(format)
    assert found == columns("message STRING, code STRING")
    assert topic.read(format, found, data) == ("late", "STATUS_CODE_ERROR")
    assert topic.write(format, found, ("late", "STATUS_CODE_ERROR")) == data
    assert ProtobufDeserializer(Status)(data, topic.context) == sent


def test_avro_that_others_wrote(topic):
    entry = record("MapEntry", key=["null", "string"], value=["null", "int"])
    schema = record(
        "Trip",
        kind={"type": "enum", "name": "Kind", "symbols": ["CAB", "BUS"]},
        km="float",
        fare={"type": "fixed", "name": "Fare", "size": 4, "logicalType": "decimal", "precision": 6, "scale": 2},
        seats={"type": "array", "items": entry},
        payer=["null", "long", record("Card", last="int"), record("Firm", name="string")],
        nothing="null",
    )
    value = {"kind": "BUS", "km": 1.5, "fare": Decimal("-3.10"), "seats": [{"key": "a", "value": 1}]}
    value |= {"payer": {"name": "Acme"}, "nothing": None}
    data = AvroSerializer(topic.confluent, json.dumps(schema))(value, topic.context)
    found = topic.columns(AVRO)
    assert found == columns(
        "kind STRING, km DOUBLE, fare DECIMAL(6, 2), seats MAP<STRING, INT>,"
        "payer STRUCT<long BIGINT, card STRUCT<last INT>, firm STRUCT<name STRING>>"
    )
    row = ("BUS", 1.5, Decimal("-3.10"), {"a": 1}, {"LONG": None, "CARD": None, "FIRM": {"NAME": "Acme"}})
    assert topic.read(AVRO, found, data) == row
    assert topic.read(AVRO, columns("fare STRING, gone INT"), data) == ("-3.10", None)
    assert topic.write(AVRO, found, row) == data
    with pytest.raises(ValueError, match="kind must be one of CAB, BUS"):
        topic.write(AVRO, found, ("TRAM", *row[1:]))


def test_a_schema_id_keeps_the_case_of_names_and_fills_in_defaults(topic):
    schema = record("Page", path="string", hits="int")
    schema["fields"][1]["default"] = 12
    format = Format("AVRO", schema_id=topic.register(schema))
    assert topic.columns(format) == columns("`path` STRING, `hits` INT")
    assert topic.read(format, topic.columns(format), topic.write(format, columns("`path` STRING"), ("/",))) == ("/", 12)
    with pytest.raises(ValueError, match="path is NULL"):
        topic.write(format, topic.columns(format), (None, 1))
    written = WithReferences(Schema(json.dumps(schema)))
    schemas.check_schema(format, columns("`path` STRING"), written, is_key=False)
    for wrong in ("`hits` INT", "`path` INT", "`path` STRING, `hits` INT, more INT"):
        with pytest.raises(SqlError, match="where the schema of VALUE_SCHEMA_ID has"):
            schemas.check_schema(format, columns(wrong), written, is_key=False)


def test_json_schema_that_others_wrote(topic):
    place = {"type": "object", "properties": {"lat": {"type": "number"}}}
    properties = {
        "id": {"type": "integer"},
        "to": {"$ref": "#/$defs/place"},
        "note": {"type": ["null", "string"]},
        "any": {},
    }
    topic.register({"type": "object", "properties": properties, "required": ["id"], "$defs": {"place": place}}, "JSON")
    found = topic.columns(JSON_SR)
    assert found == columns("id BIGINT, to STRUCT<lat DOUBLE>, note STRING")
    assert topic.write(JSON_SR, found, (1, None, None))[5:] == b'{"id":1,"note":null}'
    with pytest.raises(ValueError, match="requires the field id"):
        topic.write(JSON_SR, found, (None, None, None))


@pytest.mark.parametrize(
    ("format", "schema", "type", "why"),
    [
        (AVRO, record("Link", next=["null", "Link"]), "AVRO", "Link contains itself"),
        (JSON_SR, {"type": "object", "properties": {"next": {"$ref": "#"}}}, "JSON", "contains itself"),
        (PROTOBUF, 'syntax = "proto3"; message Link { Link next = 1; }', "PROTOBUF", "Link contains itself"),
        (Format("PROTOBUF", schema_name="B"), 'syntax = "proto3"; message A {}', "PROTOBUF", "no message B, only A"),
        (AVRO, '"long"', "AVRO", "set WRAP_SINGLE_VALUE=false"),
        (JSON_SR, '"int"', "AVRO", "the value schema is of type AVRO"),
    ],
    ids=range(6),
)
def test_schemas_that_give_no_columns(topic, format, schema, type, why):
    topic.register(schema, type)
    with pytest.raises(SqlError, match=why):
        topic.columns(format)


def test_only_a_sink_adds_a_version_and_the_registry_may_refuse_it(topic):
    def register(text, **options):
        trio.run(partial(schemas.register, topic.registry, AVRO, columns(text), topic.name, is_key=False, **options))
        return topic.columns(AVRO)

    assert register("a INT") == register("b INT") == columns("a INT")
    assert register("a INT, b INT", is_sink=True) == columns("a INT, b INT")
    with pytest.raises(SqlError, match="The registry refuses the schema"):
        register("a STRING", is_sink=True)


def test_bad_records_fail_alone_and_a_batch_of_them_ends(topic):
    good = topic.write(AVRO, columns("a STRING"), ("tea",))
    serde = codec(AVRO, columns("a STRING"), is_key=False, topic=topic.name, registry=topic.registry)
    batch, look_ups = [b"\0\0\1\0\0x"] * 100 + [b"{}", good[:-1], good], 0

    def outcome(data):
        try:
            return serde.decode(data)
        except ValueError as error:
            return str(error)

    while look_ups < 20:
        try:
            outcomes = list(map(outcome, batch))
            break
        except SchemaNotLookedUp as missing:
            trio.run(missing.look_up)
            look_ups += 1
    assert look_ups < 20
    assert outcomes[99:] == [
        "schema 65536: the registry does not have it",
        "it does not begin with the id of a schema, but with b'{}'",
        "the data does not fit the Avro schema that it names",
        ("tea",),
    ]


def test_an_undeclared_topic_is_read_and_printed_by_its_schema(topic):
    value, key = topic.write(AVRO, columns("a INT"), (1,)), (7).to_bytes(8)
    of_key, of_value = trio.run(infer, topic.registry, topic.name, [key], [value], [])
    assert (of_key.columns, of_value.format, of_value.columns) == (
        columns("rowkey BIGINT"),
        AVRO,
        columns("a INT"),
    )
    show = Printer(topic.name, False, topic.registry).show
    assert [trio.run(show, data) for data in (value, key, b"[1]", b"tea", b"\xff", None)] == [
        ("AVRO", '{"A":1}'),
        ("KAFKA_BIGINT", "7"),
        ("JSON", "[1]"),
        ("KAFKA_STRING", "tea"),
        ("UNRECOGNISED", "0xff"),
        ("", "<null>"),
    ]


@pytest.mark.parametrize("format", [AVRO, JSON_SR, PROTOBUF, Format("JSON")], ids=str)
@pytest.mark.parametrize(("field", "value"), [("`op` STRING", "t"), ("op STRING", "c"), ("op INT", 1), ("x INT", 1)])
def test_a_truncation_is_seen_without_its_column(topic, format, field, value):
    data = topic.write(format, columns(f"n INT, {field}"), (1, value))
    reading = codec(format, columns("n INT"), is_key=False, topic=topic.name, registry=topic.registry)
    assert looked_up(reading.decode, data) == (1,)
    assert reading.is_truncation(data) == (value == "t")


def test_a_truncation_is_seen_beside_a_schema():
    reading = codec(Format("JSON"), columns("n INT"), is_key=False)
    assert reading.is_truncation(b'{"schema": {}, "payload": {"op": "t"}}')
    assert not any(map(reading.is_truncation, (b'"t"', b"null", b"\xff", b'{"payload": 1}')))


@pytest.mark.parametrize("format", [AVRO, PROTOBUF, JSON_SR])
def test_a_narrower_column_takes_only_what_it_holds(topic, format):
    whole, part = (topic.write(format, columns("n DOUBLE"), (it,)) for it in (10.0, 19.99))
    assert topic.read(format, columns("n INT"), whole) == (10,)
    with pytest.raises(ValueError, match=r"N: 19\.99 has a fraction"):
        topic.read(format, columns("n INT"), part)


@pytest.mark.parametrize("format", [AVRO, PROTOBUF])
def test_a_date_takes_no_time_of_day(topic, format):
    midnight, later = (topic.write(format, columns("t TIMESTAMP"), (it,)) for it in (86_400_000, 86_400_001))
    assert topic.read(format, columns("t DATE"), midnight) == (1,)
    with pytest.raises(ValueError, match=r"T: .* has a time of day"):
        topic.read(format, columns("t DATE"), later)
