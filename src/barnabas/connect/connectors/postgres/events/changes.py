"""Turns the messages of one replication connection into records, and keeps the position.

The server can only start a stream at a commit. After a stop in the middle of a transaction it sends the whole
transaction again, and the records up to the stored change are dropped here. They are still made, so that the rest get
the same numbers within their transaction as before.

A message's records belong together: `position` never lies between a delete and its tombstone.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable
from itertools import groupby
from operator import attrgetter
from typing import Final

from barnabas.connect.connectors.postgres.events.envelopes import Envelopes, located, sequence_opening
from barnabas.connect.connectors.postgres.events.tables import Table, Values
from barnabas.connect.connectors.postgres.pgoutput import (
    Begin,
    Change,
    Commit,
    Keepalive,
    Note,
    Origin,
    ProtocolError,
    Row,
    Toast,
    Truncate,
)
from barnabas.connect.connectors.postgres.position import LastChange, Position
from barnabas.connect.data import Header, SourceRecord

_KIND: Final = attrgetter("table", "operation")
_CODES: Final = {"INSERT": "c", "UPDATE": "u", "DELETE": "d"}


class _Transaction:
    def __init__(self, begin: Begin, source: Values) -> None:
        self.begin: Final = begin
        self.source = source
        self.counts: Final = Counter[str]()
        """The events of each table. They are only counted for `provide.transaction.metadata`."""
        self.lsn, self.count, self.operation = 0, 0, ""
        """The latest change, as in `LastChange`."""


class Changes:
    def __init__(self, envelopes: Envelopes, start: Position) -> None:
        self.tables: Final[dict[int, Table | None]] = {}
        """By OID. The caller keeps them in step with the Relation messages. None: the settings leave it out."""
        self._envelopes: Final = envelopes
        self._settings: Final = envelopes.settings
        self._lsn, self._is_exact = start.lsn, start.is_exact
        self._already_read = start.change
        self._last_commit: int | None = None
        self._transaction: _Transaction | None = None

    @property
    def position(self) -> Position:
        """The position after all records that were returned."""
        change, open_one = self._already_read, self._transaction
        if change is None and open_one is not None and open_one.lsn:
            change = LastChange(open_one.begin.xid, open_one.lsn, open_one.count, open_one.operation)
        return Position(self._lsn, change, None, self._is_exact)

    @property
    def xid(self) -> int:
        """Of the transaction that is being read."""
        return self._open().begin.xid

    def handle(self, message: Keepalive | Begin | Commit | Origin | Truncate | Note) -> list[SourceRecord]:
        match message:
            case Keepalive() if self._transaction is None:
                self._reach(message.lsn)
            case Begin():
                self._transaction = _Transaction(message, self._envelopes.source(message.time, message.xid))
            case Origin():
                transaction = self._open()
                transaction.source = self._envelopes.source(transaction.begin.time, transaction.begin.xid, message)
            case Commit():
                return self._commit(message)
            case Truncate():
                return self._within(self._open(), message.lsn, "TRUNCATE", self._truncates(message))
            case Note():
                return self._note(message)
        return []

    def handle_change(self, change: Change, *, only_removal: bool = False) -> list[SourceRecord]:
        """`only_removal`: leave out the new row, because a snapshot is about to read it."""
        transaction, table = self._open(), self.tables[change.table]
        records: list[SourceRecord] = []
        if table is not None and _CODES[change.operation] not in self._settings.skipped_operations:
            records = self._events(table, change, located(transaction.source, table, self._last_commit, change.lsn))
        if only_removal:
            records = [record for record in records if record.value is None or record.value["after"] is None]
        return self._within(transaction, change.lsn, change.operation, records)

    def handle_changes(self, changes: Iterable[Change]) -> list[SourceRecord]:
        """What `handle_change` gives for each. It is quicker for the usual ones, which have no old row."""
        records: list[SourceRecord] = []
        transaction, skipped = self._open(), self._settings.skipped_operations
        is_plain = self._already_read is None and not self._settings.provide_transaction_metadata
        event = self._envelopes.event
        for (oid, operation), alike in groupby(changes, _KIND):
            table, code = self.tables[oid], _CODES[operation]
            if not is_plain or table is None or code in skipped:
                records += [record for change in alike for record in self.handle_change(change)]
                continue
            shared, opening = located(transaction.source, table, None, 0), sequence_opening(self._last_commit)
            for change in alike:
                if change.old is not None or change.new is None:
                    records += self.handle_change(change)
                    continue
                lsn, source = change.lsn, shared.copy()
                source["lsn"], source["sequence"] = lsn, f'{opening}"{lsn}"]'
                key, after = table.key_and_value(change.new)
                records.append(event(table, code, key, None, after, source))
                transaction.count = transaction.count + 1 if lsn == transaction.lsn else 1
                transaction.lsn, transaction.operation = lsn, operation
        return records

    def _events(self, table: Table, change: Change, source: Values) -> list[SourceRecord]:
        event, old, new = self._envelopes.event, change.old, change.new
        if old is None:
            assert new is not None
            return [event(table, _CODES[change.operation], table.key(new), None, table.value(new), source)]
        old_key, before = table.key(old) if table.old_rows_have_key else None, table.old_value(old)
        if new is None:
            return self._with_tombstone(table, event(table, "d", old_key, before, None, source))
        new = _completed(new, old)
        key, after = table.key(new), table.value(new)
        if old_key is None or repr(old_key) == repr(key):  # NaN is not equal to itself
            is_skipped = self._settings.skip_messages_without_change and before == after
            return [] if is_skipped else [event(table, "u", key, before, after, source)]
        delete = event(table, "d", old_key, before, None, source, Header("__debezium.newkey", key, table.key_schema))
        create = event(table, "c", key, None, after, source, Header("__debezium.oldkey", old_key, table.key_schema))
        return [*self._with_tombstone(table, delete), create]

    def _with_tombstone(self, table: Table, delete: SourceRecord) -> list[SourceRecord]:
        if self._settings.tombstones_on_delete and table.old_rows_have_key:
            return [delete, self._envelopes.tombstone(delete)]
        return [delete]

    def _truncates(self, truncate: Truncate) -> list[SourceRecord]:
        if "t" in self._settings.skipped_operations:
            return []
        source, event = self._open().source, self._envelopes.event
        return [
            event(table, "t", None, None, None, located(source, table, self._last_commit, truncate.lsn))
            for oid in truncate.tables
            if (table := self.tables[oid])
        ]

    def _note(self, note: Note) -> list[SourceRecord]:
        if note.is_transactional:
            source = self._open().source
        else:
            self._last_commit = note.lsn
            self._reach(note.lsn)
            source = self._envelopes.source(self._envelopes.now, None)
        records = []
        if self._settings.includes("message.prefix", note.prefix):
            records = [self._envelopes.note(note, located(source, None, self._last_commit, note.lsn))]
        return self._within(self._open(), note.lsn, "MESSAGE", records) if note.is_transactional else records

    def _within(
        self, transaction: _Transaction, lsn: int, operation: str, records: list[SourceRecord]
    ) -> list[SourceRecord]:
        """Move on to this change. Returns its records, unless they were returned before the stream began."""
        if lsn != transaction.lsn:
            transaction.lsn, transaction.count = lsn, 0
        transaction.count += operation != "MESSAGE"  # a message has the LSN of the change that follows it
        transaction.operation = operation
        if self._settings.provide_transaction_metadata:
            records = self._numbered(transaction, records)
        if (read := self._already_read) is None or read.xid != transaction.begin.xid:
            self._already_read = None
            return records
        if lsn > read.lsn or (lsn, transaction.count) == (read.lsn, read.count):
            self._already_read = None
        return records if lsn > read.lsn else []

    def _numbered(self, transaction: _Transaction, records: list[SourceRecord]) -> list[SourceRecord]:
        """Give each event its place in the transaction. The BEGIN goes before the first."""
        begin, counts, is_first = transaction.begin, transaction.counts, not transaction.counts
        for event in (record.value for record in records if record.value is not None):
            source = event["source"]
            table = f"{source['schema']}.{source['table']}" if source["table"] else "LOGICAL_DECODING_MESSAGE"
            counts[table] += 1
            place = {"total_order": counts.total(), "data_collection_order": counts[table]}
            event["transaction"] = {"id": f"{begin.xid}:{transaction.lsn}", **place}
        if is_first and records:
            return [self._envelopes.boundary(f"{begin.xid}:{begin.lsn}", begin.time, None), *records]
        return records

    def _commit(self, commit: Commit) -> list[SourceRecord]:
        begin, counts = self._open().begin, self._open().counts
        self._transaction = self._already_read = None
        self._last_commit = commit.lsn
        self._reach(commit.lsn)
        return [self._envelopes.boundary(f"{begin.xid}:{commit.lsn}", begin.time, counts)] if counts else []

    def _reach(self, lsn: int) -> None:
        if lsn > self._lsn:
            self._lsn, self._is_exact = lsn, True

    def _open(self) -> _Transaction:
        if self._transaction is None:
            raise ProtocolError("a message that belongs in a transaction came outside one")
        return self._transaction


def _completed(new: Row, old: Row) -> Row:
    """Take the large values that an update did not touch from the old row, where it has them."""
    return [
        before if after is Toast.UNCHANGED and before is not None else after
        for before, after in zip(old, new, strict=True)
    ]
