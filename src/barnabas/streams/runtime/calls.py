"""Awaits the calls that tasks ask for."""

from __future__ import annotations

from typing import Any

from barnabas.client.callbacks import result_of
from barnabas.streams.task.ready import Call


async def outcome_of(call: Call) -> tuple[Any, Exception | None]:
    """The result, or the exception. The user's function runs on the user's event loop."""

    async def start_and_wait() -> Any:
        return await call.function()

    try:
        return await (result_of(start_and_wait()) if call.is_users else start_and_wait()), None
    except Exception as error:  # noqa: BLE001 - the task applies the policy
        return None, error
