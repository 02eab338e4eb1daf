"""Records on their way from step to step, as parallel lists."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from itertools import compress
from typing import Any, Final

import msgspec

from barnabas.client.columns import Columns

Headers = tuple[tuple[str, bytes | None], ...]
RawColumns = Columns[bytes | None, bytes | None]

OUT_OF_ORDER: Final[Any] = object()
"""Stands for the old value if a versioned table got an update that is older than the key's latest."""


class Batch(msgspec.Struct):
    """Each list has an item for each record. Batches share lists, so a step never changes one."""

    keys: list[Any]
    values: list[Any]
    timestamps: list[int]
    headers: list[Headers]
    offsets: list[int]
    """Of the input records that caused these."""
    source: RawColumns | None = None
    """The input as it was read, for errors and dead letters. None if a timer or a commit made the records."""
    olds: list[Any] | None = None
    """For a table's updates, the values that they replace. None for a stream."""

    @classmethod
    def without_source(
        cls, keys: list[Any], values: list[Any], timestamps: list[int], olds: list[Any] | None = None
    ) -> Batch:
        """Records that no single input record has caused."""
        return cls(keys, values, timestamps, [()] * len(keys), [-1] * len(keys), None, olds)

    def __len__(self) -> int:
        return len(self.keys)

    def with_keys(self, keys: list[Any]) -> Batch:
        """The same records under other keys."""
        return Batch(keys, self.values, self.timestamps, self.headers, self.offsets, self.source, self.olds)

    def with_values(self, values: list[Any], olds: list[Any] | None = None) -> Batch:
        """The same records with other values. Without `olds` they are a stream's."""
        return Batch(self.keys, values, self.timestamps, self.headers, self.offsets, self.source, olds)

    def where(self, wanted: Sequence[object]) -> Batch:
        """The records whose item in `wanted` is true."""
        if all(wanted):
            return self
        return Batch(
            list(compress(self.keys, wanted)),
            list(compress(self.values, wanted)),
            list(compress(self.timestamps, wanted)),
            list(compress(self.headers, wanted)),
            list(compress(self.offsets, wanted)),
            self.source,
            None if self.olds is None else list(compress(self.olds, wanted)),
        )

    def take(self, rows: Sequence[int]) -> Batch:
        """The records at these indexes, which may repeat."""
        keys, values, timestamps, olds = self.keys, self.values, self.timestamps, self.olds
        return self.caused(
            rows,
            [keys[row] for row in rows],
            [values[row] for row in rows],
            [timestamps[row] for row in rows],
            None if olds is None else [olds[row] for row in rows],
        )

    def caused(
        self,
        rows: Sequence[int],
        keys: list[Any],
        values: list[Any],
        timestamps: list[int],
        olds: list[Any] | None = None,
    ) -> Batch:
        """New records. Each has the headers and the offset of the record at its index in `rows`."""
        headers, offsets = self.headers, self.offsets
        return Batch(
            keys, values, timestamps, [headers[row] for row in rows], [offsets[row] for row in rows], self.source, olds
        )

    def between(self, start: int, stop: int) -> Batch:
        """The records from index `start` to before `stop`."""
        if start == 0 and stop >= len(self.keys):
            return self
        return Batch(
            self.keys[start:stop],
            self.values[start:stop],
            self.timestamps[start:stop],
            self.headers[start:stop],
            self.offsets[start:stop],
            self.source,
            None if self.olds is None else self.olds[start:stop],
        )

    def singles(self) -> Iterator[Batch]:
        """A batch for each record."""
        return (self.between(row, row + 1) for row in range(len(self.keys)))

    def rows(self) -> Iterable[tuple[int, Any, Any, int]]:
        """The index, key, value and timestamp of each record."""
        return zip(range(len(self.keys)), self.keys, self.values, self.timestamps, strict=True)


class Results:
    """Collects the records that a step makes of a batch, one at a time."""

    __slots__ = ("_cause", "_is_table", "_records")

    def __init__(self, cause: Batch | None, *, is_table: bool = False) -> None:
        self._cause: Final = cause
        self._is_table: Final = is_table
        self._records: Final[list[tuple[int, Any, Any, int, Any]]] = []

    def add(self, row: int, key: Any, value: Any, timestamp: int, old: Any = None) -> None:
        """`row` is the index of the record that caused this one."""
        self._records.append((row, key, value, timestamp, old))

    def drop(self, row: int) -> None:
        """Take back what this record, which is the latest, has caused."""
        while self._records and self._records[-1][0] == row:
            self._records.pop()

    def batch(self) -> Batch:
        """All that was added."""
        if not self._records:
            return Batch.without_source([], [], [])
        rows, keys, values, timestamps, olds = map(list, zip(*self._records, strict=True))
        if self._cause is None:
            return Batch.without_source(keys, values, timestamps, olds if self._is_table else None)
        return self._cause.caused(rows, keys, values, timestamps, olds if self._is_table else None)
