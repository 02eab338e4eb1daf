"""The SQL sink. Each `put` is one transaction, so nothing waits for `flush`."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from itertools import groupby
from typing import Final

import sqlalchemy as sql
from sqlalchemy import exc
from sqlalchemy.dialects import mysql

from barnabas.connect.api import Sink
from barnabas.connect.connectors.sql.changes import Change, Changes
from barnabas.connect.connectors.sql.database import Database, blames_row, reason
from barnabas.connect.connectors.sql.sink_settings import SinkSettings
from barnabas.connect.connectors.sql.tables import Tables
from barnabas.connect.data import DataError, SinkRecord

_WRITE_ERRORS: Final = (exc.StatementError, OverflowError, UnicodeError)
"""The drivers raise the last two themselves, for values that they cannot send."""
_LONGEST_REASON: Final = 300
_NAME: Final = sql.String(255).with_variant(mysql.VARCHAR(255, collation="utf8mb4_bin"), "mysql")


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
        self._changes = Changes(self.settings)
        self._tables = Tables(self._database, self.settings)
        self._offsets = _OffsetsTable(self.settings.offsets_table) if self.settings.offsets_table else None

    def stop(self) -> None:
        if self._database is not None:
            self._database.close()

    def put(self, records: Sequence[SinkRecord]) -> None:
        assert self._database is not None
        self._refused = {}
        with self._database.attempt(self.settings.max_retries, self.settings.retry_backoff_ms / 1000):
            connection = self._database.connection
            changes = [(record, change) for record in records if (change := self._change(record)) is not None]
            if self._offsets is not None:
                self._offsets.prepare(connection, self.context.connector, records[0])
            with connection.begin():
                if self._offsets is not None:
                    written, unreported = self._offsets.advance(connection, self.context.connector, records)
                    self._refused = {at: error for at, error in self._refused.items() if at >= written} | unreported
                    changes = [(record, change) for record, change in changes if record.offset >= written]
                size = max(self.settings.batch_size, 1)
                for _, group in groupby(changes, lambda each: each[1].shape):
                    alike = list(group)
                    for first in range(0, len(alike), size):
                        self._write(connection, alike[first : first + size])
                if self._offsets is not None and self._refused:
                    self._offsets.note(connection, self.context.connector, records[0], self._refused)
        for record in records:
            if record.offset in self._refused:
                self.context.report(record, self._refused[record.offset])
        if self.settings.insert_mode == "insert" and self._offsets is None:
            self.context.request_commit()  # each record that is read again becomes a second row

    def _change(self, record: SinkRecord) -> Change | None:
        try:
            change = self._changes.of(record)
            return None if change is None else self._tables.fitted(change)
        except DataError as error:
            self._refuse(record, error)
            return None

    def _refuse(self, record: SinkRecord, error: DataError) -> None:
        """A transaction may be tried many times, but each record must become one dead letter."""
        if self.context.tolerant:
            self._refused[record.offset] = error.with_traceback(None)
        else:
            self.context.report(record, error)

    def _write(self, connection: sql.Connection, alike: Sequence[tuple[SinkRecord, Change]]) -> None:
        """If the database refuses a row, halve the batch until that row is alone."""
        savepoint = connection.begin_nested()
        try:
            self._tables.write([change for _, change in alike])
        except _WRITE_ERRORS as error:
            if not blames_row(error):
                self._tables.forget()
                raise
            refusal = DataError(f"the table {alike[0][1].table} refuses the row: {reason(error)}")
        else:
            savepoint.commit()
            return
        savepoint.rollback()
        if len(alike) == 1:
            self._refuse(alike[0][0], refusal)
        else:
            self._write(connection, alike[: len(alike) // 2])
            self._write(connection, alike[len(alike) // 2 :])


class _OffsetsTable:
    """The next offset of each partition. It changes in the transaction that writes the rows.

    The worker writes dead letters only after that transaction. So the row also lists the refused records, and a task
    that reads one of them again reports it again. Once a task gets later records, the worker has written the letter.
    """

    def __init__(self, name: str) -> None:
        schema, _, table = name.rpartition(".")
        self._table = sql.Table(
            table,
            sql.MetaData(),
            sql.Column("connector", _NAME, primary_key=True),
            sql.Column("topic", _NAME, primary_key=True),
            sql.Column("kafka_partition", sql.Integer, primary_key=True, autoincrement=False),
            sql.Column("next_offset", sql.BigInteger, nullable=False),
            sql.Column("refused", sql.Text().with_variant(mysql.LONGTEXT(), "mysql")),
            schema=schema or None,
        )
        self._prepared: set[tuple[str, int]] = set()

    def prepare(self, connection: sql.Connection, connector: str, record: SinkRecord) -> None:
        """See that the partition has a row, which `advance` can lock."""
        place = record.original_topic, record.original_partition
        if place in self._prepared:
            return
        try:
            with connection.begin():
                self._table.create(connection, checkfirst=True)
        except exc.DBAPIError:
            with connection.begin():
                if not sql.inspect(connection).has_table(self._table.name, self._table.schema):
                    raise
        with connection.begin():
            if connection.execute(self._table.select().where(self._row(connector, record))).first() is None:
                connection.execute(self._table.insert().values((connector, *place, 0, None)))
        self._prepared.add(place)

    def advance(
        self, connection: sql.Connection, connector: str, records: Sequence[SinkRecord]
    ) -> tuple[int, dict[int, DataError]]:
        """Returns the offset before which all is written, and the refusals whose dead letters may be missing.

        The lock makes a task that lost the partition wait.
        """
        row, columns = self._row(connector, records[0]), self._table.c
        select = sql.select(columns.next_offset, columns.refused).where(row).with_for_update()
        written, refused = connection.execute(select).one()
        reached = max(written, records[-1].offset + 1)
        connection.execute(self._table.update().where(row).values(next_offset=reached, refused=None))
        return written, {at: DataError(why) for at, why in json.loads(refused or "[]") if at >= records[0].offset}

    def note(
        self, connection: sql.Connection, connector: str, record: SinkRecord, refused: Mapping[int, DataError]
    ) -> None:
        text = json.dumps([(at, str(error)[:_LONGEST_REASON]) for at, error in refused.items()])
        connection.execute(self._table.update().where(self._row(connector, record)).values(refused=text))

    def _row(self, connector: str, record: SinkRecord) -> sql.ColumnElement[bool]:
        columns = self._table.c
        return sql.and_(
            columns.connector == connector,
            columns.topic == record.original_topic,
            columns.kafka_partition == record.original_partition,
        )
