"""Runs the user's plain functions in threads of their own. They may then block or call the client."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from functools import partial
from inspect import isawaitable
from typing import Any, Final

import trio

from barnabas.client.arguments import nouns, rules
from barnabas.client.callbacks import is_async
from barnabas.client.groups.assignor import Assignor, MemberAssignment, MemberSubscription


def in_threads(settings: Mapping[str, Any], *functions: str) -> dict[str, Any]:
    """These settings, in which the named functions and all assignors run in threads while heartbeats go on."""
    changed = dict(settings)
    for name in functions:
        if callable(changed.get(name)):
            changed[name] = partial(_in_own_thread, rules.callback(changed[name], name))
    if (given := changed.get(name := "partition_assignment_strategy")) is not None:
        changed[name] = [
            _InThreads(each) if isinstance(each, Assignor) else each for each in nouns.strategy(given, name)
        ]
    return changed


async def _in_own_thread(function: Callable[..., Any], *arguments: object) -> Any:
    if is_async(function):
        return await function(*arguments)
    (result,) = await trio.to_thread.run_sync(lambda: [function(*arguments)])  # trio refuses a coroutine as the result
    return await result if isawaitable(result) else result


class _InThreads(Assignor):
    def __init__(self, inner: Assignor) -> None:
        self.name, self.cooperative = inner.name, inner.cooperative
        self._inner: Final = inner

    async def user_data(self, topics: frozenset[str]) -> Any:
        return await _in_own_thread(self._inner.user_data, topics)

    async def assign(self, members: Sequence[MemberSubscription], partitions: Mapping[str, int]) -> Any:
        return await _in_own_thread(self._inner.assign, members, partitions)

    async def on_assignment(self, assignment: MemberAssignment, generation: int) -> None:
        await _in_own_thread(self._inner.on_assignment, assignment, generation)
