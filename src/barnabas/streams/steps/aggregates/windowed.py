"""What all windowed aggregates share: when a window closes, and the three ways in which results leave.

Each window has a position: its start, or for a session its end. A window closes when the step has seen a timestamp more
than `delay` ms past its position. One number therefore says which windows are open: the first open position. It only
grows, and it is committed with the offsets, so a restart neither reopens a window nor emits a final result twice.

The default outlet gets every update. `PER_COMMIT` gets each window's latest before a commit, and `FINAL` its last.
"""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Iterator
from itertools import islice
from typing import Any, Final

import msgspec

from barnabas.streams.serdes import PYTHON_KEY, Windowed
from barnabas.streams.state.timed import FOREVER
from barnabas.streams.steps.aggregates.fold import Fold
from barnabas.streams.steps.batch import Batch, Results
from barnabas.streams.steps.silence import Silence
from barnabas.streams.steps.step import Context, Held, WindowedStep
from barnabas.streams.steps.tables import PerCommit

FINAL: Final = "final"
PER_COMMIT: Final = "per commit"
RESULTS_IN_A_BATCH: Final = 1000

Result = tuple[Windowed[Any], Any, int]
"""A window, its value and its timestamp."""


class Windowing(msgspec.Struct, frozen=True):
    """What every kind of windowed step is told."""

    store: str
    fold: Fold
    silence: float | None
    """After so many seconds without a record, the clock closes windows."""


class WindowedAggregate(WindowedStep):
    """A subclass says how a record changes its windows, and how to list windows by position."""

    def __init__(self, context: Context, windowing: Windowing, delay: int, spacing: int = 1) -> None:
        super().__init__(context)
        self._store: Final = context.store(windowing.store)
        self._fold: Final = windowing.fold
        self._delay: Final = delay
        self._spacing: Final = spacing
        """Positions are multiples of this."""
        self._limit = FOREVER
        self._silent_time = -1
        self._silence: Final = Silence(context, windowing.silence)
        self._marks: Final = f"{windowing.store}/open", f"{windowing.store}/newest"
        self.time_mark = self._marks[1]
        self._first_open = context.marks.get(self._marks[0], 0)
        self._newest = context.marks.get(self._marks[1], -1)
        self._emitted_before = self._first_open
        self._final: Final = context.outlet(FINAL)
        self._per_commit: Final = PerCommit(context, PYTHON_KEY.encode, PER_COMMIT)
        self._wants_per_commit = context.outlet(PER_COMMIT) is not None

    @abstractmethod
    def _add(self, updates: Results, row: int, key: Any, value: Any, timestamp: int) -> bool:
        """Put a record into its open windows. False if it belongs in one that has closed."""

    @abstractmethod
    def _windows_at(self, first: int, last: int) -> Iterator[Result]:
        """The stored windows with positions in this range."""

    def process(self, batch: Batch) -> None:
        batch = self.with_keys(batch)
        if batch.keys:
            self._store.expire_up_to(min(max(batch.timestamps), self._limit))
            self._add_all(batch)
            self._silence.begin()
            self._silent_time = -1
            self._close()

    def rewind(self, latest: int) -> None:
        """Windows open again, unless their final results have left, or the store may have deleted them."""
        if self._newest > latest:
            self._newest = self._store.time
        if self._first_open + self._delay > latest:
            time = self._store.time
            oldest = self._store.time_of_row(0, 0, time) if self._final is None else None
            first = time + 1 if oldest is None else max(oldest, time - self._delay)
            self._first_open = self._emitted_before = max(0, min(self._first_open, first))
        self._close()

    def start(self) -> None:
        if self._first_open:
            self._store.expire_up_to(self._first_open + self._delay)

    def limit_time(self, limit: int) -> None:
        self._limit = limit
        self._catch_up()

    def wanted_time(self) -> int | None:
        time, next_position = max(self._newest, self._silent_time), self._first_open + -self._first_open % self._spacing
        return time if time - self._delay > next_position else None

    def stride_to(self, time: int) -> int:
        if self._final is None:
            return time
        last = min(time, max(self._newest, self._silent_time)) - self._delay - 1
        position = self._position_after(self.STRIDE, self._first_open, last)
        return time if position is None else position + self._delay + 1

    def held(self) -> Held | None:
        position = self._oldest_open() if self.awaits_time else None
        return None if position is None else Held(position, position + self._delay + 1, self.time_mark)

    @property
    def awaits_time(self) -> bool:
        return self._final is not None and self._first_open <= self._newest

    def follow(self, time: int) -> None:
        """Only as far as it closes a window with records: further would just make more records late."""
        self._silent_time = max(self._silent_time, min(time, self._newest + self._delay + 1))
        self._catch_up()

    def flush(self) -> None:
        self._per_commit.flush()

    def next_deadline(self) -> float | None:
        is_any_open = self._first_open <= self._newest
        return self._silence.next_check if is_any_open else None

    def tick(self, now: float) -> None:
        """In a silence, time goes on from the newest record. It stops when all windows with a record are closed."""
        if self.next_deadline() is not None and (silent_for := self._silence.measure(now)) is not None:
            self._silent_time = self._newest + min(silent_for, self._delay + 1)
            self._catch_up()

    def _oldest_open(self) -> int | None:
        position: int | None = self._store.time_of_row(0, self._first_open, self._newest)
        return position

    def _position_after(self, count: int, first: int, last: int) -> int | None:
        """The position that follows so many results in this range, if it has more."""
        position: int | None = self._store.time_of_row(count, first, last)
        return position

    def _catch_up(self) -> None:
        time = min(max(self._newest, self._silent_time), self._limit)
        if time - self._delay > self._first_open:
            self._first_open = time - self._delay
            self._close()
            self._store.expire_up_to(time)

    def _add_all(self, batch: Batch) -> None:
        updates = Results(batch, is_table=True)
        for row, key, value, timestamp in batch.rows():
            self._observe(timestamp)
            self._store.savepoint()
            try:
                is_in_time = self._add(updates, row, key, value, timestamp)
            except Exception as error:  # noqa: BLE001 - the policy decides
                self._store.roll_back()
                updates.drop(row)
                self.context.failed(batch, row, error)
                continue
            if not is_in_time:
                self._late(batch, row)
        changed = updates.batch()
        if self._wants_per_commit:
            self._per_commit.process(changed)
        self.forward(changed)

    def _observe(self, timestamp: int) -> None:
        if timestamp > self._newest:
            self._newest = timestamp
            self._first_open = max(self._first_open, min(timestamp, self._limit) - self._delay)

    def _late(self, batch: Batch, row: int) -> None:
        timestamp = batch.timestamps[row]
        why = f"a window of the timestamp {timestamp} has closed; the newest timestamp is {self._newest}"
        self.context.late(batch, row, why)

    def _close(self) -> None:
        """Emit the final results of the windows that have closed since the last call."""
        self.context.marks.update(zip(self._marks, (self._first_open, self._newest), strict=True))
        first, self._emitted_before = self._emitted_before, self._first_open
        if self._final is not None and first < self._first_open:
            closed = self._windows_at(first, self._first_open - 1)
            while results := list(islice(closed, RESULTS_IN_A_BATCH)):
                keys, values, timestamps = map(list, zip(*results, strict=True))
                self._final(Batch.without_source(keys, values, timestamps))
