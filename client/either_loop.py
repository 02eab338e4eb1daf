"""Lets code that has no `async with`, such as the client of a schema registry, serve both trio and asyncio."""

from __future__ import annotations

import sys
from collections.abc import Awaitable, Callable
from typing import TypeVar

import trio

T = TypeVar("T")


def under_asyncio() -> bool:
    """Whether a task of asyncio runs the caller, and none of trio."""
    asyncio = sys.modules.get("asyncio")
    return asyncio is not None and asyncio._get_running_loop() is not None and not trio.lowlevel.in_trio_task()


async def on_trio(ask: Callable[[], Awaitable[T]]) -> T:
    """Await a function of trio, from trio or from asyncio."""
    if not under_asyncio():
        return await ask()
    from barnabas.client.guest.calls import call  # noqa: PLC0415 - only programs on asyncio pay for its import

    return await call(ask)
