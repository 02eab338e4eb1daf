"""The consumer's methods that return records: one by one, or in lists."""

from __future__ import annotations

import sys
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Any, Final, NoReturn

from barnabas.client.arguments.checked import checked_arguments
from barnabas.client.callers.frames import Loop
from barnabas.client.consumer.hands import Hand
from barnabas.client.consumer.loops import Batches, RecordLoop
from barnabas.client.consumer.parts import ConsumerParts
from barnabas.client.positions import ConsumerRecord, K, V
from barnabas.client.settings import check_at_least

MAX_RECORDS: Final = 500


@checked_arguments
class Iteration(ConsumerParts[K, V]):
    """A part of `Consumer`."""

    _task: Callable[[], object]
    """Returns the current task, more cheaply than `_caller`."""
    _last_read: tuple[Hand | None, Any]
    """Under trio it is cheaper still to ask whether the last reader's coroutine is running."""

    def __aiter__(self) -> RecordLoop[K, V]:
        return RecordLoop(self)

    if not TYPE_CHECKING:

        def __iter__(self) -> NoReturn:
            raise TypeError("this Consumer needs `async for` under trio: for plain code, use barnabas.client.blocking")

    async def __anext__(self) -> ConsumerRecord[K, V]:
        """The next record. Within a batch, this is a checkpoint only every 20 ms."""
        reading = self._reading
        now, frame = reading.now, sys._getframe(1)
        hand, coroutine = self._last_read
        if coroutine is None or not coroutine.cr_running:
            task = self._task
            hand = reading.hands.by_caller.get(task()) if reading.is_open else None
        if hand is not None and hand.batch is reading.batch and now() < reading.yield_at and hand.moves_to(frame):
            try:
                for record in reading.batch:
                    hand.offset = record.offset
                    return record
            except BaseException as error:
                reading.interrupted(hand, error)
                raise
        hand = self._ask(None)
        self._last_read = hand, getattr(hand.caller.key, "coro", None)
        return await self._next_record(hand)

    def drain(self) -> None:
        """Take no more records. Each loop ends when its body has finished, and `handle` and `run` return after their
        handlers. This call does not wait. Any thread or signal handler may make it, also before the consumer is open.
        """
        self._reading.drain()

    def batches(
        self, max_records: int | None = None, max_wait: float | None = None
    ) -> Batches[list[ConsumerRecord[K, V]]]:
        """Iterate over lists of records. No list is empty.

        Without arguments, each list is one batch of a producer, from one partition. With arguments, a list has at most
        `max_records` records (500), from all partitions, that arrive within `max_wait` seconds (0) after the first one.

        You have finished a list when you ask for the next one. Its records are not committed for you before that.
        """
        return Batches(partial(self._next_list, max_records, max_wait))

    async def next_batch(
        self, max_records: int | None = None, max_wait: float | None = None
    ) -> list[ConsumerRecord[K, V]] | None:
        """The next list of `batches`, or None at the end of the iteration."""
        return await self._next_list(max_records, max_wait, None)

    async def _next_list(
        self, max_records: int | None, max_wait: float | None, loop: Loop | None
    ) -> list[ConsumerRecord[K, V]] | None:
        if max_records is not None or max_wait is not None:
            most, wait = max_records if max_records is not None else MAX_RECORDS, max_wait or 0.0
            check_at_least(max_records=(most, 1), max_wait=(wait, 0))
        else:
            most, wait = None, 0.0
        reading, hand = self._reading, self._ask(loop)
        try:
            while most is not None and wait:
                await self._take(hand, reading.find_batch)
                await self._step(partial(reading.wait_for_more, most, wait))
                if records := reading.take_list(most, hand):
                    return records
            return await self._take(hand, partial(reading.take_list, most))
        except StopAsyncIteration:
            return None

    async def read(self, max_records: int = MAX_RECORDS, max_wait: float = 1.0) -> list[ConsumerRecord[K, V]]:
        """Return up to `max_records` records as soon as there are any, like `poll` of other clients. The list is empty
        if no record arrives within `max_wait` seconds, or at the end of the iteration.
        """
        check_at_least(max_records=(max_records, 1), max_wait=(max_wait, 0))
        with suppress(StopAsyncIteration):
            return await self._take(self._ask(None), partial(self._reading.take_list, max_records), max_wait) or []
        return []
