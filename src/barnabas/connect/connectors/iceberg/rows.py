"""Fits values to a table's columns. The column decides: text or a number becomes a timestamp if the column is one."""

from __future__ import annotations

import struct
from base64 import b64decode
from collections.abc import Callable
from datetime import UTC, date, datetime, time
from decimal import Decimal
from functools import partial
from typing import Any, Final
from uuid import UUID

from pyiceberg import types

from barnabas.connect.api import FatalError
from barnabas.connect.connectors.iceberg.columns import Aliases, is_respelled, other_names
from barnabas.connect.converters.json.writing import write_schemaless
from barnabas.connect.data import DataError, Schema
from barnabas.connect.data.logical import date_from_days, time_from_millis, timestamp_from_millis
from barnabas.connect.data.text import scalar_text

Fit = Callable[[Any], Any]

_PER_MILLISECOND: Final[dict[str | None, int]] = {
    f"io.debezium.time.{unit}{kind}": count
    for unit, count in (("Micro", 1000), ("Nano", 1_000_000))
    for kind in ("Time", "Timestamp")
}


def row_maker(columns: types.StructType, aliases: Aliases, schema: Schema | None) -> Fit:
    """A function that makes a row of a value, or raises DataError. It leaves out the fields that have no column."""
    renamed = {old: field.name for field in columns.fields for old in other_names(field, columns, aliases)}
    given = dict(schema.fields) if schema is not None and schema.type == "struct" else {}
    given = {name: given[old] for old, name in renamed.items() if old in given} | given
    fields = [(it.name, _nullable(it.field_type, it.required, aliases, given.get(it.name))) for it in columns.fields]

    def make_row(value: Any) -> dict[str, Any]:
        if not isinstance(value, dict):
            raise DataError(f"a row needs fields, but this is a {type(value).__name__}")
        if renamed:
            value = {name: value[old] for old, name in renamed.items() if old in value} | value
        row = {}
        for name, fit in fields:
            try:
                row[name] = fit(value.get(name))
            except (ValueError, TypeError, ArithmeticError) as error:
                raise DataError(f"column {name}: {error}") from None
        return row

    return make_row


def _nullable(column: types.IcebergType, is_required: bool, aliases: Aliases, schema: Schema | None) -> Fit:
    fit = _fit(column, aliases, schema)

    def fit_or_null(value: Any) -> Any:
        if value is not None:
            return fit(value)
        if is_required:
            raise DataError("it is required, but the value is null")
        return None

    return fit_or_null


def _fit(column: types.IcebergType, aliases: Aliases, schema: Schema | None) -> Fit:
    named, keys, values = (None, None, None) if schema is None else (schema.name, schema.keys, schema.values)
    if isinstance(column, types.StructType):
        return row_maker(column, aliases, schema)
    if isinstance(column, types.ListType):
        item = _item(column.element_type, column.element_required, aliases, values)
        return lambda value: [item(each) for each in _only(value, list, tuple)]
    if isinstance(column, types.MapType):
        key = _nullable(column.key_type, True, aliases, keys)
        item = _item(column.value_type, column.value_required, aliases, values)
        return lambda value: [(key(name), item(each)) for name, each in _only(value, dict).items()]
    if type(column) not in _FITS:
        raise FatalError(f"this connector cannot write a column of the type {column}")
    fit = _FITS[type(column)]
    return (
        partial(_finer, fit, _PER_MILLISECOND[named])
        if fit in (_time, _timestamp) and named in _PER_MILLISECOND
        else fit
    )


def _item(column: types.IcebergType, is_required: bool, aliases: Aliases, schema: Schema | None) -> Fit:
    """In a list of lists, pyiceberg would write null for each field whose name it respells."""

    def refuse(value: Any) -> Any:
        raise DataError("inside nested lists or maps, names may have only letters, digits and _, and no digit first")

    is_nested = isinstance(column, types.ListType | types.MapType)
    return refuse if is_nested and is_respelled(column) else _nullable(column, is_required, aliases, schema)


def _only(value: Any, *classes: type) -> Any:
    if type(value) not in classes:
        raise DataError(f"it cannot take a {type(value).__name__}")
    return value


def _boolean(value: Any) -> Any:
    return _only({"true": True, "false": False}.get(value.lower(), value) if isinstance(value, str) else value, bool)


def _integer(value: Any) -> int:
    if type(value) is int:
        return value
    number = _decimal(value)
    if abs(number) > 2**63 or number != int(number):
        raise DataError("it takes only whole numbers of 64 bits")
    return int(number)


def _float(value: Any) -> float:
    return float(_only(value, float, int, Decimal, str))


def _short_float(value: Any) -> Any:
    """Arrow would turn a number that is too large into infinity."""
    return struct.unpack("<f", struct.pack("<f", _float(value)))[0]


def _decimal(value: Any) -> Decimal:
    number = Decimal(str(_only(value, Decimal, int, float, str)))
    if not number.is_finite() or abs(number.adjusted()) > 100:
        raise DataError("the number is out of range")
    return number


def _string(value: Any) -> str:
    return write_schemaless(value).decode() if isinstance(value, dict | list) else scalar_text(value)


def _binary(value: Any) -> bytes:
    return b64decode(value, validate=True) if isinstance(value, str) else bytes(_only(value, bytes, bytearray))


def _uuid(value: Any) -> bytes:
    return UUID(_only(value, str)).bytes


def _date(value: Any) -> Any:
    if type(value) is int:
        return date_from_days(value)
    return date.fromisoformat(value) if isinstance(value, str) else _only(value, date)


def _time(value: Any) -> Any:
    if type(value) is int:
        return time_from_millis(value)
    return (time.fromisoformat(value) if isinstance(value, str) else _only(value, time)).replace(tzinfo=None)


def _timestamp(value: Any) -> Any:
    """Arrow takes a time without a zone for UTC."""
    if type(value) is int:
        return timestamp_from_millis(value)
    moment = datetime.fromisoformat(value) if isinstance(value, str) else _only(value, datetime)
    return moment if moment.tzinfo is None else moment.astimezone(UTC)


def _finer(fit: Fit, per_millisecond: int, value: Any) -> Any:
    """A time or timestamp in a smaller unit. Columns hold no more than microseconds."""
    millis, micros = divmod(_integer(value) * 1000 // per_millisecond, 1000)
    coarse = fit(millis)
    return coarse.replace(microsecond=coarse.microsecond + micros)


_FITS: Final[dict[type, Fit]] = {
    types.BooleanType: _boolean,
    types.IntegerType: _integer,
    types.LongType: _integer,
    types.FloatType: _short_float,
    types.DoubleType: _float,
    types.DecimalType: _decimal,
    types.StringType: _string,
    types.BinaryType: _binary,
    types.FixedType: _binary,
    types.UUIDType: _uuid,
    types.DateType: _date,
    types.TimeType: _time,
    types.TimestampType: _timestamp,
    types.TimestamptzType: _timestamp,
}
