"""The consumer's methods that return records: one by one, or in lists."""

from __future__ import annotations

from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Final, NoReturn, Self

import trio

from barnabas.client.arguments.checked import checked_arguments
from barnabas.client.consumer.batch_iterator import Batches
from barnabas.client.consumer.parts import ConsumerParts
from barnabas.client.positions import ConsumerRecord, K, V
from barnabas.client.settings import check_at_least

MAX_RECORDS: Final = 500


@checked_arguments
class Iteration(ConsumerParts[K, V]):
    """A part of `Consumer`."""

    def __aiter__(self) -> Self:
        return self

    if not TYPE_CHECKING:

        def __iter__(self) -> NoReturn:
            raise TypeError("this Consumer needs `async for` under trio: for plain code, use barnabas.client.blocking")

    async def __anext__(self) -> ConsumerRecord[K, V]:
        """The next record. This is a checkpoint only when a new batch is needed, and not for each small one."""
        while True:
            record = next(self._reading.batch, None)
            if record is not None:
                return record
            await self._reading.next_batch()

    def batches(self, max_records: int | None = None, max_wait: float | None = None) -> Batches[K, V]:
        """Iterate over lists of records. No list is empty.

        Without arguments, each list is one batch of a producer, from one partition. With arguments, a list has at most
        `max_records` records (500), from all partitions, that arrive within `max_wait` seconds (0) after the first one.

        You have finished a list when you ask for the next one. Its records are not committed for you before that.
        """
        return Batches(partial(self.next_batch, max_records, max_wait))

    async def next_batch(
        self, max_records: int | None = None, max_wait: float | None = None
    ) -> list[ConsumerRecord[K, V]] | None:
        """The next list of `batches`, or None at the end of the iteration."""
        if max_records is not None or max_wait is not None:
            most, wait = max_records if max_records is not None else MAX_RECORDS, max_wait or 0.0
            check_at_least(max_records=(most, 1), max_wait=(wait, 0))
        else:
            most, wait = None, 0.0
        reading = self._reading
        try:
            while not (records := await (reading.take_batch() if most is None else reading.take(most, wait))):
                pass
        except StopAsyncIteration:
            return None
        return records

    async def read(self, max_records: int = MAX_RECORDS, max_wait: float = 1.0) -> list[ConsumerRecord[K, V]]:
        """Return up to `max_records` records as soon as there are any, like `poll` of other clients. The list is empty
        if no record arrives within `max_wait` seconds, or at the end of the iteration.
        """
        check_at_least(max_records=(max_records, 1), max_wait=(max_wait, 0))
        until = trio.current_time() + max_wait
        records: list[ConsumerRecord[K, V]] = []
        with suppress(StopAsyncIteration):
            while not (records := await self._reading.take(max_records, 0.0, until)) and trio.current_time() < until:
                pass
        return records
