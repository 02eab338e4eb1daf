"""A sample can be encoded with its schema."""

from __future__ import annotations

import base64
import json
import random
import re
from datetime import UTC, datetime

import pytest

from barnabas.client.schemas.formats import format_of
from barnabas.client.schemas.schema import Schema, WithReferences
from barnabas.operations.records.samples.sample import sample_of
from barnabas.registry.formats.protobuf_compiler import compile_file
from barnabas.schemas.avro.parser import parse_avro
from tests.support.registry import avro_schemas
from tests.unit.registry import test_json_pairs, test_protobuf_pairs

NOW = datetime(2026, 3, 4, 5, 6, 7, tzinfo=UTC)


def schema(kind, raw):
    if kind == "PROTOBUF":
        return Schema(base64.b64encode(compile_file(raw, {}).files[-1].SerializeToString()).decode(), kind)
    return Schema(raw if kind == "JSON" and isinstance(raw, str) else json.dumps(raw), kind)


def sample(kind, raw, **references):
    written = WithReferences(schema(kind, raw), {name: schema(kind, each) for name, each in references.items()})
    value = json.loads(json.dumps(sample_of(written, "", NOW)))
    format_of(written).encode_json(value)
    return value


def misfits(kind, schemas):
    found = []
    for raw in {str(each): each for each in schemas}.values():
        try:
            sample(kind, raw)
        except ValueError:
            found.append(raw)
    return found


def has_values(raw):
    try:
        avro_schemas.value(random.Random(0), parse_avro(json.dumps(raw), []).type)
    except (ValueError, RecursionError):
        return False
    return not has_union_in_union(raw)


def has_union_in_union(raw):
    """Avro forbids that, and no value of it can be encoded."""
    if isinstance(raw, list):
        return any(isinstance(each, list) or has_union_in_union(each) for each in raw)
    return isinstance(raw, dict) and any(map(has_union_in_union, raw.values()))


def test_generated_avro_schemas():
    schemas = [raw for seed in range(400) if has_values(raw := avro_schemas.schema(random.Random(seed)))]
    assert len(schemas) > 200
    assert misfits("AVRO", schemas) == []


def test_the_registrys_json_schemas():
    impossible = [False, {"allOf": [{"type": "integer"}, {"type": "string"}]}]
    assert misfits("JSON", [each for pair in test_json_pairs.PAIRS for each in pair[1:3]]) == impossible


def test_the_registrys_protobuf_schemas():
    assert misfits("PROTOBUF", [test_protobuf_pairs.proto(pair[2]) for pair in test_protobuf_pairs.PAIRS]) == []


@pytest.mark.parametrize("unit", ["millis", "micros", "nanos"])
def test_avro_with_times_a_reference_and_recursion(unit):
    types = {
        name: {"type": "long", "logicalType": f"{kind}-{unit}"}
        for name, kind in (("at", "timestamp"), ("wall", "local-timestamp"))
    }
    types |= {"price": ["null", "Money"], "next": ["null", "Node"], "all": {"type": "array", "items": "Node"}}
    node = {"type": "record", "name": "Node", "fields": [{"name": name, "type": it} for name, it in types.items()]}
    money = {"type": "fixed", "name": "Money", "size": 4, "logicalType": "decimal", "precision": 2, "scale": 2}
    assert sample("AVRO", node, Money=money).items() > {"price": "0.00", "next": None, "all": []}.items()


def test_json_with_a_pattern_a_reference_and_recursion():
    fields = {"code": {"$ref": "code"}, "day": {"format": "date"}, "all": {"type": "array", "items": {"$ref": "#"}}}
    found = sample("JSON", {"type": "object", "properties": fields}, code={"pattern": r"^[A-Z]{2}-(\d+|x)$"})
    assert re.fullmatch(r"[A-Z]{2}-(\d+|x)", found.pop("code"))
    assert found == {"day": "2026-03-04", "all": []}


def test_protobuf_with_known_types_and_recursion():
    imports = "".join(f'import "google/protobuf/{name}.proto";' for name in ("timestamp", "wrappers", "struct", "any"))
    known = ("Timestamp", "BoolValue", "Struct", "Value", "Any")
    fields = "".join(f"google.protobuf.{name} f{number} = {number};" for number, name in enumerate(known, 1))
    own = "map<bool, bytes> m = 7; oneof o { M next = 8; int64 a = 9; int64 b = 10; }"
    found = sample("PROTOBUF", f'syntax = "proto3"; {imports} message M {{ {fields} {own} }}')
    assert list(found.values()) == [NOW.isoformat(), True, {}, "text", {}, {"true": "AQ=="}, 1]
