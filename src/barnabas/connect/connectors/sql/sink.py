"""The SQL sink. Each `put` is one transaction, so nothing waits for `flush`."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import groupby
from typing import Final, NamedTuple

import sqlalchemy as sql
from sqlalchemy import exc

from barnabas.connect.api import ConnectError, RetriableError, Sink
from barnabas.connect.changes.epochs import Epochs
from barnabas.connect.changes.headers import EPOCH, Epoch
from barnabas.connect.connectors.cautions import once_a_field
from barnabas.connect.connectors.sql.bookkeeping import OffsetsTable, TruncationsTable
from barnabas.connect.connectors.sql.changes import Changes, TableName
from barnabas.connect.connectors.sql.database import Database, blames_row, reason
from barnabas.connect.connectors.sql.layout import unique_in_mariadb
from barnabas.connect.connectors.sql.sink_settings import SinkSettings
from barnabas.connect.connectors.sql.statements import Shape, Statements, Warnings
from barnabas.connect.connectors.sql.tables import Row, Tables
from barnabas.connect.data import DataError, SinkRecord
from barnabas.runtime.logging import FieldWarning, get_logger

_WRITE_ERRORS: Final = (DataError, exc.StatementError, OverflowError, UnicodeError)
"""The drivers raise the last two themselves, for values that they cannot send."""
_NO_TRUNCATION: Final = {
    "shared": "it has the rows of several tables. Delete those of this one yourself",
    "too late": "newer rows came first. Empty it, delete its row in truncations.table, and reset the offsets",
    "unordered": "the event does not say which rows of the other partitions are older. Use a topic with one partition",
}
_SKIPPED: Final = (
    "records are skipped, because offsets.table has them as written. That is right after a crash or a rebalance; "
    "after a reset or for a topic that was created anew, delete the connector's rows there and reset the offsets"
)

_log: Final = get_logger("barnabas.connect.sql")


class _Step(NamedTuple):
    record: SinkRecord
    table: TableName
    row: Row | None
    epoch: Epoch | None = None
    is_truncate: bool = False


class SqlSink(Sink[SinkSettings]):
    """Writes records to tables of PostgreSQL, MariaDB or SQLite."""

    _database: Database | None = None

    def validate(self) -> None:
        database = Database(self.settings, writes=False)
        if database.dialect != "sqlite":  # its file may not exist yet
            database.try_out()

    def start(self) -> None:
        self._database = Database(self.settings, writes=True)
        self._refused: dict[int, DataError] = {}
        """By offset, for the records of one `put`."""
        self._warn_of_skip = FieldWarning(_log, _SKIPPED, connector=self.context.connector)
        self._warn = Warnings()
        self._changes = Changes(self.settings, once_a_field(self.context.connector))
        self._tables = Tables(self._database, self.settings)
        self._truncations = TruncationsTable(self._database, self.settings.truncations_table)
        self._offsets = OffsetsTable(self.settings.offsets_table) if self.settings.offsets_table else None

    def stop(self) -> None:
        if self._database is not None:
            self._database.close()

    def put(self, records: Sequence[SinkRecord]) -> None:
        assert self._database is not None
        self._refused = {}
        with self._database.attempt(self.settings.max_retries, self.settings.retry_backoff_ms / 1000):
            steps = [step for record in records if (step := self._step(record)) is not None]
            if self._offsets is not None:
                self._offsets.prepare(self._database.connection, self.context.connector, records[0])
            for table in {step.table for step in steps if step.epoch}:
                self._truncations.prepare(table)
            unfit = dict(self._refused)
            try:
                self._commit(self._database, records, steps, defers=True)
            except exc.DBAPIError as error:
                if self._database.dialect != "postgresql" or not blames_row(error):
                    raise
                self._refused = unfit
                self._commit(self._database, records, steps, defers=False)
        for record in records:
            if record.offset in self._refused:
                self.context.report(record, self._refused[record.offset])
        if self.settings.insert_mode == "insert" and self._offsets is None:
            self.context.request_commit()  # each record that is read again becomes a second row

    def _step(self, record: SinkRecord) -> _Step | None:
        try:
            if (change := self._changes.of(record)) is None:
                return None
            is_truncate, truncates = change.action == "truncate", self.settings.truncate_enabled
            epoch = EPOCH.read(record) if truncates else None
            if is_truncate and (epoch or not truncates):
                return _Step(record, change.table, None, epoch, is_truncate)
            if is_truncate and any(
                number for topic, number in self.context.assignment if topic == record.original_topic
            ):
                raise _no_truncation(change.table, "unordered")
            return _Step(record, change.table, self._tables.fitted(change), epoch, is_truncate)
        except DataError as error:
            self._refuse(record, error)
            return None

    def _commit(self, database: Database, records: Sequence[SinkRecord], steps: list[_Step], *, defers: bool) -> None:
        """A deferred constraint fails the commit, and names no record. Without `defers`, it fails its statement."""
        connection = database.connection
        with connection.begin():
            if not defers:
                connection.exec_driver_sql("SET CONSTRAINTS ALL IMMEDIATE")
            if self._offsets is not None:
                topic_id = self.context.topic_id(records[0].original_topic).hex()
                written, unreported = self._offsets.advance(connection, self.context.connector, records, topic_id)
                self._refused = {at: error for at, error in self._refused.items() if at >= written} | unreported
                if records[0].offset < written:
                    self._warn_of_skip("next_offset", topic=records[0].original_topic)
                steps = [step for step in steps if step.record.offset >= written]
            rows = _without_revivals(self._after_truncations(database, steps))
            for shape, group in groupby(rows, lambda each: each[1].shape):
                alike, statements = list(group), Statements(database, shape, self._warn)
                size = max(self.settings.batch_size, 1) if shape.rolls_back else 1
                for first in range(0, len(alike), size):
                    self._write(connection, statements, alike[first : first + size])
            if database.dialect == "mariadb":
                self._check_indexes(database, rows)
            if self._offsets is not None and self._refused:
                self._offsets.note(connection, self.context.connector, records[0], self._refused)

    def _check_indexes(self, database: Database, rows: list[tuple[SinkRecord, Row]]) -> None:
        """With a second unique index, an upsert may have hit another row. Nobody can add one before the commit."""
        shapes = (row.shape for _, row in rows)
        for table in {each.table for each in shapes if each.has_upsert and each.action in ("upsert", "patch")}:
            if len(unique_in_mariadb(database, table)) > 1:
                self._tables.forget()
                raise RetriableError(f"the table {table} has a new unique index")

    def _after_truncations(self, database: Database, steps: list[_Step]) -> list[tuple[SinkRecord, Row]]:
        """Empty the tables that have been truncated. Returns the rows that are newer than that."""
        notes, rows = self._truncations, list[tuple[SinkRecord, Row]]()
        stored = {table: notes.lock(table) for table in sorted({step.table for step in steps if step.epoch}, key=str)}
        for record, table, row, epoch, is_truncate in steps:
            verdict = "write"
            if epoch is not None:
                old = stored[table] or Epochs.first(epoch, is_truncate=is_truncate, has_rows=notes.has_rows(table))
                new, verdict = old.after(epoch, is_truncate=is_truncate)
                if new != stored[table]:
                    notes.store(table, new)
                    stored[table] = new
            elif is_truncate and not self.settings.truncate_enabled:
                notes.forget(table)
            if verdict == "empty":
                rows = [each for each in rows if each[1].shape.table != table]
                if notes.has_rows(table):
                    Statements(database, Shape(table, "truncate", (), 0, False), self._warn).write([()])
            if verdict in _NO_TRUNCATION:
                self._refuse(record, _no_truncation(table, verdict))
            elif row is not None and verdict != "skip":
                rows.append((record, row))
        return rows

    def _refuse(self, record: SinkRecord, error: DataError) -> None:
        """A transaction may be tried many times, but each record must become one dead letter."""
        if self.context.tolerant:
            self._refused[record.offset] = error.with_traceback(None)
        else:
            self.context.report(record, error)

    def _write(
        self, connection: sql.Connection, statements: Statements, alike: Sequence[tuple[SinkRecord, Row]]
    ) -> None:
        """If the database refuses a row, halve the batch until that row is alone."""
        savepoint = connection.begin_nested()
        try:
            statements.check_twins([(row.values, twin) for _, row in alike for twin in row.twins])
            statements.write([row.values for _, row in alike])
        except _WRITE_ERRORS as error:
            self._tables.forget()
            cure = statements.cure_for_key(error)
            if not blames_row(error):
                if cure:
                    raise ConnectError(reason(error) + cure) from None
                raise
            where = f", for the type of its column {name}" if (name := statements.blamed(error)) else ""
            refusal = DataError(f"the table {alike[0][1].shape.table} refuses the row{where}: {reason(error)}{cure}")
        else:
            savepoint.commit()
            return
        savepoint.rollback()
        if len(alike) == 1:
            self._refuse(alike[0][0], refusal)
        else:
            self._write(connection, statements, alike[: len(alike) // 2])
            self._write(connection, statements, alike[len(alike) // 2 :])


def _without_revivals(rows: list[tuple[SinkRecord, Row]]) -> list[tuple[SinkRecord, Row]]:
    """A patch that is read again may find its row deleted. If the delete follows, it need not insert."""
    deleted = set()
    for at in reversed(range(len(rows))):
        record, (shape, values, twins) = rows[at]
        if shape.action == "delete":
            deleted.add((shape.table, values))
        elif shape.action == "patch" and (shape.table, values[: shape.keys]) in deleted:
            rows[at] = record, Row(shape._replace(action="update", is_deleted_later=True), values, twins)
    return rows


def _no_truncation(table: TableName, why: str) -> DataError:
    return DataError(f"the table {table} cannot be truncated: {_NO_TRUNCATION[why]}")
