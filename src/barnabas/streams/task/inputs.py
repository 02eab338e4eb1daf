"""The records that wait for a task, and which of them go next.

A task with several inputs takes the record with the lowest timestamp first, so that a join sees its sides in the order
of events. It cannot compare with an input that has nothing buffered. It therefore waits for an input whose records are
still at the broker, and for `max_idle` seconds for one that is read to its end (KIP-695).
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable
from datetime import datetime
from math import inf
from typing import Any, Final

from barnabas.streams.serdes import Serde
from barnabas.streams.steps.batch import Batch, RawColumns
from barnabas.streams.steps.step import each, each_present
from barnabas.streams.topology.nodes import Source

Undecodable = tuple[str, Exception]
"""The part of a record that cannot be read, and why."""

_YEAR_10000: Final = 253_402_300_800_000


class Input:
    """One partition of one topic."""

    def __init__(self, source: Source, position: int | None) -> None:
        self.source: Final = source
        self.position = position
        """The offset of the next record to process, if known."""
        self.lag: int | None = None
        """How many records the broker has beyond those that were added, if known."""
        self.end, self.end_at = 0, inf
        """The partition had no records from this offset on at this time. See `Task.set_end`."""
        self.buffered = 0
        self._read_to: int | None = None
        self._undecoded: Final[deque[RawColumns]] = deque()
        self._batch = Batch.without_source([], [], [])
        self._row = 0
        self._errors: dict[int, Undecodable] = {}
        """By row of `_batch`, in order."""

    def add(self, columns: RawColumns) -> None:
        """Queue records."""
        if columns.offsets:
            self._undecoded.append(columns)
            self.buffered += len(columns)

    def read_to(self, offset: int) -> None:
        """No records lie between the last one that was added and this offset."""
        self._read_to = offset
        self._pass_gap()

    def head(self) -> int:
        """The next record's timestamp. There must be one. Raises SchemaNotLookedUp."""
        if self._row == len(self._batch):
            self._batch, self._errors = _decode(self.source, self._undecoded[0])
            self._row = 0
            self._undecoded.popleft()
        return self._batch.timestamps[self._row]

    def take(self, most: int, before: int | None) -> tuple[Batch, Undecodable | None]:
        """The next record, and those that follow while timestamps are below `before`. A bad record comes alone."""
        start = self._row
        error = self._errors.pop(start, None)
        stop = start + 1 if error else min(start + most, next(iter(self._errors), len(self._batch)))
        if before is not None:
            timestamps = self._batch.timestamps
            stop = next((row for row in range(start + 1, stop) if timestamps[row] >= before), stop)
        self._row = stop
        self.buffered -= stop - start
        self.position = self._batch.offsets[stop - 1] + 1
        self._pass_gap()
        taken = self._batch.between(start, stop)
        if stop == len(self._batch):  # objects are freed much more quickly while the processor's cache has them
            self._batch, self._row = Batch.without_source([], [], []), 0
        return taken, error

    def _pass_gap(self) -> None:
        if not self.buffered and self._read_to is not None:
            self.position = max(self._read_to, self.position or 0)


class Inputs:
    """All inputs of a task."""

    def __init__(self, inputs: Iterable[Input], max_idle: float | None) -> None:
        self._in_order: Final = sorted(inputs, key=lambda one: (not one.source.is_table, one.source.topic))
        self.by_topic: Final = {one.source.topic: one for one in self._in_order}
        self._max_idle: Final = max_idle
        self._empty_since: Final[dict[Input, float]] = {}
        self.idle_until: float | None = None
        """When the task stops waiting for an empty input, while it has records of another."""

    @property
    def are_empty(self) -> bool:
        """Whether no record waits here, and the last fetches have shown none at the broker."""
        return all(not one.buffered and one.lag == 0 for one in self._in_order)

    @property
    def caught_up_at(self) -> float:
        """All records that came before this time are taken. -inf if one waits, here or at the broker."""
        if not self.are_empty or any((one.position or 0) < one.end for one in self._in_order):
            return -inf
        return min(one.end_at for one in self._in_order)

    def choose(self, now: float) -> tuple[Input, int | None] | None:
        """The input to take from, and the timestamp at which another's turn comes. None if the task must wait."""
        self.idle_until = None
        filled = [(one.head(), rank, one) for rank, one in enumerate(self._in_order) if one.buffered]
        if not filled or (len(self._in_order) > 1 and self._must_wait(now)):
            return None
        filled.sort()
        _, rank, chosen = filled[0]
        if len(filled) == 1:
            return chosen, None
        timestamp, other_rank, _ = filled[1]
        return chosen, timestamp + (rank < other_rank)

    def _must_wait(self, now: float) -> bool:
        if self._max_idle is None:
            return False
        for one in self._in_order:
            if one.buffered or one.lag != 0:
                self._empty_since.pop(one, None)
            else:
                self._empty_since.setdefault(one, now)
        if any(not one.buffered and one.lag != 0 for one in self._in_order):
            return True
        if self._empty_since and now < (until := max(self._empty_since.values()) + self._max_idle):
            self.idle_until = until
        return self.idle_until is not None


def _decode(source: Source, raw: RawColumns) -> tuple[Batch, dict[int, Undecodable]]:
    keys, bad_keys = _decode_column(source.key, raw.keys)
    values, bad_values = _decode_column(source.value, raw.values)
    errors = {row: ("value", error) for row, error in bad_values.items()}
    errors |= {row: ("key", error) for row, error in bad_keys.items()}
    timestamps = raw.timestamps
    if source.timestamp is not None or min(timestamps) < 0:
        timestamps = list(timestamps)
        for row, value in enumerate(keys if source.is_timestamp_in_key else values):
            if row not in errors:
                try:
                    timestamps[row] = _event_time(source, value, timestamps[row])
                except Exception as error:  # noqa: BLE001 - the task applies the policy
                    errors[row] = ("timestamp", error)
    return Batch(keys, values, timestamps, raw.headers, raw.offsets, raw), dict(sorted(errors.items()))


def _decode_column(serde: Serde[Any], column: list[bytes | None]) -> tuple[list[Any], dict[int, Exception]]:
    return each(serde.decode, len(column), column) if all(column) else each_present(serde.decode, column)


def _event_time(source: Source, value: Any, of_record: int) -> int:
    """In ms. A tombstone has no value to ask, so it keeps the record's timestamp."""
    found = of_record if source.timestamp is None or value is None else source.timestamp(value)
    ms = milliseconds(found)
    if ms >= _YEAR_10000 and found is not of_record:  # it would close every window, for good
        raise ValueError(f"the timestamp {ms} is after the year 9999: it must be in milliseconds")
    return ms


def milliseconds(found: object) -> int:
    """A timestamp that the user has given, in ms since 1970."""
    if isinstance(found, datetime):
        if found.tzinfo is None:
            raise ValueError(f"{found} has no time zone: give it one, for example with replace(tzinfo=UTC)")
        found = round(found.timestamp() * 1000)
    if not isinstance(found, int):
        raise TypeError(f"a timestamp must be a datetime, or whole milliseconds since 1970, not {found!r}")
    if not 0 <= found < 1 << 62:
        raise ValueError(f"the timestamp {found} is out of range")
    return found
