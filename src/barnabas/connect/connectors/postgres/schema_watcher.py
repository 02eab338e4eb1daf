"""PostgreSQL sends no DDL, so this reads its catalog at intervals.

The catalog is ahead of the stream. What a poll has found therefore counts only once the stream has come as far.
"""

from __future__ import annotations

import time
from functools import partial
from typing import Final, NamedTuple

from psycopg import errors, sql

from barnabas.connect.connectors.capture.definitions import Definition
from barnabas.connect.connectors.postgres.blind_spots import blind_spots
from barnabas.connect.connectors.postgres.catalog import Catalog, Listed
from barnabas.connect.connectors.postgres.connection import Connection
from barnabas.connect.connectors.postgres.coverage import Coverage, Seen
from barnabas.connect.connectors.postgres.events.envelopes import Envelopes
from barnabas.connect.connectors.postgres.publication import admit_new_tables
from barnabas.connect.connectors.postgres.stream import Stream

_DIGESTS: Final = """
    SELECT c.oid, md5(concat(relfilenode, ARRAY(
        SELECT concat(a.xmin, ARRAY(
            SELECT enumlabel FROM pg_enum WHERE enumtypid IN (t.oid, typelem, typbasetype) ORDER BY enumsortorder
        )) FROM pg_attribute a JOIN pg_type t ON t.oid = atttypid WHERE attrelid = c.oid AND attnum > 0 ORDER BY attnum
    ), ARRAY(SELECT xmin FROM pg_index WHERE indrelid = c.oid AND indisunique ORDER BY indexrelid)))
    FROM pg_class c WHERE c.oid = ANY(%s::oid[])
"""
_FLUSHED: Final = """
    SELECT (lsn - '0/0')::int8
    FROM coalesce(CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() END, pg_current_wal_flush_lsn()) AS lsn
"""
_DISTURBED: Final = (errors.LockNotAvailable, errors.UndefinedTable, errors.InternalError_, errors.QueryCanceled)
"""A migration is under way. The next poll sees its result."""
_TABLES_OF_A_POLL: Final = 100
_REST: Final = 10
"""After a slow poll, the stream gets this many times as long."""


class _Changed(NamedTuple):
    entry: Listed
    digest: str
    definition: Definition


class _CatalogPoll(NamedTuple):
    lsn: int
    seen: Seen
    changed: dict[int, _Changed]


class SchemaWatcher:
    def __init__(self, connection: Connection, envelopes: Envelopes, coverage: Coverage) -> None:
        self._connection: Final = connection
        self._catalog: Final = Catalog(connection)
        self._envelopes: Final = envelopes
        self._settings: Final = envelopes.settings
        self._ledger: Final = envelopes.ledger
        self._foresee: Final = envelopes.foresee
        self._coverage: Final = coverage
        self._adopted: Final[dict[int, tuple[Listed, str]]] = {}
        self._poll: _CatalogPoll | None = None
        self._due = 0.0

    def meet(self, oid: int, table: str) -> None:
        """The stream has a definition of the table, which may be newer than that of the last poll."""
        self._coverage.meet(oid, table)
        if self._poll is not None:
            self._poll.changed.pop(oid, None)

    def before_snapshot(self, oid: int) -> None:
        self._coverage.compare_one(self._connection, oid)
        self._poll = None

    def step(self, stream: Stream) -> bool:
        """Returns whether the stream has caught up with a poll."""
        if self._poll is None and (began := time.monotonic()) >= self._due:
            self._poll = self._poll_catalog()
            interval = self._settings.table_check_interval_ms / 1000
            rest = max(interval, _REST * min(time.monotonic() - began, interval))
            self._due = 0 if self._poll and len(self._poll.changed) == _TABLES_OF_A_POLL else time.monotonic() + rest
        if (poll := self._poll) is None or stream.position.lsn < poll.lsn:
            return False
        self._poll = None
        self._coverage.compare(self._connection, poll.seen)
        for entry, digest, definition in poll.changed.values():
            self._foresee(str(entry), partial(stream.adopt, entry, definition))
            self._adopted[entry.oid] = entry, digest
        return True

    def _poll_catalog(self) -> _CatalogPoll | None:
        connection, settings = self._connection, self._settings
        try:
            connection.run(sql.SQL("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; SET LOCAL lock_timeout = 200"))
            published = self._catalog.published(settings.publication_name)
            captured = {each.oid: each for each in published if settings.includes_table(each.schema, each.name)}
            tracked = [oid for oid, each in captured.items() if self._ledger.tracks(str(each))]
            digests = [
                it for it in connection.query(_DIGESTS, tracked) if self._adopted.get(it[0]) != (captured[it[0]], it[1])
            ]
            changed = {
                oid: _Changed(captured[oid], digest, self._catalog.define(captured[oid]))
                for oid, digest in digests[:_TABLES_OF_A_POLL]
            }
            poll = _CatalogPoll(connection.query(_FLUSHED)[0][0], self._coverage.poll(connection), changed)
        except _DISTURBED:
            return None
        finally:
            connection.maybe_roll_back()
        outside = admit_new_tables(connection, settings, captured, self._ledger.has_rows)
        outside |= blind_spots(connection, self._envelopes, captured)
        self._ledger.list_tables([str(each) for each in captured.values()], outside)
        return poll
