"""Counts and sums in tumbling and hopping windows, without a visit to the store for each record.

The step holds the totals of its open windows as objects, and writes those that have changed before each commit. That is
safe for numbers alone: no function can change one halfway, and writing one cannot fail. The totals count against the
cache's budget. If they take too much of it, the step forgets them at the commit.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import repeat
from operator import attrgetter
from typing import Any, Final

import msgspec

from barnabas.streams.serdes import Windowed
from barnabas.streams.steps.aggregates.hopping import HoppingAggregate
from barnabas.streams.steps.aggregates.windowed import PER_COMMIT, RESULTS_IN_A_BATCH, Result, Windowing
from barnabas.streams.steps.batch import Batch, Results
from barnabas.streams.steps.step import Context
from barnabas.streams.windows import TimeWindows

_TOTAL_OVERHEAD: Final = 200
"""What Python needs for a total besides its key's bytes: four objects, and places in a dict and a list."""
_KEY, _VALUE, _TIMESTAMP = attrgetter("key"), attrgetter("value"), attrgetter("timestamp")


class _Total(msgspec.Struct, gc=False):
    key: bytes
    value: Any = None
    timestamp: int = -1
    is_changed: bool = False


class _Window(msgspec.Struct):
    is_whole: bool
    """Whether all its totals are held, so that a missing one need not be looked for in the store."""
    totals: dict[bytes, _Total] = {}
    """By the key's bytes, because a key need not be hashable."""
    changed: list[_Total] = []
    size: int = 0
    """The totals' memory, in bytes."""


class HeldTotals(HoppingAggregate):
    """It gives the same results as its base class. A subclass adds the records."""

    def __init__(self, context: Context, windowing: Windowing, windows: TimeWindows) -> None:
        super().__init__(context, windowing, windows)
        self._held: Final[dict[int, _Window]] = {}
        """By start."""
        self._wants_updates: Final = context.outlet() is not None
        self._latest: Final = context.outlet(PER_COMMIT)
        self._wants_per_commit = False  # `_write` serves that outlet

    @staticmethod
    def suits(context: Context, windowing: Windowing) -> bool:
        """Not if another step reads the store, which would be behind."""
        return windowing.fold.amount is not None and not context.is_shared(windowing.store)

    def flush(self) -> None:
        for start in sorted(self._held):  # oldest first, because the store refuses what is far behind its newest
            self._write(start)
        if self._store.is_too_much_held:
            self._held.clear()
            self._store.hold(0)

    def _hold(self, start: int) -> _Window:
        window = self._held[start] = _Window(is_whole=next(self._store.between(start, start), None) is None)
        return window

    def _close(self) -> None:
        closed = sorted(start for start in self._held if start < self._first_open)
        for start in closed:
            self._write(start)
        super()._close()
        for start in closed:
            del self._held[start]
        self._store.hold(sum(window.size for window in self._held.values()))

    def _oldest_open(self) -> int | None:
        return min((start for start in (super()._oldest_open(), *self._held) if start is not None), default=None)

    def _position_after(self, count: int, first: int, last: int) -> int | None:
        first += -first % self._windows.advance
        while first <= last and (window := self._held.get(first)) is not None and window.is_whole:
            if (count := count - len(window.totals)) < 0:
                return first
            first += self._windows.advance
        return super()._position_after(count, first, last)

    def _windows_at(self, first: int, last: int) -> Iterator[Result]:
        whole = [start for start, window in self._held.items() if window.is_whole and first <= start <= last]
        for start in sorted(whole):
            yield from super()._windows_at(first, start - 1)
            in_order = sorted(self._held[start].totals.values(), key=_KEY)
            yield from zip(self._keys(start, in_order), map(_VALUE, in_order), map(_TIMESTAMP, in_order), strict=True)
            first = start + 1
        yield from super()._windows_at(first, last)

    def _write(self, start: int) -> None:
        window = self._held[start]
        changed, window.changed = window.changed, []
        for first in range(0, len(changed), RESULTS_IN_A_BATCH):
            totals = changed[first : first + RESULTS_IN_A_BATCH]
            for total in totals:
                total.is_changed = False
            values, timestamps = list(map(_VALUE, totals)), list(map(_TIMESTAMP, totals))
            self._store.put_all(list(map(_KEY, totals)), start, values, timestamps)
            if self._latest is not None:
                self._latest(Batch.without_source(list(self._keys(start, totals)), values, timestamps))

    def _keys(self, start: int, totals: list[_Total]) -> Iterator[Windowed[Any]]:
        keys = map(self._store.key_serde.decode, map(_KEY, totals))
        return map(Windowed, keys, repeat(start), repeat(start + self._windows.size))


class TumblingTotals(HeldTotals):
    """A record has one window, so a whole batch is added in one loop."""

    def _add_all(self, batch: Batch) -> None:
        batch = self._fold.amounts(self, self._in_time(batch))
        batch, identities = self.apply(self._store.key_serde.encode, batch, batch.keys)
        size, held, wants_updates = self._windows.size, self._held, self._wants_updates
        starts = [timestamp - timestamp % size for timestamp in batch.timestamps]
        self._load(batch.keys, identities, starts)
        updates: list[tuple[int, Any, int, Any]] = []
        records = zip(range(len(batch)), identities, starts, batch.values, batch.timestamps, strict=True)
        for row, identity, start, amount, timestamp in records:
            window = held[start]
            total = window.totals.get(identity)
            if total is None:
                total = window.totals[identity] = _Total(identity)
                window.size += len(identity) + _TOTAL_OVERHEAD
            old = total.value
            try:
                total.value = (0 if old is None else old) + amount
            except (TypeError, ArithmeticError) as error:  # a float meets a Decimal, for example
                self.context.failed(batch, row, error)
                continue
            if timestamp > total.timestamp:
                total.timestamp = timestamp
            if not total.is_changed:
                total.is_changed = True
                window.changed.append(total)
            if wants_updates:
                updates.append((row, total.value, total.timestamp, old))
        if updates:
            rows, values, timestamps, olds = map(list, zip(*updates, strict=True))
            keys = [Windowed(batch.keys[row], starts[row], starts[row] + size) for row in rows]
            self.forward(batch.caused(rows, keys, values, timestamps, olds))

    def _in_time(self, batch: Batch) -> Batch:
        """Move time on, and report the late records."""
        size, oldest, newest = self._windows.size, min(batch.timestamps), max(batch.timestamps)
        if oldest - oldest % size >= max(self._first_open, min(newest, self._limit) - self._delay):
            self._observe(newest)
            return batch
        is_in_time = []
        for row, timestamp in enumerate(batch.timestamps):
            self._observe(timestamp)
            is_in_time.append(timestamp - timestamp % size >= self._first_open)
            if not is_in_time[-1]:
                self._late(batch, row)
        return batch.where(is_in_time)

    def _load(self, keys: list[Any], identities: list[bytes], starts: list[int]) -> None:
        """Hold these windows, and what the store has for these keys in them."""
        held, distinct = self._held, set(starts)
        for start in distinct - held.keys():
            self._hold(start)
        if all(held[start].is_whole for start in distinct):
            return
        rows = [row for row, start in enumerate(starts) if identities[row] not in held[start].totals]
        entries = self._store.entries([keys[row] for row in rows], [starts[row] for row in rows])
        for row, entry in zip(rows, entries, strict=True):
            window, identity = held[starts[row]], identities[row]
            if entry is not None and identity not in window.totals:
                window.totals[identity] = _Total(identity, *entry)
                window.size += len(identity) + _TOTAL_OVERHEAD


class HoppingTotals(HeldTotals):
    """A record counts in all its open windows, or in none if one of them cannot add it."""

    def _add(self, updates: Results, row: int, key: Any, value: Any, timestamp: int) -> bool:
        starts, held = self._windows.starts_around(timestamp), self._held
        if starts[-1] < self._first_open:
            return False
        identity, amount = self._store.key_serde.encode(key), self._fold.added(None, value)
        sums = []
        for start in starts:
            if start >= self._first_open:
                window = held.get(start) or self._hold(start)
                total = window.totals.get(identity) or self._unheld(window, start, key, identity)
                sums.append((start, window, total, amount if total.value is None else total.value + amount))
        for start, window, total, new in sums:
            if timestamp > total.timestamp:
                total.timestamp = timestamp
            if self._wants_updates:
                updates.add(row, Windowed(key, start, start + self._windows.size), new, total.timestamp, total.value)
            total.value = new
            if not total.is_changed:
                if identity not in window.totals:
                    window.totals[identity] = total
                    window.size += len(identity) + _TOTAL_OVERHEAD
                total.is_changed = True
                window.changed.append(total)
        return starts[0] >= self._first_open

    def _unheld(self, window: _Window, start: int, key: Any, identity: bytes) -> _Total:
        entry = None if window.is_whole else self._store.entry(key, start)
        return _Total(identity) if entry is None else _Total(identity, *entry)
