"""Bounds the memory for requests that are being received, over all connections (`queued.max.request.bytes`)."""

from __future__ import annotations

from typing import Final

import trio


class RequestMemory:
    """A request may begin while less than `limit` bytes are taken, so one request may exceed the limit. Others wait in
    the order in which they came.

    A request that one read brings whole, which takes at most 128 KiB, does not count.
    """

    def __init__(self, limit: int) -> None:
        self.taken = 0
        self._limit: Final = limit
        self._waiting: Final = trio.lowlevel.ParkingLot()

    async def take(self, size: int) -> None:
        """Wait until a request of this size may be received."""
        if self.taken >= self._limit or self._waiting:
            await self._waiting.park()
        self.taken += size
        self._let_next()

    def give_back(self, size: int) -> None:
        """A request was handled, or its connection has closed."""
        self.taken -= size
        self._let_next()

    def _let_next(self) -> None:
        if self.taken < self._limit:
            self._waiting.unpark()
