"""The consumer's methods that return records as columns."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import suppress
from functools import partial
from math import inf
from typing import Final

from barnabas.client.arguments.checked import checked_arguments
from barnabas.client.callers.frames import Loop
from barnabas.client.columns import Columns
from barnabas.client.consumer.loops import Batches
from barnabas.client.consumer.parts import ConsumerParts
from barnabas.client.positions import K, V
from barnabas.client.settings import check_at_least

MAX_IN_COLUMNS: Final = 1000


@checked_arguments
class InColumns(ConsumerParts[K, V]):
    """A part of `Consumer`."""

    def columns(self, max_records: int = MAX_IN_COLUMNS) -> AsyncIterator[Columns[K, V]]:
        """Iterate over records as columns. Each item has from 1 to `max_records` records of one partition.

        You have finished an item when you ask for the next one. Its records are not committed for you before that.
        """
        return Batches(partial(self._columns_within, max_records, inf))

    async def next_columns(self, max_records: int = MAX_IN_COLUMNS) -> Columns[K, V] | None:
        """The next item of `columns`, or None at the end of the iteration."""
        return await self._columns_within(max_records, inf)

    async def read_columns(self, max_records: int = MAX_IN_COLUMNS, max_wait: float = 1.0) -> Columns[K, V] | None:
        """Like `next_columns`, but also returns None if no record arrives within `max_wait` seconds."""
        return await self._columns_within(max_records, max_wait)

    def _fetched_columns(self, most: int) -> Columns[K, V] | None:
        """For a service that reads bytes without an end, and lets other tasks run by itself."""
        return self._reading.take_columns(most, self._ask(None))

    async def _next_fetch(self, seconds: float = inf) -> bool:
        """Wait for news, also those of a fetch without records. False if the time is up."""
        return await self._reading.wait(self._reading.next_change(), seconds)

    async def _columns_within(self, most: int, wait: float, loop: Loop | None = None) -> Columns[K, V] | None:
        check_at_least(max_records=(most, 1), max_wait=(wait, 0))
        with suppress(StopAsyncIteration):
            return await self._take(self._ask(loop), partial(self._reading.take_columns, most), wait)
        return None
