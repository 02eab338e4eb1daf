"""The column that holds a field of a record, and the value that goes into it. Debezium's types are understood."""

from __future__ import annotations

import math
from collections.abc import Callable, Mapping
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from typing import Any, Final

import msgspec
import sqlalchemy as sql
from sqlalchemy.dialects import mysql, postgresql

from barnabas.connect.connectors.sql.address import Dialect
from barnabas.connect.data import DATE, DECIMAL, TIME, TIMESTAMP, DataError, Schema
from barnabas.connect.data.logical import date_from_days, decimal_from_bytes

SqlType = sql.types.TypeEngine[Any]

_EPOCH: Final = datetime(1970, 1, 1)
_TIME: Final = "io.debezium.time."
_DATA: Final = "io.debezium.data."
_VARIABLE_DECIMAL: Final = _DATA + "VariableScaleDecimal"
_KEY_LENGTH: Final = 255
"""MariaDB cannot index all of a long text."""


def _moment(microseconds: int) -> datetime:
    return _EPOCH + timedelta(microseconds=microseconds)


_NAMED: Final[Mapping[str | None, tuple[str, Callable[[Any], Any]]]] = {
    DECIMAL: ("decimal", lambda value: value),
    DATE: ("date", lambda value: value),
    TIME: ("time", lambda value: value),
    TIMESTAMP: ("timestamp", lambda value: value if value.tzinfo else value.replace(tzinfo=UTC)),
    _TIME + "Date": ("date", date_from_days),
    _TIME + "Time": ("time", lambda value: _moment(value * 1000).time()),
    _TIME + "MicroTime": ("time", lambda value: _moment(value).time()),
    _TIME + "NanoTime": ("time", lambda value: _moment(value // 1000).time()),
    _TIME + "Timestamp": ("timestamp", lambda value: _moment(value * 1000)),
    _TIME + "MicroTimestamp": ("timestamp", _moment),
    _TIME + "NanoTimestamp": ("timestamp", lambda value: _moment(value // 1000)),
    _TIME + "ZonedTimestamp": ("instant", datetime.fromisoformat),
    _DATA + "Uuid": ("uuid", str),
    _DATA + "Json": ("json", str),
    _VARIABLE_DECIMAL: ("decimal", lambda value: decimal_from_bytes(value["value"], value["scale"])),
}
"""By a schema's name: the kind of column, and how to get the value."""

_INFINITE_FROM: Final[Mapping[str | None, int]] = {
    _TIME + "Date": 2_146_000_000,
    **{f"{_TIME}{unit}Timestamp": 9_223_372_036_825_200_000 for unit in ("", "Micro", "Nano")},
}
"""Debezium's numbers of at least this size stand for infinity, or for -infinity."""

_END_OF_DAY: Final[Mapping[str | None, int]] = {
    f"{_TIME}{unit}Time": 86_400 * 10**digits for unit, digits in (("", 3), ("Micro", 6), ("Nano", 9))
}

_INFERRED: Final[Mapping[type, str]] = {
    bool: "boolean",
    int: "int64",
    float: "float64",
    str: "string",
    bytes: "bytes",
    Decimal: "decimal",
    datetime: "timestamp",
    date: "date",
    time: "time",
}
_TYPES: Final[Mapping[str, SqlType]] = {
    "boolean": sql.Boolean(),
    "int8": sql.SmallInteger(),
    "int16": sql.SmallInteger(),
    "int32": sql.Integer(),
    "int64": sql.BigInteger(),
    "float32": sql.REAL().with_variant(mysql.FLOAT(), "mysql"),
    "float64": sql.Double(),
    "string": sql.Text().with_variant(mysql.LONGTEXT(), "mysql"),
    "bytes": sql.LargeBinary().with_variant(mysql.LONGBLOB(), "mysql"),
    "date": sql.Date(),
    "time": sql.Time().with_variant(mysql.TIME(fsp=6), "mysql"),
    "timestamp": sql.DateTime().with_variant(mysql.DATETIME(fsp=6), "mysql"),
    "instant": sql.DateTime(timezone=True).with_variant(mysql.DATETIME(fsp=6), "mysql"),
    "uuid": sql.String(36).with_variant(postgresql.UUID(), "postgresql"),
    "json": sql.Text().with_variant(postgresql.JSONB(), "postgresql").with_variant(mysql.LONGTEXT(), "mysql"),
}
_NESTED: Final = ("array", "map", "struct")


def column_type(schema: Schema | None, value: Any, dialect: Dialect, *, key_collation: str | None = None) -> SqlType:
    """Without a schema, the value decides. Only a key's column has a `key_collation`."""
    if _is_native_array(schema, dialect):
        assert schema is not None
        return postgresql.ARRAY(column_type(schema.values, None, dialect))
    kind = _INFERRED.get(type(value), "json") if schema is None else _kind(schema)
    if kind == "decimal":
        scale = min(max(schema.scale, 0), 30) if schema is not None and schema.logical else 30
        exact = {"postgresql": sql.Numeric(), "mariadb": sql.Numeric(65, scale)}
        return exact.get(dialect, sql.Text())  # SQLite's NUMERIC would round to a float
    if key_collation and dialect == "mariadb" and kind in ("string", "bytes"):
        return mysql.VARCHAR(_KEY_LENGTH, collation=key_collation) if kind == "string" else sql.VARBINARY(_KEY_LENGTH)
    return _TYPES[kind]


def column_value(schema: Schema | None, value: Any, dialect: Dialect) -> Any:
    """Raises DataError."""
    if value is None:
        return None
    if schema is not None and schema.name in _NAMED:
        if dialect == "postgresql" and (infinity := _infinity(schema, value)):
            return infinity
        if schema.name in _END_OF_DAY and value == _END_OF_DAY[schema.name]:
            return "24:00:00"
        try:
            return _NAMED[schema.name][1](value)
        except (ValueError, OverflowError) as error:
            raise DataError(f"a value of the type {schema.name} does not fit a column: {error}") from None
    if isinstance(value, dict | list):
        if schema is not None and _is_native_array(schema, dialect):
            return [column_value(schema.values, item, dialect) for item in value]
        try:
            return msgspec.json.encode(value).decode()
        except (TypeError, UnicodeError, RecursionError) as error:
            raise DataError(f"a value cannot be stored as JSON: {error}") from None
    if isinstance(value, float) and dialect != "postgresql" and not math.isfinite(value):
        raise DataError(f"this database cannot store the number {value}")
    return value


def scale_of(kind: SqlType) -> int | None:
    """The digits after the point to which a column of this type rounds."""
    if isinstance(kind, sql.Integer):
        return 0
    return kind.scale if isinstance(kind, sql.Numeric) and not isinstance(kind, sql.Float) else None


def is_rounded(value: Any, scale: int) -> bool:
    """A float's last digits are noise, so it counts only in a column of whole numbers."""
    if isinstance(value, float):
        return scale == 0 and math.isfinite(value) and not value.is_integer()
    if not isinstance(value, Decimal):
        return False
    _, digits, exponent = value.as_tuple()
    return isinstance(exponent, int) and exponent + scale < 0 and any(digits[exponent + scale :])


def _infinity(schema: Schema, value: Any) -> str | None:
    if schema.name == _TIME + "ZonedTimestamp" and value in ("infinity", "-infinity"):
        return str(value)
    if schema.name in _INFINITE_FROM and abs(value) >= _INFINITE_FROM[schema.name]:
        return "infinity" if value > 0 else "-infinity"
    return None


def _kind(schema: Schema) -> str:
    if schema.name in _NAMED:
        return _NAMED[schema.name][0]
    return "json" if schema.type in _NESTED else schema.type


def _is_native_array(schema: Schema | None, dialect: Dialect) -> bool:
    if dialect != "postgresql" or schema is None or schema.type != "array" or schema.values is None:
        return False
    return _kind(schema.values) != "json"
