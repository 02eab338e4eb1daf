"""The SQL sink. Each `put` is one transaction, so nothing waits for `flush`."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from contextlib import suppress
from itertools import groupby
from typing import Any, Final, Literal, NamedTuple

import sqlalchemy as sql
from msgspec.structs import replace
from sqlalchemy import exc

from barnabas.connect.api import ConnectError, RetriableError, Sink, TopicPartition
from barnabas.connect.api.tables import Doubt
from barnabas.connect.changes.epochs import Epochs
from barnabas.connect.changes.headers import COPY, EPOCH, Epoch, LatestSnapshot
from barnabas.connect.changes.target_table_state import Key, TargetTableState, is_empty_snapshot
from barnabas.connect.connectors.cautions import once_a_field
from barnabas.connect.connectors.sql.bookkeeping import OffsetsTable, TruncationsTable
from barnabas.connect.connectors.sql.changes import Change, Changes, TableName
from barnabas.connect.connectors.sql.database import Database, blames_row, reason
from barnabas.connect.connectors.sql.layout import quoted, unique_in_mariadb
from barnabas.connect.connectors.sql.positions import Positions
from barnabas.connect.connectors.sql.readiness import lacks_for_copy
from barnabas.connect.connectors.sql.sink_settings import SinkSettings
from barnabas.connect.connectors.sql.statements import Statements, Warnings
from barnabas.connect.connectors.sql.table_state_store import TableStateStore
from barnabas.connect.connectors.sql.tables import MissingTarget, Row, Tables
from barnabas.connect.connectors.sql.written_keys import Overtaken
from barnabas.connect.connectors.target_tables import SPARED, TargetTableSink
from barnabas.connect.data import DataError, SinkRecord
from barnabas.runtime.logging import FieldWarning, get_logger

_WRITE_ERRORS: Final = (DataError, exc.StatementError, OverflowError, UnicodeError)
"""The drivers raise the last two themselves, for values that they cannot send."""
_NO_TRUNCATION: Final = {
    "shared": "it has the rows of several tables. Delete those of this one yourself",
    "too late": "newer rows came first. Empty it, delete its row in truncations.table, and reset the offsets",
    "unordered": "the event does not say which rows of the other partitions are older. Use a topic with one partition",
    "unknown": "the sink cannot tell which rows it has written. "
    "Set truncate.enabled to true to empty the whole table, or to false to keep its rows",
}
_SKIPPED: Final = (
    "records are skipped, because offsets.table has them as written. That is right after a crash or a rebalance; "
    "after a reset or for a topic that was created anew, delete the connector's rows there and reset the offsets"
)
_TENDING_SECONDS: Final = 1.0
_REFRESH_SECONDS: Final = 10.0

_log: Final = get_logger(__name__)


class _Event(NamedTuple):
    record: SinkRecord
    change: Change
    latest: LatestSnapshot | None
    followers: Sequence[tuple[SinkRecord, dict[str, Any]]] = ()
    """The next records, with their rows, as long as they differ only in those."""

    @property
    def key(self) -> Key:
        return tuple(sorted(self.change.key))


class _Step(NamedTuple):
    record: SinkRecord
    table: TableName
    row: Row | None
    latest: LatestSnapshot | None
    epoch: Epoch | None = None
    is_truncate: bool = False


class SqlSink(TargetTableSink, Sink[SinkSettings]):
    """Writes records to tables of PostgreSQL, MariaDB or SQLite."""

    _database: Database | None = None
    _state_store: TableStateStore | None = None
    ignores_tombstones = False

    def validate(self) -> None:
        database = Database(self.settings, writes=False)
        if database.dialect != "sqlite":  # its file may not exist yet
            database.try_out()

    def lacks_for_copy(self) -> list[str]:
        return lacks_for_copy(self.settings)

    def start(self) -> None:
        self._database = Database(self.settings, writes=True)
        self._refused: dict[int, DataError] = {}
        """By offset, for the records of one `put`."""
        self._warn_of_skip = FieldWarning(_log, _SKIPPED, connector=self.context.connector)
        self._warn = Warnings()
        self._changes = Changes(self.settings, once_a_field(self.context.connector))
        self._truncations = TruncationsTable(self._database, self.settings.truncations_table)
        self._state_store = TableStateStore(self._database, self.settings, self.context.connector, self._truncations)
        self._states = self._state_store.states
        self._tables = Tables(self._database, self.settings, self._states.lose)
        positions = f"{self.settings.copies_table}_positions"
        self._positions = Positions(self._database, positions, self.context.connector, self._states)
        self._refresh_at, self._topics = 0.0, set[str]()
        self._last_route = "", ""
        self._keys: dict[TableName, Key] = {}
        """The new keys that the tables have got."""
        self._incomplete: set[int] = set()
        """The offsets of the patches that found no row, in one `put`."""
        self._offsets = OffsetsTable(self.settings.offsets_table) if self.settings.offsets_table else None

    def stop(self) -> None:
        if self._database is not None:
            self._database.close()

    @property
    def applies_changes(self) -> bool:
        return self.settings.insert_mode == "upsert"

    def reopen(self, topic: str, tables: Collection[str]) -> None:
        for table in tables:
            self._states.route(topic, table, is_written=False)

    def close(self, partitions: Sequence[TopicPartition]) -> None:
        assert self._database is not None
        try:
            with self._database.attempt():
                self._pass_over(partitions)
        except ConnectError as error:  # the next task then has the table compared
            _log.warning("the last commit is not noted", connector=self.context.connector, reason=str(error))
        self._positions.close(partitions)
        self._last_route, self._topics = ("", ""), set()
        self._states.keep_only(topic for topic, _ in self.context.assignment.difference(partitions))

    def _pass_over(self, partitions: Collection[TopicPartition]) -> None:
        for partition in partitions:
            self._positions.pass_over(partition, self.context.committed.get(partition, 0))

    def tick(self) -> None:
        assert self._database is not None
        assert self._state_store is not None
        if not (self._state_store.is_durable and self.context.assignment):
            return
        with self._database.attempt(self.settings.max_retries, self.settings.retry_backoff_ms / 1000):
            topics = {topic for topic, _ in self.context.assignment}
            if self.now() >= self._refresh_at or topics != self._topics:
                if not self._state_store.is_idle:
                    self._state_store.refresh(topics)
                self._positions.refresh()
                self._refresh_at, self._topics = self.now() + _REFRESH_SECONDS, topics
            self._positions.check(self.context.assignment)
            self._pass_over(self.context.assignment)
            until = self.now() + _TENDING_SECONDS
            while self._state_store.tend(self.now()) and self.now() < until and not self.context.stopping:
                pass

    def put(self, records: Sequence[SinkRecord]) -> None:
        assert self._database is not None
        with self._database.attempt(self.settings.max_retries, self.settings.retry_backoff_ms / 1000):
            while True:
                with suppress(Overtaken):
                    self._put(self._database, records)
                    break
        for record in records:
            if record.offset in self._refused:
                self.context.report(record, self._refused[record.offset])
        if self.settings.insert_mode == "insert" and self._offsets is None:
            self.context.request_commit()  # each record that is read again becomes a second row

    def _put(self, database: Database, records: Sequence[SinkRecord]) -> None:
        assert self._state_store is not None
        self._refused = {}
        events = self._with_states(self._state_store, list(self._events(records)))
        if self._state_store.is_durable:
            self._positions.check([_partition(records[0])])
        steps = [step for event in events for step in self._steps(event)]
        if self._offsets is not None:
            self._offsets.prepare(database.connection, self.context.connector, records[0])
        for table in {step.table for step in steps if step.epoch}:
            self._truncations.prepare(table)
        for table in {step.table for step in steps if step.latest and step.is_truncate}:
            self._state_store.forget_layouts(table)
        for table in {step.table for step in steps if step.latest}:
            self._state_store.prepare_keys(
                table, (it.row for it in steps if it.table == table and it.row and it.latest)
            )
        unfit = dict(self._refused)
        try:
            self._commit(database, records, steps, defers=True)
        except exc.DBAPIError as error:
            if database.dialect != "postgresql" or not blames_row(error):
                raise
            self._refused = unfit
            self._commit(database, records, steps, defers=False)

    def _events(self, records: Sequence[SinkRecord]) -> Iterator[_Event]:
        at = 0
        while at < len(records):
            event = self._event(records[at])
            at += 1
            if event is not None:
                pattern = self._changes.pattern(event.record, event.change) if at < len(records) else None
                rows = pattern.rows_from(records, at) if pattern else []
                followers = list(zip(records[at : (at := at + len(rows))], rows, strict=True))
                yield event._replace(followers=followers) if followers else event

    def _event(self, record: SinkRecord) -> _Event | None:
        assert self._state_store is not None
        try:
            if (latest := COPY.read(record)) and (route := (record.original_topic, record.topic)) != self._last_route:
                self._last_route = route
                self._states.route(record.original_topic, str(self._changes.table(record.topic)))
            change = self._changes.of(record)
        except DataError as error:
            self._refuse(record, error)
            return None
        is_truncate = change is not None and change.action == "truncate" and not is_empty_snapshot(record)
        if latest and is_truncate and self.settings.truncate_enabled is False:
            latest = replace(latest, keeps_deleted=True)  # or else a repair would remove the rows that stay
        return change and _Event(record, change, latest)

    def _with_states(self, store: TableStateStore, events: list[_Event]) -> list[_Event]:
        """Take in what the events say of snapshots and new keys. Returns those that still count."""
        tables = {it.change.table for it in events if it.latest or it.change.table in store.known}
        for table in sorted(tables, key=str):
            own = [it for it in events if it.change.table == table]
            state = store.advance(table, own[0].record.original_topic, [(it.latest, it.key) for it in own])
            is_new = state.former_key and self._keys.get(table) != state.key
            if is_new and (change := next((it.change for it in own if it.key == state.key), None)):
                self._tables.follow_key(change, state.former_key, may_remove=state.may_change_key(store.rules))
                self._keys[table] = state.key
            if state.floor or state.removal:
                events = [
                    it
                    for it in events
                    if not (it.change.table == table and it.latest and state.skips(it.latest, it.key))
                ]
        for table in {it.change.table for it in events}:
            store.register(table, self.now())
        return events

    def _steps(self, event: _Event) -> list[_Step]:
        first = self._step(event.record, event.change, event.latest)
        alike = [row for _, row in event.followers]
        if first and alike and (rows := self._tables.fitted_like(event.change, alike)):
            pairs = zip(event.followers, rows, strict=True)
            return [first, *(_Step(record, first.table, row, *first[3:]) for (record, _), row in pairs)]
        others = filter(None, (self._event(record) for record, _ in event.followers))
        return list(filter(None, [first, *(self._step(it.record, it.change, it.latest) for it in others)]))

    def _step(self, record: SinkRecord, change: Change, latest: LatestSnapshot | None) -> _Step | None:
        try:
            is_truncate, scope = change.action == "truncate", self._truncated_rows(change.table)
            truncates = scope in ("own", "all")
            if is_truncate and is_empty_snapshot(record):
                return None
            if is_truncate and scope == "unknown":
                raise _no_truncation(change.table, "unknown")
            epoch = EPOCH.read(record) if truncates else None
            if is_truncate and (epoch or not truncates):
                return _Step(record, change.table, None, latest, epoch, is_truncate)
            if is_truncate and any(
                number for topic, number in self.context.assignment if topic == record.original_topic
            ):
                raise _no_truncation(change.table, "unordered")
            return _Step(record, change.table, self._tables.fitted(change), latest, epoch, is_truncate)
        except DataError as error:
            self._refuse(record, error)
            return None

    def _truncated_rows(self, table: TableName) -> Literal["none", "own", "all", "unknown"]:
        """Those that a truncation removes."""
        settings, store = self.settings, self._state_store
        assert store is not None
        state = store.known.get(table) if store.is_durable else None
        if settings.truncate_enabled:
            return "own" if state and state.has_own_keys and store.rules.policy == "auto" else "all"
        if settings.truncate_enabled is False or store.states.keeps_rows(str(table)):
            return "none"
        if state is None or state.source is None or not self._truncations.is_usable:
            return "unknown"
        return "all" if store.rules.policy == "remove" else "own"

    def _truncate(self, database: Database, table: TableName, record: SinkRecord) -> None:
        store = self._state_store
        assert store is not None
        rows = store.is_own(table) if self._truncated_rows(table) == "own" else "1 = 1"
        if self._truncations.has_rows(table):
            database.connection.exec_driver_sql(f"DELETE FROM {quoted(database, *table)} WHERE {rows}", ())
            store.prune_own_keys(table)
        if self._truncations.has_rows(table):
            self._positions.doubt(_partition(record), Doubt(SPARED, str(record.offset)))

    def _commit(self, database: Database, records: Sequence[SinkRecord], steps: list[_Step], *, defers: bool) -> None:
        """A deferred constraint fails the commit, and names no record. Without `defers`, it fails its statement."""
        connection, store = database.connection, self._state_store
        assert store is not None
        self._incomplete.clear()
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
            states = {table: store.lock(table) for table in sorted({it.table for it in steps if it.latest}, key=str)}
            for table, state in states.items():
                steps = _sparing_recorded(store, table, state, steps)
            rows = _without_revivals(self._after_truncations(database, steps))
            for shape, group in groupby(rows, lambda each: each[1].shape):
                alike, statements = list(group), Statements(database, shape, self._warn)
                size = max(self.settings.batch_size, 1) if shape.rolls_back else 1
                for first in range(0, len(alike), size):
                    self._write(connection, statements, alike[first : first + size])
            if database.dialect == "mariadb":
                self._check_indexes(database, rows)
            if self._offsets is not None and self._refused:
                self._offsets.store(connection, self.context.connector, records[0], self._refused)
            states = {table: self._record_keys(store, table, steps) for table in states}
            self._positions.advance(_partition(records[0]), records[-1].offset + 1)
        self._positions.reached[_partition(records[0])] = records[-1].offset + 1
        for table, state in states.items():
            store.remember(table, state)

    def _record_keys(self, store: TableStateStore, table: TableName, steps: list[_Step]) -> TargetTableState:
        events = [
            (it.latest, it.row, it.record.offset in self._incomplete)
            for it in steps
            if it.table == table
            and it.latest
            and it.row
            and it.row.shape.keys
            and it.record.offset not in self._refused
        ]
        return store.record_keys(table, events)

    def _check_indexes(self, database: Database, rows: list[tuple[SinkRecord, Row]]) -> None:
        """With a second unique index, an upsert may have hit another row. Nobody can add one before the commit."""
        shapes = (row.shape for _, row in rows)
        for table in {each.table for each in shapes if each.has_upsert and each.action in ("upsert", "patch")}:
            if len(unique_in_mariadb(database, table)) > 1:
                self._tables.forget()
                raise RetriableError(f"the table {table} has a new unique index")

    def _after_truncations(self, database: Database, steps: list[_Step]) -> list[tuple[SinkRecord, Row]]:
        """Empty the tables that have been truncated. Returns the rows that are newer than that."""
        keys, rows = self._truncations, list[tuple[SinkRecord, Row]]()
        stored = {table: keys.lock(table) for table in sorted({step.table for step in steps if step.epoch}, key=str)}
        for record, table, row, _, epoch, is_truncate in steps:
            verdict = "write"
            if epoch is not None:
                old = stored[table] or Epochs.first(epoch, is_truncate=is_truncate, has_rows=keys.has_rows(table))
                new, verdict = old.after(epoch, is_truncate=is_truncate)
                if new != stored[table]:
                    keys.store(table, new)
                    stored[table] = new
            elif is_truncate and self._truncated_rows(table) == "none":
                keys.forget(table)
            elif row is not None and is_truncate and self._truncated_rows(table) == "own":
                verdict, row = "empty", None
            if verdict == "empty":
                rows = [each for each in rows if each[1].shape.table != table]
                self._truncate(database, table, record)
            if verdict in _NO_TRUNCATION:
                self._refuse(record, _no_truncation(table, verdict))
            elif row is not None and verdict != "skip":
                rows.append((record, row))
        return rows

    def _refuse(self, record: SinkRecord, error: DataError) -> None:
        """A transaction may be tried many times, but each record must become one dead letter."""
        if self.context.tolerant and isinstance(error, MissingTarget):
            raise ConnectError(str(error)) from error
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
            self._incomplete.update(alike[at][0].offset for at in statements.incomplete)
            return
        savepoint.rollback()
        if len(alike) == 1:
            self._refuse(alike[0][0], refusal)
        else:
            self._write(connection, statements, alike[: len(alike) // 2])
            self._write(connection, statements, alike[len(alike) // 2 :])


def _partition(record: SinkRecord) -> TopicPartition:
    return record.original_topic, record.original_partition


def _sparing_recorded(
    store: TableStateStore, table: TableName, state: TargetTableState, steps: list[_Step]
) -> list[_Step]:
    older = {
        it.record.offset: it.row
        for it in (steps if state.is_noting else ())
        if it.table == table and it.latest and it.row and it.row.shape.keys and state.spares_recorded(it.latest)
    }
    spared = {
        at
        for at, is_recorded in zip(older, store.are_recorded(table, list(older.values())), strict=True)
        if is_recorded
    }
    return [it for it in steps if it.record.offset not in spared] if spared else steps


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
