"""Raises a doubt when the database has lost what the sink has written, as after a restore.

Each partition's position changes in the transaction that writes its rows. It is compared with the sink's own, and each
table with the one that was written to, whenever the partition or the connection is new.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

import msgspec
import sqlalchemy as sql
from msgspec import Struct
from sqlalchemy import exc

from barnabas.connect.api import TopicPartition
from barnabas.connect.api.tables import Doubt
from barnabas.connect.connectors.sql.bookkeeping import NAME, create
from barnabas.connect.connectors.sql.changes import TableName
from barnabas.connect.connectors.sql.database import Database, passes, reason
from barnabas.connect.connectors.sql.layout import ask, identity_of, quoted
from barnabas.connect.connectors.sql.written_keys import Overtaken
from barnabas.connect.connectors.target_tables import BEHIND, EMPTY, REPLACED, TargetTableStates, digest
from barnabas.runtime.logging import get_logger

_UNKNOWN: Final = "the target does not show how far the sink has written"

_log: Final = get_logger(__name__)


class _Notes(Struct):
    identities: dict[str, str] = {}
    """By table."""
    doubt: Doubt | None = None


class Positions:
    def __init__(self, database: Database, name: str, connector: str, states: TargetTableStates) -> None:
        schema, _, table = name.rpartition(".")
        self._database: Final = database
        self._connector: Final = connector
        self._states: Final = states
        self._table: Final = sql.Table(
            table,
            sql.MetaData(),
            sql.Column("connector", NAME, primary_key=True),
            sql.Column("topic", NAME, primary_key=True),
            sql.Column("kafka_partition", sql.Integer, primary_key=True, autoincrement=False),
            sql.Column("next_offset", sql.BigInteger, nullable=False),
            sql.Column("notes", sql.Text(), nullable=False),
            schema=schema or None,
        )
        self._connection: sql.Connection | None = None
        self._is_refused = False
        self._checked: Final[dict[TopicPartition, _Notes]] = {}
        self.reached: Final[dict[TopicPartition, int]] = {}
        """The database has had all records before these offsets."""

    def close(self, partitions: Iterable[TopicPartition]) -> None:
        for partition in partitions:
            self._checked.pop(partition, None)
            self.reached.pop(partition, None)
            self._states.expected.pop(partition, None)

    def check(self, partitions: Iterable[TopicPartition]) -> None:
        """Before a write. It costs nothing unless something is new."""
        captured = [it for it in partitions if self._states.all_tables_of(it[0])]
        if captured and self._connection is not self._database.connection:
            self._checked.clear()
            self._create()
        for partition in () if self._is_refused else captured:
            if partition not in self._checked:
                with self._database.connection.begin():
                    notes = self._compare(partition)
                self._checked[partition] = notes
                self._show(partition)

    def _create(self) -> None:
        try:
            create(connection := self._database.connection, self._table)
            with connection.begin():
                connection.execute(self._table.select().limit(1))
            self._is_refused = False
        except exc.DBAPIError as error:
            if passes(error):
                raise
            self._is_refused = True
            _log.warning(
                "the sink cannot keep its positions, so only the next comparison shows a restored database",
                connector=self._connector,
                error=reason(error),
            )
        self._connection = self._database.connection

    def _compare(self, partition: TopicPartition) -> _Notes:
        database, columns = self._database, self._table.c
        wanted = self.reached.setdefault(partition, self._states.expected.get(partition, 0))
        select = sql.select(columns.next_offset, columns.notes).where(self._row(partition))
        found = database.connection.execute(select).first()
        stored, notes = (found[0], msgspec.json.decode(found[1], type=_Notes)) if found else (0, _Notes())
        for name in self._states.all_tables_of(partition[0]):
            identity = identity_of(database, table := _table_named(name))
            if wanted and not (identity and ask(database, f"SELECT 1 FROM {quoted(database, *table)} LIMIT 1")):
                notes.doubt = Doubt(EMPTY, f"{partition[1]}:{wanted}")
            elif notes.identities.get(name, identity) != identity:
                notes.doubt = Doubt(REPLACED, identity)
            notes.identities = {it: own for it, own in (notes.identities | {name: identity}).items() if own}
        if stored < wanted:
            is_lost = found or (notes.doubt and notes.doubt.reason == EMPTY)
            notes.doubt = Doubt(BEHIND if is_lost else _UNKNOWN, f"{partition[1]}:{stored}:{wanted}")
        values = {"next_offset": max(stored, wanted), "notes": msgspec.json.encode(notes).decode()}
        if found:
            database.connection.execute(self._table.update().where(self._row(partition)).values(values))
        else:
            key = {"connector": self._connector, "topic": partition[0], "kafka_partition": partition[1]}
            database.connection.execute(self._table.insert().values(key | values))
        return notes

    def refresh(self) -> None:
        """A restore need not end the connection."""
        if self._checked and self._connection is self._database.connection:
            columns = self._table.c
            select = sql.select(columns.topic, columns.kafka_partition, columns.next_offset)
            with self._database.connection.begin():
                rows = self._database.connection.execute(select.where(columns.connector == self._connector))
                stored = {(topic, number): offset for topic, number, offset in rows}
            for partition in [it for it in self._checked if stored.get(it, -1) < self.reached[it]]:
                del self._checked[partition]

    def pass_over(self, partition: TopicPartition, committed: int) -> None:
        """The worker commits past markers, and past records that a transform has dropped."""
        is_ahead = partition in self._checked and committed > self.reached[partition]
        if is_ahead and self._connection is self._database.connection:
            with self._database.connection.begin():
                if not self._move(partition, committed):
                    return
            self.reached[partition] = committed

    # In the write's transaction

    def advance(self, partition: TopicPartition, offset: int) -> None:
        """Set `reached` after the commit. Raises Overtaken."""
        if (notes := self._checked.get(partition)) is None:
            return
        if not self._move(partition, offset):
            raise Overtaken
        for name in self._states.all_tables_of(partition[0]):
            if name not in notes.identities and (identity := identity_of(self._database, _table_named(name))):
                notes.identities[name] = identity
                self._store(partition, notes)

    def doubt(self, partition: TopicPartition, doubt: Doubt) -> None:
        if (notes := self._checked.get(partition)) is not None:
            notes.doubt = doubt
            self._store(partition, notes)
            self._show(partition)

    def _move(self, partition: TopicPartition, offset: int) -> bool:
        is_there = self._table.c.next_offset >= self.reached[partition]
        update = self._table.update().where(self._row(partition), is_there).values(next_offset=offset)
        if not self._database.connection.execute(update).rowcount:
            del self._checked[partition]
        return partition in self._checked

    def _store(self, partition: TopicPartition, notes: _Notes) -> None:
        update = self._table.update().where(self._row(partition)).values(notes=msgspec.json.encode(notes).decode())
        self._database.connection.execute(update)

    def _show(self, partition: TopicPartition) -> None:
        """The worker hears one doubt of a table, so that one stands for those of all the task's partitions."""
        doubts = [it.doubt for (topic, _), it in sorted(self._checked.items()) if topic == partition[0] and it.doubt]
        for name in self._states.all_tables_of(partition[0]) if doubts else ():
            self._states.doubt(name, Doubt(doubts[0].reason, digest(doubts)))

    def _row(self, partition: TopicPartition) -> sql.ColumnElement[bool]:
        columns = self._table.c
        return sql.and_(
            columns.connector == self._connector,
            columns.topic == partition[0],
            columns.kafka_partition == partition[1],
        )


def _table_named(name: str) -> TableName:
    schema, _, table = name.rpartition(".")
    return TableName(schema or None, table)
