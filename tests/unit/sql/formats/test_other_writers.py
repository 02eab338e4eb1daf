"""Schemas and bytes in the shapes that Debezium, Confluent's converters and ksqlDB leave in a cluster."""

import json
from decimal import Decimal
from functools import partial

import pytest
import trio
from confluent_kafka.schema_registry.avro import AvroSerializer

from barnabas.client.schemas import Schema
from barnabas.client.schemas.framing import prefix
from barnabas.client.schemas.schema import Reference
from barnabas.sql.formats import Format, schemas
from barnabas.sql.formats.printing import Printer
from tests.unit.sql.formats.columns import columns
from tests.unit.sql.formats.topics import AVRO, JSON_SR, PROTOBUF, codec, infer, record

CONNECT, KSQL = "org.apache.kafka.connect.data", "io.confluent.ksql.avro_schemas"


def optional(name, /, **fields):
    described = [{"name": key, "type": ["null", type], "default": None} for key, type in fields.items()]
    return {"type": "record", "name": name, "fields": described}


def avro(topic, schema, value):
    return AvroSerializer(topic.confluent, json.dumps(schema))(value, topic.context)


def proto(topic, text):
    return prefix(topic.register(f'syntax = "proto3"; {text}', "PROTOBUF"))


def json_schema(topic, **properties):
    return prefix(topic.register({"type": "object", "properties": properties}, "JSON"))


def become_sink(topic, format, text, is_key=False):
    trio.run(partial(schemas.register, topic.registry, format, columns(text), topic.name, is_key=is_key, is_sink=True))


def test_a_bare_avro_decimal_has_no_length(topic):
    price = columns("price DECIMAL(6, 2)")
    head = topic.write(AVRO, price, (Decimal(0),), is_key=True)[:5]
    assert topic.read(AVRO, price, head + b"\x02\x26", is_key=True) == (Decimal("5.50"),)
    assert topic.write(AVRO, price, (Decimal("5.50"),), is_key=True) == head + b"\x02\x26"


@pytest.mark.parametrize(
    ("branches", "name", "value"),
    [
        (["int", "long"], "long", 2**40),
        (["float", "double"], "float", 0.5),
        (["string", {"type": "enum", "name": "Size", "symbols": ["S"]}], "Size", "S"),
        (["bytes", {"type": "fixed", "name": "Two", "size": 2}], "Two", b"ab"),
        ([record("Box", a="int"), {"type": "map", "values": "int"}], "map", {"b": 1}),
    ],
    ids=range(5),
)
def test_a_value_of_a_union_stays_in_its_branch(topic, branches, name, value):
    data = avro(topic, record("Event", it=["null", *branches]), {"it": (name, value)})
    row = topic.read(AVRO, topic.columns(AVRO), data)
    assert {key: each for key, each in row[0].items() if each is not None} == {name.upper(): value}
    assert topic.write(AVRO, topic.columns(AVRO), row) == data


def test_a_union_of_referenced_records_is_a_value(topic):
    for name in ("Paid", "Sent"):
        topic.registry.blocking.register(name, Schema(json.dumps(record(f"shop.{name}", id="int"))))
    union = Schema(
        '["shop.Paid", "shop.Sent"]', references=tuple(Reference(f"shop.{n}", n, 1) for n in ("Paid", "Sent"))
    )
    data = prefix(topic.registry.blocking.register(f"{topic.name}-value", union)) + b"\2\x0e"
    assert topic.read(AVRO, topic.columns(AVRO), data) == (None, {"ID": 7})
    assert topic.read(AVRO, columns("id INT"), data) == (7,)
    assert topic.write(AVRO, topic.columns(AVRO), (None, {"ID": 7})) == data


def test_times_are_read_in_the_unit_that_their_schema_names(topic):
    row = record(
        "Value",
        a={"type": "long", "connect.name": "io.debezium.time.MicroTimestamp"},
        b={"type": "long", "connect.name": "io.debezium.time.NanoTime"},
        c={"type": "long", "logicalType": "timestamp-nanos"},
    )
    after = {"a": 7_000, "b": 8_000_000, "c": 9_000_000}
    data = avro(topic, optional("Envelope", before=row, after="Value"), {"after": after})
    assert topic.read(AVRO, topic.columns(AVRO), data) == (None, {"A": 7_000, "B": 8_000_000, "C": 9_000_000})
    declared = columns("after STRUCT<a TIMESTAMP, b TIME, c TIMESTAMP>")
    assert topic.read(AVRO, declared, data) == ({"A": 7, "B": 8, "C": 9},)


def test_a_query_adds_a_column_to_the_subject_of_ksqldb(topic):
    name = f"{KSQL}.KsqlDataSourceSchema"
    entry = optional(f"{name}_M", key="string", value=optional(f"{name}_M_MapValue", N="int"))
    entries = {"type": "array", "items": entry | {"connect.internal.type": "MapEntry"}}
    topic.register(optional(name, S=optional(f"{name}_S", N="int"), M=entries))
    text = "s STRUCT<n INT, deep STRUCT<x INT>>, m MAP<STRING, STRUCT<n INT>>, more INT"
    become_sink(topic, AVRO, text)
    assert topic.columns(AVRO) == columns(text)


def test_a_query_keeps_the_schema_and_so_the_bytes_of_keys(topic):
    theirs = Schema(json.dumps(optional(f"{KSQL}.TotalsKey", A="int", B="int")))
    id = topic.registry.blocking.register(f"{topic.name}-key", theirs)
    become_sink(topic, AVRO, "a INT, b INT", is_key=True)
    assert topic.write(AVRO, columns("a INT, b INT"), (1, None), is_key=True) == prefix(id) + b"\2\2\0"


def test_a_query_does_not_keep_a_schema_that_would_refuse_its_nulls(topic):
    topic.register(optional("KsqlDataSourceSchema", S=record("KsqlDataSourceSchema_S", N="int")))
    become_sink(topic, AVRO, "s STRUCT<n INT>")
    found = topic.columns(AVRO)
    assert topic.read(AVRO, found, topic.write(AVRO, found, ({"N": None},))) == ({"N": None},)


def test_connect_writes_decimals_in_json_as_base64(topic):
    parameters = {"scale": "2", "connect.decimal.precision": "9"}
    money = {"type": "string", "title": f"{CONNECT}.Decimal", "connect.type": "bytes", "connect.parameters": parameters}
    data = json_schema(topic, a=money, b={"type": "array", "items": money}) + b'{"a":"1234","b":["AiY="]}'
    row = (Decimal("-26588.24"), [Decimal("5.50")])
    assert topic.read(JSON_SR, topic.columns(JSON_SR), data) == row
    assert topic.read(JSON_SR, columns("a DOUBLE"), data) == (-26588.24,)
    assert topic.write(JSON_SR, topic.columns(JSON_SR), row) == data


def test_a_map_in_json_may_be_an_array_of_entries(topic):
    entry = {"type": "object", "properties": {"key": {"type": "integer"}, "value": {"type": "string"}}}
    data = json_schema(topic, m={"type": "array", "connect.type": "map", "items": entry})
    data += b'{"m":[{"key":1,"value":"a"}]}'
    assert topic.columns(JSON_SR) == columns("m MAP<STRING, STRING>")
    assert topic.read(JSON_SR, topic.columns(JSON_SR), data) == ({"1": "a"},)
    assert topic.write(JSON_SR, topic.columns(JSON_SR), ({"1": "a"},)) == data


def test_json_with_a_schema_that_contains_itself_is_read_by_its_columns(topic):
    data = json_schema(topic, n={"type": "integer", "connect.index": 0}, next={"$ref": "#"}) + b'{"n":1,"next":{"n":2}}'
    assert topic.read(JSON_SR, columns("next STRUCT<n INT>"), data) == ({"N": 2},)


def test_json_may_begin_with_a_byte_order_mark(topic):
    assert topic.read(Format("JSON"), columns("a INT"), '{"a": 1}'.encode("utf-8-sig")) == (1,)


def test_a_json_column_that_is_not_in_upper_case_takes_only_its_own_spelling():
    decode = codec(Format("JSON"), columns("`e` INT, n INT"), is_key=False).decode
    assert [decode(data) for data in [b'{"E": 1, "n": 2}'] * 3 + [b'{"e": 3}']] == [(None, 2)] * 3 + [(3, None)]


def test_an_unsigned_number_does_not_wrap_around(topic):
    data = proto(topic, "message Hit { fixed64 hash = 1; }") + b"\0\x09" + b"\xff" * 8
    assert topic.read(PROTOBUF, columns("hash DECIMAL(20, 0)"), data) == (2**64 - 1,)
    assert topic.write(PROTOBUF, columns("hash BIGINT"), (1,))
    with pytest.raises(ValueError, match="hash: "):
        topic.write(PROTOBUF, topic.columns(PROTOBUF), (-1,))


def test_a_oneof_is_a_struct_or_its_own_fields(topic):
    head = proto(topic, "message Pay { optional int32 id = 1; oneof how { int32 card = 2; int32 cash = 3; } }")
    data, flat = head + b"\0\x18\5", columns("card INT, cash INT")
    found = columns("how_0 STRUCT<card INT, cash INT>, id INT")
    assert topic.read(PROTOBUF, found, data) == ({"CARD": None, "CASH": 5}, None)
    assert topic.read(PROTOBUF, found, head + b"\0") == (None, None)
    assert topic.columns(PROTOBUF) == found
    assert topic.read(PROTOBUF, flat, data) == (None, 5)
    assert topic.write(PROTOBUF, found, ({"CARD": None, "CASH": 5}, None)) == data
    with pytest.raises(ValueError, match="only one"):
        topic.write(PROTOBUF, found, ({"CARD": 1, "CASH": 5}, None))


def test_a_map_in_protobuf_may_be_repeated_entries(topic):
    text = "message Row { repeated TagEntry m = 1; message TagEntry { string key = 1; int32 value = 2; } }"
    data = proto(topic, text) + b"\0\x0a\5\x0a\1a\x10\7"
    assert topic.columns(PROTOBUF) == columns("m MAP<STRING, INT>")
    assert topic.read(PROTOBUF, topic.columns(PROTOBUF), data) == ({"a": 7},)
    assert topic.write(PROTOBUF, topic.columns(PROTOBUF), ({"a": 7},)) == data


def test_an_undeclared_topic_has_the_columns_of_the_message_that_its_records_name(topic):
    data = proto(topic, "message Item { string sku = 1; } message Order { int32 id = 1; }") + b"\2\2\x08\7"
    _, found = trio.run(infer, topic.registry, topic.name, [None], [data], [])
    assert found.columns == columns("id INT")


def test_a_schema_that_gives_an_undeclared_topic_no_columns_says_why(topic):
    data = proto(topic, "message Any { string text = 1; repeated Any values = 2; }") + b"\0\x0a\1\xff"
    for registry, why in (topic.registry, "cannot give columns"), (None, "set ksql.schema.registry.url"):
        _, found = trio.run(infer, registry, topic.name, [None], [data], [])
        [(path, text)] = found.doubts
        assert (found.columns, path, why in text) == (columns("rowval BYTES"), ("ROWVAL",), True), text


@pytest.mark.parametrize("format", [AVRO, JSON_SR], ids=str)
@pytest.mark.parametrize("data", [b"\0\xff\xff\xff\xffx", b"\0\0\0\0\0x", b"\1" + b"\xfe" * 20], ids=range(3))
def test_bytes_that_only_look_like_an_id_are_a_bad_record(topic, format, data):
    with pytest.raises(ValueError, match=r"the registry does not have it|does not begin with the id"):
        topic.read(format, columns("a INT"), data)


def test_print_shows_the_window_of_a_key(topic):
    show, start, end = Printer(topic.name, True, topic.registry).show, 1_700_000_000_000, 1_700_000_005_000
    in_avro = topic.write(AVRO, columns("k INT"), (7,), is_key=True)
    keys = b"tea" + start.to_bytes(8), b"tea" + end.to_bytes(8) + start.to_bytes(8), in_avro + start.to_bytes(8)
    assert [trio.run(show, key) for key in (*keys, start.to_bytes(8))] == [
        ("WINDOWED(KAFKA_STRING)", f"[tea@{start}/-]"),
        ("SESSION(KAFKA_STRING)", f"[tea@{start}/{end}]"),
        ("WINDOWED(AVRO)", f"[7@{start}/-]"),
        ("KAFKA_BIGINT", str(start)),
    ]


@pytest.mark.parametrize("format", [AVRO, JSON_SR], ids=str)
def test_print_shows_a_bare_decimal_as_its_number(topic, format):
    key = topic.write(format, columns("price DECIMAL(6, 2)"), (Decimal("9.50"),), is_key=True)
    assert trio.run(Printer(topic.name, True, topic.registry).show, key) == (format.name, "9.50")


def test_avro_records_get_the_aliases_and_defaults_of_the_version_that_has_the_columns(topic):
    def payment(*fields):
        return record("Payment", lines={"type": "array", "items": ["null", record("Line") | {"fields": fields}]})

    amount = {"name": "amount", "type": "int", "aliases": ["amt"]}
    decimal = {"type": "bytes", "logicalType": "decimal", "precision": 4, "scale": 2}
    added = [
        {"name": "fee", "type": decimal, "default": "\x00\xfa"},
        {"name": "note", "type": ["string", "null"], "default": "none"},
        {"name": "by", "type": record("By", id=["int", "string"]), "default": {"id": 3}},
    ]
    old = avro(topic, payment({"name": "amt", "type": "int"}), {"lines": [{"amt": 7}]})
    new = avro(topic, payment(amount, *added), {"lines": [{"amount": 8, "fee": Decimal(1), "note": None}]})
    inferred = topic.columns(AVRO)
    topic.register(payment(amount))
    by = {"ID": {"INT": 3, "STRING": None}}
    assert topic.read(AVRO, inferred, old) == ([{"AMOUNT": 7, "FEE": Decimal("2.50"), "NOTE": "none", "BY": by}],)
    assert topic.read(AVRO, inferred, new) == ([{"AMOUNT": 8, "FEE": Decimal(1), "NOTE": None, "BY": by}],)
    assert topic.read(AVRO, columns("lines ARRAY<STRUCT<amt INT, x INT>>"), new) == ([{"AMT": 8, "X": None}],)


@pytest.mark.parametrize(
    ("name", "later", "value"),
    [
        ("Sale", [{"name": "x", "type": "string", "default": ""}], None),
        ("Refund", [{"name": "x", "type": "int", "default": 1}], None),
        ("Sale", [{"name": "x", "type": "int", "default": 0, "aliases": it} for it in (["a"], [])], 7),
        ("Sale", [{"name": new, "type": "int", "default": 0, "aliases": [old]} for old, new in ("ax", "xy")], 7),
    ],
    ids=["placeholder", "other record", "alias dropped", "renamed twice"],
)
def test_an_old_record_is_read_by_the_version_that_fits_it(topic, name, later, value):
    data = avro(topic, record("Sale", a="int"), {"a": 7})
    topic.confluent.set_compatibility(f"{topic.name}-value", "NONE")
    for field in later:
        topic.register({"type": "record", "name": name, "fields": [field]}, "AVRO")
    assert topic.read(AVRO, columns("x INT"), data) == (value,)
