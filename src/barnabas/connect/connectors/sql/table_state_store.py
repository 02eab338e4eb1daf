"""Stores each target table's snapshot progress, and deletes stale rows when a snapshot is complete.

A write locks its table's row of state, and goes ahead only if that is the state for which it was prepared. Tasks share
that lock unless keys are being recorded, so they do not take turns while the source only streams.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Sequence
from contextlib import suppress
from functools import partial
from typing import Final

import msgspec
import sqlalchemy as sql
from sqlalchemy import exc

from barnabas.connect.changes.headers import LatestSnapshot
from barnabas.connect.changes.target_table_state import Chore, Key, Rules, TargetTableState, after_all
from barnabas.connect.connectors.sql.bookkeeping import NAME, TruncationsTable, create
from barnabas.connect.connectors.sql.changes import TableName
from barnabas.connect.connectors.sql.database import Database, passes, reason
from barnabas.connect.connectors.sql.layout import Column, quoted
from barnabas.connect.connectors.sql.new_keys import make_primary
from barnabas.connect.connectors.sql.sink_settings import SinkSettings
from barnabas.connect.connectors.sql.statements import Shape, Values
from barnabas.connect.connectors.sql.tables import Row
from barnabas.connect.connectors.sql.written_keys import Overtaken, OwnKeys, WrittenKeys, tables_of_keys
from barnabas.connect.connectors.target_tables import UNREGISTERED, StallTimer, TargetTableStates, digest
from barnabas.runtime.logging import FieldWarning, get_logger

_REGISTER_SECONDS: Final = 10.0

_log: Final = get_logger(__name__)


class TableStateStore:
    def __init__(
        self, database: Database, settings: SinkSettings, connector: str, truncations: TruncationsTable
    ) -> None:
        schema, _, name = settings.copies_table.rpartition(".")
        self._database: Final = database
        self._connector: Final = connector
        self._truncations: Final = truncations
        self._table: Final = sql.Table(
            name,
            sql.MetaData(),
            sql.Column("target", NAME, primary_key=True),
            sql.Column("connector", NAME, nullable=False),
            sql.Column("topic", NAME, nullable=False),
            sql.Column("state", sql.Text(), nullable=False),
            schema=schema or None,
        )
        self._is_durable = settings.mirrors
        self.rules: Final = Rules(
            connector, settings.stale_rows if self._is_durable else "keep", settings.stale_rows_confirmed
        )
        self._may_exist = self._is_durable
        self.known: Final[dict[TableName, TargetTableState]] = {}
        self._claimed: Final[set[TableName]] = set()
        self._register_at: Final[dict[TableName, float]] = {}
        self._warn_of_registry: Final = FieldWarning(_log, UNREGISTERED, connector=connector)
        self._written_keys: Final[dict[TableName, WrittenKeys]] = {}
        self._own_keys: Final[dict[TableName, dict[Key, OwnKeys]]] = {}
        """By the key's fields. Empty if the database refuses such a table."""
        self._untidy: Final[set[TableName]] = set()
        self._stall_timer: Final = defaultdict[TableName, StallTimer](StallTimer)
        self.states: Final = TargetTableStates(connector, self.rules.policy)

    @property
    def is_durable(self) -> bool:
        """Whether the sink keeps a copy, and may have tables of its own."""
        return self._is_durable

    # Before a write

    def advance(
        self, table: TableName, topic: str, events: Sequence[tuple[LatestSnapshot | None, Key]]
    ) -> TargetTableState:
        """Take in what the headers say. One of the events has a header, unless the table is `known`."""
        if self._is_durable and table not in self._claimed:
            self._claim(table, topic)
        state = self.known.get(table)
        if state is None or after_all(state, events, self.rules) != state:
            with self._database.connection.begin():
                state = self._read(table) or self._first(table, next((it for it, _ in events if it), None))
                state = after_all(state, events, self.rules)
                if not self._is_durable and state.is_noting:
                    state = state.without_written_keys().blocked("refused")
                self.store(table, state)
            self.remember(table, state)
        return state

    def register(self, table: TableName, now: float) -> None:
        """Tell a sink that applies changes to this table that another one writes there. It may begin at any time."""
        if (self._is_durable and table in self._claimed) or now < self._register_at.get(table, now):
            return
        connection, column = self._database.connection, self._table.c.state
        try:
            with connection.begin():
                exists = sql.inspect(connection).has_table(self._table.name, self._table.schema)
                text = (
                    connection.scalar(sql.select(column).where(self._row(table)).with_for_update()) if exists else None
                )
                if (stored := _decoded(text or "null")) and self._connector not in stored[1].writers:
                    text = msgspec.json.encode((table, stored[1].written_by(self._connector))).decode()
                    connection.execute(self._table.update().where(self._row(table)).values(state=text))
        except exc.DBAPIError as error:
            if passes(error):
                raise
            self._warn_of_registry(str(table))
        self._register_at[table] = now + _REGISTER_SECONDS

    def _claim(self, table: TableName, topic: str) -> None:
        connection, reader = self._database.connection, {"connector": self._connector, "topic": topic}
        try:
            create(connection, self._table)
            with suppress(exc.IntegrityError), connection.begin():  # another task may be quicker
                if connection.execute(self._table.select().where(self._row(table))).first() is None:
                    connection.execute(self._table.insert().values(target=str(table), state="null", **reader))
                else:
                    connection.execute(self._table.update().where(self._row(table)).values(reader))
        except exc.DBAPIError as error:
            if passes(error) or self._claimed:
                raise
            self._is_durable = False
            _log.warning(
                "the sink cannot keep its copies.table, so it only reports stale rows; let its user create tables",
                connector=self._connector,
                error=reason(error),
            )
        self._claimed.add(table)
        self._may_exist = self._is_durable

    def _first(self, table: TableName, latest: LatestSnapshot | None) -> TargetTableState:
        if latest is None:  # the row was deleted, and the events have no headers
            return TargetTableState(None)
        if self.rules.policy == "keep" or not self._is_durable:
            return TargetTableState.first(latest, None, has_rows=True)
        has_rows = self._truncations.has_rows(table)
        state = TargetTableState.first(latest, self._truncations.stored(table) if has_rows else None, has_rows=has_rows)
        return msgspec.structs.replace(state, has_own_keys=self.rules.policy == "auto")

    def prepare_keys(self, table: TableName, rows: Iterable[Row]) -> None:
        """Once the table has its columns. Raises Overtaken."""
        state, shapes = self.known[table], {id(it.shape): it.shape for it in rows}.values()
        self._prepare_own_keys(table, state, shapes)
        if not state.is_noting:
            return
        keys = self._written_keys.get(table)
        if keys is not None and keys.has_key and all(map(keys.fits, shapes)):
            return
        keys = keys or WrittenKeys(self._database, self._table.schema, table, state)
        try:
            if keys.prepare() or not state.read:
                self._written_keys[table] = keys
                return
            lost = state.without_written_keys()
        except exc.DBAPIError as error:
            self._complain(table, error)
            lost = state.without_written_keys().blocked("refused")
        self._change(table, lambda _: lost)
        raise Overtaken

    def forget_layouts(self, table: TableName) -> None:
        """Have `prepare_keys` look at the target again. No event shows that its key has got another collation."""
        self._written_keys.pop(table, None)
        if self._own_keys.get(table):
            del self._own_keys[table]

    def _prepare_own_keys(self, table: TableName, state: TargetTableState, shapes: Iterable[Shape]) -> None:
        """Only `stale.rows=auto` asks who has written a row. Rows from before a new key are known by the former one."""
        if not (self._is_durable and self.rules.policy == "auto" and state.key) or self._own_keys.get(table) == {}:
            return
        keys = self._own_keys.get(table, {}).get(state.key)
        if keys is not None and keys.has_key and all(map(keys.fits, shapes)):
            return
        own = {it: OwnKeys(self._database, self._table.schema, table, it) for it in _keys_in_use(state)}
        try:
            for keys in own.values():
                keys.prepare()
        except exc.DBAPIError as error:
            self._complain(table, error)
            own = {}
        self._own_keys[table] = own

    # In the write's transaction

    def is_own(self, table: TableName) -> str:
        """The condition that the sink is known to have written a row."""
        return " OR ".join(it.has_row() for it in self._own_keys.get(table, {}).values()) or "1 = 0"

    def prune_own_keys(self, table: TableName) -> None:
        for keys in self._own_keys.get(table, {}).values():
            keys.prune()

    def lock(self, table: TableName) -> TargetTableState:
        """Raises Overtaken."""
        known = self.known[table]
        state = self._read(table, shares=not (known.is_noting or known.holes))
        if state is None:
            del self.known[table]
            raise Overtaken
        if state != known:
            self.remember(table, state)
            if _stage(state) != _stage(known):
                raise Overtaken
        return state

    def are_recorded(self, table: TableName, rows: Sequence[Row]) -> list[bool]:
        found: dict[object, bool] = {}
        for key, keys in _by_key(rows).items():
            found |= {
                (key, repr(it)): has for it, has in zip(keys, self._written_keys[table].among(key, keys), strict=True)
            }
        return [found[it.shape.columns[: it.shape.keys], repr(it.values[: it.shape.keys])] for it in rows]

    def record_keys(self, table: TableName, events: Sequence[tuple[LatestSnapshot, Row, bool]]) -> TargetTableState:
        """Each event says whether it is a patch that found no row. Returns the state after the commit."""
        state = old = self.known[table]
        if own := self._own_keys.get(table, {}).get(state.key):
            own.follow(row[:2] for _, row, _ in events)
        for are_read in (True, False) if state.is_noting else ():
            rows = [row for latest, row, _ in events if old.records_key(latest) and old.counts(latest) == are_read]
            for key, keys in _by_key(rows).items():
                state = state.having_read(self._written_keys[table].add(key, keys, are_read=are_read) * are_read)
        if old.is_noting and any(old.spares_recorded(latest) for latest, _, _ in events):
            state = state.having_lagged()
        for latest, (shape, values, _), is_incomplete in events:
            if is_incomplete:
                state = state.with_hole(latest, digest(values[: shape.keys]))
            elif state.holes and shape.action in ("upsert", "delete"):
                state = state.without_hole(digest(values[: shape.keys]))
        if state != old:
            if self._read(table) != old:  # the lock may have been a shared one
                raise Overtaken
            self.store(table, state)
        return state

    # Between writes

    @property
    def is_idle(self) -> bool:
        return not self._may_exist

    def refresh(self, topics: Collection[str]) -> None:
        """Learn what other tasks have done, and what was left undone before a restart."""
        connection, columns = self._database.connection, self._table.c
        select = sql.select(columns.topic, columns.state).where(columns.connector == self._connector)
        try:
            with connection.begin():
                if not self.known:
                    self._may_exist = sql.inspect(connection).has_table(self._table.name, self._table.schema)
                found = connection.execute(select).all() if self._may_exist else []
        except exc.DBAPIError as error:
            if passes(error) or self._claimed:
                raise
            self._may_exist, found = False, []  # it is another user's. The first captured event warns of that
        for topic, text in found:
            if topic in topics and (stored := _decoded(text)):
                self.states.route(topic, str(stored[0]))
                self.remember(*stored)

    def tend(self, now: float) -> bool:
        """Do a bounded piece of work for each table that has some. Returns whether more is left."""
        is_busy = False
        for table, state in list(self.known.items()):
            try:
                if self._up_to_date(table, state) != state:
                    is_busy = True
                    self._change(table, partial(self._up_to_date, table))
                elif chore := state.chore(self.rules, is_overdue=self._stall_timer[table].is_over(state, now)):
                    is_busy = True
                    self._sweep(table, chore)
            except Overtaken:
                is_busy = True
        while self._untidy:
            self._tidy(table := min(self._untidy, key=str))
            self._untidy.discard(table)
        return is_busy

    def _up_to_date(self, table: TableName, state: TargetTableState) -> TargetTableState:
        whole = self.states.whole(str(table), state) if self._is_durable else None
        return state.having_all(whole, self.rules).under(self.rules)

    def _sweep(self, table: TableName, chore: Chore) -> None:
        self.prepare_keys(table, ())
        keys = self._written_keys[table]

        def swept(state: TargetTableState) -> TargetTableState:
            self._stall_timer[table].renew()
            if chore == "check":
                return state.blocked("found") if keys.has_stale_rows() else state.clean()
            is_own = "1 = 1" if state.removes_any_row(self.rules) else self.is_own(table)
            if chore == "count":
                return state.counted(*keys.count(is_own))
            if not keys.remove_some(is_own):
                return state.removing()
            self.prune_own_keys(table)
            return state.removed(has_others=keys.has_stale_rows())

        try:
            self._change(table, swept)
        except BaseException as error:
            keys.begin_again()
            if not isinstance(error, exc.DBAPIError):
                raise
            self._complain(table, error)
            self.forget_layouts(table)
            self._stall_timer[table].renew()
            self._change(table, lambda state: state.blocked("refused"))

    def _tidy(self, table: TableName) -> None:
        """The list comes before the state, so it has no table of a snapshot that is newer than the state."""
        database, connection = self._database, self._database.connection
        try:
            names = tables_of_keys(database, self._table.schema, table)
            with connection.begin():
                state = self._read(table, shares=True)
            needed = [OwnKeys(database, self._table.schema, table, it).name for it in _keys_in_use(state)]
            if state and state.is_noting:
                needed.append(WrittenKeys(database, self._table.schema, table, state).name)
            for name in (it for it in names if it not in needed):
                with connection.begin():
                    connection.exec_driver_sql(f"DROP TABLE IF EXISTS {quoted(database, *name)}", ())
            if state and state.former_key and state.settled >= state.removal > 0:
                with connection.begin():
                    self._read(table)
                    make_primary(database, table)
        except exc.DBAPIError as error:
            self._complain(table, error)

    def _complain(self, table: TableName, error: exc.DBAPIError) -> None:
        if passes(error):
            raise error
        _log.warning(
            "the database refuses a step in the removal of stale rows",
            connector=self._connector,
            table=str(table),
            error=reason(error),
        )

    # The rows of state

    def _change(self, table: TableName, change: Callable[[TargetTableState], TargetTableState]) -> None:
        known = self.known[table]
        with self._database.connection.begin():
            if (state := self._read(table)) == known:
                self.store(table, state := change(known))
        if state is None:
            del self.known[table]
        else:
            self.remember(table, state)

    def _read(self, table: TableName, *, shares: bool = False) -> TargetTableState | None:
        if not self._is_durable:
            return self.known.get(table)
        select = sql.select(self._table.c.state).where(self._row(table)).with_for_update(read=shares)
        if (text := self._database.connection.scalar(select)) is None:
            self._claimed.discard(table)
        stored = _decoded(text or "null")
        return stored and stored[1]

    def store(self, table: TableName, state: TargetTableState) -> None:
        if self._is_durable:
            text = msgspec.json.encode((table, state)).decode()
            self._database.connection.execute(self._table.update().where(self._row(table)).values(state=text))

    def remember(self, table: TableName, state: TargetTableState) -> None:
        """Only what is committed."""
        old, self.known[table] = self.known.get(table), state
        if _keys_in_use(old) != _keys_in_use(state):
            self._own_keys.pop(table, None)
        if old is None or old.key_set != state.key_set:
            self._written_keys.pop(table, None)
            if self._is_durable and state.snapshot and (state.removal or old):
                self._untidy.add(table)
        self.states.set(str(table), state)

    def _row(self, table: TableName) -> sql.ColumnElement[bool]:
        return self._table.c.target == str(table)


def _keys_in_use(state: TargetTableState | None) -> list[Key]:
    if state is None or not state.key:
        return []
    return [state.key, state.former_key] if state.former_key and state.settled < state.removal else [state.key]


def _stage(state: TargetTableState) -> TargetTableState:
    """Without what every write may change."""
    return msgspec.structs.replace(state, read=0, lags=0, obstacle="", holes=(), holed=0, excess=None, writers=())


def _decoded(text: str) -> tuple[TableName, TargetTableState] | None:
    stored: tuple[TableName, TargetTableState] | None = msgspec.json.decode(
        text, type=tuple[TableName, TargetTableState] | None
    )
    return stored


def _by_key(rows: Iterable[Row]) -> dict[tuple[Column, ...], list[Values]]:
    groups: dict[tuple[Column, ...], list[Values]] = {}
    last, keys = None, list[Values]()
    for shape, values, _ in rows:
        if shape is not last:
            last, keys = shape, groups.setdefault(shape.columns[: shape.keys], [])
        keys.append(values[: shape.keys])
    return groups
