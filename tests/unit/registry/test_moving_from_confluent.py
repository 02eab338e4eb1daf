"""Schemas that Confluent's registry accepts or has stored, and parameters that its clients send."""

from __future__ import annotations

import base64
import json

import pytest
from google.protobuf.descriptor_pb2 import FileDescriptorProto

from barnabas.registry.records import Schema, SchemaVersion, encode
from barnabas.registry.subjects import Subject
from tests.support.registry.memory_registry import MemoryRegistry

PROTO3 = 'syntax = "proto3"; package p; '
RULES = PROTO3 + 'import "validate/validate.proto"; '
CHECKED = RULES + "message M { int32 a = 1 [(validate.rules).int32 = {gt: 0, lt: 9}]; int32 b = 2; }"
PART = {"type": "enum", "name": "E", "symbols": ["S"]}
USES_PART = {"references": [{"name": "E", "subject": "part", "version": 1}]}


def proto(text):
    return {"schema": text, "schemaType": "PROTOBUF"}


def with_stored(text, kind="PROTOBUF"):
    registry = MemoryRegistry()
    registry.log.replay(*encode(SchemaVersion(Subject.read("s"), 1, 7, Schema(text, kind))))
    return registry


async def compiled(registry, id):
    return (await registry(f"GET /schemas/ids/{id}?format=serialized"))["schema"]


@pytest.mark.parametrize(
    "text",
    [
        CHECKED,
        PROTO3 + 'option (a) = "];"; option go_pakage = "x"; message M { option (b).c = { d: [1, 2] }; }',
        PROTO3 + "enum E { option (a) = 1; S = 0 [(b) = 1, deprecated = true, (p.c) = 2]; }",
        PROTO3 + "message M { oneof o { option (a) = 1; int32 option = 1; } }",
        PROTO3 + 'message M {} service S { rpc Get (M) returns (M) { option (google.api.http) = { get: "/" }; } }',
    ],
)
async def test_undefined_options_and_imports_are_kept(text):
    registry = MemoryRegistry()
    assert (await registry("POST /subjects/s/versions", proto(text)))["schema"] == text
    assert not FileDescriptorProto.FromString(base64.b64decode(await compiled(registry, 1))).dependency


async def test_defined_options_beside_undefined_ones_stay_in_the_compiled_file():
    registry = MemoryRegistry()
    await registry.register(
        "s", **proto(RULES + 'message M { int32 a = 1 [(x) = 1, (confluent.field_meta).tags = "PII"]; }')
    )
    assert b"PII" in base64.b64decode(await compiled(registry, 1))


@pytest.mark.parametrize(
    ("old", "new", "id"),
    [
        ("{gt: 0, lt: 9}", "{\n gt: 0 // least\n lt: 9 }", 7),
        ("lt: 9", "lt: 8", 8),
        ("int32 a = 1 [", "int32 a = 1; int32 c = 3 [", 8),
        ("validate/validate", "other", 8),
    ],
)
async def test_undefined_options_count_when_schemas_are_compared(old, new, id):
    assert await with_stored(CHECKED).register("s", **proto(CHECKED.replace(old, new))) == id


async def test_an_undefined_option_that_moves_makes_a_new_version():
    one, other = (
        PROTO3 + f"message M {{ int32 a = 1 {a}; int32 b = 2 {b}; }}" for a, b in (("[(x) = 1]", ""), ("", "[(x) = 1]"))
    )
    assert await with_stored(one).register("s", **proto(other)) == 8


async def test_the_rest_of_such_a_file_is_still_checked():
    registry = with_stored(CHECKED)
    code, _ = await registry.refused("POST /subjects/s/versions", proto(CHECKED.replace("int32 b", "string b")))
    assert code == 40901
    code, said = await registry.refused("POST /subjects/s/versions", proto(RULES + "\nmessage M { Rule a = 1; }"))
    assert code == 42201
    assert "validate/validate.proto: File not found; line 2:" in said


async def test_a_compiled_file_finds_the_version_in_which_confluent_dropped_its_options():
    head = PROTO3 + 'import "google/protobuf/descriptor.proto"; import "confluent/meta.proto"; '
    head += "extend google.protobuf.FieldOptions { bool hidden = 50000; } "
    body = 'message M {{ int32 a = 1 [(confluent.field_meta).tags = "{}"{}]; }}'
    scratch, registry = MemoryRegistry(), with_stored(head + body.format("PII", ""))
    same, other = [
        await compiled(scratch, await scratch.register(tag, **proto(head + body.format(tag, ", (hidden) = true"))))
        for tag in ("PII", "OTHER")
    ]
    assert (await registry("POST /subjects/s", proto(same)))["id"] == 7
    assert (await registry.refused("POST /subjects/s", proto(other)))[0] == 40403


async def test_normalize_finds_an_enum_that_confluent_sorted():
    text = "enum E {{ option allow_alias = true; {} }}"
    registry = with_stored(text.format("A = 0; B = 0; C = 1;"))
    assert (await registry("POST /subjects/s?normalize=true", proto(text.format("C = 1; B = 0; A = 0;"))))["id"] == 7


async def test_a_namespace_that_an_earlier_release_took_for_text():
    registry = with_stored(json.dumps({**PART, "namespace": "7"}), "AVRO")
    assert (await registry("POST /subjects/s", {"schema": json.dumps({**PART, "namespace": 7})}))["id"] == 7


@pytest.mark.parametrize(
    ("line", "more"),
    [
        ("POST /subjects/s/versions", {"schemaTagsToAdd": [{"tags": ["PII"]}]}),
        ("POST /subjects/s/versions", {"propagateSchemaTags": True}),
        ("DELETE /mode/:.c:?recursive=true", {}),
    ],
)
async def test_a_change_that_would_be_ignored_is_refused(line, more):
    code, said = await MemoryRegistry().refused(line, {"schema": '"int"', **more})
    assert (code, "has no effect" in said) == (422, True)


async def test_formats_and_lookups_in_a_context():
    registry = MemoryRegistry()
    await registry.register(":.c:part", json.dumps(PART))
    await registry.register(":.c:s", '["E"]', **USES_PART)
    assert json.loads((await registry("GET /subjects/s/versions/1?format=resolved"))["schema"]) == [PART]
    found = await registry("GET /schemas/ids/2?subject=s&referenceFormat=qualified")
    assert found["references"][0]["subject"] == ":.c:part"
    assert found["guid"] == (await registry("GET /schemas/ids/2?subject=s"))["guid"]
    assert (await registry("POST /subjects/part", {"schema": json.dumps(PART)}))["subject"] == ":.c:part"
    assert (await registry.refused("POST /subjects/:.d:part", {"schema": json.dumps(PART)}))[0] == 40401
    assert await registry("GET /contexts?contextPrefix=.c") == [".c"]


async def test_filters_of_lists():
    registry = MemoryRegistry()
    await registry.register("s", '"int"')
    await registry.register("s", '"long"', ruleSet={"domainRules": [{"name": "hide", "type": "ENCRYPT"}]})
    assert [each["version"] for each in await registry("GET /schemas?ruleType=ENCRYPT")] == [2]
    await registry("DELETE /subjects/s/versions/1")
    assert await registry("GET /subjects/s/versions?deletedAsNegative=true") == [-1, 2]
