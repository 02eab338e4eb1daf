"""Reads from the catalog how a table of the sink really is."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from typing import Any, Final

from msgspec import Struct
from msgspec.structs import replace

from barnabas.connect.connectors.sql.changes import TableName
from barnabas.connect.connectors.sql.database import Database
from barnabas.connect.connectors.sql.values.types import ColumnType, column_type

_POSTGRESQL: Final = """
    SELECT attname, atttypid, atttypmod, attnotnull, attgenerated <> '', attidentity = 'a', NOT collisdeterministic
    FROM pg_attribute LEFT JOIN pg_collation c ON c.oid = attcollation
    WHERE attrelid = to_regclass(%s) AND attnum > 0 AND NOT attisdropped
"""
_TYPE: Final = """
    SELECT format_type(oid, %s), typbasetype, typtypmod, CASE WHEN typcategory = 'A' THEN typelem END
    FROM pg_type WHERE oid = %s::oid
"""
_DEFERRABLE: Final = """
    SELECT ARRAY(SELECT attname::text FROM pg_attribute WHERE attrelid = indrelid AND attnum = ANY(indkey))
    FROM pg_index WHERE indrelid = to_regclass(%s) AND NOT indimmediate
"""
_UNIQUE: Final = """
    SELECT relname, attname FROM pg_index JOIN pg_class c ON c.oid = indexrelid
    JOIN pg_attribute ON attrelid = indrelid AND attnum = ANY(indkey)
    WHERE indrelid = to_regclass(%s) AND indisunique AND indpred IS NULL ORDER BY array_position(indkey, attnum)
"""
_UNIQUE_IN_SQLITE: Final = """
    SELECT '', name FROM pragma_table_info(?) WHERE pk
    UNION ALL SELECT i.name, c.name FROM pragma_index_list(?) i, pragma_index_info(i.name) c WHERE i."unique"
"""
_IN_MARIADB: Final = "WHERE table_schema = COALESCE(%s, DATABASE()) AND table_name = %s"
_MARIADB: Final = "SELECT column_name, column_type, is_nullable, extra, collation_name FROM information_schema.columns "
_INDEXES: Final = "SELECT index_name, column_name, sub_part FROM information_schema.statistics "
_ENGINE: Final = "SELECT transactions FROM information_schema.tables JOIN information_schema.engines USING (engine) "
_SQLITE: Final = 'SELECT name, type, "notnull", hidden FROM pragma_table_xinfo(?)'
_COLLATED: Final = "SELECT c.name FROM pragma_index_list(?) i, pragma_index_xinfo(i.name) c WHERE c.coll <> 'BINARY'"


class Column(Struct, frozen=True):
    name: str
    type: ColumnType
    is_required: bool = False
    is_generated: bool = False
    is_identity: bool = False
    """GENERATED ALWAYS AS IDENTITY, which an update cannot set."""
    is_loose: bool = False
    """Whether it takes different texts, such as "a" and "A", for the same."""


class Layout(Struct, frozen=True):
    columns: dict[str, Column]
    """By their names, in small letters unless the database tells cases apart. Empty if there is no such table."""
    unique: frozenset[frozenset[str]] | None = None
    """The columns of each unique index in MariaDB."""
    deferrable: frozenset[frozenset[str]] = frozenset()
    rolls_back: bool = True
    """MyISAM and Aria keep the first rows of a statement that fails."""

    def has_upsert(self, key: frozenset[str]) -> bool:
        """MariaDB's upsert cannot name a key. It overwrites whichever row has the same value in any unique index."""
        return key not in self.deferrable and self.unique in (None, {key})


def quoted(database: Database, *names: str | None) -> str:
    """For a statement that the driver fills with parameters."""
    quote = "`" if database.dialect == "mariadb" else '"'
    text = ".".join(quote + name.replace(quote, quote * 2) + quote for name in names if name is not None)
    return text if database.dialect == "sqlite" else text.replace("%", "%%")


def as_text(database: Database, expression: str) -> str:
    return f"CAST({expression} AS {'CHAR' if database.dialect == 'mariadb' else 'text'})"


def ask(database: Database, query: str, *parameters: object) -> list[Any]:
    return list(database.connection.exec_driver_sql(query, parameters))


def position_of(column: Column, name: str) -> str | None:
    """The number of a value of MariaDB's ENUM or SET, for `key_range`. ORDER BY goes by that, and not by the text."""
    return f"CAST({name} AS UNSIGNED)" if column.type.family in ("enum", "set") else None


def key_range(
    database: Database, names: Sequence[str], after: Sequence[object] | None, end: Sequence[object] | None
) -> tuple[list[str], list[object]]:
    """The conditions for the keys above `after` and up to `end`, and their parameters."""
    tests, values = [], list[object]()
    mark = "?" if database.dialect == "sqlite" else "%s"
    for key, sign in (after, ">"), (end, "<="):
        if key is None:
            continue
        if database.dialect == "mariadb":  # it uses no index to compare rows
            test = f"{names[-1]} {sign} %s"
            for name in reversed(names[:-1]):
                test = f"({name} {sign[0]} %s OR {name} = %s AND {test})"
            values += [value for value in key for _ in range(2)][:-1]
        else:
            test = f"({', '.join(names)}) {sign} ({', '.join([mark] * len(names))})"
            values += key
        tests.append(test)
    return tests, values


def hides_rows(database: Database, table: TableName) -> bool:
    query = "SELECT row_security_active(to_regclass(%s))"
    return database.dialect == "postgresql" and bool(ask(database, query, quoted(database, *table) % ())[0][0])


def identity_of(database: Database, table: TableName) -> str:
    """It changes when the table is created anew, and may when it is rewritten. Empty if there is no such table."""
    if database.dialect == "postgresql":
        found = ask(database, "SELECT oid FROM pg_class WHERE oid = to_regclass(%s)", quoted(database, *table) % ())
    elif database.dialect == "mariadb":
        found = ask(database, f"SELECT create_time FROM information_schema.tables {_IN_MARIADB}", *table)
    else:
        found = ask(database, "SELECT rootpage FROM sqlite_master WHERE name = ? COLLATE NOCASE", table.name)
    return str(found[0][0]) if found else ""


def read_layout(database: Database, table: TableName) -> Layout:
    """In the open transaction."""
    return {"postgresql": _postgresql, "mariadb": _mariadb, "sqlite": _sqlite}[database.dialect](database, table)


def _postgresql(database: Database, table: TableName) -> Layout:
    name, columns, types = quoted(database, *table) % (), {}, {}
    for column, oid, modifier, is_required, is_generated, is_identity, is_loose in ask(database, _POSTGRESQL, name):
        if (oid, modifier) not in types:
            types[oid, modifier] = _postgresql_type(database, oid, modifier)
        kind = types[oid, modifier]
        ignores_case = is_loose or kind.declared.endswith("citext")
        columns[column] = Column(column, kind, is_required, is_generated, is_identity, ignores_case)
    return Layout(columns, deferrable=frozenset(frozenset(each) for (each,) in ask(database, _DEFERRABLE, name)))


def _postgresql_type(database: Database, oid: int, modifier: int) -> ColumnType:
    [(declared, base, base_modifier, item)] = ask(database, _TYPE, modifier, oid)
    if base:
        return replace(_postgresql_type(database, base, base_modifier), is_domain=True)
    if item and declared.endswith("[]"):
        return ColumnType(declared, "array", item=_postgresql_type(database, item, modifier))
    if declared == "money":
        return ColumnType(declared, "money", scale=ask(database, "SELECT scale(0::money::numeric)")[0][0])
    return column_type(declared, "postgresql")


def _mariadb(database: Database, table: TableName) -> Layout:
    columns = {
        name.lower(): Column(
            name,
            column_type(declared, "mariadb"),
            is_required=is_nullable == "NO",
            is_generated=bool(re.search("(VIRTUAL|STORED) GENERATED", extra)),
            is_loose=collation is not None and not collation.endswith(("nopad_bin", "0900_bin")),
        )
        for name, declared, is_nullable, extra, collation in ask(database, _MARIADB + _IN_MARIADB, *table)
    }
    rolls_back = all(each != "NO" for (each,) in ask(database, _ENGINE + _IN_MARIADB, *table))
    return Layout(columns, unique_in_mariadb(database, table), rolls_back=rolls_back)


def unique_in_mariadb(database: Database, table: TableName) -> frozenset[frozenset[str]]:
    return frozenset(map(frozenset, unique_keys(database, table).values()))


def unique_keys(database: Database, table: TableName) -> dict[str, list[str]]:
    """The columns of each unique index, by its name."""
    if database.dialect == "postgresql":
        parts = ask(database, _UNIQUE, quoted(database, *table) % ())
    elif database.dialect == "sqlite":
        parts = ask(database, _UNIQUE_IN_SQLITE, table.name, table.name)
    else:
        found = ask(database, f"{_INDEXES}{_IN_MARIADB} AND non_unique = 0 ORDER BY seq_in_index", *table)
        parts = [(index, name if prefix is None else f"{name}({prefix})") for index, name, prefix in found]
    indexes: dict[str, list[str]] = {}
    for index, name in parts:
        indexes.setdefault(index, []).append(name)
    return indexes


def columns_named(layout: Layout, fields: Iterable[str]) -> list[Column]:
    """Empty unless the table has them all."""
    found = [layout.columns.get(name) or layout.columns.get(name.lower()) for name in fields]
    return [it for it in found if it] if all(found) else []


def full_type(database: Database, table: TableName, column: Column) -> str:
    """With its collation in MariaDB."""
    found = ask(database, _MARIADB + _IN_MARIADB, *table) if database.dialect == "mariadb" else []
    collation = next((f" COLLATE {it[-1]}" for it in found if it[0] == column.name and it[-1]), "")
    return column.type.declared.replace("%", "%%") + collation


def _sqlite(database: Database, table: TableName) -> Layout:
    loose = {name for (name,) in ask(database, _COLLATED, table.name)}
    return Layout(
        {
            name.lower(): Column(name, column_type(declared, "sqlite"), required, hidden > 1, is_loose=name in loose)
            for name, declared, required, hidden in ask(database, _SQLITE, table.name)
        }
    )
