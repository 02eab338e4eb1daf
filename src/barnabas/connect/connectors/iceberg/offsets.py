"""How records reach a table exactly once.

The commit that appends records also stores how far each of their partitions is written. It stores that in the
snapshot's summary, and as properties of the table, because snapshots expire. A task skips the records before that
offset.

A task commits only if the stored offsets are still those from which it began. The catalog accepts a commit only if the
table has no newer snapshot. If it has one, the task refreshes the table and tries again, and the refresh repeats the
check. So of two tasks that hold the same records, such as a zombie and its successor, only the first can commit them.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Final, NamedTuple

from pyiceberg.exceptions import CommitFailedException
from pyiceberg.table import Table

from barnabas.connect.api import ConnectError, FatalError, TopicPartition
from barnabas.connect.connectors.iceberg.locations import with_short_folders
from barnabas.connect.connectors.iceberg.properties import TableForWriting

UNKNOWN: Final = -1


class Position(NamedTuple):
    offset: int = 0
    """The next record to write."""
    newest_ms: int = UNKNOWN
    """The highest timestamp before that offset. A newer record there means that the topic was created anew."""

    def __str__(self) -> str:
        return f"{self.offset},{self.newest_ms}"


def key_of(connector: str, partition: TopicPartition) -> str:
    return f"barnabas.connect.offset:{connector}:{partition[0]}:{partition[1]}"


def keys_in(properties: Mapping[str, str], connector: str) -> list[str]:
    return [key for key in properties if key.rsplit(":", 2)[0] == f"barnabas.connect.offset:{connector}"]


def id_key(key: str) -> str:
    """The property with the id of the topic that an offset belongs to."""
    return key.replace(".offset:", ".topic-id:", 1)


def passed_key(key: str) -> str:
    """The property with the group's offset after a commit. It lies beyond markers, and records of other tables."""
    return key.replace(".offset:", ".passed:", 1)


def stored(table: Table, key: str) -> Position:
    try:
        return Position(*map(int, table.properties[key].split(","))) if key in table.properties else Position()
    except (TypeError, ValueError):
        raise FatalError(f"the property {key} of {'.'.join(table.name())} is corrupt") from None


def write_once(
    table: TableForWriting,
    write: Callable[[Table], None],
    began: Mapping[str, Position],
    reached: Mapping[str, Position],
    units: Mapping[str, str],
) -> None:
    """Write the records between two sets of positions, by key. After any error, the call may be made again.

    `units` are properties on which the rows rely. The first commit sets them, under the same check as the offsets.
    """
    watched = _WatchedTable(table, began, units)
    try:
        write(watched.refresh())
    except _OffsetsMoved:
        # They may have moved because an earlier try has worked, and only its response was lost.
        if any(stored(watched, key) != position for key, position in reached.items()):
            raise ConnectError(f"another task has written these partitions to {'.'.join(table.name())}") from None


class _OffsetsMoved(Exception):
    pass


class _WatchedTable(TableForWriting):
    def __init__(self, table: TableForWriting, expected: Mapping[str, Position], units: Mapping[str, str]) -> None:
        super().__init__(table, table.overrides)
        self._column_ids: set[int] = set()
        self._expected: Final = expected
        self._units: Final = units

    def refresh(self) -> Table:
        super().refresh()
        if any(stored(self, key) != position for key, position in self._expected.items()):
            raise _OffsetsMoved
        if other := [key for key, unit in self._units.items() if self.properties.get(key, unit) != unit]:
            raise ConnectError(f"another task has set {other[0]} first, so this one must read its records again")
        known, self._column_ids = self._column_ids, {it.field_id for it in self.schema().fields}
        if known - self._column_ids:  # the files of this try have no values for its successor
            raise CommitFailedException("another writer has replaced a column")
        self.metadata = with_short_folders(self.metadata)
        return self
