"""Long schemas are parsed and compared in threads, and others are answered meanwhile."""

from __future__ import annotations

import json
import threading
from collections.abc import Callable
from typing import TypeVar

import pytest
import trio
import trio.testing

from barnabas.registry.comparison_budget import Work
from barnabas.registry.long_work import LONG, result_of
from barnabas.registry.workers import Workers
from tests.support.registry.memory_registry import MemoryRegistry

T = TypeVar("T")
DOC = "x" * LONG


class HeldThreads:
    """Does no work until it may."""

    def __init__(self) -> None:
        self.may_work = trio.Event()
        self.waiting = 0

    async def __call__(self, work: Callable[[], T], /) -> T:
        self.waiting += 1
        await self.may_work.wait()
        return work()


def avro(type: str) -> str:
    return json.dumps({"type": "record", "name": "R", "doc": DOC, "fields": [{"name": "a", "type": type}]})


def json_schema(type: str) -> str:
    return json.dumps({"type": "object", "description": DOC, "properties": {"a": {"type": type}}})


def protobuf(type: str) -> str:
    return f'syntax = "proto3"; message R {{ {type} a = 1; }} // {DOC}'


@pytest.mark.parametrize(
    ("kind", "make", "types"),
    [
        ("AVRO", avro, ("int", "string")),
        ("JSON", json_schema, ("integer", "string")),
        ("PROTOBUF", protobuf, ("int32", "string")),
    ],
)
async def test_others_are_answered_while_a_schema_is_checked(
    kind: str, make: Callable[[str], str], types: tuple[str, str]
) -> None:
    threads = HeldThreads()
    registry = MemoryRegistry(workers=Workers(threads=threads))
    await registry.register("a", '"int"')
    async with trio.open_nursery() as nursery:
        nursery.start_soon(lambda: registry.register("long", make(types[0]), schemaType=kind))
        await trio.testing.wait_all_tasks_blocked()
        assert threads.waiting == 1
        assert (await registry("GET /schemas/ids/1"))["schema"] == '"int"'
        assert await registry.register("b", '"long"') == 2
        threads.may_work.set()
    assert await registry("GET /subjects/long/versions") == [1]
    given = {"schema": make(types[1]), "schemaType": kind}
    assert (await registry.refused("POST /subjects/long/versions", given))[0] == 40901
    assert (await registry.refused("POST /subjects/long", {**given, "schema": make("?")}))[0] == 42201


async def test_a_few_at_a_time() -> None:
    threads = HeldThreads()
    registry = MemoryRegistry(workers=Workers(2, threads))
    async with trio.open_nursery() as nursery:
        for number in range(5):
            nursery.start_soon(registry.register, f"s{number}", avro("int"))
        await trio.testing.wait_all_tasks_blocked()
        assert threads.waiting == 2
        threads.may_work.set()
    assert len(await registry("GET /subjects")) == 5


async def test_short_schemas_may_be_long_work_too() -> None:
    def compare(steps: int) -> int:
        Work().do(steps)
        return threading.get_ident()

    async def answer(steps: int) -> int:
        return result_of(("these", steps), 10, lambda: compare(steps))

    assert await Workers().finish(lambda: answer(10)) == threading.get_ident()
    assert await Workers().finish(lambda: answer(100_000)) != threading.get_ident()
