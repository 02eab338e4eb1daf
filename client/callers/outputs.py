"""Keeps a consumer's commits behind the records that its program has sent.

A task or thread that opens a consumer, or reads from it, notes that in its context. A producer that gets a record in
such a context joins the consumer's `Outputs`. The two may run in different threads.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from contextlib import suppress
from contextvars import ContextVar
from typing import Final

import trio

from barnabas.client.errors import RecordsDropped, TimedOut

sources: Final[ContextVar[tuple[Outputs, ...]]] = ContextVar("sources", default=())


class Outputs:
    """The producers that have sent records for one consumer."""

    def __init__(self) -> None:
        self.producers: Final[list[Output]] = []
        self.is_open = True
        self.dropped: RecordsDropped | None = None
        """Nobody knows from which input the lost records came, so the consumer commits nothing more."""

    def watch_caller(self) -> None:
        if self not in (known := sources.get()):
            sources.set((*(each for each in known if each.is_open), self))

    async def delivered(self, seconds: float) -> None:
        """Wait until all that was sent so far has its result. Raises RecordsDropped, and TimedOut."""
        with trio.move_on_after(seconds) as patience:
            for producer in self.producers.copy():
                await producer.delivered(seconds)
        if self.dropped is not None:
            raise self.dropped.again()
        if patience.cancelled_caught:
            raise TimedOut("records that the program has sent are not acknowledged yet, so their input must wait")


class Output:
    """An open producer, as its consumers see it."""

    def __init__(self, flush: Callable[[], Awaitable[None]], is_idle: Callable[[], bool]) -> None:
        self.flush = flush
        self.is_idle = is_idle
        self.last_joined: tuple[Outputs, ...] = ()
        self._consumers: Final[set[Outputs]] = set()
        self._token: Final = trio.lowlevel.current_trio_token()

    def join(self) -> None:
        """The caller sends a record."""
        if not (joined := sources.get()):
            return
        for consumer in self._consumers.copy():
            if not consumer.is_open:
                self._consumers.discard(consumer)
        for consumer in joined:
            self._consumers.add(consumer)
            if self not in consumer.producers:
                consumer.producers.append(self)
        self.last_joined = joined

    def has_dropped(self, error: RecordsDropped) -> None:
        for consumer in self._consumers.copy():
            consumer.dropped = error

    def close(self) -> None:
        for consumer in self._consumers.copy():
            with suppress(ValueError):
                consumer.producers.remove(self)

    async def delivered(self, seconds: float) -> None:
        if self.is_idle():
            return
        if (here := trio.lowlevel.current_trio_token()) is self._token:
            await self.flush()
            return
        done = trio.Event()

        def answer() -> None:
            with suppress(trio.RunFinishedError):
                here.run_sync_soon(done.set)

        async def flush() -> None:
            patience = trio.move_on_after(seconds)
            try:
                with patience:
                    await self.flush()
            finally:
                if not patience.cancelled_caught:
                    answer()

        def start() -> None:
            try:
                trio.lowlevel.spawn_system_task(flush)
            except RuntimeError:  # the producer has closed, and its event loop is ending
                answer()

        with suppress(trio.RunFinishedError):
            self._token.run_sync_soon(start)
            await done.wait()
