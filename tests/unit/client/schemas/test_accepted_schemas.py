"""The serializers write and read values of whatever the registry accepts."""

from __future__ import annotations

import json
import random
from functools import partial
from types import SimpleNamespace

import pytest

from barnabas.client.errors import ConfigurationError
from barnabas.client.schemas import AvroSerializer, SchemaDeserializer, SchemaRegistry
from barnabas.client.schemas.formats import format_of, written_with
from barnabas.client.schemas.schema import Reference, Schema, WithReferences
from barnabas.client.serializer import LookUpFirst
from barnabas.schemas.avro.parser import parse_avro
from tests.support.registry import avro_schemas
from tests.support.registry.memory_registry import MemoryConnections

PROTO3 = 'syntax = "proto3"; '
STRING = '{"type": "string"}'


@pytest.fixture
def registry(monkeypatch):
    MemoryConnections(monkeypatch)
    return SchemaRegistry("http://registry:8081")


def test_generated_avro_schemas():
    rng, written = random.Random(1), 0
    for _ in range(1500):
        text = avro_schemas.text(rng, avro_schemas.schema(rng))
        try:
            parsed = parse_avro(text)
            value = avro_schemas.value(rng, parsed.type)
        except (ValueError, RecursionError):
            continue
        if not parsed.flaws and not parsed.strict_flaws:
            format = format_of(WithReferences(Schema(text)), bare_bytes="plain")
            assert format.decode_json(format.encode_json(value)) == value, text
            written += 1
    assert written > 500


def test_avro_values_that_need_care():
    fields = [
        {"name": "day", "type": [{"type": "int", "logicalType": "date"}, "string"]},
        {"name": "seal", "type": "bytes", "default": "ÿ"},
        {"name": "rate", "type": "double", "default": "Infinity"},
    ]
    format = format_of(WithReferences(Schema(json.dumps({"type": "record", "name": "R", "fields": fields}))))
    for encode in (format.encode, format.encode_json):
        assert format.decode(encode({"day": "soon"})) == {"day": "soon", "seal": b"\xff", "rate": float("inf")}


@pytest.mark.parametrize(
    ("schema", "references", "good", "bad"),
    [
        ({"$id": "https://a.invalid/x/a.json", "$ref": "b.json"}, {"b.json": STRING}, "a", 1),
        (
            {"$id": "https://a.invalid/a.json", "items": {"$ref": "b.json"}},
            {"https://a.invalid/b.json": STRING},
            ["a"],
            [1],
        ),
        ({"$id": "https://a.invalid/x/a.json", "items": {"$ref": "../b.json"}}, {"../b.json": STRING}, ["a"], [1]),
        (
            {
                "items": {"$id": "http://a.invalid/i", "items": {"$ref": "#/$defs/s"}},
                "$defs": {"s": {"type": "string"}},
            },
            {},
            [["a"]],
            [[1]],
        ),
        (
            {"$ref": "b"},
            {"b": json.dumps({"$schema": "http://json-schema.org/draft-04/schema#", "pattern": r"^\p{Lu}"})},
            "É",
            "é",
        ),
        (
            {"patternProperties": {r"^\p{Lu}": {"type": "null"}}, "additionalProperties": False},
            {},
            {"É": None},
            {"é": None},
        ),
        ({"allOf": [], "type": ["string", "string"], "minLength": -1}, {}, "a", 1),
        ({"anyOf": [{"oneOf": []}, {"type": []}, {"type": "array", "items": []}]}, {}, [1], 1),
        *(
            (
                {
                    "$schema": "https://json-schema.org/draft/2020-12/schema",
                    **id,
                    "items": {"$id": "#/items", "items": {"$ref": "#/$defs/s"}},
                    "$defs": {"s": {"$id": "#/$defs/s", "type": "string"}},
                },
                {},
                [["a"]],
                [[1]],
            )
            for id in ({}, {"$id": "https://a.invalid/a.json"})
        ),
        ({"$ref": "http://json-schema.org/draft-07/schema#"}, {}, {"type": "null"}, {"type": 1}),
        (
            {"$schema": "https://json-schema.org/draft/2020-12/schema", "prefixItems": [{"multipleOf": 0.01}]},
            {},
            [19.99],
            [0.001],
        ),
    ],
)
async def test_json_schemas(registry, schema, references, good, bad):
    for text in references.values():
        await registry.register("part", Schema(text, "JSON"))
    used = tuple(Reference(name, "part", -1) for name in references)
    format = format_of(
        await written_with(registry, await registry.register("s", Schema(json.dumps(schema), "JSON", used)))
    )
    assert format.decode(format.encode(good)) == good
    with pytest.raises(ValueError, match=r"^\$"):
        format.encode(bad)


@pytest.mark.parametrize(
    ("text", "references", "value"),
    [
        (
            PROTO3 + 'import "google/type/date.proto"; message M { google.type.Date a = 1; }',
            {"google/type/date.proto": PROTO3 + "package google.type; message Date { int32 era = 1; }"},
            {"a": {"era": 1}},
        ),
        (
            PROTO3 + 'message M { confluent.type.Decimal a = 1 [(confluent.field_meta).tags = "A"];'
            " google.type.Money b = 2; }",
            {},
            {"a": {"scale": 1}, "b": {"nanos": 1}},
        ),
        (
            PROTO3
            + 'package p; import "google/protobuf/any.proto"; message M { google.protobuf.Any a = 1; } message N {}',
            {},
            {"a": {"@type": "type.googleapis.com/p.N"}},
        ),
        (
            PROTO3 + "message M { repeated Pair a = 1; }"
            " message Pair { option map_entry = true; string key = 1; bool value = 2; }",
            {},
            {"a": {"k": True}},
        ),
        (PROTO3 + 'import "rules.proto"; message M { int32 a = 1 [(rules).least = 1]; }', {}, {"a": 1}),
        ('edition = "2023"; message M { int32 a = 1; map<string, M> b = 2; }', {}, {"a": 0, "b": {"k": {}}}),
        ("message M { optional group G = 1 { required int32 a = 2; } }", {}, {"g": {"a": 1}}),
    ],
)
async def test_protobuf_schemas(registry, text, references, value):
    for each in references.values():
        await registry.register("part", Schema(each, "PROTOBUF"))
    used = tuple(Reference(name, "part", 1) for name in references)
    format = format_of(await written_with(registry, await registry.register("s", Schema(text, "PROTOBUF", used))))
    assert format.decode_json(format.encode_json(value)) == value


@pytest.mark.parametrize(("text", "registers"), [('"int"', True), ('"int"', False), ('"long"', True)])
async def test_an_inherited_rule_is_not_ignored(registry, text, registers):
    await registry.register("t-value", Schema('"int"', rule_set={"domainRules": [{"name": "hide", "type": "ENCRYPT"}]}))
    with pytest.raises(LookUpFirst) as first:
        AvroSerializer(registry, schema=text, auto_register_schemas=registers).encode(1, "t", is_key=False)
    with pytest.raises(ConfigurationError, match="t-value has the rule 'hide'"):
        await first.value.look_up()


async def test_contexts_that_share_an_id_and_a_name(registry):
    def record(name, type, *references):
        text = json.dumps({"type": "record", "name": name, "fields": [{"name": name.lower(), "type": type}]})
        return Schema(text, references=references)

    async def done(call):
        with pytest.raises(LookUpFirst) as first:
            call()
        await first.value.look_up()
        return call()

    for scope, topic, type in (("", "old", "int"), (":.moved:", "new", "string")):
        await registry.register(f"{scope}part", record("P", type))
        assert await registry.register(f"{scope}{topic}-value", record("R", "P", Reference("P", "part", 1))) == 2
    writer, reader = AvroSerializer(registry, use_latest_version=True), SchemaDeserializer(registry)
    for topic, value in (("old", {"r": {"p": 1}}), ("new", {"r": {"p": "one"}})):
        data = await done(partial(writer.encode, value, topic, is_key=False))
        assert await done(partial(reader.decode, data, SimpleNamespace(topic=topic, headers=[]), is_key=False)) == value
