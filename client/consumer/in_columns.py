"""The consumer's methods that return records as columns."""

from __future__ import annotations

from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import suppress
from functools import partial
from math import inf
from typing import Final, Self

import trio

from barnabas.client.arguments.checked import checked_arguments
from barnabas.client.columns import Columns
from barnabas.client.consumer.parts import ConsumerParts
from barnabas.client.positions import K, V
from barnabas.client.settings import check_at_least

MAX_IN_COLUMNS: Final = 1000


class _Iterator(AsyncIterator[Columns[K, V]]):
    """It is not a generator, so you can leave it at any time."""

    def __init__(self, next_columns: Callable[[], Awaitable[Columns[K, V] | None]]) -> None:
        self._next_columns: Final = next_columns

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> Columns[K, V]:
        columns = await self._next_columns()
        if columns is None:
            raise StopAsyncIteration
        return columns


@checked_arguments
class InColumns(ConsumerParts[K, V]):
    """A part of `Consumer`."""

    def columns(self, max_records: int = MAX_IN_COLUMNS) -> AsyncIterator[Columns[K, V]]:
        """Iterate over records as columns. Each item has from 1 to `max_records` records of one partition.

        You have finished an item when you ask for the next one. Its records are not committed for you before that.
        """
        return _Iterator(partial(self.next_columns, max_records))

    async def next_columns(self, max_records: int = MAX_IN_COLUMNS) -> Columns[K, V] | None:
        """The next item of `columns`, or None at the end of the iteration."""
        return await self._columns_within(max_records, inf)

    async def read_columns(self, max_records: int = MAX_IN_COLUMNS, max_wait: float = 1.0) -> Columns[K, V] | None:
        """Like `next_columns`, but also returns None if no record arrives within `max_wait` seconds."""
        return await self._columns_within(max_records, max_wait)

    async def _columns_within(self, most: int, wait: float) -> Columns[K, V] | None:
        check_at_least(max_records=(most, 1), max_wait=(wait, 0))
        until = trio.current_time() + wait
        with suppress(StopAsyncIteration):
            while (columns := await self._reading.take_columns(most, until)) is not None:
                if columns.offsets:
                    return columns
                if trio.current_time() >= until:
                    break  # there were only control records and aborted ones
        return None
