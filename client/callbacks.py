"""Awaits the user's async functions in the user's kind of event loop."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from contextvars import ContextVar
from inspect import isawaitable, iscoroutinefunction
from typing import Any, Final, NamedTuple, TypeVar

import trio

T = TypeVar("T")


class Host(NamedTuple):
    """The asyncio loop for which a trio run works."""

    run: trio.lowlevel.TrioToken
    """A context may be copied into another thread, where a run of its own has no host."""
    wait_for: Callable[[Awaitable[Any]], Awaitable[Any]]


host: Final[ContextVar[Host | None]] = ContextVar("barnabas.client.host", default=None)


def is_async(function: object) -> bool:
    """Whether it is an async function, or an object with an async `__call__`."""
    return iscoroutinefunction(function) or (callable(function) and iscoroutinefunction(type(function).__call__))


async def result_of(returned: T | Awaitable[T]) -> T:
    """The result of a user's function, plain or async: `await result_of(callback(...))`.

    For an asyncio client, an async function runs as a task of asyncio. Cancelling this call cancels that task.
    """
    if not isawaitable(returned):
        return returned
    loop = host.get()
    if loop is not None and trio.lowlevel.in_trio_task() and loop.run is trio.lowlevel.current_trio_token():
        returned = loop.wait_for(returned)
    result: T = await returned
    return result
