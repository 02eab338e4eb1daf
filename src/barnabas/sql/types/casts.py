"""CAST: the explicit conversions between types."""

from __future__ import annotations

import math
from collections.abc import Callable
from decimal import ROUND_HALF_UP, Context, Decimal
from typing import Any

from barnabas.java.numbers import double_text
from barnabas.java.times import DAY
from barnabas.sql.dialect import Dialect
from barnabas.sql.errors import EvaluationError, SqlError
from barnabas.sql.types import text
from barnabas.sql.types.decimals import fitter
from barnabas.sql.types.inexact import maybe_refuse
from barnabas.sql.types.model import BYTES, DOUBLE, NULL, STRING, ArrayType, DecimalType, MapType, SqlType, StructType

Convert = Callable[[Any], Any]
_NOT_FINITE = {"nan", *(sign + word for sign in ("", "+", "-") for word in ("inf", "infinity"))}
_FLAGS = {"1": True, "on": True, "0": False, "off": False}


def unchanged(value: Any) -> Any:
    return value


def fit_integer(value: int) -> int:
    return value if -0x8000_0000 <= value < 0x8000_0000 else _wrapped(value, 32)


def fit_bigint(value: int) -> int:
    return value if -(2**63) <= value < 2**63 else _wrapped(value, 64)


def _maybe_too_large(value: float, bits: int) -> None:
    shown = double_text(value) if isinstance(value, float) else value
    maybe_refuse(f"{shown} does not fit into {bits} bits: CAST to a wider type")


def _wrapped(value: int, bits: int) -> int:
    _maybe_too_large(value, bits)
    end = 1 << bits - 1
    return (value + end) % (2 * end) - end


def truncate(value: float, bits: int) -> int:
    """Drops the fraction. In ksqlDB, a number beyond the range becomes the range's end, and NaN becomes 0."""
    end = 1 << bits - 1
    if -end - 1 < value < end:
        return int(value)
    _maybe_too_large(value, bits)
    return 0 if math.isnan(value) else -end if value < 0 else end - 1


def exact_decimal(value: float) -> Decimal:
    if not math.isfinite(value):
        raise EvaluationError(f"{double_text(value)} is not a DECIMAL")
    return Decimal(repr(value))


def _boolean(value: str) -> bool:
    try:
        return text.parse_boolean(value)
    except EvaluationError:
        maybe_refuse(f"{value[:100]!r} is not a BOOLEAN: compare it, as in flag = 'x'")
        return False


def _flag(value: str) -> bool:
    flag = _FLAGS.get(value.strip().lower())
    return _boolean(value) if flag is None else flag


def _double(value: str) -> float:
    if value.strip().lower() in _NOT_FINITE:
        return float(value)
    if math.isinf(number := text.parse_double(value)):
        raise EvaluationError(f"{value[:100]!r} does not fit into a DOUBLE")
    return number


_SIMPLE: dict[tuple[str, str], Convert] = {
    ("INTEGER", "BIGINT"): unchanged,
    ("INTEGER", "DECIMAL"): Decimal,
    ("INTEGER", "DOUBLE"): float,
    ("BIGINT", "INTEGER"): fit_integer,
    ("BIGINT", "DECIMAL"): Decimal,
    ("BIGINT", "DOUBLE"): float,
    ("DECIMAL", "INTEGER"): lambda value: fit_integer(int(value)),
    ("DECIMAL", "BIGINT"): lambda value: fit_bigint(int(value)),
    ("DECIMAL", "DECIMAL"): unchanged,
    ("DECIMAL", "DOUBLE"): float,
    ("DOUBLE", "INTEGER"): lambda value: truncate(value, 32),
    ("DOUBLE", "BIGINT"): lambda value: truncate(value, 64),
    ("STRING", "BOOLEAN"): _boolean,
    ("STRING", "INTEGER"): lambda value: text.parse_integer(value, 32),
    ("STRING", "BIGINT"): lambda value: text.parse_integer(value, 64),
    ("STRING", "DECIMAL"): text.parse_decimal,
    ("STRING", "DOUBLE"): text.parse_finite,
    ("STRING", "BYTES"): text.parse_base64,
    ("STRING", "TIME"): text.parse_time,
    ("STRING", "DATE"): text.parse_date,
    ("STRING", "TIMESTAMP"): text.parse_timestamp,
    ("TIMESTAMP", "TIME"): lambda value: value % DAY,
    ("TIMESTAMP", "DATE"): lambda value: value // DAY,
    ("DATE", "TIMESTAMP"): lambda value: fit_bigint(value * DAY),
}
_STANDARD: dict[tuple[str, str], Convert] = _SIMPLE | {
    ("DECIMAL", "INTEGER"): lambda value: fit_integer(int(value.to_integral_value(ROUND_HALF_UP))),
    ("DECIMAL", "BIGINT"): lambda value: fit_bigint(int(value.to_integral_value(ROUND_HALF_UP))),
    ("DOUBLE", "INTEGER"): lambda value: truncate(round(value, 0), 32),
    ("DOUBLE", "BIGINT"): lambda value: truncate(round(value, 0), 64),
    ("DOUBLE", "DECIMAL"): exact_decimal,
    ("STRING", "BOOLEAN"): _flag,
    ("STRING", "DOUBLE"): _double,
}


def caster(source: SqlType, target: SqlType, dialect: Dialect) -> Convert:
    """Makes the function that casts a value that is not null. It raises EvaluationError if the value does not fit.

    Raises:
        SqlError: There is no cast between these types.
    """
    if source in (target, NULL):
        return unchanged
    if target == STRING and source != BYTES:
        return text.writer(source, exact_times=dialect.has_standard_values)
    match source, target:
        case ArrayType(), ArrayType():
            item = _nullable(source.item, target.item, dialect)
            return unchanged if item is unchanged else lambda items: list(map(item, items))
        case MapType(), MapType():
            key, value = _nullable(source.key, target.key, dialect), _nullable(source.value, target.value, dialect)
            return lambda entries: {key(k): value(v) for k, v in entries.items()}
        case StructType(), StructType():
            fields = [
                (field.name, _nullable(source.type_of(field.name) or NULL, field.type, dialect))
                for field in target.fields
            ]
            return lambda struct: {name: convert(struct.get(name)) for name, convert in fields}
    if source == DOUBLE and isinstance(target, DecimalType) and not dialect.has_standard_values:
        return _from_double(target)
    simple = (_STANDARD if dialect.has_standard_values else _SIMPLE).get((source.kind, target.kind))
    if simple is None:
        raise SqlError(f"There is no cast from {source} to {target}.")
    if isinstance(target, DecimalType):
        fit = fitter(target)
        return fit if simple is unchanged else lambda value: fit(simple(value))
    return simple


def _from_double(target: DecimalType) -> Convert:
    """The binary fraction is rounded twice: to the type's precision, and then to its scale."""
    fit, digits = fitter(target), Context(prec=target.precision, rounding=ROUND_HALF_UP)
    return lambda value: fit(digits.create_decimal_from_float(value))


def _nullable(source: SqlType, target: SqlType, dialect: Dialect) -> Convert:
    convert = caster(source, target, dialect)
    return unchanged if convert is unchanged else lambda value: None if value is None else convert(value)
