"""Fits each change to its table: makes its values ready for their columns, and creates or widens what is needed."""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import partial
from itertools import islice, product
from typing import Any, Final, NamedTuple

from sqlalchemy import exc

from barnabas.connect.api import RetriableError
from barnabas.connect.changes.events import from_plain
from barnabas.connect.changes.headers import Form, SourceColumn, schema_of
from barnabas.connect.connectors.exact import SAMPLE, UNIT_ASSUMED, time_type, unit_shown
from barnabas.connect.connectors.sql.changes import Change, TableName
from barnabas.connect.connectors.sql.database import Database, passes, reason
from barnabas.connect.connectors.sql.layout import (
    Column,
    Layout,
    as_text,
    ask,
    columns_named,
    hides_rows,
    quoted,
    read_layout,
)
from barnabas.connect.connectors.sql.new_keys import index_on, replace_key
from barnabas.connect.connectors.sql.sink_settings import SinkSettings
from barnabas.connect.connectors.sql.statements import Shape, Values
from barnabas.connect.connectors.sql.values.clocks import Rounded
from barnabas.connect.connectors.sql.values.fields import Field
from barnabas.connect.connectors.sql.values.older import TIMES, has_other_forms, loses_text, other_forms, unit_of_day
from barnabas.connect.connectors.sql.values.types import TEXTS, ColumnType, column_type, created_type, wider_type
from barnabas.connect.connectors.sql.values.writers import Writer
from barnabas.connect.data import DataError, Schema
from barnabas.connect.data.text import parse_number
from barnabas.runtime.logging import FieldWarning, get_logger
from barnabas.schemas.logical import Logical
from barnabas.schemas.times import UNITS

_LONGEST_NAME: Final = 63
"""In bytes. PostgreSQL would cut a longer name, so two fields could meet in one column."""
_MAX_COLUMNS: Final = 1000
_MAX_PLANS: Final = 1000
_MAX_TWINS: Final = 64
_MAX_KEYS: Final = 10_000
_MAX_TIMES: Final = 100_000
"""A sample for times of day, which may begin at midnight."""
_KEY_TYPES: Final = {"longtext": "varchar(255)", "mediumtext": "varchar(254)", "longblob": "varbinary(255)"}
"""MariaDB cannot index all of a long value."""
_LOCK: Final = "barnabas alters a column"

_log: Final = get_logger(__name__)


class Row(NamedTuple):
    shape: Shape
    values: Values
    twins: tuple[Values, ...] = ()
    """The other forms in which an older row may have its key."""


class _Plan(NamedTuple):
    shape: Shape
    writers: list[tuple[str, Column, Writer]]
    waiting: list[str]
    """The fields that have no column, and so far needed none."""


class MissingTarget(DataError):
    """The table or its key is not there. That would meet any record, so no tolerance may skip one."""


class _Null(ValueError):
    """The column would have to take a null."""


class _Misfit(Exception):
    def __init__(self, name: str, column: Column, error: Exception) -> None:
        self.name, self.column, self.error = name, column, error


class Tables:
    """Each change of a table has a transaction of its own, because MariaDB commits at it."""

    def __init__(self, database: Database, settings: SinkSettings, lose: Callable[[str, str], None]) -> None:
        """`lose` hears of a table and a field of which its column takes only a part."""
        self._lose: Final = lose
        self._database: Final = database
        self._settings: Final = settings
        self._layouts: Final[dict[TableName, Layout]] = {}
        self._plans: Final[dict[object, _Plan]] = {}
        self._units: Final[dict[tuple[TableName, str], int]] = {}
        """Of the columns that have times as counts."""
        self._had_float32: Final[set[tuple[TableName, str]]] = set()
        self._warn_of_form: Final = FieldWarning(
            _log, "a column has counts or bytes, which lack a part of the value; give it the source's type"
        )
        self._true_keys: Final[OrderedDict[tuple[TableName, Values], None]] = OrderedDict()
        """The last ones that came with their source's headers, and so are no older form of another."""
        self._sampled: Final[set[tuple[TableName, str]]] = set()
        self._padded: Final[set[tuple[TableName, str, int]]] = set()
        self._warn_of_policy: Final = FieldWarning(
            _log, "deletes and updates miss the rows that row-level security hides; give the sink's user BYPASSRLS"
        )
        self._warn_of_engine: Final = FieldWarning(
            _log, "the table's engine has no transactions, so rows may repeat despite offsets.table; use InnoDB"
        )
        self._ignores_case: Final = database.dialect != "postgresql" or settings.quote_sql_identifiers == "never"

    def forget(self) -> None:
        self._layouts.clear()
        self._plans.clear()

    def fitted(self, change: Change) -> Row | None:
        """None if there is no table to delete from. Raises DataError."""
        while (plan := self._plan(change)) is not None:
            try:
                values = tuple(self._value(change, change.fields[each[0]], *each) for each in plan.writers)
                return Row(plan.shape, values, self._twins(change, plan, values))
            except _Misfit as misfit:
                if self._layouts[change.table] == self._read(change.table):  # or else somebody has altered it
                    self._widen(change, misfit)
        return None

    def fitted_like(self, change: Change, rows: Sequence[Mapping[str, Any]]) -> list[Row] | None:
        """For a change that has been fitted, with the values of other rows. None if `fitted` has to look at each."""
        plan = self._plan(change)
        if plan is None or any(has_other_forms(change.fields[name]) for name in change.key):
            return None
        try:
            columns = [self._column(change, [row.get(each[0]) for row in rows], *each) for each in plan.writers]
        except (_Misfit, DataError):
            return None
        return [Row(plan.shape, values) for values in zip(*columns, strict=True)]

    def _column(self, change: Change, values: list[Any], name: str, column: Column, writer: Writer) -> list[Any]:
        field = change.fields[name]
        if not (column.is_required and None in values) and (written := writer.quickly(field, values)) is not None:
            return written
        return [self._value(change, Field(field.schema, it, *field[2:]), name, column, writer) for it in values]

    def _twins(self, change: Change, plan: _Plan, values: Values) -> tuple[Values, ...]:
        if change.action == "insert" or not self._settings.pk_check_forms:
            return ()
        key = values[: plan.shape.keys]
        forms = [
            (value, *other_forms(change.fields[name], column.type, writer))
            for (name, column, writer), value in zip(plan.writers, key, strict=False)
        ]
        if all(len(each) == 1 for each in forms):
            return ()
        if all(change.fields[name].source for name in change.key):
            self._true_keys[change.table, key] = None
            if len(self._true_keys) > _MAX_KEYS:
                self._true_keys.popitem(last=False)
        twins = islice(product(*map(dict.fromkeys, forms)), 1, _MAX_TWINS)
        return tuple(each for each in twins if (change.table, each) not in self._true_keys)

    def _value(self, change: Change, field: Field, name: str, column: Column, writer: Writer) -> Any:
        try:
            value = writer(field)
        except DataError as error:
            raise DataError(f"the field {name} is not valid: {error}") from None
        except ValueError as error:
            raise _Misfit(name, column, error) from None
        if value is None and column.is_required and (field.source or column.type.family == "instant"):
            raise _Misfit(name, column, _Null("is NOT NULL"))  # MariaDB would put the time into a TIMESTAMP
        if (column.type.item or column.type).family == "float32":
            if (field.item() if column.type.item else field).is_float32:
                self._had_float32.add((change.table, column.name))
        elif column.type.family not in TIMES and field.schema is not None and field.schema.name:
            self._check_form(change, field, name, column, writer, value)
        elif field.text and value == field.text and name in change.key and field.has_padding_in_text:
            self._check_padding(change, name, column, len(field.text))
        return value

    def _would_lose(self, field: Field, name: str, column: Column, writer: Writer, value: Any) -> bool:
        """Whether the column keeps only a part of the value, and the user has not allowed that."""
        is_checked = column.type.family not in TIMES and field.schema is not None and bool(field.schema.name)
        return is_checked and loses_text(field, writer, value) and {name, "*"}.isdisjoint(self._settings.round_fields)

    def _check_padding(self, change: Change, name: str, column: Column, width: int) -> None:
        """Before the first padded key is written, because `round.fields` cannot cure a table that has both forms."""
        database, key = self._database, (change.table, column.name, width)
        is_harmless = change.action == "insert" or column.type.declared == "bpchar"
        if is_harmless or key in self._padded or not self._settings.pk_check_forms:
            return
        length = f"{'LENGTH' if database.dialect == 'sqlite' else 'CHAR_LENGTH'}({quoted(database, column.name)})"
        rows = f"SELECT {length} AS width FROM {quoted(database, *change.table)} LIMIT {_MAX_KEYS}"
        with database.connection.begin():
            if ask(database, f"SELECT 1 FROM ({rows}) AS sample WHERE width < {width} LIMIT 1"):
                cure = "pad them" if database.dialect == "sqlite" else f"give it the type char({width})"
                raise DataError(
                    f"the column {column.name} of {change.table} has keys without the source's padding, so their rows "
                    f"would double: {cure}, or add {name} to round.fields if no key is padded. "
                    "If the source has such keys, set pk.check.forms=false"
                )
        self._padded.add(key)

    def _check_form(self, change: Change, field: Field, name: str, column: Column, writer: Writer, value: Any) -> None:
        if loses_text(field, writer, value):
            if name in change.key:
                raise DataError(
                    f"the column {column.name} ({column.type.declared}) of {change.table} would keep only a part of "
                    f"the key: let the sink create a new table, or add {name} to round.fields"
                )
            self._warn_of_form(column.name, table=str(change.table))
            if self._would_lose(field, name, column, writer, value):
                self._lose(str(change.table), name)
        if (logical := time_type(field.schema)) and str(value).lstrip("-").isdecimal():
            if int(value):  # zero is the same in every unit
                self._check_unit(change.table, column, logical, int(value))
        elif field.is_plain and field.kind == "decimal" and column.type.family in TEXTS and name not in change.key:
            self._check_digits(change.table, column)

    def _sample(self, table: TableName, column: Column, among: int = SAMPLE) -> list[str]:
        """The longest texts among so many rows."""
        database = self._database
        own = as_text(database, quoted(database, column.name))
        rows = f"SELECT {own} AS shown FROM {quoted(database, *table)} WHERE {own} <> '0' LIMIT {among}"
        query = f"SELECT shown FROM ({rows}) AS sample ORDER BY LENGTH(shown) DESC, shown DESC LIMIT {SAMPLE}"
        with database.connection.begin():
            return [each for (each,) in ask(database, query)]

    def _check_digits(self, table: TableName, column: Column) -> None:
        if (table, column.name) not in self._sampled:
            self._sampled.add((table, column.name))
            if any(len(each) % 4 == 0 and parse_number(each) is None for each in self._sample(table, column)):
                _log.warning(
                    "older rows have decimals as base64, and new ones get digits; a new snapshot converts them all",
                    field=column.name,
                    table=str(table),
                )

    def _check_unit(self, table: TableName, column: Column, logical: Logical, count: int) -> None:
        if (unit := self._units.get((table, column.name))) == logical.unit:
            return
        older = self._sample(table, column, _MAX_TIMES if logical.kind == "time" else SAMPLE)
        shown = unit_of_day(older) if logical.kind == "time" else unit_shown(older, logical)
        if logical.kind == "time" and shown and logical.unit < shown and unit_of_day([*older, count]) == shown:
            shown = None  # this one is as near to midnight, so they may all be
        if older and not (shown or unit):
            _log.warning(UNIT_ASSUMED, table=str(table), column=column.name, type=logical.name)
        unit = self._units[table, column.name] = shown or unit or logical.unit
        if unit != logical.unit:
            raise DataError(
                f"the column {column.name} of {table} counts {UNITS[unit]}, but the field counts "
                f"{UNITS[logical.unit]}: convert the column to that unit, or to a type for times"
            )

    def _plan(self, change: Change) -> _Plan | None:
        key = change.table, change.action, change.key, tuple(change.fields), change.generated
        plan = self._plans.get(key)
        if plan is not None and not any(self._needs_column(change.fields[name]) for name in plan.waiting):
            return plan
        if self._ignores_case and len({name.lower() for name in change.fields}) < len(change.fields):
            raise DataError("two fields differ only in case, so they would share a column")
        layout = self._layouts.get(change.table)
        if layout is None or not layout.columns or self._lacking(change, layout):
            layout = self._make_room(change)
        if not layout.columns:
            return None
        if unusable := self._lacking(change, layout):
            raise DataError(f"the database has not made a column named {unusable[0]!r}")
        found = {name: layout.columns.get(self._known_as(name)) for name in change.fields}
        writers = [
            (name, column, self._writer(change, name, column.type))
            for name, column in found.items()
            if column is not None and not (column.is_generated and name in change.generated and name not in change.key)
        ]
        if not writers and change.action != "truncate":
            raise DataError("the record has no field to write")
        columns, keys = tuple(column for _, column, _ in writers), len(change.key)
        has_upsert = layout.has_upsert(frozenset(column.name for column in columns[:keys]))
        shape = Shape(change.table, change.action, columns, keys, has_upsert, layout.rolls_back)
        if len(self._plans) >= _MAX_PLANS:
            self._plans.clear()
        plan = self._plans[key] = _Plan(shape, writers, [name for name, column in found.items() if column is None])
        return plan

    def _writer(self, change: Change, name: str, kind: ColumnType) -> Writer:
        may_round = name not in change.key and not {name, "*"}.isdisjoint(self._settings.round_fields)
        return Writer(
            kind,
            self._database.dialect,
            self._database.zone,
            may_round=may_round,
            is_key=name in change.key,
            may_widen=self._settings.evolves,
        )

    def _needs_column(self, field: Field, *, is_new: bool = False) -> bool:
        """A null without a schema says nothing of its type. A value from the headers alone makes no record bad."""
        if field.source is not None and field.source.form is None:
            return not field.source.role and (is_new or self._settings.evolves)
        return field.schema is not None or field.value is not None

    def _lacking(self, change: Change, layout: Layout) -> list[str]:
        return [
            name
            for name, field in change.fields.items()
            if self._known_as(name) not in layout.columns and self._needs_column(field, is_new=not layout.columns)
        ]

    def _read(self, table: TableName) -> Layout:
        with self._database.connection.begin():
            layout = read_layout(self._database, table)
            if hides_rows(self._database, table):
                self._warn_of_policy(str(table))
        if self._settings.offsets_table and not layout.rolls_back:
            self._warn_of_engine(str(table))
        if layout != self._layouts.get(table):
            self._layouts[table] = layout
            self._plans.clear()
        return layout

    def _known_as(self, name: str) -> str:
        return name.lower() if self._ignores_case else name

    # New tables and columns

    def _make_room(self, change: Change) -> Layout:
        needed = (name for name, field in change.fields.items() if self._needs_column(field, is_new=True))
        for name in (*filter(None, change.table), *needed):
            if not 0 < len(name.encode(errors="replace")) <= _LONGEST_NAME or not name.isprintable() or name[-1] == " ":
                raise DataError(f"{name[:100]!r} cannot be the name of a table or a column")
        connection = self._database.connection
        before = self._read(change.table)
        try:
            with connection.begin():
                for statement in (statements := self._additions(change, before)):
                    connection.exec_driver_sql(statement, ())
        except exc.DBAPIError as error:
            if passes(error) or self._read(change.table) == before:
                raise
            return self._make_room(change)  # another task was quicker
        return self._read(change.table) if statements else before

    def _additions(self, change: Change, layout: Layout) -> list[str]:
        lacking, table = self._lacking(change, layout), quoted(self._database, *change.table)
        if len(layout.columns) + len(lacking) > _MAX_COLUMNS and lacking:
            raise DataError(f"the table {change.table} would have more than {_MAX_COLUMNS} columns")
        if not layout.columns:
            if not self._settings.auto_create:
                raise MissingTarget(f"the table {change.table} does not exist: create it, or set auto.create=true")
            if change.action in ("delete", "truncate"):
                return []
            if not lacking:
                raise DataError(f"the record has only nulls and no schema, so it cannot define {change.table}")
            key = f", PRIMARY KEY ({', '.join(map(self._quoted, change.key))})" if change.key else ""
            return [f"CREATE TABLE {table} ({', '.join(self._definition(change, name) for name in lacking)}{key})"]
        if keys := [name for name in lacking if name in change.key]:
            kind = MissingTarget if keys[0] in self._settings.pk_fields else DataError
            raise kind(f"the table {change.table} has no column for the primary key's field {keys[0]}")
        if lacking and not self._settings.evolves:
            raise DataError(f"the table {change.table} has no column {lacking[0]}: add it, or set auto.evolve=true")
        return [f"ALTER TABLE {table} ADD {self._definition(change, name)}" for name in lacking]

    def _definition(self, change: Change, name: str) -> str:
        """Only keys are NOT NULL: a source may later drop any other column."""
        declared, is_key = created_type(change.fields[name], self._database.dialect), name in change.key
        rest = " NOT NULL" if is_key else self._default(change, name, declared)
        if self._database.dialect == "mariadb":
            if declared.startswith(("longtext", "mediumtext", "varchar")):
                rest = (f" COLLATE {self._database.exact_collation}" if is_key else " CHARACTER SET utf8mb4") + rest
            declared = _KEY_TYPES.get(declared, declared) if is_key else declared
        return f"{self._quoted(name)} {declared}{rest}"

    def _default(self, change: Change, name: str, declared: str) -> str:
        """It gives older rows the value that they got in the source, also those that are still on their way."""
        source, dialect = change.fields[name].source, self._database.dialect
        if source is None or source.earlier is None:
            return ""
        schema, (plain, text) = schema_of(source.form) if source.form else None, source.earlier
        field = Field(schema, schema and from_plain(name, schema, plain), source, text)
        try:
            value = self._writer(change, name, column_type(declared, dialect))(field)
        except ValueError as error:
            raise DataError(f"a new column {name} of {change.table} {error}, for older rows: add it yourself") from None
        if dialect == "sqlite":
            return f" DEFAULT {ask(self._database, 'SELECT quote(?)', value)[0][0]}"
        if dialect == "postgresql":
            [(literal,)] = ask(self._database, "SELECT quote_nullable(%s::text)", value)
        else:
            literal = (
                f"x'{value.hex()}'" if isinstance(value, bytes) else self._database.connection.connection.escape(value)
            )
        return f" DEFAULT ({literal.replace('%', '%%')})"

    def _quoted(self, field: str) -> str:
        return quoted(self._database, self._settings.folded(field))

    def follow_key(self, change: Change, former: Sequence[str], *, may_remove: bool) -> None:
        """The source has replaced the key `former` with that of this change. Raises DataError."""
        database, table = self._database, change.table
        self.forget()
        layout = self._read(table)
        old = columns_named(layout, former)
        with database.connection.begin():
            is_done = index_on(database, table, columns_named(layout, change.key)) is not None
            if is_done or index_on(database, table, old) is None:
                return
        problem = f"the source has a new primary key: give {table} the primary key ({', '.join(change.key)})"
        if not self._settings.evolves or not may_remove:
            raise DataError(f"{problem}, or set {'auto.evolve=true' if may_remove else 'stale.rows=remove'}")
        try:
            with database.connection.begin():
                for statement in self._key_columns(change):
                    database.connection.exec_driver_sql(statement, ())
                layout = read_layout(database, table)
                nullable = partial(self._redefined, quoted(database, *table), wider=None)
                replace_key(database, table, old, columns_named(layout, change.key), nullable)
        except exc.DBAPIError as error:
            with database.connection.begin():
                if passes(error):
                    raise
                if index_on(database, table, old) is not None:  # or else another task was quicker
                    raise DataError(f"{problem} (the sink could not: {reason(error)})") from None
        self.forget()

    def _key_columns(self, change: Change) -> Iterator[str]:
        """The statements that make each column of a new key fit for an index. A new one takes nulls at first."""
        database, table = self._database, quoted(self._database, *change.table)
        layout = read_layout(database, change.table)
        for name in change.key:
            column = layout.columns.get(self._known_as(name))
            definition = self._definition(change, name).removesuffix(" NOT NULL")
            if column is None:
                default = self._default(change, name, created_type(change.fields[name], database.dialect))
                yield f"ALTER TABLE {table} ADD {definition}{default}"
            elif database.dialect == "mariadb" and column.type.declared in _KEY_TYPES:
                yield f"ALTER TABLE {table} MODIFY {definition}"

    # Wider columns

    def _widen(self, change: Change, misfit: _Misfit) -> None:
        """Give the column a wider type, or let it take nulls. Raises DataError unless it has changed."""
        column, field, before = misfit.column, change.fields[misfit.name], self._layouts[change.table]
        problem = f"the column {column.name} ({column.type.declared}) of {change.table} {misfit.error}"
        if isinstance(misfit.error, _Null):
            wider, cure = None, "let it take nulls"
            can_alter = field.source is not None and self._database.dialect != "sqlite"
        else:
            wider = self._wider(change, misfit)
            cure = "change its type, or the field" if wider is None else f"give it the type {wider}"
            can_alter = wider is not None
            was_narrow = field.source is not None and field.source.was_float32
            if wider is not None and not was_narrow and self._would_show_noise(change.table, column, wider):
                can_alter = False
                cure += " (by way of text, to keep the older rows' digits, unless the source's column was widened too)"
        if isinstance(misfit.error, Rounded) and misfit.name not in change.key:
            cure += f", or add {misfit.name} to round.fields"
        if can_alter and self._settings.evolves:
            try:
                self._alter(change.table, column, wider)
            except exc.DBAPIError as error:
                if passes(error):
                    raise
                cure += f" (the sink could not: {reason(error)})"
            if self._read(change.table) != before:
                return
        raise DataError(f"{problem}: {cure}") from None

    def _would_show_noise(self, table: TableName, column: Column, wider: str) -> bool:
        """0.1 becomes 0.10000000149. The source shows that too, but only if its own column was as narrow."""
        if (column.type.item or column.type).family != "float32" or (table, column.name) in self._had_float32:
            return False
        database, own = self._database, quoted(self._database, column.name)
        differs = f"CAST({as_text(database, own)} AS {wider}) <> CAST({own} AS {wider})"
        with database.connection.begin():
            return bool(ask(database, f"SELECT 1 FROM {quoted(database, *table)} WHERE {differs} LIMIT 1"))

    def _wider(self, change: Change, misfit: _Misfit) -> str | None:
        field, dialect = change.fields[misfit.name], self._database.dialect
        if misfit.name in change.key and (misfit.column.type.family, field.source_type) == ("integer", "uuid"):
            field = field._replace(schema=Schema("string"), source=SourceColumn("text", Form("string")))  # holds both
        if (wider := wider_type(misfit.column.type, field, dialect)) is None:
            return None
        if misfit.name in change.key:
            wider = column_type(_KEY_TYPES.get(wider.declared, wider.declared), dialect)
        try:
            self._writer(change, misfit.name, wider)(field)
        except ValueError:
            return None
        return wider.declared

    def _alter(self, name: TableName, column: Column, wider: str | None) -> None:
        """Under a lock, because a task that is behind would narrow what another has just widened."""
        database, connection = self._database, self._database.connection
        table, own = quoted(database, *name), quoted(database, column.name)
        try:
            with connection.begin():
                if database.dialect == "postgresql":
                    connection.exec_driver_sql(f"LOCK {table}", ())
                    action = f"ALTER {own} {'DROP NOT NULL' if wider is None else f'TYPE {wider}'}"
                elif ask(database, "SELECT GET_LOCK(%s, 60)", _LOCK)[0][0]:
                    action = f"MODIFY {own} {self._redefined(table, column, wider)}"
                else:
                    raise RetriableError("another task is altering a table")
                if column in read_layout(database, name).columns.values():
                    connection.exec_driver_sql(f"ALTER TABLE {table} {action}", ())
                    _log.info("a column is widened", table=str(name), column=column.name, to=wider or "take nulls")
        finally:
            if database.dialect == "mariadb":
                with connection.begin():
                    ask(database, "SELECT RELEASE_LOCK(%s)", _LOCK)

    def _redefined(self, table: str, column: Column, wider: str | None) -> str:
        """MariaDB forgets all that a new definition does not repeat."""
        with self._database.reading_definitions():
            text = ask(self._database, f"SHOW CREATE TABLE {table}")[0][1]
        start = f"\n  {quoted(self._database, column.name) % ()} {column.type.declared}"
        rest: str = text.partition(start)[2].partition("\n")[0].removesuffix(",")
        if "\N{REPLACEMENT CHARACTER}" in rest:
            raise DataError(
                f"the column {column.name} of {table} has a binary default: make it {wider or 'NULL'} yourself"
            )
        if wider is None:
            rest = rest.replace(" NOT NULL", " NULL", 1)
        return ((wider or column.type.declared) + rest).replace("%", "%%")
