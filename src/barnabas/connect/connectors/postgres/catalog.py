"""Asks the server's catalog about tables, columns and types."""

from __future__ import annotations

import time
from typing import Any, Final

from msgspec import Struct
from msgspec.structs import replace
from psycopg import errors, sql

from barnabas.connect.changes.literals import array_items
from barnabas.connect.connectors.capture.codec import ColumnType
from barnabas.connect.connectors.capture.definitions import Column, Definition
from barnabas.connect.connectors.postgres.connection import Connection
from barnabas.connect.connectors.postgres.pgoutput import Relation

_TABLES: Final = """
    SELECT c.oid, nspname, relname, relkind = 'p', relispartition
    FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
    WHERE relkind IN ('r', 'p') AND relpersistence = 'p' AND nspname NOT IN ('pg_catalog', 'information_schema')
    ORDER BY c.oid
"""
_PUBLISHED: Final = """
    SELECT c.oid, nspname, relname, relkind = 'p', relispartition,
        (SELECT to_jsonb(p) -> 'attnames' FROM pg_publication_rel r JOIN pg_publication b ON b.oid = prpubid
            WHERE b.pubname = p.pubname AND prrelid = c.oid AND to_jsonb(r) ->> 'prattrs' IS NOT NULL),
        to_jsonb(p) ->> 'rowfilter'
    FROM pg_publication_tables p
        JOIN pg_namespace n ON nspname = schemaname JOIN pg_class c ON relnamespace = n.oid AND relname = tablename
    WHERE pubname = %s ORDER BY c.oid
"""
"""Through JSON, because servers before 15 lack the last two columns."""
_COLUMNS: Final = """
    SELECT attname, atttypid, atttypmod, attnotnull, CASE WHEN attgenerated = '' THEN pg_get_expr(adbin, adrelid) END,
        CASE WHEN atthasmissing THEN 0 ELSE pg_attribute.xmin::text::int8 END,
        attnum, attmissingval::text, attgenerated <> ''
    FROM pg_attribute LEFT JOIN pg_attrdef ON adrelid = attrelid AND adnum = attnum
    WHERE attrelid = %s::oid AND attnum > 0 AND NOT attisdropped ORDER BY attnum
"""
"""Any rewrite changes the row of a column with a missing value, so its xmin tells nothing."""
_UNIQUE_INDEXES: Final = """
    SELECT ARRAY(
        SELECT attname::text FROM unnest(indkey) WITH ORDINALITY AS k(number, place)
            JOIN pg_attribute ON attrelid = indrelid AND attnum = number
        WHERE place <= indnkeyatts ORDER BY place
    ), indisreplident OR indisprimary AND relreplident <> 'i',
        (SELECT bool_and(pg_opclass_is_visible(class)) FROM unnest(indclass) AS class) AND NOT EXISTS (
            SELECT FROM pg_attribute JOIN pg_type t ON t.oid = atttypid
            WHERE attrelid = indrelid AND attnum = ANY(indkey) AND typtype = 'd' AND typcategory = 'E'
        )
    FROM pg_index JOIN pg_class ON oid = indrelid
    WHERE indrelid = %s::oid AND indisunique AND indisvalid AND indpred IS NULL AND indexprs IS NULL
    ORDER BY indisprimary DESC, indisreplident DESC, indexrelid::regclass::text
"""
_GENERATED_KEY: Final = """
    SELECT attname FROM pg_index JOIN pg_attribute ON attrelid = indrelid AND attnum = ANY(indkey)
    WHERE indrelid = %s::oid AND (indisprimary OR indisreplident) AND attgenerated <> ''
"""
_INPUTS: Final = """
    SELECT DISTINCT made.attname, input.attname
    FROM pg_attrdef JOIN pg_attribute made ON made.attrelid = adrelid AND made.attnum = adnum AND attgenerated <> '',
        regexp_matches(adbin::text, ':varattno ([0-9]+)', 'g') AS found, pg_attribute input
    WHERE adrelid = %s::oid AND input.attrelid = adrelid AND input.attnum = found[1]::int ORDER BY 1, 2
"""
_NESTED: Final = "SELECT attname FROM pg_attribute WHERE attrelid = %s::oid AND attndims > 1"
_DEFERRABLE_KEY: Final = """
    SELECT FROM pg_index WHERE indrelid = %s::oid AND NOT indimmediate AND EXISTS (
        SELECT FROM pg_attribute WHERE attrelid = indrelid AND attnum = indkey[0] AND attname::text = ANY(%s)
    )
"""
_TYPE: Final = """
    SELECT typname, typtype, typbasetype, typtypmod, CASE WHEN typlen = -1 AND typdelim = ',' THEN typelem END,
        ARRAY(SELECT enumlabel::text FROM pg_enum WHERE enumtypid = t.oid ORDER BY enumsortorder)
    FROM pg_type t WHERE oid = %s::oid
"""
_SHARED_VALUE: Final = """
    SELECT min(shown) FROM (
        SELECT format('%s', {column}) COLLATE "C" AS shown, num_nulls({column}) AS nulls FROM {table}
        WHERE {column} IS NULL OR age(xmin) >= (SELECT age(xmin) FROM pg_class WHERE oid = {oid}::oid)
    ) AS older HAVING min(shown) = max(shown) AND max(nulls) = 0
"""
"""Rows that were written after the last ALTER TABLE have events of their own."""
_WITH_PARTITIONS: Final = """
    WITH RECURSIVE tree(id) AS (
        SELECT c.oid FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace WHERE nspname || '.' || relname = %s
        UNION SELECT inhrelid FROM pg_inherits JOIN tree ON inhparent = id
            JOIN pg_class ON oid = inhrelid WHERE relispartition
    ) TABLE tree
"""
"""pg_partition_tree would wait for their locks."""
_SIZE: Final = """
    SELECT sum(greatest(reltuples, pg_stat_get_live_tuples(oid))) FROM pg_class
    WHERE relkind = 'r' AND oid = ANY(%s::oid[])
"""
_CANNOT_TELL: Final = (
    errors.QueryCanceled,
    errors.LockNotAvailable,
    errors.InsufficientPrivilege,
    errors.UndefinedColumn,
    errors.UndefinedTable,
)
_FILE: Final = """
    SELECT coalesce(max(relfilenode), 0) FROM pg_class
    WHERE oid = ANY(ARRAY(SELECT inhrelid FROM pg_inherits WHERE inhparent = %s::oid) || %s::oid)
"""
_OWN_NAME: Final = """
    SELECT system_identifier || '/' || oid FROM pg_control_system(), pg_database WHERE datname = current_database()
"""
_RELATIVES: Final = """
    WITH RECURSIVE
        above(id) AS (SELECT %s::oid UNION SELECT inhparent FROM pg_inherits JOIN above ON inhrelid = id),
        below(id) AS (
            SELECT %s::oid UNION SELECT inhrelid FROM pg_inherits JOIN below ON inhparent = id
                JOIN pg_class ON oid = inhrelid WHERE relispartition
        )
    SELECT nspname || '.' || relname FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
    WHERE c.oid = ANY(ARRAY((TABLE above EXCEPT TABLE below) UNION (TABLE below EXCEPT TABLE above)))
"""
_IS_OPEN: Final = "SELECT FROM pg_locks WHERE locktype = 'transactionid' AND transactionid = %s::text::xid"
FIRST_USER_OID: Final = 16384
_LONGEST_COMMIT: Final = 5.0


class Listed(Struct, frozen=True):
    """A table in a list of the catalog."""

    oid: int
    schema: str
    name: str
    is_partitioned: bool
    is_partition: bool
    columns: list[str] | None = None
    """The columns that the publication has, if it says."""
    row_filter: str | None = None
    """The publication's WHERE."""

    def __str__(self) -> str:
        return f"{self.schema}.{self.name}"

    @property
    def in_sql(self) -> sql.Composable:
        """With its partitions, but without the tables that inherit from it."""
        name = sql.Identifier(self.schema, self.name)
        return name if self.is_partitioned else sql.SQL("ONLY {}").format(name)


class Catalog:
    def __init__(self, connection: Connection) -> None:
        self._run: Final = connection.run
        self._query: Final = connection.query
        self._built_in: Final[dict[tuple[int, int], ColumnType]] = {}

    def tables(self) -> list[Listed]:
        """All that could be published."""
        return [Listed(*row) for row in self._query(_TABLES)]

    def own_names(self) -> list[str]:
        """The database's name at any address and on any standby, if this role may ask for it."""
        [(may_ask,)] = self._query("SELECT has_function_privilege(to_regproc('pg_control_system'), 'EXECUTE')")
        return list(self._query(_OWN_NAME)[0]) if may_ask else []

    def relatives(self, oid: int) -> list[str]:
        """The table's ancestors and its partitions."""
        return [name for (name,) in self._query(_RELATIVES, oid, oid)]

    def published(self, publication: str) -> list[Listed]:
        """The tables under whose names the stream reports changes."""
        return [Listed(*row) for row in self._query(_PUBLISHED, publication)]

    def column_numbers(self, table: Listed) -> dict[str, int]:
        return {name: number for name, *_, number, _, _ in self._query(_COLUMNS, table.oid)}

    def define(self, table: Listed) -> Definition:
        described = self._query(_COLUMNS, table.oid)
        columns = tuple(
            Column(name, self._type(type_oid, modifier), is_required, default)
            for name, type_oid, modifier, is_required, default, *_ in described
            if table.columns is None or name in table.columns
        )
        return self._definition(table, columns, self._key(table.oid, columns), described)

    def define_relation(self, relation: Relation) -> Definition:
        """The stream knows names and types as they were. The rest comes from the catalog as it is now."""
        described = self._query(_COLUMNS, relation.oid)
        current = {name: (required, default) for name, _, _, required, default, *_ in described}
        columns = tuple(
            Column(each.name, self._type(each.type, each.modifier), *current.get(each.name, (False, None)))
            for each in relation.attributes
        )
        identity = tuple(each.name for each in relation.attributes if each.in_identity)
        columns = tuple(replace(column, in_identity=column.name in identity) for column in columns)
        key = self._key(relation.oid, columns)
        had_another_key = relation.identity == "d" and identity and set(identity) != set(key)
        if had_another_key or (relation.identity == "i" and not key):
            # The stream may lack generated columns. The rest of such a key would give many rows the same key.
            is_whole = all(name in identity for (name,) in self._query(_GENERATED_KEY, relation.oid))
            key = identity if is_whole else key
        return self._definition(relation, columns, key, described)

    def _definition(
        self, table: Listed | Relation, columns: tuple[Column, ...], key: tuple[str, ...], described: list[Any]
    ) -> Definition:
        earlier = {  # with its type, because the name may belong to another column by now
            (name, self._type(oid, -1).label): array_items(value)[0] if value[1] == '"' else value[1:-1]
            for name, oid, *_, value, _ in described
            if value
        }
        numbers = {name: number for name, *_, number, _, _ in described}
        stamps = {(name, self._type(oid, size)): stamp for name, oid, size, _, _, stamp, *_ in described}
        generated = tuple(name for name, *_, is_generated in described if is_generated)
        has_arrays = any(column.type.item for column in columns)
        nested = {name for (name,) in self._query(_NESTED, table.oid)} if has_arrays else set()
        return Definition(
            table.schema,
            table.name,
            tuple(
                replace(
                    column,
                    type=replace(column.type, is_nested=column.name in nested and column.type.item is not None),
                    earlier=earlier.get((column.name, column.type.label)),
                    number=numbers.get(column.name),
                    stamp=stamps.get((column.name, column.type), 0),
                )
                for column in columns
            ),
            key,
            has_deferrable_key=bool(key and self._query(_DEFERRABLE_KEY, table.oid, list(key))),
            generated=generated,
            inputs=tuple(self._query(_INPUTS, table.oid)) if generated else (),
            present=tuple(name for name, *_ in described),
            file=self._query(_FILE, table.oid, table.oid)[0][0],
            oid=table.oid,
        )

    def shared_value(self, table: Listed | Relation, column: str) -> str | None:
        """The text that all older rows have in a new column, if the table shows that before the stream times out."""
        names = {"table": sql.Identifier(table.schema, table.name), "column": sql.Identifier(column)}
        self._run(sql.SQL("BEGIN; SET LOCAL statement_timeout = '5s'"))
        try:
            found = self._query(sql.SQL(_SHARED_VALUE).format(**names, oid=table.oid).as_string().replace("%", "%%"))
        except _CANNOT_TELL:
            found = []
        self._run(sql.SQL("ROLLBACK"))
        return found[0][0] if found else None

    def with_partitions(self, table: str) -> list[int]:
        return [oid for (oid,) in self._query(_WITH_PARTITIONS, table)]

    def size(self, table: str) -> int:
        """An estimate of its rows."""
        return int(self._query(_SIZE, self.with_partitions(table))[0][0] or 0)

    def wait_for_commit(self, xid: int) -> bool:
        """The stream may bring a transaction a moment before other sessions can see it. Returns whether they can."""
        deadline = time.monotonic() + _LONGEST_COMMIT  # the commit may be waiting for a synchronous standby
        while (is_open := self._query(_IS_OPEN, xid)) and time.monotonic() < deadline:
            time.sleep(0.005)
        return not is_open

    def row_order(self, oid: int) -> list[str]:
        """Columns that are unique and never null, and that every change of the table shows. There may be none.

        A type whose operators lie outside the search path does not count: `>` and ORDER BY could disagree about it.
        Nor does a domain over an enum, which has no `>`.
        """
        indexes = self._query(_UNIQUE_INDEXES, oid)
        return next((names for names, is_identity, is_comparable in indexes if is_identity and is_comparable), [])

    def can_sort(self, oid: int, key: tuple[str, ...]) -> bool:
        """In the sense of `row_order`."""
        return any(is_comparable for names, _, is_comparable in self._query(_UNIQUE_INDEXES, oid) if names == [*key])

    def _key(self, oid: int, columns: tuple[Column, ...]) -> tuple[str, ...]:
        present = {column.name for column in columns}
        return next((tuple(names) for names, *_ in self._query(_UNIQUE_INDEXES, oid) if present.issuperset(names)), ())

    def _type(self, oid: int, modifier: int) -> ColumnType:
        if oid >= FIRST_USER_OID:
            return self._look_up(oid, modifier)
        if (oid, modifier) not in self._built_in:
            self._built_in[oid, modifier] = self._look_up(oid, modifier)
        return self._built_in[oid, modifier]

    def _look_up(self, oid: int, modifier: int) -> ColumnType:
        if not (found := self._query(_TYPE, oid)):
            return ColumnType("text")  # the type was dropped after the change, as a migration does with an old enum
        [(name, kind, base, base_modifier, item, labels)] = found
        if kind == "d":
            return self._type(base, base_modifier)
        if kind == "e":
            return ColumnType("enum", labels=tuple(labels))
        if item and name.startswith("_"):
            return ColumnType("array", item=self._type(item, modifier))
        if name == "money":
            [(modifier,)] = self._query("SELECT scale(0::money::numeric)")
        if oid < FIRST_USER_OID:
            return ColumnType(name, modifier)
        return ColumnType(name, modifier, is_extension=True) if kind == "b" else ColumnType("", modifier)
