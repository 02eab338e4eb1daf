"""The keys of the rows that the sink has written, and of those that it has written since a snapshot began.

Each set lies in a table of its own, with the types of the target's columns. So the database compares keys as it does
for an upsert, and the sink holds none in memory.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Final

import sqlalchemy as sql
from sqlalchemy import exc

from barnabas.connect.changes.target_table_state import Key, TargetTableState
from barnabas.connect.connectors.sql.changes import Action, TableName
from barnabas.connect.connectors.sql.database import Database
from barnabas.connect.connectors.sql.layout import (
    Column,
    ask,
    columns_named,
    full_type,
    key_range,
    position_of,
    quoted,
    read_layout,
)
from barnabas.connect.connectors.sql.statements import Shape, Statements, Values, Warnings
from barnabas.connect.connectors.sql.values.types import column_type
from barnabas.connect.connectors.target_tables import digest

ROWS_AT_ONCE = 5000
_READ: Final = "barnabas_read"


class Overtaken(Exception):
    """Another task has changed a table or its state, so the transaction must be prepared again."""


def _prefix(kind: str, target: TableName) -> str:
    return f"barnabas_{kind}_{digest(str(target))}_"


def tables_of_keys(database: Database, schema: str | None, target: TableName) -> list[TableName]:
    with database.connection.begin():
        names = sql.inspect(database.connection).get_table_names(schema)
    return [
        TableName(schema, name) for name in names if name.startswith((_prefix("keys", target), _prefix("own", target)))
    ]


class _KeyTable:
    """All methods but `prepare` work in the open transaction."""

    _flags: tuple[str, ...] = ()
    """Integer columns after those of the key."""

    def __init__(self, database: Database, name: TableName, target: TableName, fields: Key) -> None:
        self._database: Final = database
        self._target: Final = target
        self._fields: Final = fields
        self.name: Final = name
        self._key: list[Column] = []

    def prepare(self) -> bool:
        """Create the table, or follow a new type or collation of its key. Returns whether the table was there."""
        database, connection = self._database, self._database.connection
        with connection.begin():
            target, own = read_layout(database, self._target), read_layout(database, self.name)
            self._key = columns_named(target, self._fields)
            statements = self._widenings(list(own.columns.values())) if own.columns else self._creation()
        try:
            with connection.begin():
                for statement in statements:
                    connection.exec_driver_sql(statement, ())
        except exc.DBAPIError:
            with connection.begin():
                if read_layout(database, self.name) == own:  # or else another task was quicker
                    raise
        return bool(own.columns)

    def _creation(self) -> list[str]:
        if not self._key:
            return []
        database, key = self._database, ", ".join([*self._names(), *self._flags])
        columns = ", ".join([*self._names(), *(f"0 AS {it}" for it in self._flags)])
        table = quoted(database, *self.name)
        select = f"SELECT {columns} FROM {quoted(database, *self._target)} WHERE 1 = 0"
        if database.dialect == "mariadb":
            return [f"CREATE TABLE {table} (PRIMARY KEY ({key})) ENGINE = InnoDB {select}"]
        index = f"CREATE UNIQUE INDEX {self.name.name}_key ON {table}"
        if database.dialect == "postgresql":
            index = f"ALTER TABLE {table} ADD PRIMARY KEY"
        return [f"CREATE TABLE {table} AS {select}", f"{index} ({key})"]

    def _widenings(self, own: list[Column]) -> list[str]:
        database = self._database
        types = {it.name: (it.type, full_type(database, self.name, it)) for it in own}
        form = "MODIFY {0} {1}" if database.dialect == "mariadb" else "ALTER {0} TYPE {1} USING {0}::text::{1}"
        return [
            f"ALTER TABLE {quoted(database, *self.name)} "
            + form.format(quoted(database, it.name), full_type(database, self._target, it))
            for it in self._key
            if database.dialect != "sqlite" and types.get(it.name) != (it.type, full_type(database, self._target, it))
        ]

    @property
    def has_key(self) -> bool:
        """False if the target was missing, or lacked the columns of a new key."""
        return bool(self._key)

    def fits(self, shape: Shape) -> bool:
        return {(it.name, it.type) for it in shape.columns[: shape.keys]} <= {(it.name, it.type) for it in self._key}

    def _statements(self, columns: tuple[Column, ...], keys: int, action: Action = "insert") -> Statements:
        plain = tuple(Column(it.name, it.type) for it in columns)
        return Statements(self._database, Shape(self.name, action, plain, keys, True), Warnings())

    def _same_key(self) -> str:
        target, own = quoted(self._database, *self._target), quoted(self._database, *self.name)
        return " AND ".join(f"{own}.{name} = {target}.{name}" for name in self._names())

    def has_row(self) -> str:
        """The condition that a row of the target has one of these keys."""
        found = f"EXISTS (SELECT 1 FROM {quoted(self._database, *self.name)} WHERE {self._same_key()})"
        return found if self._key else "1 = 0"

    def _names(self) -> list[str]:
        return [quoted(self._database, it.name) for it in self._key]


class OwnKeys(_KeyTable):
    """Those of the rows that the sink has written to one table, and not deleted."""

    def __init__(self, database: Database, schema: str | None, target: TableName, key: Key) -> None:
        super().__init__(database, TableName(schema, _prefix("own", target) + digest(key)), target, key)

    def follow(self, rows: Iterable[tuple[Shape, Values]]) -> None:
        """Of the changes that were written, in their order. Those with another key are left out."""
        stay: dict[tuple[Column, ...], dict[Values, bool]] = {}
        last, own = None, dict[Values, bool]()
        for shape, values in rows:
            if shape is not last:
                last, own = shape, stay.setdefault(shape.columns[: shape.keys], {})
            own[values[: shape.keys]] = shape.action != "delete"
        for key, own in stay.items():
            if {it.name for it in key} == {it.name for it in self._key}:
                if kept := [it for it, stays in own.items() if stays]:
                    self._statements(key, len(key), "upsert").write(kept)
                if gone := [it for it, stays in own.items() if not stays]:
                    self._statements(key, len(key), "delete").write(gone)

    def prune(self) -> None:
        """Forget the keys whose rows were removed."""
        if self._key:
            rows = f"SELECT 1 FROM {quoted(self._database, *self._target)} WHERE {self._same_key()}"
            statement = f"DELETE FROM {quoted(self._database, *self.name)} WHERE NOT EXISTS ({rows})"
            self._database.connection.exec_driver_sql(statement, ())


class WrittenKeys(_KeyTable):
    """For one snapshot of one table."""

    _flags = (_READ,)

    def __init__(self, database: Database, schema: str | None, target: TableName, state: TargetTableState) -> None:
        name = TableName(schema, _prefix("keys", target) + digest((state.snapshot, state.key)))
        super().__init__(database, name, target, state.key)
        self._reached: Values | None = None
        """The key up to which the target has been swept."""

    def add(self, key: tuple[Column, ...], keys: Sequence[Values], *, are_read: bool) -> int:
        """Returns how many are new."""
        columns = (*key, Column(_READ, column_type("integer", self._database.dialect)))
        return self._statements(columns, len(key)).add_new([(*it, int(are_read)) for it in keys])

    def among(self, key: tuple[Column, ...], keys: Sequence[Values]) -> list[bool]:
        return self._statements(key, len(key)).has_keys(keys)

    def remove_some(self, is_own: str) -> bool:
        """Delete the stale ones of the next rows, if they meet `is_own`. Returns whether those are the last."""
        if self._is_gone():
            return True
        database, end = self._database, self._next_end()
        tests, values = key_range(database, self._names(), self._reached, end)
        conditions = [(" AND ".join([*tests, f"NOT {self.has_row()}"]), values)]
        if end is None and self._reached is not None:  # no range has the rows from before a new key's column
            conditions.append((" OR ".join(f"{name} IS NULL" for name in self._names()), []))
        for condition, parameters in conditions:
            statement = f"DELETE FROM {quoted(database, *self._target)} WHERE ({condition}) AND ({is_own})"
            database.connection.exec_driver_sql(statement, tuple(parameters))
        self._reached = end
        return end is None

    def has_stale_rows(self) -> bool:
        query = f"SELECT 1 FROM {quoted(self._database, *self._target)} WHERE NOT {self.has_row()} LIMIT 1"
        return not self._is_gone() and bool(ask(self._database, query))

    def count(self, is_own: str) -> tuple[int, int]:
        """The target's stale rows that meet `is_own`, and all its rows."""
        if self._is_gone():
            return 0, 0
        rows = f"SELECT count(*) FROM {quoted(self._database, *self._target)}"
        [(stale, total)] = ask(self._database, f"SELECT ({rows} WHERE NOT {self.has_row()} AND ({is_own})), ({rows})")
        return stale, total

    def _is_gone(self) -> bool:
        if self._key:
            return False
        layout = read_layout(self._database, self._target)
        if columns_named(layout, self._fields):
            raise Overtaken
        return not layout.columns

    def begin_again(self) -> None:
        self._reached = None

    def _next_end(self) -> Values | None:
        if not self._key:
            return None
        database, target = self._database, quoted(self._database, *self._target)
        names = [f"{target}.{name}" for name in self._names()]
        tests, values = key_range(database, self._names(), self._reached, None)
        tests += [f"{name} IS NOT NULL" for name in names]
        ends = (position_of(column, name) or name for column, name in zip(self._key, names, strict=True))
        shown = ", ".join(f"{it}::text" if database.dialect == "postgresql" else it for it in ends)
        query = f"SELECT {shown} FROM {target} WHERE {' AND '.join(tests)} ORDER BY {', '.join(names)}"
        return next(map(tuple, ask(database, f"{query} LIMIT 1 OFFSET {ROWS_AT_ONCE - 1}", *values)), None)
