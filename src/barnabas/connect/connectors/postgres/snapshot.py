"""Reads the rows that the tables already have, in a way that can resume.

A snapshot reads one view of the database, table after table and in the order of each table's key. Its `Progress`
divides all rows into read and unread. The topics then hold the read rows as they were at the position's LSN.

A view dies with its connection, so a snapshot resumes in a newer one. Before it reads on, the stream brings the read
rows up to that view. Changes to unread rows are left out meanwhile, because the view includes them. So no row comes
twice, and no change is lost.

Deletes always pass. A worker that is not exactly once may have written rows beyond its stored progress, and nothing
else would remove those from the topic.
"""

from __future__ import annotations

from collections.abc import Iterator
from functools import partial
from typing import Final

from psycopg import errors, sql

from barnabas.connect.changes.literals import copied_row
from barnabas.connect.connectors.capture.definitions import Definition
from barnabas.connect.connectors.capture.first_snapshot import FirstSnapshot, TableScan
from barnabas.connect.connectors.capture.settings import matches
from barnabas.connect.connectors.capture.tables import Table, is_secret_order
from barnabas.connect.connectors.postgres.catalog import Catalog, Listed
from barnabas.connect.connectors.postgres.connection import Connection, listed
from barnabas.connect.connectors.postgres.events.envelopes import Envelopes, located
from barnabas.connect.connectors.postgres.pgoutput import Change, parse_lsn
from barnabas.connect.connectors.postgres.position import Progress
from barnabas.connect.connectors.postgres.publication import wanted_tables
from barnabas.connect.connectors.postgres.renames import Renames
from barnabas.connect.connectors.postgres.slot import Exported
from barnabas.runtime.logging import get_logger

_MOMENT: Final = """
    SELECT (extract(epoch FROM now()) * 1e6)::int8, txid_snapshot_xmax(txid_current_snapshot()),
        (CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_lsn() END)::text
"""
_REWRITTEN: Final = """
    SELECT FROM pg_class WHERE relfilenode <> pg_relation_filenode(oid)
        AND oid IN (SELECT relation FROM pg_locks WHERE pid = pg_backend_pid()) AND relkind = 'r' AND oid >= 16384
"""
"""The view has the file that each table had, and the function gives the file that it has now."""
_TIMEOUT: Final = 0.5

_log: Final = get_logger(__name__)


class Snapshot(FirstSnapshot[Progress]):
    def __init__(self, connection: Connection, envelopes: Envelopes, progress: Progress, view: Exported | None) -> None:
        """Without a `view`, no stream will follow, and the snapshot takes the database as it is."""
        super().__init__(envelopes, progress, is_resumed=progress != Progress())
        self._connection: Final = connection
        self._catalog: Final = Catalog(connection)
        self._envelopes: Final = envelopes
        self._settings: Final = envelopes.settings
        connection.run(sql.SQL("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY"))
        if view is not None:
            connection.run(sql.SQL("SET TRANSACTION SNAPSHOT {}").format(view.name))
        [(began, xid, lsn)] = connection.query(_MOMENT)
        self.lsn: Final = parse_lsn(lsn) if view is None else view.lsn
        self._source: Final = envelopes.source(began, xid)
        self._unread: Final = {table.oid: table for table in self._list(view) if table.oid > progress.done}
        self._lock()
        self._resume_after: Final = self._usable_key()

    @property
    def tables(self) -> set[int]:
        return set(self._unread)

    def will_read(self, change: Change, definition: Definition) -> bool:
        """Whether the new row of a change from before the view is among the unread ones."""
        if change.table not in self._unread or change.new is None:
            return False
        if change.table != self._start.table:
            return True
        row = {column.name: text for column, text in zip(definition.columns, change.new, strict=True)}
        key = [row.get(name) for name in self._resume_after]
        if not key or not all(isinstance(text, str) for text in key):
            return False  # better twice than never
        # Only the server knows how the key sorts. The union gives the values their columns' types and collations.
        query = sql.SQL("SELECT {} FROM (SELECT {} FROM {} WHERE false UNION ALL SELECT {}) AS change").format(
            self._is_after_key(),
            _names(list(self._resume_after)),
            self._unread[change.table].in_sql,
            listed([sql.Literal(text) for text in key]),
        )
        return self._connection.run(query) == ["t"]

    def _list(self, view: Exported | None) -> list[Listed]:
        settings, only = self._settings, self._settings.snapshot_include_collection_list
        if view is None:
            tables = wanted_tables(self._catalog, settings)
        else:
            published = self._catalog.published(settings.publication_name)
            tables = [table for table in published if settings.includes_table(table.schema, table.name)]
        return [table for table in tables if not only or matches(only, str(table))]

    def _lock(self) -> None:
        """A table that is rewritten or truncated looks empty to an older view. The lock lets all other work go on."""
        if not self._unread:
            return
        # LOCK needs a right to the whole table. A query takes the same lock, and needs a right to one column.
        reads = sql.SQL("; ").join(
            sql.SQL("SELECT FROM {} LIMIT 0").format(each.in_sql) for each in self._unread.values()
        )
        locking = sql.SQL("SET LOCAL lock_timeout = {}; {}")
        self._connection.run(locking.format(self._settings.snapshot_lock_timeout_ms, reads))
        if self._connection.query(_REWRITTEN):
            raise errors.SerializationFailure("a table was rewritten just as the snapshot began")

    def _usable_key(self) -> dict[str, str]:
        """The key after which the table that was read in part goes on. Empty if it must begin again."""
        oid, key = self._start.table, self._start.key
        if oid is None or oid not in self._unread:
            return {}
        if key and list(key) == self._catalog.row_order(oid):
            return key
        _log.warning("a table without a steady key is read again from its start", table=str(self._unread[oid]))
        return {}

    def _is_after_key(self) -> sql.Composable:
        texts = listed([sql.Literal(text) for text in self._resume_after.values()])
        return sql.SQL("({}) > ({})").format(_names(list(self._resume_after)), texts)

    def _scans(self) -> Iterator[TableScan[Progress]]:
        for oid, entry in self._unread.items():
            definition = self._catalog.define(entry)
            Renames(self._envelopes).check(self._catalog, oid, definition)
            table = self._envelopes.ledger.admitted(str(entry), partial(self._envelopes.table, definition))
            if table is None:
                continue
            order = self._catalog.row_order(oid)
            if is_secret_order(definition, order, self._settings):
                order = []
            yield TableScan(
                table,
                is_resumed=oid == self._start.table,
                chunks=self._lines(self._copy(entry, table, order)),
                parse=copied_row,
                source=located(self._source, table, None, self.lsn) | {"snapshot": "true"},
                progress_after=partial(_progress_after, oid, table, order),
                progress_at_end=Progress(oid),
            )

    def _close_view(self) -> None:
        self._connection.run(sql.SQL("COMMIT"))

    def _lines(self, copy: sql.Composable) -> Iterator[list[bytes]]:
        self._connection.run(copy)
        while self._connection.is_copying:
            yield self._connection.receive(self._settings.snapshot_fetch_size, _TIMEOUT)

    def _copy(self, entry: Listed, table: Table, order: list[str]) -> sql.Composable:
        """Each line has the table's columns, and then its key once more. Columns that nobody wants are not read."""
        columns = [
            sql.Identifier(column.name) if table.uses(index) else sql.NULL
            for index, column in enumerate(table.definition.columns)
        ]
        conditions: list[sql.Composable] = [sql.SQL(f"({entry.row_filter or 'true'})")]  # pyright: ignore
        if entry.oid == self._start.table and self._resume_after:
            conditions.append(self._is_after_key())
        return sql.SQL("COPY (SELECT {} FROM {} WHERE {} {}) TO STDOUT").format(
            listed([*columns, *map(sql.Identifier, order)]),
            entry.in_sql,
            sql.SQL(" AND ").join(conditions),
            sql.SQL("ORDER BY {}").format(_names(order)) if order else sql.SQL(""),
        )


def _progress_after(oid: int, table: Table, order: list[str], line: bytes) -> Progress:
    texts = copied_row(line)[len(table.definition.columns) :]
    return Progress(oid - 1, oid, dict(zip(order, map(str, texts), strict=False)) or None)


def _names(columns: list[str]) -> sql.Composable:
    return listed([sql.Identifier(name) for name in columns])
