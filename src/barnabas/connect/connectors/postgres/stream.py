"""Reads the changes of a replication slot, and confirms the stored LSN so that the server can free its WAL."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from functools import partial
from itertools import groupby
from operator import attrgetter
from typing import Final, cast

from psycopg import errors, sql

from barnabas.connect.connectors.capture.definitions import Definition
from barnabas.connect.connectors.capture.incremental.snapshots import Snapshots
from barnabas.connect.connectors.capture.tables import Table
from barnabas.connect.connectors.postgres.catalog import Catalog, Listed
from barnabas.connect.connectors.postgres.connection import Connection
from barnabas.connect.connectors.postgres.events.changes import Changes
from barnabas.connect.connectors.postgres.events.envelopes import Envelopes
from barnabas.connect.connectors.postgres.generated import GeneratedColumns
from barnabas.connect.connectors.postgres.pgoutput import (
    Begin,
    Change,
    Keepalive,
    LogicalMessage,
    Message,
    Relation,
    Truncate,
    decode,
    lsn_text,
    status_update,
)
from barnabas.connect.connectors.postgres.position import Position
from barnabas.connect.connectors.postgres.renames import Renames
from barnabas.connect.connectors.postgres.reselect import Reselection
from barnabas.connect.connectors.postgres.snapshot import Snapshot
from barnabas.connect.data import SourceRecord
from barnabas.runtime.logging import get_logger

_LONGEST_POLL: Final = 1.0
_HAS_MESSAGES: Final = 140000
"""The first version of PostgreSQL whose pgoutput sends logical messages."""
_SKIPPED_PUBLICATION: Final = "55000"
"""From version 18 on, the server only warns of a missing publication, and leaves the changes out."""

_log: Final = get_logger(__name__)


class Unpublished(Exception):
    """The slot has a change from a time when the publication did not exist."""


class Stream:
    def __init__(
        self,
        replication: Connection,
        connection: Connection,
        envelopes: Envelopes,
        start: Position,
        snapshots: Snapshots,
        on_relation: Callable[[int, str], None],
    ) -> None:
        self._on_relation: Final = on_relation
        self._connection: Final = replication
        self._catalog: Final = Catalog(connection)
        self._envelopes: Final = envelopes
        self._settings: Final = envelopes.settings
        reselect = Reselection(connection, self._settings.publication_name) if self._settings.reselect_enabled else None
        self._changes: Final = Changes(envelopes, start, reselect)
        self._generated: Final = GeneratedColumns(connection, envelopes, reselect)
        self._snapshots: Final = snapshots
        self._names: Final[dict[int, str]] = {}
        self._signal_table: Final = self._settings.signal_table
        self._received = self._confirmed = 0
        self._next_report = 0.0
        command = sql.SQL("START_REPLICATION SLOT {} LOGICAL {} (proto_version '1', publication_names {}{})").format(
            sql.Identifier(self._settings.slot_name),
            sql.SQL(lsn_text(start.lsn)),  # pyright: ignore[reportArgumentType]
            _replication_literal(sql.Identifier(self._settings.publication_name).as_string()),
            sql.SQL(", messages 'true'" if replication.server_version >= _HAS_MESSAGES else ""),
        )
        replication.run(command)
        connection.while_waiting = self._maybe_report

    @property
    def position(self) -> Position:
        return self._changes.position

    def read(self) -> list[SourceRecord]:
        """The next records. There are none if the database stays quiet for `poll.interval.ms`."""
        records: list[SourceRecord] = []
        for kind, messages in groupby(self._messages(is_hurried=self._snapshots.has_work), type):
            if kind is Change:
                records += self._handle_changes(cast("Iterator[Change]", messages))
            else:
                for message in messages:
                    records += self._handle(message)
        return records + self._snapshots.step(self.position.lsn)

    def catch_up(self, snapshot: Snapshot) -> Iterator[list[SourceRecord]]:
        """The changes up to the snapshot's view, except those that the snapshot will read. That ends the stream."""
        while self.position.lsn < snapshot.lsn:
            records: list[SourceRecord] = []
            for message in self._messages():
                if _is_after(message, snapshot.lsn):
                    yield records
                    return
                if isinstance(message, Change) and (table := self._changes.tables[message.table]):
                    is_unread = snapshot.will_read(message, table.definition)
                    records += self._handle_change(message, only_removal=is_unread)
                else:
                    records += self._handle(message)
            yield records

    def confirm(self, lsn: int) -> None:
        """The offset store holds this position."""
        self._confirmed = max(self._confirmed, lsn)
        self._report(self._confirmed)

    def adopt(self, relation: Listed | Relation, definition: Definition) -> Table:
        """The table has this definition at the stream's position. Raises FatalError if it can have no events."""
        Renames(self._envelopes).check(self._catalog, relation.oid, definition)
        return self._envelopes.table(definition, partial(self._catalog.shared_value, relation))

    def _maybe_report(self) -> None:
        if time.monotonic() >= self._next_report:
            self._report(self._confirmed)

    def _messages(self, *, is_hurried: bool = False) -> Iterator[Message]:
        self._maybe_report()
        timeout_seconds = 0 if is_hurried else min(self._settings.poll_interval_ms / 1000, _LONGEST_POLL)
        try:
            frames = self._connection.receive(self._settings.max_batch_size, timeout_seconds)
        except errors.UndefinedObject:
            raise self._unpublished() from None
        if _SKIPPED_PUBLICATION in self._connection.warnings:
            raise self._unpublished()
        if not self._connection.is_copying:
            raise errors.AdminShutdown("the server has ended the stream")
        self._envelopes.set_clock(time.time_ns() // 1000)
        return self._generated.fill(filter(None, map(decode, frames)))

    def _unpublished(self) -> Unpublished:
        return Unpublished(f"the publication {self._settings.publication_name} did not exist when a change was made")

    def _handle_changes(self, changes: Iterator[Change]) -> list[SourceRecord]:
        if not self._signal_table and self._snapshots.table is None:
            return self._changes.handle_changes(changes)
        records: list[SourceRecord] = []
        for oid, alike in groupby(changes, attrgetter("table")):
            records += self._chunk_before(oid)
            if self._names[oid] == self._signal_table:
                records += [record for change in alike for record in self._handle_change(change)]
            else:
                records += self._changes.handle_changes(alike)
        return records

    def _handle_change(self, change: Change, *, only_removal: bool = False) -> list[SourceRecord]:
        before = self.position
        records = self._changes.handle_change(change, only_removal=only_removal)
        is_signal = self._names[change.table] == self._signal_table and change.operation == "INSERT"
        if is_signal and self.position != before:  # it stands still while a transaction comes again
            self._snapshots.hear_row(change.new or ())
        return records

    def _chunk_before(self, oid: int) -> list[SourceRecord]:
        return self._snapshots.before_change(self._names[oid], self._changes.xid)

    def _handle(self, message: Message) -> list[SourceRecord]:
        if isinstance(message, Change):
            return self._handle_change(message)
        if isinstance(message, Relation):
            self._names[message.oid] = f"{message.schema}.{message.name}"
            self._on_relation(message.oid, self._names[message.oid])
            records = self._chunk_before(message.oid)
            self._changes.tables[message.oid] = self._table(message)
            return records
        if isinstance(message, Truncate):
            records = [record for oid in message.tables for record in self._chunk_before(oid)]
            return records + self._changes.handle(message)
        if isinstance(message, Keepalive):
            self._received = max(self._received, message.lsn)
            if message.wants_reply:
                # A server that shuts down waits until all is flushed. Told of no flush, it is content with receipt.
                self._report(0)
        return self._changes.handle(message)

    def _table(self, relation: Relation) -> Table | None:
        self._generated.forget(relation.oid)
        if not self._settings.includes_table(relation.schema, relation.name):
            return None
        self._catalog.wait_for_commit(self._changes.xid)
        definition = self._generated.define(relation, self._catalog.define_relation(relation))
        table = self._envelopes.ledger.admitted(str(definition), partial(self.adopt, relation, definition))
        if table is None:
            self._generated.forget(relation.oid)
        elif not table.old_rows_have_key:
            _log.warning("deletes have no key, because the replica identity lacks it", table=str(table.definition))
        return table

    def _report(self, flushed: int) -> None:
        self._connection.send(status_update(max(self._received, flushed), flushed, time.time_ns() // 1000))
        self._next_report = time.monotonic() + self._settings.status_update_interval_ms / 1000


def _is_after(message: Message, lsn: int) -> bool:
    """Whether the message tells of a moment that a view at this LSN does not include."""
    match message:
        case Begin():
            return message.commit_lsn >= lsn
        case Keepalive() | LogicalMessage(is_transactional=False):
            return message.lsn > lsn
    return False


def _replication_literal(text: str) -> sql.Composable:
    """Replication commands do not know the E'...' that psycopg writes for a backslash."""
    return sql.SQL("'{}'".format(text.replace("'", "''")))  # pyright: ignore[reportArgumentType]
