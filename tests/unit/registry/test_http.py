"""The registry over HTTP: JSON, errors, passwords."""

from __future__ import annotations

import base64
import json
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import h11
import pytest

from barnabas.registry.formats.library import Library
from barnabas.registry.rest.api import Api
from barnabas.registry.rest.front import guarded
from barnabas.registry.rest.http import handler
from barnabas.registry.settings import RegistrySettings
from barnabas.runtime.http.server import Handler, HttpError, HttpRequest
from barnabas.service.access.users_file import read_users
from tests.support.registry import memory_registry
from tests.support.registry.memory_registry import MemoryLog


async def ask(handle: Handler, method: str, target: str, body: bytes = b"", **headers: str) -> tuple[int, Any]:
    answer = await memory_registry.ask(handle, method, target, body, **headers)
    return answer.status, json.loads(answer.body)


@pytest.fixture
def registry() -> Handler:
    return handler(Api(MemoryLog(), Library()), 1000)


async def test_names_are_decoded(registry: Handler) -> None:
    body = json.dumps({"schema": '"int"'}).encode()
    status, answer = await ask(registry, "POST", "/subjects/a%2Fb%20%C3%BC/versions", body)
    assert (status, answer["id"]) == (200, 1)
    assert await ask(registry, "GET", "/subjects") == (200, ["a/b ü"])


@pytest.mark.parametrize("body", [b"", b"{", b"\xff", b"[" * 100_000])
async def test_a_body_that_is_no_json(registry: Handler, body: bytes) -> None:
    status, answer = await ask(registry, "POST", "/subjects/a/versions", body)
    assert (status, answer["error_code"]) == (400, 400)


async def test_errors_have_their_status(registry: Handler) -> None:
    error = {"error_code": 40401, "message": "Subject 'a' not found."}
    assert await ask(registry, "GET", "/subjects/a/versions") == (404, error)


def login(text: str, scheme: str = "Basic") -> Mapping[str, str]:
    return {"Authorization": f"{scheme} {base64.b64encode(text.encode()).decode()}"}


async def test_only_known_users_are_let_in(registry: Handler, tmp_path: Path) -> None:
    (tmp_path / "users").write_text("anna: se:cret,admin\nbob: b\n")
    pages = guarded(lambda *_: registry, RegistrySettings("", users_file=str(tmp_path / "users")))
    for known in (login("anna:se:cret"), login("bob:b", "basic")):
        assert await ask(pages, "GET", "/subjects", **known) == (200, [])
    wrong = [login("anna:b"), login("carl:"), login("bob:"), login("bob:b", "Bearer"), {"Authorization": "Basic %"}, {}]
    for unknown in wrong:
        assert (await ask(pages, "GET", "/subjects", **unknown))[0] == 401


@pytest.mark.parametrize("text", ["", "anna\n", "anna: ,admin\n"])
def test_a_file_without_passwords_is_refused(tmp_path: Path, text: str) -> None:
    (tmp_path / "users").write_text(text)
    with pytest.raises(ValueError, match="user: password"):
        read_users(tmp_path / "users")


async def test_a_body_that_is_too_large_is_refused_as_clients_know_it(registry: Handler) -> None:
    async def read(limit: int | None) -> bytes:
        raise HttpError(413, f"the body is larger than {limit} bytes")

    head = h11.Request(method="POST", target="/subjects/a/versions", headers=[("Host", "registry")])
    answer = await registry(HttpRequest(head, read))
    message = "the body is larger than 1000 bytes"
    assert (answer.status, json.loads(answer.body)) == (413, {"error_code": 413, "message": message})


@pytest.mark.parametrize(
    ("headers", "status"),
    [
        ({}, 200),
        ({"User-Agent": "Mozilla/5.0 (Windows NT 10.0) PowerShell/7.4"}, 200),
        ({"User-Agent": "node", "Accept-Language": "*", "Sec-Fetch-Mode": "cors"}, 200),
        ({"User-Agent": "Mozilla/5.0 (KHTML, like Gecko) Chrome/140"}, 421),
        ({"User-Agent": "node", "Accept-Language": ""}, 421),
        ({"Sec-Fetch-Site": "same-origin", "Sec-Fetch-Mode": "cors"}, 421),
        ({"Origin": "http://registry"}, 421),
    ],
)
async def test_browsers_need_a_known_host(registry: Handler, headers: dict[str, str], status: int) -> None:
    for known, expected in ((), status), (("registry",), 200):
        pages = guarded(lambda *_: registry, RegistrySettings("", "0.0.0.0:8081", allowed_hosts=known))
        assert (await ask(pages, "GET", "/subjects", **headers))[0] == expected
