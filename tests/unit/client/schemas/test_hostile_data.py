"""Records that would hang or crash a consumer, or be read with the wrong schema."""

from __future__ import annotations

import json

import pytest

from barnabas.client.schemas.avro import AvroFormat
from barnabas.client.schemas.framing import prefix, split
from barnabas.client.schemas.schema import Schema, WithReferences
from barnabas.schemas.avro.bounds import is_unbounded
from barnabas.schemas.avro.parser import parse_avro


def record(name, *types):
    return {"type": "record", "name": name, "fields": [{"name": f"f{n}", "type": each} for n, each in enumerate(types)]}


def array(items):
    return {"type": "array", "items": items}


def decoded(schema, data):
    return AvroFormat(WithReferences(Schema(json.dumps(schema)), {})).decode(data)


LIST = record("L", ["null", "L"])
ENDLESS = b"\xfe" + b"\xff" * 7 + b"\x7f\0"


@pytest.mark.parametrize(
    ("schema", "data", "why"),
    [
        (array(record("R", "null", record("Empty"))), ENDLESS, "too many values"),
        (LIST, b"\2" * 100_000 + b"\0", "nested too deeply"),
        (record("R", "R"), b"", "nested too deeply"),
    ],
    ids=["array", "list", "itself"],
)
def test_avro_without_an_end_is_refused(schema, data, why):
    with pytest.raises(ValueError, match=why):
        decoded(schema, data)


def test_honest_data_of_such_schemas_is_read():
    assert decoded(array("null"), b"\6\0 and more") == [None] * 3
    value, length = decoded(LIST, b"\2" * 899 + b"\0"), 0
    while value is not None:
        value, length = value["f0"], length + 1
    assert length == 900


def test_ordinary_schemas_need_no_check():
    schema = record("R", array(["null"]), array(record("I", "null", "int")), "I", {"type": "map", "values": "null"})
    assert not is_unbounded(parse_avro(json.dumps(schema), []).type)


def test_the_last_header_names_the_schema_as_in_confluents_clients():
    headers = [("__value_schema_id", prefix(1)), ("__value_schema_id", prefix(2))]
    assert split(b"data", headers, is_key=False) == (2, b"data")
