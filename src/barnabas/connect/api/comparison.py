"""What a comparison needs of a source and of a sink. No error's text may quote a row."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from typing import Final, Protocol, TypeAlias

from barnabas.connect.api.context import Offsets
from barnabas.connect.api.errors import ConnectError
from barnabas.connect.data import SinkRecord, SourceRecord

Cells: TypeAlias = dict[str, object]
"""A row, by its columns' names. Two values are equal if their `repr` is."""
UNFIT: Final = ...
"""Stands for a value that its column cannot hold, or that has no column."""


class Incomparable(ConnectError):
    """The text says why a table cannot be compared."""


class Originals(Protocol):
    """The tables of a source. It is made from the connector's settings and its stored offsets."""

    def tables(self) -> Collection[str]: ...

    def size(self, table: str) -> int:
        """About so many rows."""
        ...

    def blank(self, table: str) -> SourceRecord:
        """The event of a made-up row."""
        ...

    def twin(self, record: SourceRecord) -> SourceRecord:
        """Another event of the same row: an update, at another time and place."""
        ...

    def chunks(self, table: str) -> Iterator[list[SourceRecord]]:
        """The events of a snapshot."""
        ...

    def condition(self, record: SourceRecord) -> str | None:
        """The filter of a snapshot that sends this row of the last chunk again. None if its key is not that plain."""
        ...

    def repair_limit(self, table: str) -> int | None:
        """The most rows that a repair may have the source send. None if the settings allow none."""
        ...

    def why_partial(self, table: str) -> str:
        """Empty unless the settings leave rows or changes out, so that a copy differs on purpose."""
        ...

    def has_sent_all(self, offsets: Offsets) -> bool:
        """Whether a connector with these offsets has sent every change that a chunk has shown."""
        ...

    def close(self) -> None: ...


class TargetTable(Protocol):
    """One table of a sink, with the columns that it had when it was opened."""

    key: Sequence[str]
    columns: Sequence[str]

    def stored(self) -> Iterator[list[Cells]]: ...

    def written(self, records: Sequence[SinkRecord]) -> list[Cells]:
        """The rows that the sink would store, in any order. A delete gives only its key."""
        ...

    def has_other_columns(self) -> bool: ...


class TargetTables(Protocol):
    """The tables of a sink. It is made from the connector's settings and the check of paths, and changes nothing."""

    def targets(self, record: SinkRecord) -> Sequence[str]:
        """Raises DataError."""
        ...

    def target_table(self, target: str, sample: SinkRecord) -> TargetTable | None:
        """None if the table does not exist. Raises DataError."""
        ...

    def stop(self) -> None: ...
