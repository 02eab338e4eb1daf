"""What clients of Confluent's registry ask, and what they are told."""

from __future__ import annotations

import json

import pytest

from barnabas.registry.formats.library import Limits
from barnabas.registry.guids import guid
from barnabas.registry.records import Schema
from tests.support.registry.memory_registry import MemoryRegistry

RECORD = '{"type":"record","name":"Order","fields":[{"name":"n","type":"int"}]}'
WITH_DEFAULT = (
    '{"type":"record","name":"Order","fields":[{"name":"n","type":"int"},{"name":"m","type":"int","default":0}]}'
)
WITHOUT_DEFAULT = '{"type":"record","name":"Order","fields":[{"name":"n","type":"int"},{"name":"m","type":"int"}]}'


@pytest.fixture
def registry() -> MemoryRegistry:
    return MemoryRegistry()


async def test_the_same_schema_has_one_id_in_all_subjects(registry: MemoryRegistry) -> None:
    assert await registry.register("a", '"int"') == 1
    assert await registry.register("a", ' "int" ') == 1
    assert await registry.register("b", '{"type": "int"}') == 1
    assert await registry.register("b", '"long"') == 2
    assert await registry("GET /subjects/b/versions") == [1, 2]
    assert await registry("GET /schemas/ids/1/versions") == [
        {"subject": "a", "version": 1},
        {"subject": "b", "version": 1},
    ]


async def test_a_version_is_shown_with_its_ids(registry: MemoryRegistry) -> None:
    await registry.register("a", '"int"')
    own_id = guid(Schema('"int"'))
    shown = {"subject": "a", "version": 1, "id": 1, "guid": own_id, "schemaType": "AVRO", "schema": '"int"'}
    assert await registry("GET /subjects/a/versions/latest") == shown
    assert await registry("GET /subjects/a/versions/1") == shown
    assert await registry("POST /subjects/a", {"schema": '"int"'}) == shown
    assert (await registry(f"GET /schemas/guids/{own_id}"))["schema"] == '"int"'


async def test_an_incompatible_schema_is_refused_with_the_field(registry: MemoryRegistry) -> None:
    await registry.register("a", RECORD)
    code, text = await registry.refused("POST /subjects/a/versions", {"schema": WITHOUT_DEFAULT})
    assert code == 40901
    assert "The field 'm' at path '/fields/1' in the new schema has no default value" in text
    assert "{oldSchemaVersion: 1}" in text
    check = await registry("POST /compatibility/subjects/a/versions/latest?verbose=true", {"schema": WITHOUT_DEFAULT})
    assert not check["is_compatible"]
    assert "'m'" in check["messages"][0]
    assert await registry("POST /compatibility/subjects/a/versions", {"schema": WITH_DEFAULT}) == {
        "is_compatible": True
    }


async def test_levels_of_subjects_and_of_all(registry: MemoryRegistry) -> None:
    await registry.register("a", RECORD)
    assert await registry("GET /config") == {"compatibilityLevel": "BACKWARD"}
    assert (await registry.refused("GET /config/a"))[0] == 40408
    assert await registry("PUT /config/a", {"compatibility": "forward"}) == {"compatibility": "FORWARD"}
    await registry.register("a", WITHOUT_DEFAULT)
    assert await registry("PUT /config", {"compatibility": "NONE"}) == {"compatibility": "NONE"}
    assert await registry("GET /config/b?defaultToGlobal=true") == {"compatibilityLevel": "NONE"}
    assert (await registry.refused("POST /subjects/a/versions", {"schema": '"int"'}))[0] == 40901
    assert await registry("DELETE /config/a") == {"compatibilityLevel": "FORWARD"}
    await registry.register("a", '"int"')


async def test_transitive_levels_look_at_all_versions(registry: MemoryRegistry) -> None:
    for schema in (RECORD, WITH_DEFAULT):
        await registry.register("a", schema)
    body = {"schema": WITHOUT_DEFAULT}
    assert (await registry("POST /compatibility/subjects/a/versions", body))["is_compatible"]
    await registry("PUT /config/a", {"compatibility": "BACKWARD_TRANSITIVE"})
    assert not (await registry("POST /compatibility/subjects/a/versions", body))["is_compatible"]


async def test_deletion_takes_two_steps(registry: MemoryRegistry) -> None:
    await registry.register("a", '"int"')
    await registry.register("a", '"long"')
    assert (await registry.refused("DELETE /subjects/a/versions/1?permanent=true"))[0] == 40407
    assert await registry("DELETE /subjects/a/versions/1") == 1
    assert (await registry.refused("DELETE /subjects/a/versions/1"))[0] == 40406
    assert (await registry("GET /schemas/ids/1"))["schema"] == '"int"'
    assert (await registry.refused("DELETE /subjects/a?permanent=true"))[0] == 40405
    assert await registry("DELETE /subjects/a") == [2]
    assert (await registry.refused("DELETE /subjects/a"))[0] == 40404
    assert await registry("GET /subjects") == []
    assert await registry("GET /subjects?deleted=true") == ["a"]
    assert await registry("DELETE /subjects/a?permanent=true") == [1, 2]
    assert (await registry.refused("GET /schemas/ids/2"))[0] == 40403
    assert (await registry.refused("DELETE /subjects/a"))[0] == 40401


async def test_an_id_is_never_given_out_again(registry: MemoryRegistry) -> None:
    await registry.register("a", '"int"')
    await registry("DELETE /subjects/a")
    await registry("DELETE /subjects/a?permanent=true")
    registry.log.state = registry.log.replayed(compacted=True)
    assert await registry.register("a", '"long"') == 2


async def test_a_deleted_schema_returns_as_a_new_version(registry: MemoryRegistry) -> None:
    await registry.register("a", '"int"')
    await registry("DELETE /subjects/a")
    assert await registry.register("a", '"int"') == 1
    assert await registry("GET /subjects/a/versions") == [2]
    assert await registry("GET /subjects/a/versions?deleted=true") == [2]


async def test_references_are_found_and_protect_what_they_name(registry: MemoryRegistry) -> None:
    await registry.register("item", '{"type":"record","name":"shop.Item","fields":[]}')
    order = '{"type":"record","name":"shop.Order","fields":[{"name":"item","type":"shop.Item"}]}'
    assert (await registry.refused("POST /subjects/order/versions", {"schema": order}))[0] == 42201
    reference = {"name": "shop.Item", "subject": "item", "version": 1}
    id = await registry.register("order", order, references=[reference])
    assert (await registry(f"GET /schemas/ids/{id}"))["references"] == [reference]
    assert await registry("GET /subjects/item/versions/1/referencedby") == [id]
    assert (await registry.refused("DELETE /subjects/item"))[0] == 42206
    assert (await registry.refused("DELETE /subjects/item/versions/latest"))[0] == 42206
    missing = {"schema": order, "references": [{**reference, "version": 7}]}
    assert await registry.refused("POST /subjects/order/versions", missing) == (
        42201,
        'No schema reference found for subject "item" and version 7',
    )


async def test_contexts_have_ids_and_settings_of_their_own(registry: MemoryRegistry) -> None:
    await registry.register("a", '"int"')
    assert await registry.register(":.staging:a", '"long"') == 1
    assert await registry("GET /contexts") == [".", ".staging"]
    assert await registry("GET /subjects") == [":.staging:a", "a"]
    assert await registry("GET /subjects?subjectPrefix=:.staging:") == [":.staging:a"]
    assert (await registry("GET /schemas/ids/1?subject=:.staging:"))["schema"] == '"long"'
    assert (await registry("GET /schemas/ids/1"))["schema"] == '"int"'
    assert (await registry("GET /contexts/staging/schemas/ids/1"))["schema"] == '"long"'
    assert await registry("GET /contexts/.staging/subjects") == [":.staging:a"]
    assert await registry("GET /contexts/.staging/subjects/a/versions") == [1]
    await registry("PUT /contexts/.staging/config", {"compatibility": "NONE"})
    assert await registry("GET /config/:.staging:a?defaultToGlobal=true") == {"compatibilityLevel": "NONE"}
    assert await registry("GET /config") == {"compatibilityLevel": "BACKWARD"}


async def test_modes(registry: MemoryRegistry) -> None:
    assert await registry("GET /mode") == {"mode": "READWRITE"}
    await registry("PUT /mode/a", {"mode": "READONLY"})
    body = {"schema": '"int"'}
    assert await registry.refused("POST /subjects/a/versions", body) == (
        42205,
        "Subject a in context  is in read-only mode",
    )
    assert await registry("DELETE /mode/a") == {"mode": "READONLY"}
    assert (await registry.refused("POST /subjects/a/versions", {**body, "id": 7}))[0] == 42205
    await registry("PUT /mode/a", {"mode": "IMPORT"})
    assert await registry.register("a", '"int"', id=7, version=3) == 7
    assert await registry("GET /subjects/a/versions") == [3]
    assert (await registry.refused("POST /subjects/a/versions", {"schema": '"long"', "id": 7}))[0] == 42205
    assert (await registry.refused("PUT /mode", {"mode": "IMPORT"}))[0] == 42205
    assert (await registry.refused("PUT /mode", {"mode": "SOMETIMES"}))[0] == 42204
    assert await registry.register("b", '"long"') == 8


async def test_metadata_and_rules_belong_to_the_schema(registry: MemoryRegistry) -> None:
    metadata = {"properties": {"owner": "anna"}}
    first = await registry.register("a", '"int"')
    second = await registry.register("a", '"int"', metadata=metadata)
    assert first != second
    found = await registry("GET /subjects/a/metadata?key=owner&value=anna")
    assert (found["id"], found["metadata"]) == (second, metadata)
    assert (await registry.refused("GET /subjects/a/metadata?key=owner&value=bob"))[0] == 40403


@pytest.mark.parametrize(
    ("line", "body", "code"),
    [
        ("GET /subjects/a/versions", None, 40401),
        ("GET /subjects/a/versions/1", None, 40401),
        ("GET /subjects/known/versions/9", None, 40402),
        ("GET /subjects/known/versions/zero", None, 42202),
        ("GET /subjects/known/versions/0", None, 42202),
        ("GET /schemas/ids/99", None, 40403),
        ("GET /schemas/ids/one", None, 404),
        ("POST /subjects/known", {"schema": '"float"'}, 40403),
        ("POST /subjects/a", {"schema": '"float"'}, 40401),
        ("POST /subjects/a/versions", {"schema": ""}, 42201),
        ("POST /subjects/a/versions", {"schema": "int"}, 42201),
        ("POST /subjects/a/versions", {"schema": "[" * 100_000}, 42201),
        ("POST /subjects/a/versions", {"schema": '"int"', "schemaType": "XML"}, 42201),
        ("POST /subjects/a/versions", {"schema": "x" * 2_000_000}, 42209),
        ("POST /subjects/a%00b/versions", {"schema": '"int"'}, 42208),
        ("POST /subjects/__GLOBAL/versions", {"schema": '"int"'}, 42208),
        ("POST /subjects/a/versions", {"schema": '"int"', "references": [{"name": "x"}]}, 422),
        ("POST /subjects/a/versions", ["int"], 422),
        ("POST /subjects/a/versions", None, 422),
        ("POST /subjects/a/versions", {"schema": '{"type":"int","doc":1,"x":"\\ud800"}'}, 42201),
        ("POST /subjects/a/versions", {"schema": '"int"', "metadata": {"properties": {"x": "\ud800"}}}, 422),
        ("POST /subjects/a/versions", {"schema": "[1]", "schemaType": "JSON"}, 42201),
        ("POST /subjects/a/versions", {"schema": '{"$ref": "http://127.0.0.1/x"}', "schemaType": "JSON"}, 42201),
        ("POST /subjects/a/versions", {"schema": "", "schemaType": "PROTOBUF"}, 42201),
        ("PUT /config", {"compatibility": "SIDEWAYS"}, 42203),
        ("PUT /config", {"alias": "b"}, 422),
        ("DELETE /config/a", None, 40401),
        ("GET /mode/a", None, 40409),
        ("GET /nothing", None, 404),
        ("PATCH /subjects", None, 404),
    ],
)
async def test_refusals(registry: MemoryRegistry, line: str, body: object, code: int) -> None:
    await registry.register("known", '"int"')
    assert (await registry.refused(line, body))[0] == code


async def test_a_mistake_in_a_schema_is_told_with_its_place(registry: MemoryRegistry) -> None:
    _, text = await registry.refused("POST /subjects/a/versions", {"schema": '{\n  "type": \n}'})
    assert text == "Invalid schema of type AVRO, details: line 3, column 1: Expecting value"
    _, text = await registry.refused("POST /subjects/a/versions", {"schema": '{"type": "array", "items": "Lost"}'})
    assert text == "Invalid schema of type AVRO, details: Undefined name: Lost"
    wrong = {"schema": '{"type": "object", "maxProperties": "many"}', "schemaType": "JSON"}
    _, text = await registry.refused("POST /subjects/a/versions", wrong)
    assert text.startswith("Invalid schema of type JSON, details: $.maxProperties: 'many'")
    wrong = {"schema": 'syntax = "proto3";\nmessage M { Lost a = 1; }', "schemaType": "PROTOBUF"}
    _, text = await registry.refused("POST /subjects/a/versions", wrong)
    assert text == 'Invalid schema of type PROTOBUF, details: line 2:13: "Lost" is not defined.'


async def test_long_chains_of_references_have_a_limit() -> None:
    registry = MemoryRegistry(Limits(references=20))
    await registry.register("s0", '{"type":"fixed","name":"T0","size":1}')
    for number in range(1, 22):
        schema = {"type": "record", "name": f"T{number}", "fields": [{"name": "f", "type": f"T{number - 1}"}]}
        body = {
            "schema": json.dumps(schema),
            "references": [{"name": f"T{number - 1}", "subject": f"s{number - 1}", "version": 1}],
        }
        if number <= 20:
            await registry(f"POST /subjects/s{number}/versions", body)
        else:
            assert (await registry.refused(f"POST /subjects/s{number}/versions", body))[0] == 42201


async def test_a_registry_that_starts_again_knows_the_same(registry: MemoryRegistry) -> None:
    await registry.register("a", RECORD)
    await registry.register(":.c:a", '"int"')
    await registry("DELETE /subjects/a")
    await registry.register("a", WITH_DEFAULT)
    await registry("PUT /mode/c", {"mode": "READONLY"})
    await registry("PUT /config/b", {"compatibility": "NONE", "normalize": True})
    before = await registry("GET /schemas?deleted=true")
    for compacted in (False, True):
        registry.log.state = registry.log.replayed(compacted=compacted)
        assert await registry("GET /schemas?deleted=true") == before
        assert await registry("GET /mode/c") == {"mode": "READONLY"}
        assert await registry("GET /config/b") == {"compatibilityLevel": "NONE", "normalize": True}


@pytest.mark.parametrize(
    ("kind", "text", "stored"),
    [
        ("AVRO", '\ufeff{"type":"enum","name":"E","doc":"Größe 🎉","symbols":["A"]}', None),
        ("JSON", '\ufeff{"properties":{"Größe 🎉":{}}}', None),
        ("PROTOBUF", '\ufeffsyntax = "proto3"; // Größe 🎉', 'syntax = "proto3";\n'),
    ],
)
async def test_a_byte_order_mark_is_no_part_of_a_schema(
    registry: MemoryRegistry, kind: str, text: str, stored: str | None
) -> None:
    subject = "Größe%20🎉-value"
    await registry.register(subject, text, schemaType=kind)
    assert (await registry(f"GET /subjects/{subject}/versions/1"))["schema"] == (stored or text[1:])
    assert await registry.refused(f"POST /subjects/{subject}/versions", {"schema": "\ufeff\n", "schemaType": kind}) == (
        42201,
        "Empty schema",
    )


async def test_mistakes_in_a_protobuf_file_are_told_without_noise(registry: MemoryRegistry) -> None:
    wrong = 'syntax = "proto3"; message Größe {} message A {' + "B b = 1;" * 1000 + "}"
    _, text = await registry.refused("POST /subjects/a/versions", {"schema": wrong, "schemaType": "PROTOBUF"})
    assert text.startswith("Invalid schema of type PROTOBUF, details: line 1:")
    assert len(text) < 5000
