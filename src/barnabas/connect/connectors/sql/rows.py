"""The schema of a table's or a query's rows, and the instants of their times."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from datetime import UTC, datetime, timedelta, tzinfo
from functools import partial
from typing import Any, Final, NamedTuple

import sqlalchemy as sql
from sqlalchemy.dialects import mysql, postgresql

from barnabas.connect.connectors.sql.changes import TableName
from barnabas.connect.connectors.sql.database import Database
from barnabas.connect.data import Schema, Type
from barnabas.connect.data.logical import PRECISION

SqlType = sql.types.TypeEngine[Any]

FIRST_TIMESTAMP: Final = datetime(1, 1, 1, tzinfo=UTC)
"""Stands for PostgreSQL's -infinity in offsets."""
_USUAL_PRECISION: Final = 64
"""What converters declare for a decimal whose schema does not say."""
_POSTGRESQL: Final[Mapping[int, Callable[[], SqlType]]] = {
    16: sql.Boolean,
    17: sql.LargeBinary,
    20: sql.BigInteger,
    21: sql.SmallInteger,
    23: sql.Integer,
    700: sql.REAL,
    701: sql.Double,
    1042: sql.CHAR,
    1082: sql.Date,
    1083: sql.Time,
    1114: sql.DateTime,
    1184: partial(sql.DateTime, timezone=True),
    1700: sql.Numeric,
}
_MARIADB: Final[Mapping[int, Callable[[], SqlType]]] = {
    **dict.fromkeys((1, 2, 9, 13), sql.Integer),
    **dict.fromkeys((3, 8), sql.BigInteger),  # a result does not say whether an INT is unsigned
    4: mysql.FLOAT,
    5: sql.Double,
    7: mysql.TIMESTAMP,
    10: sql.Date,
    11: sql.Time,
    12: sql.DateTime,
    246: sql.Numeric,
}
"""The types of a result's columns, by the numbers of each protocol. All others are text."""
_SQLITE: Final[Mapping[str | None, type[SqlType]]] = {"integer": sql.BigInteger, "real": sql.Double, "blob": sql.BLOB}
_INTEGERS: Final[Sequence[Type]] = ("int8", "int16", "int32", "int64")
_DIGITS: Final = (2, 4, 9, 18)
_BINARY: Final = (
    sql.LargeBinary,
    sql.BINARY,
    sql.VARBINARY,
    mysql.BIT,
    mysql.TINYBLOB,
    mysql.MEDIUMBLOB,
    mysql.LONGBLOB,
)


class Column(NamedTuple):
    name: str
    type: SqlType
    nullable: bool = True
    is_automatic: bool = False


def columns_of_table(database: Database, table: TableName) -> list[Column]:
    inspector = sql.inspect(database.connection)
    with database.reading_definitions():
        key = inspector.get_pk_constraint(table.name, table.schema)["constrained_columns"]
        described = inspector.get_columns(table.name, table.schema)
    columns = []
    for each in described:
        is_row_id = database.dialect == "sqlite" and key == [each["name"]] and isinstance(each["type"], sql.Integer)
        is_automatic = is_row_id or each.get("autoincrement") is True
        name = database.column_name(each["name"])
        columns.append(Column(name, each["type"], each["nullable"] and not is_row_id, is_automatic))
    is_unclear = any(isinstance(each.type, postgresql.DOMAIN | sql.types.NullType) for each in columns)
    if is_unclear and database.dialect == "postgresql":  # a result names the base types
        whole = sql.Table(table.name, sql.MetaData(), schema=table.schema, quote=True, quote_schema=True)
        padded = {each.name for each in columns_of_query(database, whole) if isinstance(each.type, sql.CHAR)}
        return [each._replace(type=sql.CHAR()) if each.name in padded else each for each in columns]
    return columns


def columns_of_query(database: Database, query: sql.FromClause) -> list[Column]:
    connection = database.connection
    with connection.execute(sql.select(sql.text("*")).select_from(query).limit(0)) as result:
        assert result.cursor is not None
        described: list[Any] = list(result.cursor.description or ())
    columns = []
    for name, code, _, _, precision, scale, _ in described:
        column: sql.ColumnClause[Any] = sql.column(sql.quoted_name(name, True))
        if database.dialect == "sqlite":  # its results have no types, but each value has one
            sample = sql.select(sql.func.typeof(column)).select_from(query).where(column.is_not(None)).limit(1)
            kind: Callable[[], SqlType] = _SQLITE.get(connection.scalar(sample), sql.Text)
        else:
            kind = (_POSTGRESQL if database.dialect == "postgresql" else _MARIADB).get(code, sql.Text)
        if kind is sql.Text and database.dialect == "mariadb":
            charset = sql.select(sql.func.charset(sql.func.max(column))).select_from(query).where(sql.false())
            kind = sql.LargeBinary if connection.scalar(charset) == "binary" else sql.Text
        columns.append(Column(name, sql.Numeric(precision, scale) if kind is sql.Numeric else kind()))
    return columns


def schema_of(column: Column, dialect: str, numeric_mapping: str) -> Schema:
    """Types that Connect lacks become text."""
    kind, optional = column.type, column.nullable
    if isinstance(kind, sql.Boolean):
        return Schema("boolean", optional=optional)
    if isinstance(kind, sql.Integer):
        size = 3 if dialect == "sqlite" else _size(kind) + bool(getattr(kind, "unsigned", False))
        return Schema(_INTEGERS[size], optional=optional) if size < 4 else Schema.decimal(0, optional=optional)
    if isinstance(kind, sql.Float):
        is_short = dialect == "postgresql" and isinstance(kind, sql.REAL)
        return Schema("float32" if is_short else "float64", optional=optional)
    if isinstance(kind, sql.Numeric):
        return _numeric(kind.precision, kind.scale, numeric_mapping, dialect).replace(optional=optional)
    if isinstance(kind, sql.DateTime):
        return Schema.timestamp(optional=optional)
    if isinstance(kind, sql.Date):
        return Schema.date(optional=optional)
    if isinstance(kind, sql.Time) and not kind.timezone:
        return Schema.time(optional=optional)
    return Schema("bytes" if isinstance(kind, _BINARY) else "string", optional=optional)


def _size(kind: SqlType) -> int:
    """The index of a signed integer type in `_INTEGERS`."""
    sizes = ((mysql.TINYINT, 0), (sql.SmallInteger, 1), (sql.BigInteger, 3))
    return next((size for each, size in sizes if isinstance(kind, each)), 2)


def _numeric(precision: int | None, scale: int | None, mapping: str, dialect: str) -> Schema:
    if precision is not None and not scale and mapping != "none":
        for kind, digits in zip(_INTEGERS, _DIGITS, strict=True):
            if precision <= digits:
                return Schema(kind)
    fits = precision is not None and precision <= _DIGITS[-1]
    if mapping == "best_fit_eager_double" or (mapping == "best_fit" and fits):
        return Schema("float64")
    if precision is None:  # each value has a scale of its own
        return Schema("float64" if dialect == "sqlite" else "string")
    return Schema.decimal(scale or 0, parameters={PRECISION: str(precision)} if precision > _USUAL_PRECISION else None)


def selected(column: Column, schema: Schema, dialect: str) -> sql.ColumnElement[Any]:
    """What to ask for, so that the whole value comes."""
    plain: sql.ColumnClause[Any] = sql.column(sql.quoted_name(column.name, True))
    if isinstance(column.type, mysql.FLOAT):  # the server prints only six digits
        return plain.op("*")(sql.literal_column("1e0"))
    if isinstance(column.type, mysql.TIMESTAMP):  # the server prints it in its own zone
        seconds = sql.func.coalesce(sql.func.unix_timestamp(plain), 0)
        return sql.case((plain.is_not(None), sql.cast(seconds, sql.DECIMAL(20, 6))))
    if dialect == "postgresql" and schema.type == "string" and not isinstance(column.type, sql.DateTime | sql.CHAR):
        return sql.cast(plain, sql.Text)  # the driver would make objects of JSON, arrays and the like
    return plain


def instant(value: Any, zone: tzinfo) -> datetime:
    """SQLite has text, or ms since 1970. Where clocks change, the later reading counts, as in PostgreSQL and Java."""
    if value == "-infinity":
        return FIRST_TIMESTAMP
    if isinstance(value, int):
        return datetime(1970, 1, 1, tzinfo=UTC) + timedelta(milliseconds=value)
    moment = value if isinstance(value, datetime) else datetime.fromisoformat(str(value))
    if moment.tzinfo or zone is UTC:
        return (moment if moment.tzinfo else moment.replace(tzinfo=UTC)).astimezone(UTC)
    return max(moment.replace(tzinfo=zone, fold=fold).astimezone(UTC) for fold in (0, 1))


def skipped_time(value: Any, zone: tzinfo) -> datetime | None:
    """The value, if it has no zone and the clocks of `zone` never show it."""
    if zone is UTC or isinstance(value, int) or value == "-infinity":
        return None
    shown = value if isinstance(value, datetime) else datetime.fromisoformat(str(value))
    return None if shown.tzinfo or instant(shown, zone).astimezone(zone).replace(tzinfo=None) == shown else shown


def before_repeated_hour(moment: datetime, zone: tzinfo) -> datetime:
    """`moment`, unless clocks show its time twice: then the last second before they first show such a time."""
    local = moment.astimezone(zone)
    if local.replace(fold=0).utcoffset() == local.replace(fold=1).utcoffset():
        return moment
    return before_repeated_hour((local.replace(minute=0, second=0) - timedelta(seconds=1)).astimezone(UTC), zone)
