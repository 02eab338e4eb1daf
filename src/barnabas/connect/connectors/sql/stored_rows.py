"""Reads the SQL sink's target tables for a comparison.

Only the database knows what it makes of a value. So the source's rows pass through a temporary table with the target
table's types, and one query reads both.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager
from typing import Any, Final

from sqlalchemy import exc

from barnabas.connect.api.comparison import UNFIT, Cells, Incomparable
from barnabas.connect.changes.decoder import Pattern, runs_alike
from barnabas.connect.connectors.sql.changes import Change, Changes
from barnabas.connect.connectors.sql.database import Database, blames_row, reason
from barnabas.connect.connectors.sql.layout import (
    Column,
    ask,
    hides_rows,
    key_range,
    position_of,
    quoted,
    read_layout,
    unique_keys,
)
from barnabas.connect.connectors.sql.sink_settings import SinkSettings
from barnabas.connect.connectors.sql.statements import Shape, Statements, Values, Warnings
from barnabas.connect.connectors.sql.tables import Tables
from barnabas.connect.connectors.sql.values.writers import Writer
from barnabas.connect.data import SinkRecord

PAGE_ROWS = 1000


class _Refused(Incomparable):
    """The database's own words may quote the value."""


class SqlTargetTables:
    def __init__(self, settings: SinkSettings, _: object) -> None:
        if settings.insert_mode == "insert":
            raise Incomparable("with insert.mode=insert, the sink keeps a history and no copy")
        self._settings: Final = settings
        self._changes: Final = Changes(settings, lambda *_: None)
        # A writer of SQLite's would create the file, and lock it.
        self._database: Final = Database(settings, writes=settings.address.dialect != "sqlite")

    def targets(self, record: SinkRecord) -> Sequence[str]:
        return [str(self._changes.table(record.topic))]

    def target_table(self, target: str, sample: SinkRecord) -> SqlTargetTable | None:
        if (change := self._changes.of(sample)) is None:
            raise Incomparable("the sink skips its rows")
        copy = SqlTargetTable(self._database, self._settings, self._changes, change)
        return copy if copy.columns else None

    def stop(self) -> None:
        self._database.close()


class SqlTargetTable(Tables):
    def __init__(self, database: Database, settings: SinkSettings, changes: Changes, sample: Change) -> None:
        super().__init__(database, settings, lambda *_: None)
        self._changes: Final = changes
        self._name: Final = sample.table
        with self._transaction():
            self._layout: Final = read_layout(database, sample.table)
            if hides_rows(database, sample.table):
                raise Incomparable("row-level security hides rows from the sink's user")
        self._all: Final = list(self._layout.columns.values())
        self._writers: Final[dict[str, Writer]] = {}
        self.key: Sequence[str] = [self._column_of(name) for name in sample.key]
        self.columns: Sequence[str] = [each.name for each in self._all]
        if self._all and not set(self.key).issubset(self.columns):
            raise Incomparable(f"the copy lacks a column of the key ({', '.join(self.key)})")

    def _column_of(self, field: str) -> str:
        column = self._layout.columns.get(self._known_as(field))
        return column.name if column else field

    def has_other_columns(self) -> bool:
        with self._transaction():
            return read_layout(self._database, self._name).columns != self._layout.columns

    def stored(self) -> Iterator[list[Cells]]:
        """Each page has a transaction of its own, because a comparison reads slowly."""
        database, table = self._database, quoted(self._database, *self._name)
        with self._transaction():
            indexes = unique_keys(database, self._name).values()
        order = next((it for it in indexes if set(it) == set(self.key)), self.key)
        key, places = [f"{table}.{quoted(database, it)}" for it in order], list(map(self.columns.index, order))
        numbers = {at: it for at, name in zip(places, key, strict=True) if (it := position_of(self._all[at], name))}
        query, last = self._select(self._all, table, *numbers.values()), None
        places = [len(self._all) + list(numbers).index(at) if at in numbers else at for at in places]
        has_key = " AND ".join(f"{it} IS NOT NULL" for it in key)
        with self._transaction():
            rows = ask(database, f"{query} WHERE NOT ({has_key}) LIMIT {PAGE_ROWS + 1}")
        if len(rows) > PAGE_ROWS:
            raise Incomparable("the copy has many rows without a key")
        while last is None or rows:
            if rows:
                yield _cells(self._all, (row[: len(self._all)] for row in rows))
            tests, values = key_range(database, key, last, None)
            page = f"{query} WHERE {' AND '.join([has_key, *tests])} ORDER BY {', '.join(key)} LIMIT {PAGE_ROWS}"
            with self._transaction():
                rows = ask(database, page, *values)
            last = [rows[-1][at] for at in places] if rows else []

    def written(self, records: Sequence[SinkRecord]) -> list[Cells]:
        alike: dict[tuple[tuple[str, ...], tuple[tuple[str, object], ...]], list[Values]] = {}
        for run, rows in runs_alike(records, self._pattern):
            if rows and (columns := self._fit_columns(run[0], rows)):
                alike.setdefault((tuple(columns), ()), []).extend(zip(*columns.values(), strict=True))
                continue
            for change in filter(None, map(self._changes.of, run)):
                if change.action == "truncate":
                    raise Incomparable("the source's table was truncated meanwhile; try again")
                fitting, others = self._fit(change)
                alike.setdefault((tuple(fitting), tuple(others.items())), []).append(tuple(fitting.values()))
        return [row | dict(others) for (names, others), rows in alike.items() for row in self._as_stored(names, rows)]

    def _pattern(self, record: SinkRecord) -> Pattern | None:
        change = self._changes.of(record)
        return change and self._changes.pattern(record, change)

    def _fit_columns(self, first: SinkRecord, rows: Sequence[dict[str, Any]]) -> dict[str, list[Any]] | None:
        """What `_fit` gives for the rows of records like the first. None if the table cannot take all their values."""
        change = self._changes.of(first)
        assert change is not None
        (fitting, others), columns = self._fit(change), dict[str, list[Any]]()
        for name in () if others else fitting:
            write, field, values = self._writers[name], change.fields[name], [row.get(name) for row in rows]
            try:
                columns[name] = write.quickly(field, values) or [write(field._replace(value=it)) for it in values]
            except ValueError:
                return None
            if self._layout.columns[self._known_as(name)].is_required and None in columns[name]:
                return None
        return columns or None

    def _fit(self, change: Change) -> tuple[dict[str, Any], Cells]:
        """What the driver would get for each field, and the cells of the fields that the target table cannot take."""
        fitting, others = dict[str, Any](), dict[str, object]()
        for name, field in change.fields.items():
            if field.source and field.source.form is None and (field.source.role or not self._has_column(name)):
                continue  # the sink does not keep such a column up to date
            try:
                column = self._layout.columns[self._known_as(name)]
                if name not in self._writers:
                    self._writers[name] = self._writer(change, name, column.type)
                if (value := self._writers[name](field)) is None and column.is_required:
                    raise ValueError
                if self._would_lose(field, name, column, self._writers[name], value):
                    raise ValueError
                fitting[name] = value
            except (KeyError, ValueError):
                is_null = field.value is None and field.text is None and not self._has_column(name)
                unfit = str(field.text or field.value) if name in change.key else UNFIT
                others[self._column_of(name)] = None if is_null else unfit
        return fitting, others

    def _has_column(self, field: str) -> bool:
        return self._known_as(field) in self._layout.columns

    def _as_stored(self, fields: Sequence[str], rows: Sequence[Values]) -> list[Cells]:
        """If the database refuses a value, halve the rows, and then the fields, until that value is alone."""
        try:
            return self._read_back(fields, rows)
        except _Refused:
            if half := len(rows) // 2:
                return self._as_stored(fields, rows[:half]) + self._as_stored(fields, rows[half:])
        [row], half = rows, len(fields) // 2
        if half:
            return [self._as_stored(fields[:half], [row[:half]])[0] | self._as_stored(fields[half:], [row[half:]])[0]]
        name = self._column_of(fields[0])
        return [{name: str(row[0]) if name in self.key else UNFIT}]

    def _read_back(self, fields: Sequence[str], rows: Sequence[Values]) -> list[Cells]:
        if not fields:
            return [{} for _ in rows]
        database, columns = self._database, tuple(self._layout.columns[self._known_as(name)] for name in fields)
        schema = {"postgresql": "pg_temp", "sqlite": "temp"}.get(database.dialect, self._name.schema)
        scratch = self._name._replace(schema=schema, name="barnabas_verify")
        name, names = quoted(database, *scratch), ", ".join(quoted(database, each.name) for each in columns)
        with self._transaction():
            run = database.connection.exec_driver_sql
            run(f"DROP {'TEMPORARY ' * (database.dialect == 'mariadb')}TABLE IF EXISTS {name}", ())
            run(f"CREATE TEMPORARY TABLE {name} AS SELECT {names} FROM {quoted(database, *self._name)} LIMIT 0", ())
            Statements(database, Shape(scratch, "insert", columns, 0, False), Warnings()).write(rows)
            found = ask(database, self._select(columns, name))
        return _cells(columns, found)

    def _select(self, columns: Sequence[Column], table: str, *more: str) -> str:
        def whole(column: Column) -> str:
            name = quoted(self._database, column.name)
            if self._database.dialect == "postgresql":
                return f"{name}::text"
            return f"{name} * 1e0" if column.type.family == "float32" else name  # MariaDB would print six digits

        return f"SELECT {', '.join([*map(whole, columns), *more])} FROM {table}"

    @contextmanager
    def _transaction(self) -> Iterator[None]:
        try:
            with self._database.connection.begin():
                yield
        except (exc.StatementError, OverflowError, UnicodeError) as error:
            if blames_row(error):
                raise _Refused("the copy's database refuses a value") from None
            self._database.close()
            raise Incomparable(f"the copy's database refuses: {reason(error)}") from None


def _cells(columns: Sequence[Column], rows: Iterable[Sequence[Any]]) -> list[Cells]:
    """PostgreSQL's numeric without a scale keeps the zeros after the point with which each value came."""
    names, found = [each.name for each in columns], list[Cells]()
    free = [each.name for each in columns if each.type.family == "decimal" and each.type.scale is None]
    for row in rows:
        cells = dict(zip(names, row, strict=True))
        for name in free:
            if "." in str(cells[name]):
                cells[name] = cells[name].rstrip("0").rstrip(".")
        found.append(cells)
    return found
