"""JSON that a person gives reaches the topic with all its digits, and is printed with them."""

from __future__ import annotations

import pytest

from barnabas.cli.records.record_lines import BadLine, parse_json
from barnabas.client.schemas.formats import format_of
from barnabas.client.schemas.schema import WithReferences
from barnabas.operations.records.lines import record_line
from barnabas.schemas.json.numbers import read_exactly
from tests.unit.operations.records.test_samples import schema

DECIMAL = {"type": "bytes", "logicalType": "decimal", "precision": 38, "scale": 18}
PROTO = 'syntax = "proto3"; message M { uint64 a = 1; }'


def avro(type):
    return {"type": "record", "name": "R", "fields": [{"name": "a", "type": type}]}


def there_and_back(kind, raw, given):
    format = format_of(WithReferences(schema(kind, raw), {}))
    value = format.decode_json(format.encode_json(read_exactly(f'{{"a": {given}}}')))
    return record_line("t", 0, 0, 0, {"value": value}).decode().partition('"a": ')[2].removesuffix("}}\n")


@pytest.mark.parametrize(
    ("kind", "raw", "given", "shown"),
    [
        ("AVRO", avro(["null", DECIMAL]), "1.123456789012345678", '"1.123456789012345678"'),
        ("AVRO", avro("double"), "0.10000000000000001", "0.1"),
        ("AVRO", avro("float"), "0.1", "0.1"),
        ("AVRO", avro(["null", "double"]), '"NaN"', "NaN"),
        ("AVRO", avro(["double", "string"]), '"NaN"', '"NaN"'),
        ("JSON", {"type": "object"}, "[1.123456789012345678, 1e400, 0.5]", "[1.123456789012345678, 1e400, 0.5]"),
        ("PROTOBUF", PROTO, "9007199254740993.0", '"9007199254740993"'),
        ("PROTOBUF", PROTO, "1.2345678901234568e18", '"1234567890123456800"'),
    ],
)
def test_a_number_keeps_its_digits(kind, raw, given, shown):
    assert there_and_back(kind, raw, given) == shown


def test_a_decimal_with_too_many_digits_is_refused():
    with pytest.raises(ValueError, match="Scale"):
        there_and_back("AVRO", avro(DECIMAL), "1.0000000000000000001")


def test_a_decoded_download_goes_back_only_with_a_schema():
    line = b'{"value": {"a": 1}, "value_schema_id": 7}'
    assert parse_json(line, has_schema=True).value == b'{"a": 1}'
    with pytest.raises(BadLine, match="--schema"):
        parse_json(line)
