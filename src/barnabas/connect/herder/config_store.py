"""Keeps the `ConfigState` in step with its log, and writes decisions to it."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

import trio

from barnabas.connect.herder.config_records import Record, decode, encode
from barnabas.connect.herder.config_state import ConfigState
from barnabas.connect.herder.decisions import Decision
from barnabas.service.changes import Changes
from barnabas.service.topic_log import Log


class ConfigStore:
    def __init__(self, log: Log, changes: Changes) -> None:
        self.state: Final = ConfigState()
        self.on_record: Callable[[Record], None] = lambda _: None
        """Hears of the records that come after it is set."""
        self._log: Final = log
        self._changes: Final = changes

    async def follow(self, task_status: trio.TaskStatus[None]) -> None:
        await self._log.follow(self._replay, task_status)

    async def catch_up(self) -> ConfigState:
        """The state with all that any worker has written by now. Raises ClientError."""
        await self._log.catch_up()
        return self.state

    async def write(self, decide: Decision) -> None:
        """Return once the state has the decision's records. Raises its Refusal, or ClientError."""
        await self._log.append_decided(lambda: [encode(record) for record in decide(self.state)])

    def _replay(self, key: bytes | None, value: bytes | None, offset: int) -> None:
        if (record := decode(key, value)) is not None:
            self.state.replay(record, offset)
            self.on_record(record)
            self._changes.announce()
