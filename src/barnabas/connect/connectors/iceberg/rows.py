"""Fits values to a table's columns. The column decides: text or a number becomes a timestamp if the column is one."""

from __future__ import annotations

import math
import re
import struct
from base64 import b64decode, urlsafe_b64decode
from collections.abc import Callable, Collection, Sequence
from datetime import datetime, time
from decimal import ROUND_HALF_UP, Context, Decimal
from functools import partial
from operator import itemgetter
from types import NoneType
from typing import Any, Final, Protocol
from uuid import UUID

from pyiceberg import types

from barnabas.connect.api import FatalError
from barnabas.connect.changes.headers import COLUMNS
from barnabas.connect.connectors.cautions import BASE64, CUT, Warn
from barnabas.connect.connectors.exact import (
    OR_ROUND,
    SourceText,
    fitted_time,
    has_kafkas_millis,
    inner_schema,
    is_instant_text,
    is_packed,
    may_round,
    meant,
    rescaled,
    time_type,
    usual_instant,
)
from barnabas.connect.connectors.iceberg.columns import Aliases, has_content, is_respelled, other_names
from barnabas.connect.converters.json.writing import write_schemaless
from barnabas.connect.data import DECIMAL, DataError, Record, Schema
from barnabas.connect.data.logical import logical_type
from barnabas.connect.data.text import nearest_float32, scalar_text
from barnabas.schemas import decimals
from barnabas.schemas.logical import Logical
from barnabas.schemas.times import DAY, MICRO, MILLI, Infinity, Interval, Temporal, time_from_iso

Fit = Callable[[Any], Any]

_KINDS: Final[dict[type, str]] = {
    types.DateType: "date",
    types.TimeType: "time",
    types.TimestampType: "timestamp",
    types.TimestamptzType: "instant",
}
_NUMBERS: Final = (types.IntegerType, types.LongType, types.FloatType, types.DoubleType, types.DecimalType)
_AS_THEY_ARE: Final[dict[type, type]] = {
    types.BooleanType: bool,
    types.IntegerType: int,
    types.LongType: int,
    types.DoubleType: float,
    types.StringType: str,
}
"""For a field without a unit or an encoding. Arrow checks the range of an integer."""
_BELOW_A_MICROSECOND: Final = re.compile(r"[.,]\d{6}0*[1-9]")
_WIDE: Final = Context(prec=200, rounding=ROUND_HALF_UP)
_NO_COLUMN: Final = (
    "the field {} has no column: add one, or set iceberg.tables.evolve-schema-enabled or "
    "iceberg.tables.drop-unknown-fields to true"
)
_DECODERS: Final[dict[str, Fit]] = {"hex": bytes.fromhex, "base64-url-safe": urlsafe_b64decode}


class OlderRows(Protocol):
    """The forms that a table's columns already have."""

    def unit_of(self, column: int, path: str, logical: Logical) -> int | None: ...

    def base64_scale(self, column: int, path: str, own: int) -> int | None: ...


def texts_of(record: Record) -> tuple[tuple[str, str], ...]:
    """The source's columns of text, and those whose bytes come as text, with the encoding of the latter."""
    columns = (COLUMNS.read(record) or {}).items()
    return tuple((name, it.encoding) for name, it in columns if it.encoding or it.type.startswith(("text", "varchar")))


class RowMaker:
    """Makes rows of the values of one schema. It refuses a value without a column, if its path `needs_column`."""

    def __init__(
        self,
        columns: types.StructType,
        aliases: Aliases,
        older: OlderRows,
        rounded: Collection[str],
        warn: Warn,
        schema: Schema | None,
        texts: tuple[tuple[str, str], ...] = (),
        needs_column: Callable[[str], bool] = lambda _: True,
    ) -> None:
        self._needs_column: Final = needs_column
        self._warn: Final = warn
        self._texts: Final = {row + name: it for name, it in texts for row in ("", "before.", "after.")}
        self._aliases: Final = aliases
        self._older: Final = older
        self._rounded: Final = rounded
        self._columns: Final = columns
        self._schema: Final = schema
        self.make: Final = self._struct(columns, schema, "")
        """Raises DataError."""

    def columns(self, rows: Sequence[dict[str, Any]]) -> list[list[Any]] | None:
        """What `make` gives, by column, for rows with the same fields. None if some have no column of their name."""
        if not rows[0].keys() <= {it.name for it in self._columns.fields}:
            return None
        return [self._column(field, rows) for field in self._columns.fields]

    def _column(self, field: types.NestedField, rows: Sequence[dict[str, Any]]) -> list[Any]:
        values = list(map(itemgetter(field.name), rows)) if field.name in rows[0] else [None] * len(rows)
        schema, plain = inner_schema(self._schema, field.name), _AS_THEY_ARE.get(type(field.field_type))
        is_plain = plain and (logical_type(schema) is None or (plain is str and not is_packed(schema)))
        if is_plain and set(map(type, values)) <= ({plain} if field.required else {plain, NoneType}):
            return values
        return list(map(self._nullable(field, schema, field.name), values))

    def _struct(self, columns: types.StructType, schema: Schema | None, prefix: str) -> Fit:
        renamed = {old: field.name for field in columns.fields for old in other_names(field, columns, self._aliases)}
        given = dict(schema.fields) if schema is not None else {}
        known = {*renamed, *(it.name for it in columns.fields)}
        by_alias = {name: given[old] for old, name in renamed.items() if old in given}
        fields = [
            (it.name, self._nullable(it, inner_schema(schema, it.name) or by_alias.get(it.name), prefix + it.name))
            for it in columns.fields
        ]

        def make_row(value: Any) -> dict[str, Any]:
            if not known.issuperset(value):
                for name, each in value.items():
                    if name not in known and self._needs_column(f"{prefix}{name}") and has_content(each):
                        raise _Misfit(_NO_COLUMN.format(f"{prefix}{name}"))
            if renamed:
                value = {name: value[old] for old, name in renamed.items() if old in value} | value
            return {name: fit(value.get(name)) for name, fit in fields}

        return make_row

    def _nullable(self, field: types.NestedField, schema: Schema | None, path: str) -> Fit:
        fit, column, is_required = self._fit(field, schema, path), field.field_type, field.required

        def fit_or_null(value: Any) -> Any:
            if type(value) is SourceText:
                if isinstance(column, types.StringType):
                    return value.text
                if not value.is_zero_date:
                    raise _Misfit(f"column {path}: {value.refusal}, {OR_ROUND}")
                value = None
            if value is None:
                if is_required:
                    raise _Misfit(f"column {path}: it is required, but the value is null; make the column optional")
                return None
            try:
                return fit(value)
            except _Misfit:
                raise
            except (ValueError, TypeError, ArithmeticError) as error:
                raise _Misfit(
                    f"column {path} ({column}): {error}; rename the column, and add one of another type with its name, "
                    "such as string. For an id column, fill a new table. round.fields allows rounding numbers and times"
                ) from None

        return fit_or_null

    def _fit(self, field: types.NestedField, schema: Schema | None, path: str) -> Fit:
        column, rounds = field.field_type, may_round(path, self._rounded)
        if isinstance(column, types.StructType):
            make = self._struct(column, schema, f"{path}.")
            return lambda value: make(value if isinstance(value, dict) else _only(value, dict))
        if isinstance(column, types.ListType):
            item = self._item(column.element_field, schema and schema.values, path)
            return lambda value: [item(each) for each in _only(value, list, tuple)]
        if isinstance(column, types.MapType):
            key = self._nullable(column.key_field, schema and schema.keys, path)
            item = self._item(column.value_field, schema and schema.values, path)
            return lambda value: [(key(name), item(each)) for name, each in _only(value, dict).items()]
        if type(column) in _KINDS:
            fit: Fit = partial(_time, _KINDS[type(column)], schema, rounds)
            is_instant = isinstance(column, types.TimestamptzType) and is_instant_text(schema)
            return (lambda value: usual_instant(value) or fit(value)) if is_instant else fit
        if isinstance(column, _NUMBERS):
            fit = self._number(field, schema, path, rounds)
            return partial(_spelled_alike, fit) if path in self._texts and not rounds else fit
        if isinstance(column, types.StringType):
            return (
                self._packed(field, schema, path, rounds) if schema and is_packed(schema) else partial(_string, schema)
            )
        if isinstance(column, types.BinaryType | types.FixedType) and self._texts.get(path) in _DECODERS:
            return _DECODERS[self._texts[path]]
        if type(column) not in _FITS:
            raise FatalError(f"this connector cannot write a column of the type {column}")
        return _FITS[type(column)]

    def _packed(self, field: types.NestedField, schema: Schema, path: str, rounds: bool) -> Fit:
        own = schema.scale if schema.logical == DECIMAL else 0
        scale = self._older.base64_scale(field.field_id, path, own)

        def as_older_rows(value: Any) -> Any:
            if scale is None or not isinstance(value, str):
                return _string(schema, value)
            self._warn(BASE64, path)
            return value if scale == own else rescaled(schema, value, scale, rounds=rounds)

        return as_older_rows

    def _number(self, field: types.NestedField, schema: Schema | None, path: str, rounds: bool) -> Fit:
        column = field.field_type
        if isinstance(column, types.DecimalType):
            fit: Fit = partial(_scaled, column, rounds)
        elif isinstance(column, types.IntegerType | types.LongType):
            fit = partial(_integer, column.max, rounds)
        else:
            is_short_already = schema is not None and schema.type == "float32"
            fit = partial(_float, isinstance(column, types.FloatType), rounds or is_short_already)
        if (logical := time_type(schema)) is None:
            if isinstance(column, types.DecimalType) and schema is not None and schema.logical == DECIMAL:
                return _unless_scaled(column, lambda value: fit(meant(schema, value)))
            return (lambda value: fit(meant(schema, value))) if logical_type(schema) else fit
        if (unit := self._older.unit_of(field.field_id, path, logical)) is None:
            return fit  # which refuses: text says nothing about the unit of the numbers
        cuts = not rounds and unit == MILLI and has_kafkas_millis(schema)

        def counted(value: Any) -> Any:
            if type(value) is int and unit == logical.unit:
                return fit(value)
            if cuts and getattr(value, "microsecond", 0) % 1000:
                self._warn(CUT, path)
            return fit(fitted_time(meant(schema, value), logical.kind, unit, rounds=rounds or cuts).count(unit))

        return counted

    def _item(self, field: types.NestedField, schema: Schema | None, path: str) -> Fit:
        """In a list of lists, pyiceberg would write null for each field whose name it respells."""

        def refuse(value: Any) -> Any:
            raise DataError("in nested lists or maps, names may have only letters, digits and _, and no digit first")

        is_nested = isinstance(field.field_type, types.ListType | types.MapType)
        return refuse if is_nested and is_respelled(field.field_type) else self._nullable(field, schema, path)


class _Misfit(DataError):
    """It names its column already."""


def _only(value: Any, *classes: type) -> Any:
    if type(value) not in classes:
        raise DataError(f"it cannot take a {type(value).__name__}")
    return value


def _spelled_alike(fit: Fit, value: Any) -> Any:
    number = fit(value)
    if isinstance(value, str) and value not in (str(number), str(number).removesuffix(".0")):
        raise DataError("the source has text, which a number would spell differently")
    return number


def _boolean(value: Any) -> Any:
    return _only({"true": True, "false": False}.get(value.lower(), value) if isinstance(value, str) else value, bool)


def _integer(most: int, rounds: bool, value: Any) -> int:
    if type(value) is not int:
        number = _decimal(value)
        value = int(_WIDE.to_integral_value(number))
        if value != number and not rounds:
            raise DataError("the number is not whole")
    if not -most - 1 <= value <= most:
        raise DataError("the number is out of range")
    return int(value)


def _float(is_short: bool, rounds: bool, value: Any) -> float:
    """A number fits if the column holds it, or gives its digits back, as for 0.1."""
    if type(value) is float and not is_short:
        return value
    stored = float(_only(value, float, int, Decimal, str))
    if is_short:
        (stored,) = struct.unpack("<f", struct.pack("<f", stored))  # Arrow would turn a large one into infinity
    if not (rounds or stored == value or math.isnan(stored)):
        shown = nearest_float32(stored) if is_short else stored
        if Decimal(str(value)) not in (Decimal(stored), Decimal(repr(shown))):
            raise DataError("the number has too many digits")
    return stored


def _scaled(column: types.DecimalType, rounds: bool, value: Any) -> Decimal:
    number = _decimal(value)
    stored = _WIDE.quantize(number, Decimal(1).scaleb(-column.scale))
    if stored != number and not rounds:
        raise DataError("the number has too many digits after the point")
    if stored and stored.adjusted() >= column.precision - column.scale:
        raise DataError("the number has too many digits before the point")
    return stored


def _unless_scaled(column: types.DecimalType, fit: Fit) -> Fit:
    """Most decimals already have their column's scale."""
    step, digits = Decimal(1).scaleb(-column.scale), column.precision - column.scale
    return lambda it: it if type(it) is Decimal and it.same_quantum(step) and it.adjusted() < digits else fit(it)


def _decimal(value: Any) -> Decimal:
    number = Decimal(str(_only(value, Decimal, int, float, str)), Context(traps=[]))
    if not number.is_finite() or abs(number.adjusted()) > 100:
        raise DataError("the value is no number, or out of range")
    return number


def _string(schema: Schema | None, value: Any) -> str:
    if isinstance(value, str) and not is_packed(schema):
        return value
    found = meant(schema, value)
    if isinstance(found, Temporal) and isinstance(value, datetime | time) and not (found.nanos % MILLI or found.offset):
        return scalar_text(value)
    if isinstance(found, Temporal | Infinity | Interval):
        return found.text()
    if isinstance(found, Decimal):
        return decimals.to_text(found)
    return write_schemaless(found).decode() if isinstance(found, dict | list) else scalar_text(found)


def _binary(value: Any) -> bytes:
    return b64decode(value, validate=True) if isinstance(value, str) else bytes(_only(value, bytes, bytearray))


def _uuid(value: Any) -> bytes:
    return UUID(_only(value, str)).bytes


def _time(kind: str, schema: Schema | None, rounds: bool, value: Any) -> Any:
    """A number of no logical type counts as in Kafka's own types."""
    found = meant(schema, value)
    if type(found) is int and logical_type(schema) is None:
        found = Temporal(kind, found * (DAY if kind == "date" else MILLI))
        try:
            found.python()
        except ValueError as error:
            raise DataError(f"{error}, and the number has no unit: TimestampConverter can give it one") from None
    elif isinstance(found, str):
        if _BELOW_A_MICROSECOND.search(found) and not rounds:
            raise DataError("the value is finer than whole microseconds")
        found = Temporal.of((time_from_iso if kind == "time" else datetime.fromisoformat)(found.removesuffix("Z")))
    return fitted_time(found, kind, DAY if kind == "date" else MICRO, rounds=rounds).python()


_FITS: Final[dict[type, Fit]] = {
    types.BooleanType: _boolean,
    types.BinaryType: _binary,
    types.FixedType: _binary,
    types.UUIDType: _uuid,
}
