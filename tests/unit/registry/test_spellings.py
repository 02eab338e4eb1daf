"""Which schemas are valid, what is kept of them, and which spellings count as the same schema."""

from __future__ import annotations

import base64
import json
from decimal import Decimal

import pytest
from google.api import annotations_pb2, http_pb2
from google.protobuf.descriptor_pb2 import FileDescriptorProto

from barnabas.registry.records import Schema, SchemaVersion, encode
from barnabas.registry.subjects import Subject
from barnabas.schemas.json.patterns import compiled
from tests.support.registry.memory_registry import MemoryRegistry

PROTO3 = 'syntax = "proto3"; package p; '
DESCRIPTOR = 'import "google/protobuf/descriptor.proto"; '
HIDDEN = DESCRIPTOR + "extend google.protobuf.FieldOptions { bool hidden = 50000; } "
ENTRY = "message MEntry { option map_entry = true; string key = 1; int32 value = 2; }"


def record(*fields, **more):
    return json.dumps({"type": "record", "name": "R", "fields": list(fields), **more})


def field(type, name="a", **more):
    return {"name": name, "type": type, **more}


def enum(name="E", **more):
    return {"type": "enum", "name": name, "symbols": ["S"], **more}


def stored(registry, kind, text):
    """As an earlier release wrote it."""
    registry.log.replay(*encode(SchemaVersion(Subject.read("s"), 1, 7, Schema(text, kind))))


async def compiled_form(text):
    registry = MemoryRegistry()
    await registry.register("s", text, schemaType="PROTOBUF")
    return (await registry("GET /schemas/ids/1?format=serialized"))["schema"]


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        (record(field("int"), field("long")), "R has the field 'a' twice"),
        (record(field(["int", {"type": "int", "logicalType": "date"}])), "a union has the type 'int' twice"),
        (record(field(["null", ["int"]])), "a union cannot contain a union"),
        (record(field("string", default=None)), "the default of the field 'a' does not fit: null"),
        (record(field("int", default=2**31)), "does not fit"),
        (record(field("int", "zip-code")), "the field name 'zip-code' is invalid"),
        (record(namespace="a-b"), "the name 'a-b.R' is invalid"),
        (record(field("int", order="up")), "the order"),
        (record(field({"type": {"type": "int"}})), "'type' must be the name of a type"),
        (record(field(enum()), field(enum(symbols=["T"]), "b")), "E has two different definitions"),
        (record(field(enum(default="T"))), "the default 'T' is not a symbol"),
        ('{"type": "fixed", "name": "F", "size": -1}', "-1 is not a valid size"),
        ('{"type": "record", "name": "R"}', "'fields' is missing in R"),
        (record(7), "7 is not a field of R"),
    ],
)
async def test_invalid_avro(text, reason):
    code, said = await MemoryRegistry().refused("POST /subjects/s/versions", {"schema": text})
    assert (code, reason in said) == (42201, True), said


async def test_invalid_avro_that_is_stored_stays_usable():
    registry, text = MemoryRegistry(), record(field("string", "zip-code", default=None))
    stored(registry, "AVRO", text.replace(" ", ""))
    assert await registry.register("s", text) == (await registry("POST /subjects/s", {"schema": text}))["id"] == 7
    assert await registry("POST /compatibility/subjects/s/versions", {"schema": text}) == {"is_compatible": True}
    following = {"schema": record(field("string", "zip-code", default=None), field("int", default=0))}
    assert (await registry.refused("POST /subjects/s/versions", following))[0] == 42201
    await registry("PUT /config/s", {"validateNewSchemas": False})
    assert (await registry("POST /subjects/s/versions", following))["version"] == 2
    assert (await registry.refused("POST /subjects/s/versions", {"schema": '["int", "int"]'}))[0] == 42201


async def test_a_stored_schema_that_cannot_be_parsed_does_not_hide_the_others():
    registry = MemoryRegistry()
    stored(registry, "AVRO", '"Unknown"')
    assert (await registry.refused("POST /subjects/s", {"schema": '"int"'}))[0] == 40403


ALWAYS, NORMALIZED, NEVER = (True, True), (False, True), (False, False)


@pytest.mark.parametrize(
    ("kind", "one", "other", "is_found"),
    [
        ("AVRO", record(x=1, y={"a": 1, "b": 2}), record(y={"b": 2, "a": 1}, x=1), ALWAYS),
        ("AVRO", record(aliases=["A", "B"]), "/* a */" + record(aliases=["B", "A"]), ALWAYS),
        ("AVRO", record(field(enum()), field("E", "b")), record(field("E"), field(enum(), "b")), ALWAYS),
        ("AVRO", record(field(enum()), field({"type": "E"}, "b")), record(field(enum()), field(enum(), "b")), ALWAYS),
        ("AVRO", record(field("double", default=1.0)), record(field("double", default=1)), NORMALIZED),
        ("AVRO", record(field(enum(doc="a"))), record(field(enum(doc="b"))), NEVER),
        ("AVRO", record(__x=1), record(__x=2), NEVER),
        ("JSON", '{"maximum": 1.5}', '{ "maximum" : 15e-1 }', ALWAYS),
        ("JSON", '{"type": "number", "maximum": 1}', '{"maximum": 1, "type": "number"}', NORMALIZED),
        ("JSON", '{"maximum": 0.1}', '{"maximum": 0.10000000000000000001}', NEVER),
        (
            "PROTOBUF",
            "message M { oneof o { bool a = 1; } bool b = 2; }",
            "message M { bool b = 2; oneof o { bool a = 1; } }",
            ALWAYS,
        ),
        (
            "PROTOBUF",
            "message M { map<string, int32> m = 1; }",
            f"message M {{ repeated MEntry m = 1; {ENTRY} }}",
            ALWAYS,
        ),
        (
            "PROTOBUF",
            "message M {} service S { rpc C (M) returns (M) {} }",
            "message M {} service S { rpc C (p.M) returns (.p.M); }",
            ALWAYS,
        ),
        (
            "PROTOBUF",
            "message M { bool b = 2; bool a = 1; reserved 9, 8; }",
            "message M { bool a = 1; bool b = 2; reserved 8; reserved 9; }",
            NORMALIZED,
        ),
        ("PROTOBUF", "enum E { A = 0; C = 2; B = 1; }", "enum E { A = 0; B = 1; C = 2; }", NORMALIZED),
        ("PROTOBUF", "message A {} message B {}", "message B {} message A {}", NEVER),
        (
            "PROTOBUF",
            HIDDEN + "message M { bool a = 1; }",
            HIDDEN + "message M { bool a = 1 [(hidden) = true]; }",
            NEVER,
        ),
    ],
)
async def test_another_spelling(kind, one, other, is_found):
    registry, head = MemoryRegistry(), PROTO3 if kind == "PROTOBUF" else ""
    await registry("PUT /config", {"compatibility": "NONE"})
    for subject, expected in zip(("false", "true"), is_found, strict=True):
        id = await registry.register(subject, head + one, schemaType=kind)
        found = await registry(
            f"POST /subjects/{subject}/versions?normalize={subject}", {"schema": head + other, "schemaType": kind}
        )
        assert (found["id"] == id) == expected


async def test_avro_that_includes_its_references_finds_the_schema():
    registry = MemoryRegistry()
    await registry.register("e", json.dumps(enum()))
    id = await registry.register("s", record(field("E")), references=[{"name": "E", "subject": "e", "version": 1}])
    assert (await registry("POST /subjects/s", {"schema": record(field(enum()))}))["id"] == id


@pytest.mark.parametrize("number", ["9999999999999999.99", "1e400", "1e-400", "0.1", "12345678901234567891.0"])
async def test_json_numbers_keep_their_values(number):
    found = await MemoryRegistry()(
        "POST /subjects/s/versions", {"schema": f'{{"const": {number}}}', "schemaType": "JSON"}
    )
    assert json.loads(found["schema"], parse_float=Decimal)["const"] == Decimal(number)


@pytest.mark.parametrize(
    ("keyword", "old", "new", "fits"),
    [
        ("maximum", "9999999999999999.99", "9999999999999999.98", False),
        ("maximum", "9999999999999999.98", "9999999999999999.99", True),
        ("multipleOf", "1e40", "0.01", True),
        ("multipleOf", "1e40", "0.03", False),
    ],
)
async def test_json_numbers_are_compared_exactly(keyword, old, new, fits):
    registry = MemoryRegistry()
    await registry.register("s", f'{{"{keyword}": {old}}}', schemaType="JSON")
    body = {"schema": f'{{"{keyword}": {new}}}', "schemaType": "JSON"}
    assert await registry("POST /compatibility/subjects/s/versions", body) == {"is_compatible": fits}


@pytest.mark.parametrize(
    ("pattern", "yes", "no"),
    [
        (r"^\p{Lu}\p{L}*$", "Éa", "éa"),
        (r"^(?<y>\d)\k<y>$", "11", "12"),
        (r"^[\w-.]+$", "a-.", ","),
        (r"^[a-z&&[^x]]$", "a", "x"),
        (r"^\Qa.b\E\z", "a.b", "axb"),
        (r"^\p{Alpha}[\p{Punct}\p{XDigit}]\P{Digit}$", "a[b", "é[b"),
        (r"^\p{IsLatin}\p{InGreek}\p{javaUpperCase}$", "aβC", "abC"),
        (r"^\x{1F600}\u{41}\cJ\e\h\R$", "😀A\n\x1b \r\n", "A"),
        (r"^[^]\p{L}[[]$", "\na[", "a["),
        (r"^[+--~~||]\p{L}{2}+$", ",ab", "aab"),
    ],
)
def test_patterns_of_java_and_javascript(pattern, yes, no):
    assert (bool(compiled(pattern).search(yes)), bool(compiled(pattern).search(no))) == (True, False)


@pytest.mark.parametrize(
    ("schema", "is_valid"),
    [
        *(({"$ref": f"http://json-schema.org/draft-0{n}/schema#"}, True) for n in (4, 6, 7)),
        *(({"$ref": f"https://json-schema.org/draft/{n}/schema"}, True) for n in ("2019-09", "2020-12")),
        ({"$schema": "http://json-schema.org/draft-04/schema#", "items": {"required": [], "enum": [1, 1]}}, True),
        ({"properties": {"a": {"examples": "x", "required": ["b", "b"]}}}, True),
        ({"patternProperties": {r"^\p{L}$": {}}}, True),
        ({"properties": {"examples": 1}}, False),
        ({"pattern": "(a"}, False),
        ({"pattern": "[a"}, False),
        ({"pattern": r"(\p{L}{9999}){9999}"}, False),
        ({"$ref": "#/x", "x": {"required": 1, "type": "object"}}, False),
        ({"$ref": "https://elsewhere.invalid/a.json"}, False),
        ({"$schema": 1}, False),
    ],
)
async def test_valid_json_schemas(schema, is_valid):
    body = {"schema": json.dumps(schema), "schemaType": "JSON"}
    found = await MemoryRegistry()("POST /compatibility/subjects/s/versions?verbose=true", body)
    assert found["is_compatible"] == is_valid, found


@pytest.mark.parametrize(
    ("text", "kept"),
    [
        (
            PROTO3 + HIDDEN + "message M { bool a = 1 [(hidden) = true]; }",
            ["bool hidden = 50000;", "[(p.hidden) = true]"],
        ),
        (
            PROTO3 + DESCRIPTOR + "message O { repeated float f = 1; bytes b = 2; }"
            " extend google.protobuf.MethodOptions { repeated O o = 50000; } service S { option deprecated = true;"
            r' rpc C (O) returns (O) { option (o) = { f: 0.1 f: -inf b: "\xff" }; option (o) = {}; } }',
            ["option deprecated = true;", r'option (p.o) = { f: [0.1, -inf], b: "\377" };', "option (p.o) = {};"],
        ),
        (
            r'message M { optional group G = 1 { optional bytes b = 2 [default = "\0"]; } extensions 9 to max;'
            " extend M { optional int32 x = 9; } }",
            ["optional group G = 1 {", r'[default = "\000"]', "extensions 9 to max;", "optional int32 x = 9;"],
        ),
        (
            'edition = "2023"; option features.field_presence = IMPLICIT; message M { reserved old;'
            " map<int32, M> m = 1; M n = 2 [features.message_encoding = DELIMITED]; }",
            ['edition = "2023";', "option features.field_presence = IMPLICIT;", "reserved old;", "= DELIMITED]"],
        ),
        (
            'option features = { field_presence: IMPLICIT }; message M { reserved "a"; optional bool optional = 1; }',
            ['edition = "2023";', "reserved a;", "  bool optional = 1;"],
        ),
        (
            PROTO3 + 'option (confluent.file_meta).params = [{ key: "a", value: "," }, { key: "b", value: "]" }];'
            ' message M { bool a = 1 [deprecated = true, (confluent.field_meta).tags = ["A", /* , */ "B"]]; }',
            ['[{ key: "a", value: "," }, { key: "b", value: "]" }]', '{ tags: ["A", "B"] }'],
        ),
        ('edition = "2024"; local message M {} export enum E { E_A = 0; }', ["local message M", "export enum E"]),
        (
            'syntax = "proto3"; package io.confluent.x; message M { confluent.type.Decimal d = 1'
            ' [(confluent.field_meta) = { params: [{ key: "a", value: "b" }], tags: "PII" }];'
            " google.type.Money m = 2; }",
            ['[(confluent.field_meta) = { params: [{ key: "a", value: "b" }], tags: ["PII"] }]', "money.proto"],
        ),
        (PROTO3 + 'import "google/type/datetime.proto"; ' * 2 + "// option map_entry = true;", ["datetime.proto"]),
    ],
)
async def test_protobuf_is_kept_whole_in_both_forms(text, kept):
    registry = MemoryRegistry()
    found = await registry("POST /subjects/s/versions", {"schema": await compiled_form(text), "schemaType": "PROTOBUF"})
    assert [each for each in kept if each not in found["schema"]] == [], found["schema"]
    assert await registry.register("t", text, schemaType="PROTOBUF") == found["id"]


async def test_options_that_a_compiled_reference_defines():
    registry, references = MemoryRegistry(), []
    for file in (http_pb2.DESCRIPTOR, annotations_pb2.DESCRIPTOR):
        text = base64.b64encode(file.serialized_pb).decode()
        await registry.register(f"s{len(references)}", text, schemaType="PROTOBUF", references=references)
        references = [{"name": file.name, "subject": f"s{len(references)}", "version": 1}]
    file = FileDescriptorProto(syntax="proto3", message_type=[{"name": "M"}])
    method = file.service.add(name="S").method.add(name="C", input_type=".M", output_type=".M")
    method.options.Extensions[annotations_pb2.http].get = "/m"
    body = {"schema": base64.b64encode(file.SerializeToString()).decode(), "schemaType": "PROTOBUF"}
    assert "define the option" in (await registry.refused("POST /subjects/s/versions", body))[1]
    file.dependency.append(annotations_pb2.DESCRIPTOR.name)
    body |= {"schema": base64.b64encode(file.SerializeToString()).decode(), "references": references}
    assert 'option (google.api.http) = { get: "/m" };' in (await registry("POST /subjects/s/versions", body))["schema"]


@pytest.mark.parametrize(
    ("body", "nested", "shows_entry"),
    [
        ("message I {} map<string, int32> m = 1; message J {}", ["I", "MEntry", "J"], False),
        (f"repeated MEntry m = 1; message I {{}} {ENTRY}", ["I", "MEntry"], False),
        (f"repeated MEntry m = 1; {ENTRY} message I {{}}", ["MEntry", "I"], True),
    ],
)
async def test_nested_messages_keep_their_positions(body, nested, shows_entry):
    registry = MemoryRegistry()
    await registry.register("s", f"{PROTO3} message M {{ {body} }}", schemaType="PROTOBUF")
    assert ("map_entry" in (await registry("GET /schemas/ids/1"))["schema"]) == shows_entry
    file = FileDescriptorProto.FromString(
        base64.b64decode((await registry("GET /schemas/ids/1?format=serialized"))["schema"])
    )
    assert [each.name for each in file.message_type[0].nested_type] == nested


@pytest.mark.parametrize("feature", ["field_presence = LEGACY_REQUIRED]; M b = 2", "message_encoding = DELIMITED]"])
async def test_features_that_break_old_records(feature):
    registry = MemoryRegistry()
    await registry.register("s", 'edition = "2023"; message M { M b = 2; }', schemaType="PROTOBUF")
    head = "M a = 1" if "REQUIRED" in feature else "M b = 2"
    body = {"schema": f'edition = "2023"; message M {{ {head} [features.{feature}; }}', "schemaType": "PROTOBUF"}
    assert (await registry.refused("POST /subjects/s/versions", body))[0] == 40901


@pytest.mark.parametrize(
    ("kind", "incomplete", "whole"),
    [
        ("JSON", '{"minimum":-1e+16}', '{"minimum": -10000000000000000.01}'),
        (
            "PROTOBUF",
            PROTO3 + DESCRIPTOR + "message M { bool a = 1; }",
            PROTO3 + HIDDEN + "message M { bool a = 1 [(hidden) = true]; }",
        ),
    ],
)
async def test_a_schema_of_which_an_earlier_release_lost_a_part(kind, incomplete, whole):
    registry = MemoryRegistry()
    body = {"schema": await compiled_form(whole) if kind == "PROTOBUF" else whole, "schemaType": kind}
    stored(registry, kind, incomplete)
    assert (await registry("POST /subjects/s", body))["id"] == 7
    assert (await registry("POST /subjects/s/versions", body))["id"] == 8
    assert (await registry("POST /subjects/s", body))["id"] == 8
    await registry.register("new", incomplete.replace("{", "{ ", 1), schemaType=kind)
    assert (await registry.refused("POST /subjects/new", body))[0] == 40403


async def test_a_text_that_an_earlier_release_kept_has_its_id_in_other_subjects():
    registry, text = MemoryRegistry(), PROTO3 + HIDDEN
    stored(registry, "PROTOBUF", text)
    assert [await registry.register(subject, text, schemaType="PROTOBUF") for subject in "st"] == [7, 7]
