"""Writes rows whose values are ready for their columns."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from datetime import datetime, timedelta
from itertools import chain
from typing import Any, Final, NamedTuple

from sqlalchemy import exc

from barnabas.connect.connectors.sql.changes import Action, TableName
from barnabas.connect.connectors.sql.database import Database, reason
from barnabas.connect.connectors.sql.layout import Column, as_text, ask, quoted
from barnabas.connect.connectors.sql.values.older import is_finer, were_cut, were_rounded
from barnabas.connect.data import DataError
from barnabas.runtime.logging import FieldWarning, get_logger

Values = tuple[Any, ...]

_KEYS_AT_ONCE: Final = 100
_ROWS_AT_ONCE: Final = 25
_MAX_PARAMETERS: Final = 65_535
_NEIGHBOURS: Final = 20
_ZONE: Final = "SELECT @@time_zone, TIMESTAMPDIFF(MINUTE, UTC_TIMESTAMP(), NOW())"
_OTHER_KEY: Final = re.compile("ON CONFLICT (specification|clause does not match)|for key 'PRIMARY'")
_FURTHEST_EAST: Final = 13 * 60

_log: Final = get_logger(__name__)


class Shape(NamedTuple):
    """Rows of one shape share a statement."""

    table: TableName
    action: Action
    columns: tuple[Column, ...]
    keys: int
    """So many of the first columns are the key."""
    has_upsert: bool
    rolls_back: bool = True
    is_deleted_later: bool = False


class Warnings:
    """Those that a task gives once for each column."""

    def __init__(self) -> None:
        self.of_twin: Final = FieldWarning(
            _log,
            "a row has a coarser form of a new key. Unless the source has both, the table now has that row twice: "
            "fill it anew from a new topic",
        )
        self.of_no_row: Final = FieldWarning(
            _log, "an update finds no row with its key, and writes nothing; insert.mode=upsert would add it"
        )


class Statements:
    def __init__(self, database: Database, shape: Shape, warn: Warnings) -> None:
        self._warn: Final = warn
        self._database: Final = database
        self._shape: Final = shape
        self._table: Final = quoted(database, *shape.table)
        self._names: Final = [quoted(database, column.name) for column in shape.columns]
        self._marks: Final = [self._mark(column) for column in shape.columns]
        self._all: Final = range(len(shape.columns))
        self._key: Final = self._all[: shape.keys]
        self._fixed: Final = [at for at in self._all[shape.keys :] if shape.columns[at].is_identity]
        self._others: Final = [at for at in self._all[shape.keys :] if at not in self._fixed]
        self._sent: Sequence[int] = ()
        self.incomplete: list[int] = []
        """The positions of the last write's patches that found no row."""

    def write(self, rows: Sequence[Values]) -> None:
        """In the open transaction. Raises DataError, and the driver's errors."""
        self.incomplete = []
        with self._in_fixed_zone(rows) as shifted:
            self._write(shifted)

    def add_new(self, rows: Sequence[Values]) -> int:
        """Insert the rows that the table lacks, and return their number."""
        statement = f"{self._insert()} ON CONFLICT DO NOTHING"
        if self._database.dialect == "mariadb":
            statement = self._insert().replace("INSERT", "INSERT IGNORE", 1)
        with self._in_fixed_zone(rows) as shifted:
            return self._run(statement, self._all, shifted)

    def has_keys(self, keys: Sequence[Values]) -> list[bool]:
        found = list[bool]()
        for first in range(0, len(keys), _KEYS_AT_ONCE):
            with self._in_fixed_zone(keys[first : first + _KEYS_AT_ONCE]) as some:
                has_any = self._count(some)
                found += [bool(has_any and self._count([each])) for each in some]
        return found

    def check_twins(self, pairs: Sequence[tuple[Values, Values]]) -> None:
        """Each pair is a row and another form of its key. Raises DataError if the table has only that form."""
        for first in range(0, len(pairs), _KEYS_AT_ONCE):
            with self._in_fixed_zone([each for pair in pairs[first : first + _KEYS_AT_ONCE] for each in pair]) as some:
                if self._count(some[1::2]):
                    for row, twin in zip(some[::2], some[1::2], strict=True):
                        if self._count([twin]) and not self._count([row]):
                            self._check_twin(row, twin)

    def _check_twin(self, row: Values, twin: Values) -> None:
        at = next(at for at in self._key if row[at] != twin[at])
        column, name = self._shape.columns[at], self._names[at]
        if column.type.family in ("float32", "float64", "real"):
            before, after = self._neighbours(f"{name} * 1e0", twin, at)
            is_older = were_rounded(before + after)
        elif is_finer(row[at]) and not is_finer(twin[at]):
            is_older = were_cut(*self._neighbours(as_text(self._database, name), twin, at))
        else:
            is_older = True
        if not is_older:
            self._warn.of_twin(column.name, table=str(self._shape.table))
            return
        raise DataError(
            f"a row has this key with a coarser or differently spelled {column.name}, and would stay "
            "beside the new one: fill the table anew from a new topic, or name the field in round.fields to keep "
            "coarse times. If the source has both rows, set pk.check.forms=false"
        )

    def _neighbours(self, shown: str, key: Values, at: int) -> Iterator[list[Any]]:
        """From the key downwards, and then upwards."""
        condition, indexes = self._same([each for each in self._key if each != at])
        for side, order in ("<=", "DESC"), (">=", "ASC"):
            query = (
                f"SELECT {shown} AS barnabas_shown FROM {self._table} WHERE {condition} AND {self._names[at]} {side} "
                f"{self._marks[at]} ORDER BY {self._names[at]} {order} LIMIT {_NEIGHBOURS}"
            )
            yield [each for (each,) in ask(self._database, query, *(key[it] for it in (*indexes, at)))]

    def cure_for_key(self, error: Exception) -> str:
        """Empty unless the error shows that the table has another key than the records."""
        if self._shape.action in ("upsert", "patch") and _OTHER_KEY.search(reason(error)):
            return f". Give {self._shape.table} the records' primary key ({self._key_names})"
        return ""

    @property
    def _key_names(self) -> str:
        return ", ".join(self._shape.columns[at].name for at in self._key)

    def blamed(self, error: Exception) -> str | None:
        """PostgreSQL names only the number of a parameter that it cannot read."""
        details = getattr(error.orig, "diag", None) if isinstance(error, exc.DBAPIError) else None
        found = re.search(r"portal parameter \$(\d+)", details.context or "") if details else None
        return self._shape.columns[self._sent[(int(found[1]) - 1) % len(self._sent)]].name if found else None

    def _write(self, rows: Sequence[Values]) -> None:
        action, has_upsert = self._shape.action, self._shape.has_upsert and not self._fixed
        if action in ("delete", "truncate"):
            condition, indexes = self._same(self._key)
            self._run(f"DELETE FROM {self._table} WHERE {condition}", indexes, rows)
        elif action == "insert":
            self._insert_all(rows)
        elif action == "update":
            if self._run(*self._update(), rows) < len(rows) and not self._shape.is_deleted_later:
                self._warn.of_no_row(self._key_names, table=str(self._shape.table))
        elif action == "upsert" and has_upsert:
            self._upsert(rows)
        else:
            update, indexes = self._update()
            for at, row in enumerate(rows):  # an insert that lacks a NOT NULL column fails before it meets its row
                if self._run(update, indexes, [row]):
                    continue
                if action == "patch":
                    self.incomplete.append(at)
                    _log.warning("a new row lacks the large values that its update did not touch", table=self._table)
                if has_upsert:
                    self._upsert([row])
                else:
                    self._run(self._insert(), self._all, [row])

    def _run(self, statement: str, indexes: Sequence[int], rows: Sequence[Values]) -> int:
        self._sent = indexes
        parameters = list(rows) if indexes is self._all else [tuple(row[at] for at in indexes) for row in rows]
        # PyMySQL garbles a name with a percent sign when it joins rows.
        batches = [[each] for each in parameters] if "%%" in statement else [parameters]
        return sum(self._database.connection.exec_driver_sql(statement, each).rowcount for each in batches)

    def _insert_all(self, rows: Sequence[Values], clause: str = "") -> None:
        """psycopg spends far more on a statement than on a row. PyMySQL joins rows itself.

        One statement cannot upsert a key twice. If two keys are equal only to the server, it refuses them, and the
        caller's halves then come here.
        """
        size, joined = min(_ROWS_AT_ONCE, _MAX_PARAMETERS // len(self._all)), 0
        is_distinct = not clause or len({row[: self._shape.keys] for row in rows}) == len(rows)
        if self._database.dialect == "postgresql" and is_distinct and (joined := len(rows) - len(rows) % size):
            statement = self._insert() + f", ({', '.join(self._marks)})" * (size - 1) + clause
            self._run(statement, self._all, [tuple(chain(*rows[at : at + size])) for at in range(0, joined, size)])
        if joined < len(rows):
            self._run(self._insert() + clause, self._all, rows[joined:])

    def _insert(self) -> str:
        overriding = " OVERRIDING SYSTEM VALUE" if any(column.is_identity for column in self._shape.columns) else ""
        return f"INSERT INTO {self._table} ({', '.join(self._names)}){overriding} VALUES ({', '.join(self._marks)})"

    def _update(self) -> tuple[str, list[int]]:
        condition, indexes = self._same([*self._key, *self._fixed])
        if not self._others and self._database.dialect == "postgresql":
            return f"SELECT FROM {self._table} WHERE {condition}", indexes
        others = self._others or self._key  # a row that is all key still needs something to set
        new = ", ".join(f"{self._names[at]} = {self._marks[at]}" for at in others)
        return f"UPDATE {self._table} SET {new} WHERE {condition}", [*others, *indexes]

    def _upsert(self, rows: Sequence[Values]) -> None:
        key, others = self._names[: self._shape.keys], [self._names[at] for at in self._others]
        if self._database.dialect == "mariadb":
            new = ", ".join(f"{name} = VALUES({name})" for name in others) or f"{key[0]} = {key[0]}"
            clause = f"ON DUPLICATE KEY UPDATE {new}"
        else:
            new = ", ".join(f"{name} = excluded.{name}" for name in others)
            clause = f"ON CONFLICT ({', '.join(key)}) DO {f'UPDATE SET {new}' if new else 'NOTHING'}"
        self._insert_all(rows, f" {clause}")
        if loose := [column.name for column in self._shape.columns[: len(key)] if column.is_loose]:
            self._check_keys(list({row[: len(key)] for row in rows}), loose)

    def _check_keys(self, keys: Sequence[Values], loose: list[str]) -> None:
        """An upsert never sets a key. So a key that is not in the table afterwards has hit the row of another."""
        newest = " FOR UPDATE" if self._database.dialect == "mariadb" else ""
        for first in range(0, len(keys), _KEYS_AT_ONCE):
            some = keys[first : first + _KEYS_AT_ONCE]
            if self._count(some, newest) < len(some):
                raise DataError(
                    f"the column {' or '.join(loose)} takes this key for another row's: "
                    f"give it the collation {self._exact_collation}"
                )

    def _count(self, keys: Sequence[Values], lock: str = "") -> int:
        condition, indexes = self._same(self._key)
        self._sent = indexes * len(keys)
        query = f"SELECT 1 FROM {self._table} WHERE {' OR '.join([condition] * len(keys))}{lock}"
        return len(ask(self._database, query, *(key[at] for key in keys for at in indexes)))

    def _same(self, indexes: Sequence[int]) -> tuple[str, list[int]]:
        """A condition, and the positions of its parameters. Loose columns are compared twice, once for their index."""
        loose = [at for at in indexes if self._shape.columns[at].is_loose]
        text = {"postgresql": "{}::text", "mariadb": "CONVERT({} USING utf8mb4)", "sqlite": "{}"}[
            self._database.dialect
        ]
        tests = [f"{self._names[at]} = {self._marks[at]}" for at in indexes]
        tests += [f"{text.format(self._names[at])} COLLATE {self._exact_collation} = {self._marks[at]}" for at in loose]
        return " AND ".join(tests) or "1 = 1", [*indexes, *loose]

    @property
    def _exact_collation(self) -> str:
        return {"postgresql": '"C"', "sqlite": "BINARY"}.get(self._database.dialect) or self._database.exact_collation

    def _mark(self, column: Column) -> str:
        if self._database.dialect == "sqlite":
            return "?"
        # The text of money depends on the server's locale.
        return {"money": "%s::numeric::money", "money[]": "%s::numeric[]::money[]"}.get(column.type.declared, "%s")

    @contextmanager
    def _in_fixed_zone(self, rows: Sequence[Values]) -> Iterator[Sequence[Values]]:
        """MariaDB reads a TIMESTAMP in the session's zone. Its present offset repeats no hour, and keeps NOW()."""
        if self._database.dialect != "mariadb" or all(each.type.family != "instant" for each in self._shape.columns):
            yield rows
            return
        connection = self._database.connection
        [(zone, minutes)] = ask(self._database, _ZONE)
        minutes = min(minutes, _FURTHEST_EAST)
        fixed = "{}{:02}:{:02}".format("-" if minutes < 0 else "+", *divmod(abs(minutes), 60))
        connection.exec_driver_sql("SET time_zone = %s", (fixed,))
        try:
            yield [tuple(_shifted(value, minutes) for value in row) for row in rows]
        finally:
            if not connection.invalidated:
                connection.exec_driver_sql("SET time_zone = %s", (zone,))


def _shifted(value: Any, minutes: int) -> Any:
    is_instant = isinstance(value, datetime) and value.tzinfo is not None
    return value.replace(tzinfo=None) + timedelta(minutes=minutes) if is_instant else value
