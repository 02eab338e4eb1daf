"""Creates and widens the sink's tables, and writes the statements for them."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, Final

import sqlalchemy as sql
from sqlalchemy import exc
from sqlalchemy.dialects import mysql, postgresql, sqlite
from sqlalchemy.schema import CreateColumn, CreateTable

from barnabas.connect.connectors.sql.changes import Action, Change, Field, TableName
from barnabas.connect.connectors.sql.columns import column_type, is_rounded, scale_of
from barnabas.connect.connectors.sql.database import Database, passes
from barnabas.connect.connectors.sql.sink_settings import SinkSettings
from barnabas.connect.data import DataError

_LONGEST_NAME: Final = 63
"""In bytes. PostgreSQL would cut a longer name, so two fields could meet in one column."""
_MOST_COLUMNS: Final = 1000


class Tables:
    """Remembers the columns of each table that the task has written to."""

    def __init__(self, database: Database, settings: SinkSettings) -> None:
        self._database = database
        self._settings = settings
        self._columns: dict[TableName, set[str]] = {}
        self._scales: dict[TableName, dict[str, int]] = {}
        self._unique: dict[TableName, set[frozenset[str]]] = {}
        """The columns of each unique index. They are only read in MariaDB."""
        self._ignores_case = database.dialect != "postgresql" or settings.quote_sql_identifiers == "never"

    def forget(self) -> None:
        self._columns.clear()

    def fitted(self, change: Change) -> Change | None:
        """Make the table fit the change, in a transaction of its own: MariaDB commits at each change of a table.

        A null without a schema says nothing of its type, so it gets no column yet. Returns None if there is no table to
        delete from. Raises DataError.
        """
        fitted = self._with_columns(change)
        if fitted is not None and self._rounded(fitted):
            self._read(fitted.table)  # somebody may have altered the column
            if name := self._rounded(fitted):
                raise DataError(f"the column {name} of {change.table} would round the value: give it a wider type")
        return fitted

    def _rounded(self, change: Change) -> str | None:
        scales = self._scales.get(change.table, {})
        for name, field in change.fields.items():
            if (scale := scales.get(self._known_as(name))) is not None and is_rounded(field.value, scale):
                return name
        return None

    def _with_columns(self, change: Change) -> Change | None:
        columns = self._columns.get(change.table, ())
        if self._ignores_case and len({name.lower() for name in change.fields}) < len(change.fields):
            raise DataError("two fields differ only in case, so they would share a column")
        if columns and all(self._known_as(name) in columns for name in change.fields):
            return change
        typed = {name: field for name, field in change.fields.items() if field != Field(None, None)}
        if not columns or any(self._known_as(name) not in columns for name in typed):
            columns = self._make_room(change._replace(fields=typed))
        if not columns:
            return None
        if unusable := [name for name in typed if self._known_as(name) not in columns]:
            raise DataError(f"the database has not made a column named {unusable[0]!r}")
        return change._replace(fields={n: field for n, field in change.fields.items() if self._known_as(n) in columns})

    def _make_room(self, change: Change) -> set[str]:
        for name in (*filter(None, change.table), *change.fields):
            if not 0 < len(name.encode(errors="replace")) <= _LONGEST_NAME or not name.isprintable() or name[-1] == " ":
                raise DataError(f"{name[:100]!r} cannot be the name of a table or a column")
        connection = self._database.connection
        before = self._read(change.table)
        try:
            with connection.begin():
                for statement in self._alterations(change, before):
                    connection.exec_driver_sql(statement, ())
        except exc.DBAPIError as error:
            if passes(error) or self._read(change.table) == before:
                raise
            return self._make_room(change)  # another task was quicker
        return self._read(change.table)

    def _alterations(self, change: Change, columns: set[str]) -> list[str]:
        dialect = self._database.connection.dialect
        lacking = [name for name in change.fields if self._known_as(name) not in columns]
        table = self._table(change.table, *(self._column(change, name, is_new=not columns) for name in lacking))
        if len(columns) + len(lacking) > _MOST_COLUMNS and lacking:
            raise DataError(f"the table {change.table} would have more than {_MOST_COLUMNS} columns")
        if not columns:
            if not self._settings.auto_create:
                raise DataError(f"the table {change.table} does not exist: create it, or set auto.create=true")
            if change.action in ("delete", "truncate"):
                return []
            if not lacking:
                raise DataError(f"the record has only nulls and no schema, so it cannot define {change.table}")
            return [str(CreateTable(table).compile(dialect=dialect))]
        if keys := [name for name in lacking if name in change.key]:
            raise DataError(f"the table {change.table} has no column for the primary key's field {keys[0]}")
        if lacking and not self._settings.auto_evolve:
            raise DataError(f"the table {change.table} has no column {lacking[0]}: add it, or set auto.evolve=true")
        quoted = dialect.identifier_preparer.format_table(table)
        return [f"ALTER TABLE {quoted} ADD {CreateColumn(each).compile(dialect=dialect)}" for each in table.columns]

    def _column(self, change: Change, name: str, *, is_new: bool) -> sql.Column[Any]:
        """Only keys are NOT NULL: a source may later drop any other column."""
        is_key = is_new and name in change.key
        collation = self._database.exact_collation if is_key else None
        kind = column_type(*change.fields[name], self._database.dialect, key_collation=collation)
        return sql.Column(self._settings.folded(name), kind, primary_key=is_key, autoincrement=False, quote=True)

    def _read(self, table: TableName) -> set[str]:
        connection = self._database.connection
        with connection.begin():
            inspector = sql.inspect(connection)
            exists = inspector.has_table(table.name, table.schema)
            described = inspector.get_columns(table.name, table.schema) if exists else []
            if exists and self._database.dialect == "mariadb":
                self._unique[table] = self._unique_indexes(inspector, table)
        names = {self._database.column_name(each["name"]) for each in described}
        columns = names if self._database.dialect == "postgresql" else set(map(str.lower, names))
        self._columns[table] = columns
        if self._database.dialect != "sqlite":  # which stores any number in any column
            self._scales[table] = {
                self._known_as(self._database.column_name(each["name"])): scale
                for each in described
                if (scale := scale_of(each["type"])) is not None
            }
        return columns

    def _unique_indexes(self, inspector: sql.Inspector, table: TableName) -> set[frozenset[str]]:
        indexes = [each["column_names"] for each in inspector.get_unique_constraints(table.name, table.schema)]
        indexes.append(inspector.get_pk_constraint(table.name, table.schema)["constrained_columns"])
        return {frozenset(self._database.column_name(name).lower() for name in each) for each in indexes if each}

    def _has_upsert(self, change: Change) -> bool:
        """MariaDB's upsert cannot name a key. It overwrites whichever row has the same value in any unique index."""
        key = frozenset(map(str.lower, change.key))
        return self._database.dialect != "mariadb" or self._unique[change.table] == {key}

    def _known_as(self, name: str) -> str:
        return name.lower() if self._ignores_case else name

    def _table(self, name: TableName, *columns: sql.Column[Any]) -> sql.Table:
        return sql.Table(name.name, sql.MetaData(), *columns, schema=name.schema, quote=True, quote_schema=True)

    # Rows

    def write(self, changes: Sequence[Change]) -> None:
        """Write changes of one shape, in the open transaction."""
        first, connection, adapted = changes[0], self._database.connection, self._database.adapted
        rows = [{f"v{i}": adapted(each.value) for i, each in enumerate(change.fields.values())} for change in changes]
        has_upsert = self._has_upsert(first)
        if first.action != "patch" and (first.action != "upsert" or has_upsert):
            statement = self._statement(first, first.action)
            for parameters in ([row] for row in rows) if _has_percent(first) else [rows]:
                connection.execute(statement, parameters)
            return
        update, add = self._statement(first, "update"), self._statement(first, "upsert" if has_upsert else "insert")
        for row in rows:  # an insert that lacks a NOT NULL column fails before it meets the row that has it
            if not connection.execute(update, row).rowcount:
                connection.execute(add, row)

    def _statement(self, change: Change, action: Action) -> sql.Executable:
        columns: list[sql.Column[Any]] = [
            sql.Column(self._settings.folded(name), key=f"c{number}", quote=True)
            for number, name in enumerate(change.fields)
        ]
        table = self._table(change.table, *columns)
        values: dict[sql.Column[Any], Any] = {column: sql.bindparam(f"v{i}") for i, column in enumerate(columns)}
        keys = columns[: len(change.key)]
        others = columns[len(change.key) :] or keys  # a row that is all key still needs something to set
        same_key = [column == values[column] for column in keys]
        if action in ("delete", "truncate"):
            return table.delete().where(*same_key)
        if action == "insert":
            return table.insert().values(values)
        if action == "update":
            return table.update().where(*same_key).values({column: values[column] for column in others})
        if self._database.dialect == "mariadb":
            merge = mysql.insert(table).values(values)
            new = {each.key: values[each] if _has_percent(change) else merge.inserted[each.key] for each in others}
            return merge.on_duplicate_key_update(new)
        insert = (postgresql.insert if self._database.dialect == "postgresql" else sqlite.insert)(table).values(values)
        return insert.on_conflict_do_update(
            index_elements=keys, set_={column: insert.excluded[column.key] for column in others}
        )


def _has_percent(change: Change) -> bool:
    """The libraries garble such names in MariaDB's upsert of several rows, so these rows go one by one."""
    return "%" in "".join((str(change.table), *change.fields))
