"""Runs the user's functions that take part in a rebalance. Whatever goes wrong in them becomes AssignorFailed."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from typing import Any

import trio

from barnabas.client.arguments.rules import wrong
from barnabas.client.callbacks import result_of
from barnabas.client.errors import AssignorFailed, ConfigurationError


async def run_user_code(what: str, call: Callable[[], object], seconds: float) -> Any:
    """The result of a plain or async function. `what` names it in errors."""
    with trio.move_on_after(seconds):
        try:
            return await result_of(call())
        except Exception as error:
            raise AssignorFailed(f"{what} raised {error!r}") from error
    raise AssignorFailed(f"{what} took longer than the {seconds:g} s that a rebalance may take")


def nonsense(what: str, mistake: ConfigurationError) -> AssignorFailed:
    """The error for a result that cannot be sent."""
    return AssignorFailed(f"{what} returned nonsense: {mistake}")


def by_member(result: object, member_ids: Collection[str]) -> Mapping[str, Any]:
    """A leader's result. ConfigurationError unless its keys are members."""
    if not isinstance(result, Mapping):
        raise wrong(result, "the result", "a dict by member id")
    for key in result:
        if key not in member_ids:
            raise ConfigurationError(f"{key!r} is not a member of the group")
    return result


def as_bytes(value: object, name: str) -> bytes:
    """ConfigurationError for anything else."""
    if not isinstance(value, bytes | bytearray | memoryview):
        raise wrong(value, name, "bytes")
    return bytes(value)
