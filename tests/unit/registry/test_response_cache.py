"""Answers that are kept: they are those that the registry would give now, to this user."""

from __future__ import annotations

import json
from collections.abc import Callable

import h11
import pytest

from barnabas.registry.formats.library import Library
from barnabas.registry.permissions import read_rule, rights_of
from barnabas.registry.rest.api import Api
from barnabas.registry.rest.http import handler
from barnabas.registry.rest.response_cache import ResponseCache
from barnabas.runtime.http.server import Handler, HttpRequest, HttpResponse
from tests.support.registry.memory_registry import MemoryLog


@pytest.fixture
def log() -> MemoryLog:
    return MemoryLog()


@pytest.fixture
def make(log: MemoryLog) -> Callable[..., Handler]:
    """Makes the pages of a user, by default one who may do everything."""
    api, kept = Api(log, Library()), ResponseCache(log.state, 3000)

    def pages(*rules: str) -> Handler:
        rights = [rights_of("anna", [read_rule("anna", rule) for rule in rules])] if rules else []
        return handler(api, 100_000, *rights, kept=kept)

    return pages


async def ask(pages: Handler, line: str, body: object = None) -> HttpResponse:
    async def read(limit: int | None) -> bytes:
        return json.dumps(body).encode()

    method, _, target = line.partition(" ")
    return await pages(HttpRequest(h11.Request(method=method, target=target, headers=[("Host", "a")]), read))


async def register(pages: Handler, subject: str, schema: object) -> None:
    assert (await ask(pages, f"POST /subjects/{subject}/versions", {"schema": json.dumps(schema)})).status == 200


async def test_an_answer_is_kept_until_something_changes(make: Callable[..., Handler]) -> None:
    pages = make()
    await register(pages, "a", "int")
    first = await ask(pages, "GET /subjects/a/versions/latest")
    assert await ask(pages, "GET /subjects/a/versions/latest") is first
    assert await ask(pages, "GET /subjects/a/versions/latest?format=serialized") is not first
    await register(pages, "a", "long")
    assert json.loads((await ask(pages, "GET /subjects/a/versions/latest")).body)["version"] == 2
    assert (await ask(pages, "DELETE /subjects/a")).status == 200
    assert (await ask(pages, "GET /subjects/a/versions/latest")).status == 404


async def test_each_user_gets_answers_of_their_own(make: Callable[..., Handler]) -> None:
    everybody, anna = make(), make("read public-*")
    await register(everybody, "secret", "int")
    await register(everybody, "public-a", "long")
    for _ in range(2):
        assert json.loads((await ask(everybody, "GET /subjects")).body) == ["public-a", "secret"]
        assert json.loads((await ask(anna, "GET /subjects")).body) == ["public-a"]
        assert (await ask(everybody, "GET /schemas/ids/1")).status == 200
        assert (await ask(anna, "GET /schemas/ids/1")).status == 403


async def test_there_is_room_for_some_answers(make: Callable[..., Handler]) -> None:
    pages = make()
    await register(pages, "a", "int")
    first = await ask(pages, "GET /subjects/a/versions/1")
    for number in range(5):
        await ask(pages, f"GET /subjects?{number}")
    again = await ask(pages, "GET /subjects/a/versions/1")
    assert again is not first
    assert again == first
    await register(pages, "long", {"type": "enum", "name": "E", "symbols": [f"S{number}" for number in range(1000)]})
    large = await ask(pages, "GET /schemas/ids/2")
    assert len(large.body) > 3000
    assert await ask(pages, "GET /schemas/ids/2") is not large


async def test_an_answer_from_before_a_change_is_not_kept(log: MemoryLog) -> None:
    kept, before = ResponseCache(log.state), log.state.changes
    log.state.lose()
    kept.keep("?", HttpResponse(200, "", b"old"), before)
    assert kept.find("?") is None
