"""The loop of a relational database's first snapshot: it makes events of the rows, and tracks how far it has come.

Each database opens the view, writes the queries, and defines its progress, which is `P` here.
"""

from __future__ import annotations

import time
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator
from typing import Final, Generic, TypeVar

from msgspec import Struct

from barnabas.connect.connectors.capture.envelopes import Envelopes
from barnabas.connect.connectors.capture.marks import mark_ends
from barnabas.connect.connectors.capture.settings import CaptureSettings
from barnabas.connect.connectors.capture.tables import Table, Texts, Values
from barnabas.connect.data import SourceRecord
from barnabas.runtime.logging import get_logger

P = TypeVar("P")

_log: Final = get_logger(__name__)


class TableScan(Struct, Generic[P], frozen=True):
    """One table's unread rows, as the server sends them."""

    table: Table
    is_resumed: bool
    """An earlier view has sent some of its rows."""
    chunks: Iterator[list[bytes]]
    """A chunk is empty while the server is busy."""
    parse: Callable[[bytes], Texts]
    source: Values
    """The field `source` of its events, which says that they belong to a snapshot."""
    progress_after: Callable[[bytes], P]
    progress_at_end: P


class _Chunk(Struct, Generic[P], frozen=True):
    scan: TableScan[P]
    rows: list[bytes]
    begins_table: bool


class FirstSnapshot(ABC, Generic[P]):
    def __init__(self, envelopes: Envelopes[CaptureSettings], start: P, *, is_resumed: bool) -> None:
        self._shared: Final = envelopes
        self._start: Final = start
        self._has_begun = is_resumed

    @abstractmethod
    def _scans(self) -> Iterator[TableScan[P]]:
        """The unread tables, without those that the ledger holds back. Each is read before the next is asked for."""

    @abstractmethod
    def _close_view(self) -> None:
        """Releases the locks."""

    def _preamble(self) -> list[SourceRecord]:
        """The records that go before the first rows."""
        return []

    def batches(self) -> Iterator[tuple[list[SourceRecord], P | None]]:
        """Records with the progress after them, which is None at the end. A batch is empty while the server is busy."""
        progress, preamble = self._start, self._preamble()
        held: _Chunk[P] | None = None
        # A chunk is held until the next comes, because the last row of a table, and of all, is marked.
        for chunk in self._chunks():
            if chunk is None or held is None:
                yield [], progress
            else:
                is_last = chunk.scan is not held.scan
                records, preamble = preamble + self._records(held, ends_table=is_last), []
                progress = held.scan.progress_at_end if is_last else held.scan.progress_after(held.rows[-1])
                yield records, progress
            held = chunk or held
        self._close_view()
        yield preamble + ([] if held is None else self._records(held, ends_table=True, ends_all=True)), None

    def _chunks(self) -> Iterator[_Chunk[P] | None]:
        for scan in self._scans():
            name, begins = str(scan.table.definition), not scan.is_resumed
            _log.info("the snapshot reads a table", table=name)
            is_empty = True
            for rows in scan.chunks:
                yield _Chunk(scan, rows, begins and is_empty) if rows else None
                is_empty &= not rows
            if is_empty:
                self._shared.set_clock(time.time_ns() // 1000)
                self._shared.ledger.send_at_first(name, list[SourceRecord], 0, begins=begins, ends=True)

    def _records(self, chunk: _Chunk[P], *, ends_table: bool, ends_all: bool = False) -> list[SourceRecord]:
        self._shared.set_clock(time.time_ns() // 1000)
        read, scan = self._shared.read, chunk.scan
        table, parse, source = scan.table, scan.parse, scan.source
        records = self._shared.ledger.send_at_first(
            str(table.definition),
            lambda: [read(table, parse(row), source) for row in chunk.rows],
            len(chunk.rows),
            begins=chunk.begins_table,
            ends=ends_table,
        )
        begins_all, self._has_begun = not self._has_begun, True
        mark_ends(
            records, begins_table=chunk.begins_table, ends_table=ends_table, begins_all=begins_all, ends_all=ends_all
        )
        return records
