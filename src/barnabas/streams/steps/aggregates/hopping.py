"""Aggregates in hopping windows. Tumbling windows are those that hop by their whole size."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, Final

from barnabas.streams.serdes import Windowed
from barnabas.streams.steps.aggregates.fold import spare
from barnabas.streams.steps.aggregates.windowed import Result, WindowedAggregate, Windowing
from barnabas.streams.steps.batch import Results
from barnabas.streams.steps.step import Context
from barnabas.streams.windows import TimeWindows


class HoppingAggregate(WindowedAggregate):
    """Reads and writes the store for each record and window."""

    def __init__(self, context: Context, windowing: Windowing, windows: TimeWindows) -> None:
        super().__init__(context, windowing, delay=windows.size + windows.grace - 1, spacing=windows.advance)
        self._windows: Final = windows

    def _add(self, updates: Results, row: int, key: Any, value: Any, timestamp: int) -> bool:
        store, starts = self._store, self._windows.starts_around(timestamp)
        newest = timestamp
        for start in starts:
            if start >= self._first_open:
                old, newest = store.entry(key, start) or (None, timestamp)
                new, newest = self._fold.added(spare(old, store.value_serde), value), max(newest, timestamp)
                store.put(key, start, new, newest)
                updates.add(row, Windowed(key, start, start + self._windows.size), new, newest, old)
        if timestamp < newest and self.context.is_reordered:
            self.context.out_of_order(1)
        return starts[0] >= self._first_open

    def _windows_at(self, first: int, last: int) -> Iterator[Result]:
        if last - last % self._windows.advance >= first:  # most batches close nothing, and need no scan
            for key, start, value, timestamp in self._store.between(first, last):
                yield Windowed(key, start, start + self._windows.size), value, timestamp
