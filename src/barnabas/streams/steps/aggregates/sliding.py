"""Aggregates in sliding windows (KIP-450).

Only windows with distinct contents exist. Each record has a left window, which ends at its timestamp. It also has a
right window, which starts 1 ms after it, as soon as a later record falls into that. No window starts before time 0, so
the records of the first `size` ms share the left window that starts there.

A window's timestamp is that of its newest record. A new record thus learns from its neighbouring windows which record
precedes it, and whether any follows it. The order of the updates is Kafka Streams'.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, Final, NamedTuple

from barnabas.streams.serdes import Windowed
from barnabas.streams.steps.aggregates.fold import spare
from barnabas.streams.steps.aggregates.windowed import Result, WindowedAggregate, Windowing
from barnabas.streams.steps.batch import Batch, Results
from barnabas.streams.steps.step import Context
from barnabas.streams.steps.tables import NO_VALUE
from barnabas.streams.windows import SlidingWindows


class _Window(NamedTuple):
    start: int
    value: Any
    newest: int


class SlidingAggregate(WindowedAggregate):
    """A record is late if any window that it belongs in has closed. It still counts in the others."""

    def __init__(self, context: Context, windowing: Windowing, windows: SlidingWindows) -> None:
        super().__init__(context, windowing, delay=windows.size + windows.grace)
        self._size: Final = windows.size

    def process(self, batch: Batch) -> None:
        super().process(self.without_nulls(batch, batch.values, NO_VALUE))

    def _add(self, updates: Results, row: int, key: Any, value: Any, timestamp: int) -> bool:
        if timestamp < self._first_open:
            return False
        is_in_time, is_overtaken = True, False
        plan = self._plan_early if timestamp < self._size else self._plan
        for (start, result, newest), takes_record in list(plan(key, timestamp)):
            if start < self._first_open:
                is_in_time = False
                continue
            if takes_record:
                result, newest = self._fold.add(spare(result, self._store.value_serde), value), max(newest, timestamp)
                is_overtaken |= timestamp < newest
            old = self._store.get(key, start)  # None for a new window, even if it starts from its neighbour's result
            self._store.put(key, start, result, newest)
            updates.add(row, Windowed(key, start, start + self._size), result, newest, old)
        if is_overtaken and self.context.is_reordered:
            self.context.out_of_order(1)
        return is_in_time

    def _plan(self, key: Any, timestamp: int) -> Iterator[tuple[_Window, bool]]:
        """The windows to write, as they are without the record, and whether the record falls into each."""
        left_start = timestamp - self._size
        starts: set[int] = set()
        latest_around = earlier = previous = None
        for window in self._stored(key, left_start - self._size, timestamp + 1, reverse=True):
            starts.add(window.start)
            if window.start < left_start:
                earlier, previous = window, window.newest
                break
            if window.start <= timestamp:
                yield window, True
            if window.start == left_start:
                if window.newest >= timestamp:
                    return  # an earlier record with this timestamp has made all the windows
                previous = window.newest
            elif window.start <= timestamp and latest_around is None:
                latest_around = window
        if previous is not None and previous + 1 not in starts and previous + 1 >= left_start:
            yield self._empty(previous + 1, timestamp), True
        if left_start not in starts:
            if earlier is not None and earlier.newest >= left_start:
                yield _Window(left_start, earlier.value, timestamp), True
            else:
                yield self._empty(left_start, timestamp), True
        yield from self._right_window(timestamp, latest_around, starts)

    def _plan_early(self, key: Any, timestamp: int) -> Iterator[tuple[_Window, bool]]:
        """Like `_plan`, for a record whose left window is the one that starts at 0."""
        windows = {window.start: window for window in self._stored(key, 0, timestamp + 1, reverse=False)}
        first = windows.get(0)
        around = [window for start, window in windows.items() if 0 < start <= timestamp]
        yield from ((window, True) for window in around)
        yield from self._right_window(timestamp, around[-1] if around else first, set(windows))
        if first is not None and first.newest < timestamp and first.newest + 1 not in windows:
            yield self._empty(first.newest + 1, timestamp), True
        yield first or self._empty(0, timestamp), True

    @staticmethod
    def _right_window(timestamp: int, around: _Window | None, starts: set[int]) -> Iterator[tuple[_Window, bool]]:
        """The latest window around the record holds exactly the records that its right window needs."""
        if timestamp + 1 not in starts and around is not None and around.newest > timestamp:
            yield around._replace(start=timestamp + 1), False

    def _empty(self, start: int, timestamp: int) -> _Window:
        return _Window(start, self._fold.initial(), timestamp)

    def _stored(self, key: Any, first: int, last: int, *, reverse: bool) -> Iterator[_Window]:
        return map(_Window._make, self._store.fetch(key, max(first, 0), last, reverse=reverse))

    def _windows_at(self, first: int, last: int) -> Iterator[Result]:
        for key, start, value, timestamp in self._store.between(first, last):
            yield Windowed(key, start, start + self._size), value, timestamp
