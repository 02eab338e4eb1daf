"""Whatever the client, streams, Connect, SQL or confluent-kafka writes, all others read as the same value."""

from datetime import UTC, date, datetime, time
from decimal import Decimal
from random import Random
from typing import Any, NamedTuple
from uuid import UUID

import pytest
from confluent_kafka.schema_registry import SchemaRegistryClient

from barnabas.connect.data import DECIMAL, TIMESTAMP
from barnabas.connect.data.logical import meaning
from tests.unit.schemas.parties import Parties
from tests.unit.sql.formats.topics import record


class Case(NamedTuple):
    """A type, and one value as Python's serializers, Connect and SQL each hold it."""

    type: Any
    python: Any
    connect: Any
    sql: Any
    column: str


def alike(type, value, column):
    return Case(type, value, value, value, column)


def logical(base, name, **more):
    return {"type": base, "logicalType": name, **more}


AT = datetime(1969, 12, 31, 23, 59, 59, 999_000, UTC)
LOCAL, DAY, PRICE = AT.replace(tzinfo=None), date(2025, 1, 13), Decimal("-1.28")
HUNDREDS = {"connect.parameters": {"scale": "-2", "connect.decimal.precision": "3"}}
PAIR = {"type": "object", "properties": {"A": {"type": "integer"}}}
CASES = {
    "AVRO": [
        alike("boolean", False, "BOOLEAN"),
        alike("int", -(2**31), "INTEGER"),
        alike("long", 2**63 - 1, "BIGINT"),
        alike("float", 0.5, "DOUBLE"),
        alike("double", float("-inf"), "DOUBLE"),
        alike("string", "é\0🍵" * 10, "STRING"),
        alike("bytes", b"", "BYTES"),
        alike({"type": "enum", "name": "E", "symbols": ["A", "B"]}, "B", "STRING"),
        alike({"type": "fixed", "name": "F", "size": 2}, b"\0\xff", "BYTES"),
        alike(logical("bytes", "decimal", precision=4, scale=2), PRICE, "DECIMAL(4, 2)"),
        alike(logical("fixed", "decimal", precision=4, scale=2, size=3) | {"name": "D"}, PRICE, "DECIMAL(4, 2)"),
        Case(logical("string", "uuid"), UUID(int=7), str(UUID(int=7)), str(UUID(int=7)), "STRING"),
        Case(logical("int", "date"), DAY, DAY, 20101, "DATE"),
        Case(logical("int", "time-millis"), time(0, 0, 1), time(0, 0, 1), 1000, "TIME"),
        Case(logical("long", "time-micros"), time(0, 0, 0, 7), 7, 7, "BIGINT"),
        Case(logical("long", "timestamp-millis"), AT, AT, -1, "TIMESTAMP"),
        Case(logical("long", "timestamp-micros"), AT, -1000, -1000, "BIGINT"),
        Case(logical("long", "local-timestamp-millis"), LOCAL, -1, -1, "TIMESTAMP"),
        Case(logical("long", "local-timestamp-micros"), LOCAL, -1000, -1000, "BIGINT"),
        Case({"type": "long", "connect.name": TIMESTAMP}, -1, AT, -1, "TIMESTAMP"),
        Case({"type": "bytes", "connect.name": DECIMAL, **HUNDREDS}, b"\x0c", *[Decimal(1200)] * 2, "DECIMAL(5, 0)"),
    ],
    "JSON": [
        alike({"type": "boolean"}, True, "BOOLEAN"),
        alike({"type": "integer"}, -(2**63), "BIGINT"),
        alike({"type": "number"}, 1e-7, "DOUBLE"),
        alike({"type": "string", "title": "uuid"}, "é\0🍵", "STRING"),
        alike({"enum": ["a", "b"]}, "b", "STRING"),
        alike({"$ref": "#/definitions/a%20b"}, {"A": 1}, "STRUCT<A BIGINT>"),
        alike(
            {"allOf": [PAIR, {"properties": {"B": {"type": "string"}}}]},
            {"A": 1, "B": ""},
            "STRUCT<A BIGINT, B STRING>",
        ),
        Case({"type": "string", "connect.type": "bytes"}, "AP8=", b"\0\xff", b"\0\xff", "BYTES"),
        Case({"type": "integer", "connect.type": "int64", "title": TIMESTAMP}, -1, AT, -1, "TIMESTAMP"),
        Case(
            {"type": "string", "connect.type": "bytes", "title": DECIMAL, **HUNDREDS},
            "DA==",
            *[Decimal(1200)] * 2,
            "DECIMAL(5, 0)",
        ),
    ],
    "PROTOBUF": [
        alike("sint32", -(2**31), "INTEGER"),
        alike("fixed32", 2**32 - 1, "BIGINT"),
        alike("optional string", None, "STRING"),
        alike("optional bool", False, "BOOLEAN"),
        alike("repeated bytes", [b"", b"\xff"], "ARRAY<BYTES>"),
        alike("map<string, double>", {"": 0.1}, "MAP<STRING, DOUBLE>"),
        alike("E", "B", "STRING"),
        Case("google.protobuf.Timestamp", {"seconds": -1, "nanos": 999_000_000}, AT, -1, "TIMESTAMP"),
        Case("google.type.Date", {"year": 2025, "month": 1, "day": 13}, DAY, 20101, "DATE"),
    ],
}


def nested(language, case, random):
    """The case inside up to three arrays, maps, records and unions with null."""
    is_avro = language == "AVRO"
    for way in random.sample(["array", "map", "record", "optional"], random.randint(0, 3)):
        type, *values, column = case
        count = random.choice([0, 1, 2, 2])
        if way == "array":
            case = Case({"type": "array", "items": type}, *([each] * count for each in values), f"ARRAY<{column}>")
        elif way == "map":
            type = {"type": "map", "values": type} if is_avro else {"type": "object", "additionalProperties": type}
            case = Case(type, *(dict.fromkeys("aé"[:count], each) for each in values), f"MAP<STRING, {column}>")
        elif way == "record":
            name = f"R{random.getrandbits(40)}"
            type = record(name, X=type) if is_avro else {"type": "object", "properties": {"X": type}}
            case = Case(type, *({"X": each} for each in values), f"STRUCT<X {column}>")
        else:
            type = random.sample(["null", type], 2) if is_avro else {"oneOf": [{"type": "null"}, type]}
            case = Case(type, *(each if count else None for each in values), column)
    return case


def schema_of(language, types):
    if language == "AVRO":
        return record("Row", **types)
    if language == "JSON":
        return {"type": "object", "title": "Row", "properties": types, "definitions": {"a b": PAIR}}
    fields = " ".join(f"{type} {name} = {number};" for number, (name, type) in enumerate(types.items(), 1))
    return f"""syntax = "proto3"; import "google/protobuf/timestamp.proto"; import "google/type/date.proto";
        message Row {{ {fields} enum E {{ A = 0; B = 1; }} }}"""


def check_agreement(url, language, cases):
    names = [f"F{number}" for number in range(len(cases))]
    types, python, connect, sql, columns = (dict(zip(names, each, strict=True)) for each in zip(*cases, strict=True))
    all = Parties(url, language, schema_of(language, types))
    assert {each.name: str(each.type).replace("`", "") for each in all.topic.columns(all.format)} == columns
    kind = all.message_class() if language == "PROTOBUF" else dict
    with SchemaRegistryClient({"url": url}) as client:
        parties = {
            "client": (*all.client(), kind(**python)),
            "streams": (*all.streams(), kind(**python)),
            "confluent": (*all.confluent(client, kind), kind(**python)),
            "Connect": (*all.connect(), connect),
            "SQL": (*all.sql(), tuple(sql.values())),
        }
        written = {write(value): writer for writer, (write, _, value) in parties.items()}
        for data, writer in written.items():
            for reader, (_, read, value) in parties.items():
                found = read(data)  # each party has its own class for a message
                assert found == value or str(found) == str(value), f"{reader} misreads {writer}"
    schema, value = all.converter().decode(all.name, data)
    assert schema is not None
    for name, expected in python.items():
        if isinstance(expected, date | time):
            assert meaning(schema.fields[name], value[name]) == meaning(None, expected)


@pytest.mark.parametrize("language", CASES)
def test_all_agree_on_each_type(url, language):
    check_agreement(url, language, CASES[language])


@pytest.mark.parametrize("seed", range(4))
@pytest.mark.parametrize("language", ["AVRO", "JSON"])
def test_all_agree_on_types_inside_others(url, language, seed):
    random = Random(seed)
    check_agreement(url, language, [nested(language, each, random) for each in CASES[language]])
