"""Deadlines by key, in one heap. Postponing a deadline, as each heartbeat does, costs O(1).

For each key the heap holds one entry, which is never later than the key's deadline. An entry that comes up too early is
put back at its real time. An entry whose key is gone is dropped.
"""

from __future__ import annotations

from collections.abc import Hashable, Iterable
from heapq import heappop, heappush, heapreplace
from math import inf
from typing import Generic, TypeVar

from barnabas.compiled import compiled

K = TypeVar("K", bound=Hashable)


@compiled
class Deadlines(Generic[K]):
    """Deadlines by key, in seconds on a single clock. Pure."""

    def __init__(self) -> None:
        self._times: dict[K, float] = {}
        self._entries: dict[K, float] = {}
        self._heap: list[tuple[float, int, K]] = []
        self._number = 0

    def __len__(self) -> int:
        return len(self._times)

    def __contains__(self, key: K) -> bool:
        return key in self._times

    def set(self, key: K, time: float) -> None:
        """Set the key's deadline, which replaces an earlier one."""
        self._times[key] = time
        entry = self._entries.get(key)
        if entry is None or time < entry:
            self._entries[key] = time
            self._number += 1
            heappush(self._heap, (time, self._number, key))

    def cancel(self, key: K) -> None:
        """Remove the key's deadline, if it has one."""
        self._times.pop(key, None)

    @compiled
    def next(self) -> float:
        """The first deadline; infinity if there is none."""
        heap = self._heap
        while heap:
            entry, number, key = heap[0]
            time = self._times.get(key)
            if time == entry:
                return entry
            if time is None or self._entries.get(key) != entry:
                heappop(heap)
                if self._entries.get(key) == entry:
                    del self._entries[key]
            else:
                self._entries[key] = time
                heapreplace(heap, (time, number, key))
        return inf

    def items(self) -> Iterable[tuple[K, float]]:
        """All keys with their deadlines."""
        return self._times.items()

    def get(self, key: K) -> float | None:
        """The key's deadline, or None if it has none."""
        return self._times.get(key)

    def pop_due(self, now: float) -> K | None:
        """Remove and return the first key that is due, or None if there is none."""
        if self.next() > now:
            return None
        _, _, key = heappop(self._heap)
        del self._entries[key], self._times[key]
        return key
