"""What Apicurio's serializers ask, and what they are told. tests/interop/clients has the serializers themselves."""

from __future__ import annotations

import json
from typing import Any

import pytest

from barnabas.registry.permissions import Rights, read_rule
from barnabas.registry.rest.http import handler
from barnabas.runtime.http.server import HttpResponse
from tests.support.registry.memory_registry import MemoryRegistry, ask

ITEM = '{"type":"record","name":"Item","fields":[]}'
ITEMS = '{"type":"array","items":"Item"}'
PROTO = """// Proto schema formatted by Wire, do not edit.
// Source: a.proto

syntax = "proto3";

package shop;

option php_namespace = "Shop\\Orders";

message Order {
  repeated .shop.Order.PricesEntry prices = 1;

  repeated .shop.Order.Kind kinds = 2;

  message PricesEntry {
    option map_entry = true;

    string key = 1;

    double value = 2;
  }

  enum Kind {
    reserved 4 to 3;
    NEW = 0;
  }
}
"""


class Apicurio:
    """`await registry("GET ids/contentIds/1")` is the text of an answer."""

    def __init__(self) -> None:
        self.confluent = MemoryRegistry()
        self.rights = Rights()
        self.version = "v3"

    async def answer(self, line: str, body: Any = None, **headers: str) -> HttpResponse:
        method, _, target = line.partition(" ")
        data = body if isinstance(body, bytes) else json.dumps(body).encode()
        pages = handler(self.confluent.api, 100_000, self.rights)
        sent = {name.replace("_", "-"): value for name, value in headers.items()}
        return await ask(pages, method, f"/apis/registry/{self.version}/{target}", data, **sent)

    async def __call__(self, line: str, body: Any = None, **headers: str) -> Any:
        answer = await self.answer(line, body, **headers)
        assert answer.status == 200, answer.body
        return json.loads(answer.body)

    async def refused(self, line: str, body: Any = None) -> tuple[int, str]:
        answer = await self.answer(line, body)
        found = json.loads(answer.body)
        assert found["status"] == answer.status
        return answer.status, found["title"]

    async def create(self, name: str, schema: str, **others: Any) -> Any:
        return (await self(CREATE, artifact(name, schema, **others)))["version"]


CREATE = "POST groups/default/artifacts?ifExists=FIND_OR_CREATE_VERSION&canonical=false"


def artifact(name: str, schema: str, kind: str = "AVRO", version: Any = None, **content: Any) -> dict[str, Any]:
    first = {"version": version, "content": {"content": schema, "contentType": "application/json", **content}}
    return {"artifactId": name, "artifactType": kind, "firstVersion": first}


@pytest.fixture
def registry() -> Apicurio:
    return Apicurio()


async def test_an_artifact_is_a_subject(registry: Apicurio) -> None:
    shown = {
        "groupId": "default",
        "artifactId": "a",
        "version": "1",
        "artifactType": "AVRO",
        "globalId": 1,
        "contentId": 1,
        "state": "ENABLED",
    }
    assert await registry.create("a", '{"type": "int"}') == shown
    assert await registry.create("a", '"int"') == shown
    assert await registry("GET groups/default/artifacts/a/versions/branch=latest") == shown
    assert await registry("GET groups/default/artifacts/a/versions/1") == shown
    assert await registry("GET groups/default/artifacts/a/versions/1/content") == "int"
    for id in ("contentIds", "globalIds"):
        assert await registry(f"GET ids/{id}/1?references=DEREFERENCE") == "int"
        assert await registry(f"GET ids/{id}/1/references") == []
    assert (await registry.confluent("GET /subjects/a/versions/latest"))["id"] == 1


async def test_groups_stand_before_the_name(registry: Apicurio) -> None:
    await registry(CREATE.replace("default", "shop"), artifact("item", ITEM))
    reference = {"groupId": "shop", "artifactId": "item", "version": "1", "name": "Item"}
    found = await registry.create("items", ITEMS, references=[reference])
    assert await registry(f"GET ids/contentIds/{found['contentId']}/references") == [reference]
    assert await registry("GET groups/shop/artifacts/item/versions/1/references") == []
    assert await registry.confluent("GET /subjects") == ["items", "shop:item"]
    assert (await registry.refused("GET ids/globalIds/2?references=DEREFERENCE"))[0] == 400


async def test_the_order_of_references_says_nothing(registry: Apicurio) -> None:
    for name in ("A", "B"):
        await registry.create(name, ITEM.replace("Item", name))
    references = [{"groupId": None, "artifactId": name, "version": "1", "name": name} for name in ("A", "B")]
    first = await registry.create("both", '["A","B"]', references=references)
    assert await registry.create("both", '["A","B"]', references=references[::-1]) == first


async def test_a_search_finds_what_has_references(registry: Apicurio) -> None:
    """Its text alone does not say what Item is."""
    search = "POST search/versions?groupId=default&artifactId=items&artifactType=AVRO&canonical=false"
    assert await registry(search, ITEMS.encode()) == {"count": 0, "versions": []}
    await registry.create("item", ITEM)
    reference = {"artifactId": "item", "version": "1", "name": "Item"}
    found = await registry.create("items", ITEMS, references=[reference])
    await registry.confluent("PUT /config/items", {"compatibility": "NONE"})
    await registry.create("items", '"int"')
    assert await registry(search, ITEMS.encode()) == {"count": 1, "versions": [found]}
    assert await registry(search, b'"long"') == {"count": 0, "versions": []}


async def test_an_artifact_that_must_be_new(registry: Apicurio) -> None:
    create = "POST groups/default/artifacts"
    assert (await registry(create, artifact("a", '"int"')))["version"]["version"] == "1"
    for version in (None, "2"):
        refused = await registry.refused(create, artifact("a", '"int"', version=version))
        assert refused == (409, "the artifact a exists")
    await registry.confluent("DELETE /subjects/a")
    assert (await registry(create, artifact("a", '"long"')))["version"]["version"] == "2"


async def test_a_version_that_the_serializer_names(registry: Apicurio) -> None:
    for schema, version in (('"int"', "1"), ('"long"', "2"), ('"int"', "1"), ('"int"', "2")):
        assert (await registry.create("a", schema, version=version))["version"] == ("2" if "long" in schema else "1")
    assert (await registry.refused(CREATE, artifact("a", '"double"', version="9")))[0] == 422
    status, text = await registry.refused(CREATE, artifact("a", '"double"', version="1.0"))
    assert (status, "versions are numbers" in text) == (400, True)


async def test_errors_are_those_of_confluents_api(registry: Apicurio) -> None:
    await registry.create("a", '"int"')
    status, text = await registry.refused(CREATE, artifact("a", '"string"'))
    assert (status, "is incompatible" in text) == (409, True)
    assert await registry.refused("GET ids/contentIds/7") == (404, "Schema 7 not found")
    assert await registry.refused("GET groups/default/artifacts/b/versions/1") == (404, "Subject 'b' not found.")


async def test_permissions_are_those_of_the_subject(registry: Apicurio) -> None:
    await registry.create("a", '"int"')
    registry.rights = Rights([read_rule("anna", "read a"), read_rule("anna", "write shop:*")])
    assert await registry("GET ids/contentIds/1") == "int"
    assert (await registry.create("a", '"int"'))["contentId"] == 1  # it is only found
    denied = (403, "User is denied operation Write on Subject: a")
    assert await registry.refused(CREATE, artifact("a", '"long"')) == denied
    await registry(CREATE.replace("default", "shop"), artifact("a", '"long"'))
    reference = {"artifactId": "b", "version": "1", "name": "Item"}
    order = artifact("items", ITEMS, references=[reference])
    assert (await registry.refused(CREATE.replace("default", "shop"), order))[0] == 403
    registry.rights = Rights([])
    for line in ("ids/contentIds/1", "ids/globalIds/1/references", "groups/default/artifacts/a/versions/1/content"):
        assert (await registry.refused(f"GET {line}"))[0] == 403
    assert (await registry.refused("POST search/versions?artifactId=a&artifactType=AVRO", b'"int"'))[0] == 403


async def test_what_is_in_a_context_has_no_id_for_these_clients(registry: Apicurio) -> None:
    await registry.confluent.register(":.staging:a", ITEM)
    reference = {"name": "Item", "subject": "a", "version": 1}
    await registry.confluent.register(":.staging:b", ITEMS, references=[reference])
    assert (await registry.refused("GET groups/default/artifacts/a/versions/1"))[0] == 404
    assert (await registry.refused(CREATE, artifact(":.staging:c", '"int"')))[0] == 404
    (shown,) = await registry("GET groups/default/artifacts/:.staging:b/versions/1/references")
    assert shown["artifactId"] == ":.staging:a"
    assert (await registry(f"GET groups/{shown['groupId']}/artifacts/{shown['artifactId']}/versions/1/content"))["name"]


async def test_version_2_names_things_in_another_way(registry: Apicurio) -> None:
    registry.version = "v2"
    create = "POST groups/default/artifacts?ifExists=RETURN_OR_UPDATE"
    headers = {"X_Registry_ArtifactId": "item", "X_Registry_ArtifactType": "AVRO"}
    shown = {"groupId": "default", "id": "item", "type": "AVRO", "version": "1"}
    shown |= {"globalId": 1, "contentId": 1, "state": "ENABLED"}
    assert await registry(create, ITEM.encode(), **headers) == shown
    assert await registry("GET groups/default/artifacts/item/meta") == shown
    assert await registry("GET groups/default/artifacts/item/versions/1/meta") == shown
    assert await registry("POST groups/default/artifacts/item/meta?canonical=true", ITEM.encode()) == shown
    assert (await registry("GET groups/default/artifacts/item/versions/1"))["name"] == "Item"
    reference = {"groupId": "default", "artifactId": "item", "version": "1", "name": "Item"}
    body = {"content": ITEMS, "references": [reference]}
    headers |= {"X_Registry_ArtifactId": "items", "X_Registry_Version": "1"}
    extended = "application/create.extended+json"
    assert (await registry(create, body, Content_Type=extended, **headers))["contentId"] == 2
    assert await registry("GET groups/default/artifacts/items/versions/1/references") == [reference]
    answer = await registry.answer("POST groups/default/artifacts/item/meta", b'"int"')
    assert (answer.status, json.loads(answer.body)["name"]) == (404, "ArtifactNotFoundException")
    assert (await registry.answer(create, b'"int"')).status == 400


@pytest.mark.parametrize(
    ("line", "body"),
    [
        (CREATE, b"{"),
        (CREATE, b"[" * 50_000),
        (CREATE, []),
        (CREATE, {"artifactId": "a"}),
        (CREATE, artifact("", '"int"')),
        (CREATE, artifact("a", "")),
        (CREATE, {**artifact("a", '"int"'), "artifactType": None}),
        (CREATE, artifact("a", '"int"', references={"b": 1})),
        (CREATE, artifact("a", '"int"', references=["b"])),
        (CREATE, artifact("a", '"int"', references=[{"artifactId": "b", "name": "b"}])),
        (CREATE, artifact("a", '"int"', version=1)),
        (CREATE + "&dryRun=true", artifact("a", '"int"')),
        (CREATE.replace("FIND", "LOSE"), artifact("a", '"int"')),
        ("POST search/versions", b'"int"'),
        ("POST search/versions?artifactId=a", b"\xff"),
    ],
)
async def test_requests_that_make_no_sense(registry: Apicurio, line: str, body: Any) -> None:
    status, text = await registry.refused(line, body)
    assert (status, bool(text)) == (400, True)
    assert not registry.confluent.log.records


@pytest.mark.parametrize("line", ["GET system/info", "GET ids/contentHashes/1", "DELETE groups/default/artifacts/a"])
async def test_other_pages_say_what_there_is(registry: Apicurio, line: str) -> None:
    status, text = await registry.refused(line)
    assert status == 404
    assert "POST /apis/registry/v3/groups/{group}/artifacts" in text


async def test_protobuf_as_wire_writes_it(registry: Apicurio) -> None:
    await registry.create("a", PROTO, kind="PROTOBUF")
    text = (await registry.answer("GET ids/contentIds/1")).body.decode()
    for line in ("map<string, double> prices = 1;", 'php_namespace = "Shop\\\\Orders";', "reserved 4;"):
        assert line in text
    assert "PricesEntry" not in text
    search = "POST search/versions?artifactId=a&artifactType=PROTOBUF"
    assert (await registry(search, PROTO.encode()))["count"] == 1
