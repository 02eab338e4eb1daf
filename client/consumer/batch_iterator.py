"""Iterating over a consumer's records in lists."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import Final, Generic, Self

from barnabas.client.positions import ConsumerRecord, K, V


class Batches(Generic[K, V]):
    """The iterator that `Consumer.batches` returns. It is not a generator, so you can leave it at any time."""

    def __init__(self, next_batch: Callable[[], Awaitable[list[ConsumerRecord[K, V]] | None]]) -> None:
        """`next_batch` returns None at the end of the iteration."""
        self._next_batch: Final = next_batch

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> list[ConsumerRecord[K, V]]:
        """The next list."""
        records = await self._next_batch()
        if records is None:
            raise StopAsyncIteration
        return records
