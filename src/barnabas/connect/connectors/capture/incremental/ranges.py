"""Divides a table into ranges of keys. Only the server compares keys, because only it knows how they sort."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final, Protocol

from barnabas.connect.connectors.capture.definitions import Definition
from barnabas.connect.connectors.capture.incremental.state import Cursor, Job, Key, Refused, Unsortable
from barnabas.connect.connectors.capture.settings import CaptureSettings
from barnabas.connect.connectors.capture.tables import Texts, is_secret_order

_MAX_TIES: Final = 10_000


class Ranges(Protocol):
    """The rows that pass a job's condition. A range lacks `after`, and has `last`."""

    @property
    def order(self) -> str: ...

    def last_key(self) -> Key | None: ...

    def key_at(self, after: Key | None, last: Key, skipped: int) -> Key | None: ...

    def rows(self, after: Key | None, last: Key, most: int) -> Sequence[Texts]: ...


def next_range(ranges: Ranges, job: Job, size: int) -> tuple[Sequence[Texts], Cursor | None, bool]:
    """The last three fields of a `Chunk`.

    A range ends at a key and not at a count, so that rows with the same surrogate key stay together.
    """
    cursor, size = job.cursor, 1 if job.is_sample else size
    after, last = (cursor.after, cursor.last) if cursor and cursor.order == ranges.order else (None, ranges.last_key())
    if last is None:
        return [], None, True
    end = ranges.key_at(after, last, size - 1) or last
    while len(rows := ranges.rows(after, end, size + _MAX_TIES)) == size + _MAX_TIES:
        if (nearer := ranges.key_at(after, last, size - 1) or last) == end:
            raise Refused(f"more than {_MAX_TIES} rows have the same surrogate key")
        end = nearer  # rows were inserted meanwhile
    return rows, None if end == last or job.is_sample else Cursor(ranges.order, end, last), after is None


def ordering(table: Definition, key: Sequence[str], job: Job, settings: CaptureSettings) -> Sequence[str]:
    """The table's own `key` wins, because a row that moves in its order always gets a whole event."""
    required = {column.name for column in table.columns if column.is_required}
    if key and required.issuperset(key) and not is_secret_order(table, key, settings):
        return key
    if not job.surrogate:
        raise Unsortable("it has no key with visible columns to sort by; add a primary key, or name a surrogate-key")
    if job.surrogate not in required or settings.is_hidden(f"{table}.{job.surrogate}"):
        raise Refused(f"the surrogate key {job.surrogate} must be a NOT NULL column that is not masked or left out")
    return [job.surrogate]
