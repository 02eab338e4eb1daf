"""Turns the messages of one replication connection into records, and keeps the position.

The server can only start a stream at a commit. After a stop in the middle of a transaction it sends the whole
transaction again, and the records up to the stored change are dropped here. They are still made, so that the rest get
the same numbers within their transaction as before.

A message's records belong together: `position` never lies between a delete and its tombstone.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Sequence
from functools import partial
from itertools import groupby
from operator import attrgetter
from typing import Final, Protocol

from barnabas.connect.api import FatalError
from barnabas.connect.connectors.capture.definitions import Definition
from barnabas.connect.connectors.capture.marks import number
from barnabas.connect.connectors.capture.repair.causes import TRUNCATED
from barnabas.connect.connectors.capture.tables import Table, Values
from barnabas.connect.connectors.postgres.events.envelopes import Envelopes, located, sequence_opening
from barnabas.connect.connectors.postgres.pgoutput import (
    Begin,
    Change,
    Commit,
    Keepalive,
    LogicalMessage,
    Origin,
    ProtocolError,
    Row,
    Toast,
    Truncate,
)
from barnabas.connect.connectors.postgres.position import LastChange, Position
from barnabas.connect.data import SourceRecord
from barnabas.runtime.logging import get_logger

_KIND: Final = attrgetter("table", "operation")
_CODES: Final = {"INSERT": "c", "UPDATE": "u", "DELETE": "d"}

_log: Final = get_logger(__name__)


class Unreadable(Exception):
    """The table cannot say what a row holds."""


class Reselect(Protocol):
    def __call__(self, xid: int, oid: int, table: Definition, row: Row, wanted: Sequence[int]) -> Row | None:
        """The row with its present values in these positions, or None if no row has its key. Raises Unreadable."""
        ...


class _Transaction:
    def __init__(self, begin: Begin, source: Values) -> None:
        self.begin: Final = begin
        self.source = source
        self.counts: Final = Counter[str]()
        """The events of each table. They are only counted for `provide.transaction.metadata`."""
        self.lsn, self.count, self.operation = 0, 0, ""
        """The latest change, as in `LastChange`."""
        self.written: Final[set[int]] = set()
        """The tables with a deferrable key in which a row has taken a key."""


class Changes:
    """Lives as long as one replication connection.

    The LSN of `position` only grows, and moves only between transactions. Within one, `position.change` moves. So the
    slot is never confirmed beyond a transaction of which a record is still to come.
    """

    def __init__(self, envelopes: Envelopes, start: Position, reselect: Reselect | None = None) -> None:
        self._reselect: Final = reselect
        self.tables: Final[dict[int, Table | None]] = {}
        """By OID. The caller keeps them in step with the Relation messages. None: the settings leave it out."""
        self._envelopes: Final = envelopes
        self._settings: Final = envelopes.settings
        self._lsn, self._is_exact = start.lsn, start.is_exact
        """As in `Position`."""
        self._already_read = start.change
        """The stored change within a transaction. Records up to it are dropped, and then it becomes None."""
        self._last_commit: int | None = None
        """For the field `sequence` of the events' `source`. None until this connection has seen a commit."""
        self._transaction: _Transaction | None = None
        """None between transactions."""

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

    def handle(self, message: Keepalive | Begin | Commit | Origin | Truncate | LogicalMessage) -> list[SourceRecord]:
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
            case LogicalMessage():
                return self._message(message)
        return []

    def handle_change(self, change: Change, *, only_removal: bool = False) -> list[SourceRecord]:
        """`only_removal`: leave out the new row, because a snapshot is about to read it."""
        transaction, table = self._open(), self.tables[change.table]
        records: list[SourceRecord] = []
        if table is not None and _CODES[change.operation] not in self._settings.skipped_operations:
            records = self._events(table, change, located(transaction.source, table, self._last_commit, change.lsn))
            if only_removal:
                records = [record for record in records if record.value is None or record.value["after"] is None]
            if table.definition.has_deferrable_key:
                records += self._survivor(table, change, records)
        return self._within(transaction, change.lsn, change.operation, records)

    def handle_changes(self, changes: Iterable[Change]) -> list[SourceRecord]:
        """What `handle_change` gives for each. It is quicker for the usual ones, which have no old row."""
        records: list[SourceRecord] = []
        transaction, skipped = self._open(), self._settings.skipped_operations
        is_plain = self._already_read is None and not self._settings.provide_transaction_metadata
        event = self._envelopes.event
        for (oid, operation), alike in groupby(changes, _KIND):
            table, code = self.tables[oid], _CODES[operation]
            if not is_plain or table is None or code in skipped or table.definition.has_deferrable_key:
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
                records.append(event(table, code, key, None, after, source, table.row_header(change.new, key, after)))
                transaction.count = transaction.count + 1 if lsn == transaction.lsn else 1
                transaction.lsn, transaction.operation = lsn, operation
        return records

    def _events(self, table: Table, change: Change, source: Values) -> list[SourceRecord]:
        old, new = change.old, change.new
        if old is None:
            assert new is not None
            return [self._envelopes.written(table, _CODES[change.operation], new, source)]
        whole = partial(self._with_large_values, table, change.table)
        return self._envelopes.replaced(table, old, new and completed(new, old), source, whole)

    def _with_large_values(self, table: Table, oid: int, row: Row) -> Row | None:
        """Under a new key, a target table has no earlier values to keep. None if the row has left that key by now."""
        wanted = [index for index, text in enumerate(row) if text is Toast.UNCHANGED and table.uses(index)]
        if not wanted or self._reselect is None or not table.has_own_key:
            return row
        try:
            return self._reselect(self.xid, oid, table.definition, row, wanted)
        except Unreadable as error:
            _log.warning("a row with a new key lacks its large values", table=str(table.definition), reason=str(error))
            return row

    def _survivor(self, table: Table, change: Change, records: list[SourceRecord]) -> list[SourceRecord]:
        """Two rows can share a deferrable key. When one leaves it, a sink deletes the other, so that is sent again."""
        written, is_removal = self._open().written, bool(records) and records[0].value["op"] == "d"
        may_be_shared = change.table in written
        if change.new is not None:
            written.add(change.table)
        if not (is_removal and may_be_shared and table.has_own_key and table.old_rows_have_key and self._reselect):
            return []
        assert change.old is not None
        wanted = [index for index in range(len(change.old)) if table.uses(index)]
        try:
            row = self._reselect(self.xid, change.table, table.definition, change.old, wanted)
        except Unreadable as error:
            raise FatalError(
                f"{table.definition} has a deferrable key, and a row that may share one cannot be read: {error}. "
                "With reselect.enabled=false the connector goes on, and a copy may lack that row"
            ) from None
        return [] if row is None else [self._envelopes.written(table, "c", row, records[0].value["source"])]

    def _truncates(self, truncate: Truncate) -> list[SourceRecord]:
        tables = [each for oid in truncate.tables if (each := self.tables[oid])]
        if "t" in self._settings.skipped_operations:
            for table in tables:
                self._envelopes.ledger.add_cause(str(table.definition), TRUNCATED)
            return []
        for table in tables:
            if (truncations := self._envelopes.truncations) is not None:
                position = self._open().begin.commit_lsn, truncate.lsn
                self._envelopes.truncations = truncations.after(str(table.definition), position)
        source, event = self._open().source, self._envelopes.event
        return [
            event(table, "t", None, None, None, located(source, table, self._last_commit, truncate.lsn))
            for table in tables
        ]

    def _message(self, message: LogicalMessage) -> list[SourceRecord]:
        if message.is_transactional:
            source = self._open().source
        else:
            self._last_commit = message.lsn
            self._reach(message.lsn)
            source = self._envelopes.source(self._envelopes.now, None)
        records = []
        if self._settings.includes("message.prefix", message.prefix):
            records = [self._envelopes.message(message, located(source, None, self._last_commit, message.lsn))]
        return self._within(self._open(), message.lsn, "MESSAGE", records) if message.is_transactional else records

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
        """Give each event its position in the transaction. The BEGIN goes before the first."""
        begin, counts, is_first = transaction.begin, transaction.counts, not transaction.counts
        number(records, f"{begin.xid}:{transaction.lsn}", counts)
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


def completed(new: Row, old: Row) -> Row:
    """Take the large values that an update did not touch from the old row, where it has them."""
    return [
        before if after is Toast.UNCHANGED and before is not None else after
        for before, after in zip(old, new, strict=True)
    ]
