"""Reads the rows that the tables already have, in a way that can resume.

It works like PostgreSQL's. A snapshot resumes in a newer view, and first the stream brings the rows that were read up
to that view. Meanwhile it leaves out the new rows of changes to the others.
"""

from __future__ import annotations

import time
from collections.abc import Iterator
from functools import partial
from typing import Final

from pymysql import err

from barnabas.connect.connectors.capture.first_snapshot import FirstSnapshot, TableScan
from barnabas.connect.connectors.capture.settings import matches
from barnabas.connect.connectors.capture.tables import Table, Values, is_secret_order
from barnabas.connect.connectors.mysql.columns import Layout, Row
from barnabas.connect.connectors.mysql.connection import quoted
from barnabas.connect.connectors.mysql.envelopes import MysqlEnvelopes
from barnabas.connect.connectors.mysql.position import Progress
from barnabas.connect.connectors.mysql.scans import Scan
from barnabas.connect.connectors.mysql.server import Server
from barnabas.connect.connectors.mysql.statements import Name
from barnabas.connect.connectors.mysql.tables import Tables
from barnabas.connect.data import SourceRecord
from barnabas.runtime.logging import get_logger

TABLE_CHANGED: Final = 1412
"""The server's error for a table that is newer than the view."""

_log: Final = get_logger(__name__)


class Snapshot(FirstSnapshot[Progress]):
    def __init__(self, server: Server, envelopes: MysqlEnvelopes, progress: Progress) -> None:
        super().__init__(envelopes, progress, is_resumed=progress != Progress())
        self._catalog: Final = server.catalog
        self._connection: Final = server.connection
        self._envelopes: Final = envelopes
        self._settings: Final = envelopes.settings
        self._unread: Final = self._layouts()
        self.view: Final = server.open_view()
        self._began: Final = time.time_ns() // 1000
        for name in self._unread:  # from now on, DDL waits
            self._connection.query(f"SELECT * FROM {quoted(*name)} LIMIT 0")
        if self._layouts() != self._unread:
            raise err.OperationalError(TABLE_CHANGED, "a table was changed just as the snapshot began")
        self._resumed: Final = self._resumable()

    def _layouts(self) -> dict[Name, Layout]:
        start, only = self._start, self._settings.snapshot_include_collection_list
        names = [name for name in self._catalog.tables() if not only or matches(only, ".".join(name))]
        unread = [name for name in names if name > start.table or (name == start.table and start.key is not None)]
        admitted, layout = self._envelopes.ledger.admitted, self._catalog.layout
        return {name: found for name in unread if (found := admitted(".".join(name), partial(layout, name)))}

    def _resumable(self) -> Scan | None:
        """For the table that was read in part, unless it must begin again."""
        if (layout := self._unread.get(self._start.table)) is None:
            return None
        scan = Scan(self._catalog, layout)
        if self._start.key and list(self._start.key) == scan.order and self._start.sorting == layout.sorting:
            return scan
        _log.warning("a table without a steady key is read again from its start", table=str(layout))
        return None

    def will_read(self, layout: Layout, row: Row) -> bool:
        """Whether the new row of a change from before the view is among the unread ones."""
        name = layout.database, layout.name
        if name != self._start.table:
            return name in self._unread
        if self._resumed is None or not self._start.key or layout.sorting != self._start.sorting:
            return False  # better twice than never
        key = {column.name: text or "" for column, text in zip(layout.columns, row, strict=True)}
        return self._resumed.is_after(key, self._start.key)

    def _preamble(self) -> list[SourceRecord]:
        if not self._settings.include_schema_changes or self._start != Progress():
            return []
        change, admitted = self._envelopes.schema_change, self._envelopes.ledger.admitted
        define = Tables(self._catalog, self._envelopes).define  # the DDL of a suspect column may have its default
        names = (name for name, layout in self._unread.items() if admitted(str(layout), partial(define, layout)))
        self._envelopes.set_clock(time.time_ns() // 1000)
        return [change("CREATE", self._catalog.ddl(name), self._source(name)) for name in names]

    def _scans(self) -> Iterator[TableScan[Progress]]:
        ledger, tables = self._envelopes.ledger, Tables(self._catalog, self._envelopes)
        for name, layout in self._unread.items():
            if (table := ledger.admitted(str(layout), partial(tables.define, layout))) is None:
                continue
            scan = Scan(self._catalog, layout, table.uses)
            key = self._start.key if name == self._start.table and self._resumed else None
            yield TableScan(
                table,
                is_resumed=name == self._start.table,
                chunks=self._packets(scan.select(scan.after(key)) if key else scan.select()),
                parse=scan.row,
                source=self._source(name),
                progress_after=partial(self._progress_after, name, table, scan),
                progress_at_end=Progress(name, None, layout.sorting),
            )

    def _close_view(self) -> None:
        self._connection.query("COMMIT")

    def _packets(self, select: str) -> Iterator[list[bytes]]:
        max_rows, max_bytes = self._settings.snapshot_fetch_size, self._settings.batch_bytes
        packets, size = list[bytes](), 0
        for packet in self._connection.rows(select):
            if packet is None:
                yield []
                continue
            packets.append(packet)
            if (size := size + len(packet)) >= max_bytes or len(packets) >= max_rows:
                yield packets
                packets, size = [], 0
        if packets:
            yield packets

    def _progress_after(self, name: Name, table: Table, scan: Scan, packet: bytes) -> Progress:
        is_secret = is_secret_order(table.definition, scan.order, self._settings)
        return Progress(name, {} if is_secret else scan.key_of(scan.row(packet)), scan.layout.sorting)

    def _source(self, name: Name) -> Values:
        return self._envelopes.source(self._began, name, self.view.file, self.view.pos) | {"snapshot": "true"}
