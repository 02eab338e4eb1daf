"""Reads the chunks of incremental snapshots. A mark is the id of a transaction, and a position is an LSN."""

from __future__ import annotations

import time
from collections.abc import Callable, Hashable, Sequence
from contextlib import suppress
from math import inf
from typing import Final

import psycopg
from msgspec import Struct
from psycopg import errors, sql

from barnabas.connect.changes.literals import copied_row
from barnabas.connect.connectors.capture.definitions import Definition
from barnabas.connect.connectors.capture.incremental.filters import where
from barnabas.connect.connectors.capture.incremental.merge import Chunk
from barnabas.connect.connectors.capture.incremental.ranges import next_range, ordering
from barnabas.connect.connectors.capture.incremental.state import Job, Key, Refused
from barnabas.connect.connectors.capture.tables import Table, Texts
from barnabas.connect.connectors.postgres.catalog import Catalog, Listed
from barnabas.connect.connectors.postgres.connection import Connection, is_passing, listed
from barnabas.connect.connectors.postgres.events.envelopes import Envelopes
from barnabas.connect.data import SourceRecord

_WRITERS: Final = """
    SELECT virtualtransaction FROM pg_locks
    WHERE mode IN ('RowExclusiveLock', 'AccessExclusiveLock') AND granted
        AND database = (SELECT oid FROM pg_database WHERE datname = current_database())
        AND relation = ANY(%s::oid[])
"""
"""A transaction keeps its locks until it is visible."""
_ORDER: Final = """
    SELECT attnum, atttypid, atttypmod, attcollation FROM pg_attribute
    WHERE attrelid = %s::oid AND attname::text = ANY(%s) ORDER BY array_position(%s, attname::text)
"""
_LOG_END: Final = """
    SELECT (lsn - CASE WHEN mod(lsn, pg_size_bytes(current_setting('wal_segment_size'))) = 40 THEN 40
        WHEN mod(lsn, current_setting('wal_block_size')::int) = 24 THEN 24 ELSE 0 END)::int8
    FROM (SELECT pg_current_wal_insert_lsn() - '0/0' AS lsn) AS log
"""
"""On an empty page the position to insert lies after the header, where no stream comes."""
_UNFLUSHED: Final = "SELECT WHERE pg_current_wal_flush_lsn() - '0/0' < %s"
_LIST_SECONDS: Final = 1.0
"""A list of the publication is slow if it has thousands of tables, and from version 16 on it waits for their locks."""
_XIDS: Final = 2**32


class Visible(Struct, frozen=True):
    next_xid: int
    running: frozenset[int]
    end: int

    @staticmethod
    def parse(snapshot: str, end: int = 0) -> Visible:
        _, next_xid, running = snapshot.split(":")
        return Visible(int(next_xid), frozenset(int(xid) % _XIDS for xid in running.split(",") if xid), end)

    def includes(self, xid: int) -> bool:
        """The stream's ids have 32 bits, and wrap around."""
        return (xid - self.next_xid) % _XIDS >= _XIDS // 2 and xid not in self.running

    def ends_by(self, lsn: int) -> bool:
        return lsn >= self.end


class Chunks:
    def __init__(
        self,
        connection: Connection,
        envelopes: Envelopes,
        adopt: Callable[[Listed, Definition], Table],
        before_snapshot: Callable[[int], None],
    ) -> None:
        self._connection: Final = connection
        self._catalog: Final = Catalog(connection)
        self._envelopes: Final = envelopes
        self._settings: Final = envelopes.settings
        self._adopt, self._before_snapshot = adopt, before_snapshot
        self._planned: Table | None = None
        """It tells which columns to read. The history learns of a definition only where its chunk joins the stream."""
        self._adopted: Table | None = None
        self._listed: dict[str, Listed] = {}
        self._listed_at = -inf

    def tables(self) -> dict[str, Listed]:
        published = self._catalog.published(self._settings.publication_name)
        return {str(each): each for each in published if self._settings.includes_table(each.schema, each.name)}

    def writers(self, table: str) -> frozenset[Hashable]:
        if self._connection.query("SELECT WHERE pg_is_in_recovery()"):
            raise Refused("a standby does not tell which transactions are open; capture from the primary")
        return frozenset(self._connection.query(_WRITERS, self._catalog.with_partitions(table)))

    def view(self) -> Visible:
        return Visible.parse(self._connection.query("SELECT txid_current_snapshot()::text")[0][0])

    def read(self, job: Job) -> Chunk | None:
        run, has_planned = self._connection.run, False
        try:
            # Each statement has a new view, so the catalog and the rows are read as they are under the lock.
            run(sql.SQL("BEGIN ISOLATION LEVEL READ COMMITTED READ ONLY; SET LOCAL lock_timeout = 200"))
            self._entry = self._locked(job)
            definition = self._catalog.define(self._entry)
            ranges, has_planned = self._ranges(definition, job), True
            if job.is_complete and job.cursor is None:
                self._before_snapshot(self._entry.oid)
            earlier = ranges.snapshot
            rows, cursor, begins = next_range(ranges, job, self._settings.incremental_snapshot_chunk_size)
            [(end,)] = self._connection.query(_LOG_END)
        except errors.LockNotAvailable:
            self._listed_at = -inf
            return None
        except psycopg.Error as error:
            if is_passing(error) and not isinstance(error, errors.QueryCanceled):
                raise
            # An error that a row has caused may quote a hidden value.
            said = f"{type(error).__name__}; see the server's log" if has_planned else error.diag.message_primary
            raise Refused(f"PostgreSQL: {said}") from None
        finally:
            self._connection.maybe_roll_back()
        self._flush(end)
        # A row that came after the search for the last key is never read. So its event must follow the first chunk.
        return Chunk(Visible.parse(earlier if begins else ranges.snapshot, end), definition, rows, cursor, begins)

    def size(self, table: str) -> int:
        return self._catalog.size(table)

    def adopt(self, chunk: Chunk) -> Table:
        self._adopted = self._adopted or self._adopt(self._entry, chunk.definition)
        return self._adopted

    def records(self, chunk: Chunk, *, tells_empty: bool) -> list[SourceRecord]:
        assert self._adopted is not None
        envelopes, definition = self._envelopes, chunk.definition
        source = envelopes.source(envelopes.now, None)
        source |= {"snapshot": "incremental", "schema": definition.schema, "table": definition.name}
        return envelopes.chunk(self._adopted, chunk.rows, source, tells_empty=tells_empty)

    def _locked(self, job: Job) -> Listed:
        """Raises LockNotAvailable, also if the table has just been dropped or replaced."""
        if job.cursor is None or job.table not in self._listed or time.monotonic() >= self._listed_at + _LIST_SECONDS:
            self._listed, self._listed_at = self.tables(), time.monotonic()
        if (entry := self._listed.get(job.table)) is None:
            raise Refused("it is no longer captured")
        with suppress(errors.UndefinedTable):
            self._connection.run(sql.SQL("SELECT FROM {} LIMIT 0").format(entry.in_sql))
            if entry.oid in self._catalog.with_partitions(job.table):
                return entry
        raise errors.LockNotAvailable

    def _ranges(self, definition: Definition, job: Job) -> _Ranges:
        key = definition.key if self._catalog.can_sort(self._entry.oid, definition.key) else ()
        order = ordering(definition, key, job, self._settings)
        kinds = (each.type.item or each.type for each in definition.columns if each.name in order)
        if order is not key and any(kind.is_extension for kind in kinds):
            raise Refused("a surrogate key needs a type that is built in")
        if self._planned is None or self._planned.definition != definition or job.cursor is None:
            self._planned, self._adopted = self._envelopes.unchecked(definition), None
        condition = where(definition, job, self._settings, lambda name: sql.Identifier(name).as_string())
        return _Ranges(self._connection, self._entry, self._planned, list(order), condition)

    def _flush(self, end: int) -> None:
        """A crash could undo a visible commit that is not flushed. An empty commit has a quiet server flush soon."""
        if self._connection.query(_UNFLUSHED, end):
            self._connection.run(sql.SQL("BEGIN READ WRITE; SELECT txid_current(); COMMIT"))
        while self._connection.query(_UNFLUSHED, end):
            self._connection.tick()
            time.sleep(0.005)


class _Ranges:
    def __init__(self, connection: Connection, entry: Listed, table: Table, order: list[str], condition: str) -> None:
        self._connection: Final = connection
        self.order: Final = repr((entry.oid, *connection.query(_ORDER, entry.oid, order, order)))
        self._key: Final = [sql.Identifier(name) for name in order]
        columns = enumerate(table.definition.columns)
        self._columns: Final = [sql.Identifier(each.name) if table.uses(index) else sql.NULL for index, each in columns]
        conditions = sql.SQL(f"({entry.row_filter or 'true'}) AND {condition}")  # pyright: ignore
        self._source: Final = sql.SQL("FROM {} WHERE {}").format(entry.in_sql, conditions)
        trial = sql.SQL("SELECT {} {} ORDER BY {} LIMIT 0; SELECT txid_current_snapshot()")
        self.snapshot = str(connection.run(trial.format(listed(self._columns), self._source, listed(self._key)))[0])
        """That of the rows, if there were any."""

    def last_key(self) -> Key | None:
        falling = listed([sql.SQL("{} DESC").format(name) for name in self._key])
        return self._first_key(sql.SQL("{} ORDER BY {}").format(self._source, falling))

    def key_at(self, after: Key | None, last: Key, skipped: int) -> Key | None:
        return self._first_key(sql.SQL("{} OFFSET {}").format(self._range(after, last), skipped))

    def rows(self, after: Key | None, last: Key, most: int) -> Sequence[Texts]:
        copy = sql.SQL("COPY (SELECT {}, (SELECT txid_current_snapshot()::text) {} LIMIT {}) TO STDOUT")
        self._connection.run(copy.format(listed(self._columns), self._range(after, last), most))
        rows: list[Texts] = []
        while self._connection.is_copying:
            self._connection.tick()
            for *row, snapshot in map(copied_row, self._connection.receive(most, 0.2)):
                rows.append(row)
                self.snapshot = str(snapshot)
        return rows

    def _first_key(self, rest: sql.Composable) -> Key | None:
        found = self._connection.run(sql.SQL("SELECT {} {} LIMIT 1").format(listed(self._key), rest))
        return tuple(map(str, found)) or None

    def _range(self, after: Key | None, last: Key) -> sql.Composable:
        key = listed(self._key)
        bounds = [
            sql.SQL("AND ({}) {} ({})").format(key, sign, listed([sql.Literal(text) for text in texts]))
            for sign, texts in ((sql.SQL(">"), after), (sql.SQL("<="), last))
            if texts
        ]
        return sql.SQL("{} {} ORDER BY {}").format(self._source, sql.SQL(" ").join(bounds), key)
