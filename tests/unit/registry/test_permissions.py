"""Who may do what with which subjects."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from barnabas.registry.permissions import EVERYTHING, Operation, Rights, read_rule, rights_of
from barnabas.registry.rest.front import read_permissions
from barnabas.registry.rest.routes import ROUTES, find_route
from barnabas.registry.subjects import Subject
from tests.support.registry.memory_registry import MemoryRegistry

INT, LONG, TEXT = ({"schema": f'"{name}"'} for name in ("int", "long", "string"))
REQUESTS: list[tuple[str, Any, str]] = [
    ("GET /", None, "anybody"),
    ("GET /subjects", None, "anybody"),
    ("POST /subjects/a", INT, "read"),
    ("GET /subjects/a/metadata", None, "read"),
    ("GET /subjects/a/versions", None, "read"),
    ("GET /subjects/a/versions/1", None, "read"),
    ("GET /subjects/a/versions/latest/schema", None, "read"),
    ("GET /subjects/a/versions/1/referencedby", None, "read"),
    ("POST /subjects/a/versions", INT, "write"),
    ("GET /schemas", None, "anybody"),
    ("GET /schemas/types", None, "anybody"),
    ("GET /schemas/ids/1", None, "read"),
    ("GET /schemas/ids/1/schema", None, "read"),
    ("GET /schemas/ids/1/subjects", None, "read"),
    ("GET /schemas/ids/1/versions", None, "read"),
    ("GET /schemas/guids/{guid}", None, "read"),
    ("GET /schemas/guids/{guid}/ids", None, "read"),
    ("POST /compatibility/subjects/a/versions", INT, "read"),
    ("POST /compatibility/subjects/a/versions/latest", INT, "read"),
    ("GET /config", None, "anybody"),
    ("PUT /config", {"compatibility": "FULL"}, "all subjects"),
    ("DELETE /config", None, "all subjects"),
    ("GET /config/a?defaultToGlobal=true", None, "read"),
    ("PUT /config/a", {"compatibility": "FULL"}, "configure"),
    ("DELETE /config/a", None, "configure"),
    ("GET /mode", None, "anybody"),
    ("PUT /mode", {"mode": "READWRITE"}, "all subjects"),
    ("DELETE /mode", None, "all subjects"),
    ("GET /mode/a?defaultToGlobal=true", None, "read"),
    ("PUT /mode/a", {"mode": "READWRITE"}, "configure"),
    ("DELETE /mode/a", None, "configure"),
    ("GET /contexts", None, "anybody"),
    ("GET /v1/metadata/id", None, "anybody"),
    ("GET /v1/metadata/version", None, "anybody"),
    ("DELETE /subjects/a/versions/1", None, "delete"),
    ("DELETE /subjects/a", None, "delete"),
]
"""Each can be answered after those before it. The last column says who may ask."""


def rights(*rules: str) -> Rights:
    return rights_of("anna", [read_rule("anna", rule) for rule in rules])


@pytest.fixture
async def registry() -> MemoryRegistry:
    registry = MemoryRegistry()
    await registry.register("a", **INT)
    await registry.register("a", **LONG)
    await registry.register("secret", **TEXT)
    return registry


def test_every_route_has_a_request_here() -> None:
    paths = [line.partition("?")[0].split(" ") for line, _, _ in REQUESTS]
    assert {find_route(method, path.strip("/").split("/") if path != "/" else []) for method, path in paths} == set(
        ROUTES
    )


@pytest.mark.parametrize(
    ("operation", "also"),
    [("read", ()), ("write", ("read",)), ("delete", ("read",)), ("configure", ("read",)), ("nothing", ())],
)
async def test_each_route_with_and_without_the_permission(
    registry: MemoryRegistry, operation: str, also: tuple[str, ...]
) -> None:
    given = rights(*([] if operation == "nothing" else [f"{operation} a"]))
    guid = (await registry("GET /schemas/ids/1"))["guid"]
    for line, body, who in REQUESTS:
        line = line.replace("{guid}", guid)
        registry.rights = given
        if who in ("anybody", operation, *also):
            await registry(line, body)
        else:
            assert (await registry.refused(line, body))[0] == 40301, line
            registry.rights = EVERYTHING
            await registry(line, body)


async def test_lists_have_only_what_the_user_may_read(registry: MemoryRegistry) -> None:
    await registry.register("other", **LONG)
    await registry.register(":.hidden:a", **TEXT)
    registry.rights = rights("read a")
    assert await registry("GET /subjects") == ["a"]
    assert [each["subject"] for each in await registry("GET /schemas")] == ["a", "a"]
    assert await registry("GET /schemas/ids/2/subjects") == ["a"]
    assert await registry("GET /schemas/ids/2/versions") == [{"subject": "a", "version": 2}]
    assert await registry("GET /contexts") == ["."]
    assert await registry.refused("GET /schemas/ids/3") == (
        40301,
        "User is denied operation Read on every subject with this schema",
    )
    registry.rights = rights("read :.hidden:*")
    assert await registry("GET /contexts") == [".", ".hidden"]
    assert await registry("GET /subjects") == [":.hidden:a"]


async def test_a_name_in_another_context_needs_a_permission_there(registry: MemoryRegistry) -> None:
    """Without a context, a name is looked for in all."""
    await registry.register(":.hidden:b", **TEXT)
    registry.rights = rights("read b")
    for line in ("GET /subjects/b/versions/1", "GET /subjects/b/versions/1/referencedby"):
        assert await registry.refused(line) == (40401, "Subject 'b' not found.")
    assert (await registry.refused("GET /contexts/.hidden/subjects/b/versions"))[0] == 40301
    registry.rights = rights("read b", "read :.hidden:*")
    assert (await registry("GET /subjects/b/versions/1"))["subject"] == ":.hidden:b"


async def test_a_doubled_context_does_not_lead_out_of_the_allowed_ones(registry: MemoryRegistry) -> None:
    registry.rights = rights("all :.*")
    for line, body in (
        ("POST /subjects/:.::.:secret/versions", TEXT),
        ("PUT /config/:.::.:secret", {"compatibility": "NONE"}),
        ("PUT /config/:.::.__GLOBAL:", {"compatibility": "NONE"}),
    ):
        assert (await registry.refused(line, body))[0] == 40301, line


async def test_references_can_only_be_to_what_the_user_may_read(registry: MemoryRegistry) -> None:
    await registry.register("item", '{"type":"record","name":"Item","fields":[]}')
    reference = {"name": "Item", "subject": "item", "version": 1}
    order = {"schema": '{"type":"array","items":"Item"}', "references": [reference]}
    registry.rights = rights("write order")
    for line in (
        "POST /subjects/order/versions",
        "POST /subjects/order",
        "POST /compatibility/subjects/order/versions",
    ):
        assert await registry.refused(line, order) == (40301, "User is denied operation Read on Subject: item")
    registry.rights = rights("write order", "read item")
    assert (await registry("POST /subjects/order/versions", order))["id"] == 5
    registry.rights = rights("read item")
    assert await registry("GET /subjects/item/versions/1/referencedby") == []


@pytest.mark.parametrize(
    ("pattern", "name", "covered"),
    [
        ("orders-*", "orders-value", True),
        ("orders-*", "orders", False),
        ("orders-*", ":.staging:orders-value", False),
        (":.staging:*", ":.staging:orders-value", True),
        ("*-value", "a\nb-value", True),
        ("a?[b]", "a?[b]", True),
        ("a?[b]", "axb", False),
        ("Orders", "orders", False),
        ("*", "", True),
        (":*", ":.__GLOBAL:", False),
    ],
)
def test_patterns(pattern: str, name: str, covered: bool) -> None:
    assert rights(f"read {pattern}").allow(Operation.READ, Subject.read(name)) == covered


def test_a_file_with_rules(tmp_path: Path) -> None:
    (tmp_path / "rules").write_text("# teams\nanna: read,write\torders-*\n*: read public\nbob: all *\n")
    rules = read_permissions(tmp_path / "rules", ["anna", "bob"])
    anna, bob = rights_of("anna", rules), rights_of("bob", rules)
    orders, public = Subject.read("orders-key"), Subject.read("public")
    assert anna.allow(Operation.WRITE, orders)
    assert not anna.allow(Operation.DELETE, orders)
    assert anna.allow(Operation.READ, public)
    assert not anna.allow(Operation.CONFIGURE, None)
    assert bob.allow(Operation.CONFIGURE, None)


@pytest.mark.parametrize(
    ("text", "mistake"),
    [
        ("anna: read", "line 1: a rule is `user: operations subjects`"),
        ("\nanna: read, write orders", "line 2: '' is none of read, write, delete, configure, all"),
        ("anna: see orders", "line 1: 'see' is none of"),
        ("ann: read orders", "line 1: there is no user 'ann'"),
    ],
)
def test_mistakes_in_the_file(tmp_path: Path, text: str, mistake: str) -> None:
    (tmp_path / "rules").write_text(text)
    with pytest.raises(ValueError, match=mistake):
        read_permissions(tmp_path / "rules", ["anna"])


async def test_a_missing_id_looks_like_a_forbidden_one(registry: MemoryRegistry) -> None:
    registry.rights = rights("read a")
    assert await registry.refused("GET /schemas/ids/99") == await registry.refused("GET /schemas/ids/3")
    assert "maxId" not in await registry("GET /schemas/ids/1?fetchMaxId=true")
    registry.rights = rights("read *")
    assert (await registry.refused("GET /schemas/ids/99"))[0] == 40403


async def test_a_resolved_schema_does_not_show_a_forbidden_reference(registry: MemoryRegistry) -> None:
    await registry.register("item", '{"type":"record","name":"Item","fields":[]}')
    references = [{"name": "Item", "subject": "item", "version": 1}]
    await registry("POST /subjects/b/versions", {"schema": '{"type":"array","items":"Item"}', "references": references})
    registry.rights = rights("read b")
    await registry("GET /subjects/b/versions/1")
    assert (await registry.refused("GET /subjects/b/versions/1?format=resolved"))[0] == 40301


async def test_a_guessed_name_shows_nothing_of_another_context(registry: MemoryRegistry) -> None:
    everything, registry.rights = registry.rights, rights("read a")
    assert (await registry("GET /schemas/ids/1?subject=other"))["subject"] == "a"
    registry.rights = everything
    await registry.register(":.hidden:merger", **TEXT)
    registry.rights = rights("read a")
    for guess in "merger", "other":
        assert (await registry.refused(f"GET /schemas/ids/1?subject={guess}"))[1].endswith(guess)
    registry.rights = rights("read :.hidden:*")
    assert (await registry("GET /schemas/ids/1?subject=merger"))["schema"] == TEXT["schema"]
