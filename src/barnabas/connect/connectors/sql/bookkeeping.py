"""The sink's own tables, which change in the transaction that writes the rows."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from contextlib import suppress
from functools import cached_property
from typing import Final

import msgspec
import sqlalchemy as sql
from sqlalchemy import exc
from sqlalchemy.dialects import mysql

from barnabas.connect.api import FatalError, RetriableError
from barnabas.connect.changes.epochs import Epochs
from barnabas.connect.connectors.sql.changes import TableName
from barnabas.connect.connectors.sql.database import Database, passes
from barnabas.connect.connectors.sql.layout import ask, quoted, read_layout
from barnabas.connect.data import DataError, SinkRecord

_LONGEST_REASON: Final = 300
_TOPIC_ID: Final = -1
"""The topic's id is listed among the refusals, at this offset. So existing tables need no new column."""
NAME: Final = sql.String(255).with_variant(mysql.VARCHAR(255, collation="utf8mb4_bin"), "mysql")


def create(connection: sql.Connection, table: sql.Table) -> None:
    try:
        with connection.begin():
            table.create(connection, checkfirst=True)
    except exc.DBAPIError:
        with connection.begin():
            if not sql.inspect(connection).has_table(table.name, table.schema):
                raise


class TruncationsTable:
    """The `Epochs` of each table. A task holds the lock of that row while it writes to the table."""

    def __init__(self, database: Database, name: str) -> None:
        schema, _, table = name.rpartition(".")
        self._database: Final = database
        self._table: Final = sql.Table(
            table,
            sql.MetaData(),
            sql.Column("target", NAME, primary_key=True),
            sql.Column("epochs", sql.Text(), nullable=False),
            schema=schema or None,
        )
        self._prepared: Final[set[TableName]] = set()

    @cached_property
    def is_usable(self) -> bool:
        """A sink that nobody has told to truncate goes on without it."""
        try:
            create(connection := self._database.connection, self._table)
            with connection.begin():
                connection.execute(self._table.select().limit(1))
        except exc.DBAPIError as error:
            if passes(error):
                raise
            return False
        return True

    def prepare(self, table: TableName) -> None:
        """See that the table has a row, which `lock` can lock."""
        connection = self._database.connection
        if table not in self._prepared:
            create(connection, self._table)
            with suppress(exc.IntegrityError), connection.begin():  # another task may be quicker
                if connection.execute(self._table.select().where(self._row(table))).first() is None:
                    connection.execute(self._table.insert().values((str(table), "null")))
            self._prepared.add(table)

    def lock(self, table: TableName) -> Epochs | None:
        select = sql.select(self._table.c.epochs).where(self._row(table)).with_for_update()
        if (text := self._database.connection.scalar(select)) is None:
            self._prepared.discard(table)
            raise RetriableError(f"the row of {table} in {self._table.name} is gone")
        epochs: Epochs | None = msgspec.json.decode(text, type=Epochs | None)
        return epochs

    def stored(self, table: TableName) -> Epochs | None:
        """Without a lock, and also if the sink does not truncate."""
        if not sql.inspect(self._database.connection).has_table(self._table.name, self._table.schema):
            return None
        text = self._database.connection.scalar(sql.select(self._table.c.epochs).where(self._row(table)))
        epochs: Epochs | None = msgspec.json.decode(text or "null", type=Epochs | None)
        return epochs

    def store(self, table: TableName, epochs: Epochs | None) -> None:
        text = msgspec.json.encode(epochs).decode()
        self._database.connection.execute(self._table.update().where(self._row(table)).values(epochs=text))

    def forget(self, table: TableName) -> None:
        """A truncation that is skipped now must not be made up for when the setting changes."""
        if sql.inspect(self._database.connection).has_table(self._table.name, self._table.schema):
            self.store(table, None)

    def has_rows(self, table: TableName) -> bool:
        database = self._database
        newest = " FOR UPDATE" if database.dialect == "mariadb" else ""
        query = f"SELECT 1 FROM {quoted(database, *table)} LIMIT 1{newest}"
        return bool(read_layout(database, table).columns and ask(database, query))

    def _row(self, table: TableName) -> sql.ColumnElement[bool]:
        return self._table.c.target == str(table)


class OffsetsTable:
    """The next offset of each partition. It changes in the transaction that writes the rows.

    The worker writes dead letters only after that transaction. So the row also lists the refused records, and a task
    that reads one of them again reports it again. Once a task gets later records, the worker has written the letter.
    """

    def __init__(self, name: str) -> None:
        schema, _, table = name.rpartition(".")
        self._table = sql.Table(
            table,
            sql.MetaData(),
            sql.Column("connector", NAME, primary_key=True),
            sql.Column("topic", NAME, primary_key=True),
            sql.Column("kafka_partition", sql.Integer, primary_key=True, autoincrement=False),
            sql.Column("next_offset", sql.BigInteger, nullable=False),
            sql.Column("refused", sql.Text().with_variant(mysql.LONGTEXT(), "mysql")),
            schema=schema or None,
        )
        self._prepared: set[tuple[str, int]] = set()
        self._topic_ids: dict[tuple[str, int], str] = {}

    def prepare(self, connection: sql.Connection, connector: str, record: SinkRecord) -> None:
        """See that the partition has a row, which `advance` can lock."""
        partition = record.original_topic, record.original_partition
        if partition in self._prepared:
            return
        create(connection, self._table)
        with connection.begin():
            if connection.execute(self._table.select().where(self._row(connector, record))).first() is None:
                connection.execute(self._table.insert().values((connector, *partition, 0, None)))
        self._prepared.add(partition)

    def advance(
        self, connection: sql.Connection, connector: str, records: Sequence[SinkRecord], topic_id: str
    ) -> tuple[int, dict[int, DataError]]:
        """Returns the offset before which all is written, and the refusals whose dead letters may be missing.

        The lock makes a task that lost the partition wait.
        """
        row, columns = self._row(connector, records[0]), self._table.c
        select = sql.select(columns.next_offset, columns.refused).where(row).with_for_update()
        written, refused = connection.execute(select).one()
        reasons, partition = (
            dict(json.loads(refused or "[]")),
            (records[0].original_topic, records[0].original_partition),
        )
        known = reasons.get(_TOPIC_ID, "")
        # as after a move to another cluster
        is_mirrored = partition not in self._topic_ids and records[0].offset >= written
        if known and topic_id and known != topic_id and not is_mirrored:
            raise FatalError(
                f"the topic {partition[0]} was created anew, so its records below offset {written} would be skipped: "
                f"delete its rows in {self._table.fullname}, and let the connector read it from its start. "
                "If it is a copy with the same offsets, set refused to NULL in those rows instead"
            )
        self._topic_ids[partition] = topic_id or known
        reached, text = max(written, records[-1].offset + 1), self._listed(records[0], {})
        connection.execute(self._table.update().where(row).values(next_offset=reached, refused=text))
        return written, {at: DataError(why) for at, why in reasons.items() if at >= records[0].offset}

    def store(
        self, connection: sql.Connection, connector: str, record: SinkRecord, refused: Mapping[int, DataError]
    ) -> None:
        text = self._listed(record, refused)
        connection.execute(self._table.update().where(self._row(connector, record)).values(refused=text))

    def _listed(self, record: SinkRecord, refused: Mapping[int, DataError]) -> str | None:
        reasons = [(at, str(error)[:_LONGEST_REASON]) for at, error in refused.items()]
        if topic_id := self._topic_ids[record.original_topic, record.original_partition]:
            reasons.append((_TOPIC_ID, topic_id))
        return json.dumps(reasons) if reasons else None

    def _row(self, connector: str, record: SinkRecord) -> sql.ColumnElement[bool]:
        columns = self._table.c
        return sql.and_(
            columns.connector == connector,
            columns.topic == record.original_topic,
            columns.kafka_partition == record.original_partition,
        )
