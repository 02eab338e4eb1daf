"""Aggregates in session windows.

A record joins all of its key's open sessions that are at most the gap away, and they become one. A session's key holds
its start and end, so a session that grows is deleted, and another takes its place. Its timestamp is its end.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import groupby, takewhile
from operator import itemgetter
from typing import Any, Final

from barnabas.streams.serdes import Windowed
from barnabas.streams.steps.aggregates.fold import spare
from barnabas.streams.steps.aggregates.windowed import Result, WindowedAggregate, Windowing
from barnabas.streams.steps.batch import Results
from barnabas.streams.steps.step import Context
from barnabas.streams.windows import SessionWindows


class SessionAggregate(WindowedAggregate):
    """A record is late only if the session that it would be part of has closed."""

    def __init__(self, context: Context, windowing: Windowing, windows: SessionWindows) -> None:
        super().__init__(context, windowing, delay=windows.gap + windows.grace)
        self._gap: Final = windows.gap

    def _add(self, updates: Results, row: int, key: Any, value: Any, timestamp: int) -> bool:
        store, fold = self._store, self._fold
        later = store.find(key, max(timestamp - self._gap, self._first_open))
        near = list(takewhile(lambda found: found[0] <= timestamp + self._gap, later))  # open sessions never overlap
        start = min([timestamp, *(start for start, _, _ in near)])
        end = max([timestamp, *(end for _, end, _ in near)])
        if end < self._first_open:
            return False
        may_miss_a_session = max(timestamp - self._gap, 0) < self._first_open
        if may_miss_a_session or (timestamp < end and self.context.is_reordered):
            self.context.out_of_order(1)
        assert fold.merge is not None
        result, replaced = fold.initial(), None
        for its_start, its_end, old in near:
            result = fold.merge(result, spare(old, store.value_serde))
            if start == end:
                replaced = old
            else:
                store.delete(key, its_start, its_end)
                updates.add(row, Windowed(key, its_start, its_end), None, its_end, old)
        result = fold.add(result, value)
        store.put(key, start, end, result)
        updates.add(row, Windowed(key, start, end), result, end, replaced)
        return True

    def _windows_at(self, first: int, last: int) -> Iterator[Result]:
        """By end, then by start, then by key."""
        for _, ending_together in groupby(self._store.between(first, last), itemgetter(2)):
            for key, start, end, value in sorted(ending_together, key=itemgetter(1)):
                yield Windowed(key, start, end), value, end
