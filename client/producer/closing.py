"""The end of a producer: how long it waits for its records, and how it reports those that it drops."""

from __future__ import annotations

import logging
from collections.abc import Awaitable, Callable
from math import inf
from typing import Final

import trio

from barnabas.client.callers import signals
from barnabas.client.errors import RecordsDropped
from barnabas.client.producer.accumulator import Batcher
from barnabas.client.producer.sender import Sender

_log: Final = logging.getLogger("barnabas.client")


class Closing:
    """Call `deliver`, and then `end`. Both get the error that ends the producer's block."""

    def __init__(self, batcher: Batcher, sender: Sender, *, is_transactional: bool, is_supervised: bool) -> None:
        self._batcher: Final = batcher
        self._sender: Final = sender
        self._is_transactional: Final = is_transactional
        self._is_supervised: Final = is_supervised or is_transactional
        self._lost_before: Final = batcher.lost_records - (0 if is_supervised else sender.losses.count)
        self.not_accepted = 0
        """Records of a blocking producer that never reached the batcher."""
        sender.losses.is_closing = True

    def timeout_after(self, error: BaseException | None) -> float:
        """In seconds. Each record's delivery timeout applies too."""
        if error is None or isinstance(error, SystemExit):
            return inf
        if self._is_transactional or (self._is_supervised and not isinstance(error, Exception)):
            return 0.0
        is_second_ctrl_c = isinstance(error, KeyboardInterrupt) and isinstance(error.__context__, KeyboardInterrupt)
        return 0.0 if is_second_ctrl_c else signals.GRACE

    async def deliver(self, error: BaseException | None, flush: Callable[[], Awaitable[None]]) -> None:
        timeout_seconds = self.timeout_after(error)
        if timeout_seconds == inf:
            try:
                await flush()
            except (trio.Cancelled, KeyboardInterrupt) as stop:
                await self.deliver(stop, flush)
                raise
        elif timeout_seconds and self._sender.ended:
            with (
                trio.move_on_after(timeout_seconds, shield=not self._is_supervised) as scope,
                signals.cancelled_by_ctrl_c(scope),
            ):
                await flush()

    def end(self, error: BaseException | None) -> None:
        """Raises RecordsDropped if neither a receipt nor the block's own error can tell the program."""
        self._sender.fail_all("the producer was closed before the record was acknowledged")
        losses, why = self._sender.losses, self._batcher.last_loss or "it had not accepted them yet"
        losses.add(self.not_accepted, why)
        is_unnoticed, losses.is_closing = bool(losses.take()), False
        if not (count := self._batcher.lost_records - self._lost_before + self.not_accepted):
            return
        dropped = RecordsDropped(count, why)
        _log.warning("%s", dropped)
        if self._is_supervised:
            return
        is_second_ctrl_c = isinstance(error, KeyboardInterrupt) and not isinstance(error.__context__, Exception | None)
        if is_unnoticed and not isinstance(error, Exception) and not is_second_ctrl_c:
            raise dropped from self._batcher.last_loss
        if error is not None:
            error.add_note(str(dropped))
