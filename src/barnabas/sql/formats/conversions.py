"""Makes SQL values of the plain values that JSON and the other formats yield. A misfit raises ValueError.

Text is read as the number that it spells, and anything can be read as a string. A number is never rounded for an
integer or a decimal column. Only ksqlDB's dialect cuts a fraction off.
"""

from __future__ import annotations

import base64
import binascii
import math
from collections.abc import Callable, Iterable, Mapping, Sequence
from decimal import Decimal
from typing import Any, Final, TypeAlias

import msgspec

from barnabas.java.numbers import double_text
from barnabas.runtime.logging import FieldWarning, get_logger
from barnabas.schemas import decimals
from barnabas.sql.dialect import Dialect
from barnabas.sql.types import ArrayType, DecimalType, MapType, SqlType, StructType, text
from barnabas.sql.types.decimals import fitter
from barnabas.sql.types.model import MAX_PRECISION

Convert: TypeAlias = Callable[[Any], Any]

LAST_MILLIS: Final = 253_402_300_799_999
"""The end of the year 9999. Microseconds since 1970 have passed this number in 1978."""
_TOO_LATE: Final = (
    "a TIMESTAMP is after the year 9999. If it counts microseconds and no header says so, declare it as BIGINT"
)
RANGES: Final = {
    "INTEGER": range(-(2**31), 2**31),
    "BIGINT": range(-(2**63), 2**63),
    "DATE": range(-(2**31), 2**31),
    "TIME": range(86_400_000),
    "TIMESTAMP": range(-(2**63), 2**63),
}
_TIME_PARSERS: Final = {"DATE": text.parse_date, "TIME": text.parse_time, "TIMESTAMP": text.parse_timestamp}
_KINDS: Final[dict[type, str]] = {
    bool: "a boolean",
    str: "a string",
    bytes: "bytes",
    list: "an array",
    dict: "an object",
}
_LONGEST_SHOWN: Final = 60
_log: Final = get_logger(__name__)
_json: Final = msgspec.json.Encoder(decimal_format="number").encode


class Misfit(ValueError):
    """The message lacks the `value`, which is only for those who may read the record."""

    def __init__(self, message: str, value: object) -> None:
        super().__init__(message)
        self.value: Final = value


def misfit(value: object, type: SqlType | str) -> ValueError:
    return Misfit(f"{_KINDS.get(value.__class__, 'a number')} cannot be read as {type}", value)


def in_field(name: str, error: ValueError) -> ValueError:
    message = f"{name}: {error}"
    return Misfit(message, error.value) if isinstance(error, Misfit) else ValueError(message)


def matching(name: str, names: Iterable[str]) -> str | None:
    """The name itself if it is there, or else the first one that differs only in case."""
    found = None
    folded = name.upper()
    for each in names:
        if each == name:
            return each
        if found is None and each.upper() == folded:
            found = each
    return found


def shown(value: object) -> str:
    """For a message."""
    written = _json(value).decode()
    return written if len(written) <= _LONGEST_SHOWN else f"{written[:_LONGEST_SHOWN]}..."


def converter(type: SqlType, column: str = "the value", *, dialect: Dialect) -> Convert:
    """None stays None."""
    match type:
        case ArrayType():
            return _array(type, column, dialect)
        case MapType():
            return _map(type, column, dialect)
        case StructType(fields):
            names = [field.name for field in fields]
            values = fields_converter(names, [converter(it.type, it.name, dialect=dialect) for it in fields])
            return lambda value: None if value is None else dict(zip(names, values(value), strict=True))
        case DecimalType():
            return _decimal(type, column, dialect)
        case _ if type.kind == "DOUBLE" and dialect.reads_exactly:
            return _finite_double
        case _:
            return _integer(type, column, dialect) if type.kind in RANGES else _SIMPLE[type.kind]


def fields_converter(names: Sequence[str], converters: Sequence[Convert | None]) -> Callable[[Any], tuple[Any, ...]]:
    """Takes these fields from an object. A name in upper case matches any case. One without a converter is None."""
    fields = list(zip(names, converters, strict=True))

    def values(found: Any) -> tuple[Any, ...]:
        if not isinstance(found, dict):
            raise misfit(found, "an object with fields")
        row: list[Any] = []
        by_upper_case: Mapping[str, Any] | None = None
        for name, convert in fields:
            if convert is None:
                row.append(None)
                continue
            if name not in found and by_upper_case is None:
                by_upper_case = {key.upper(): value for key, value in reversed(found.items())}
            try:
                row.append(convert(found[name] if name in found else (by_upper_case or {}).get(name)))
            except ValueError as error:
                raise in_field(name, error) from None
        return tuple(row)

    return values


def _array(type: ArrayType, column: str, dialect: Dialect) -> Convert:
    item = converter(type.item, column, dialect=dialect)

    def convert(value: Any) -> Any:
        if isinstance(value, list):
            return list(map(item, value))
        return _null(value, type)

    return convert


def _map(type: MapType, column: str, dialect: Dialect) -> Convert:
    of_key, of_value = converter(type.key, dialect=dialect), converter(type.value, column, dialect=dialect)

    def convert(value: Any) -> Any:
        if isinstance(value, dict):
            return {of_key(key): of_value(each) for key, each in value.items()}
        return _null(value, type)

    return convert


def _null(value: Any, type: SqlType | str) -> Any:
    if value is not None:
        raise misfit(value, type)


def _too_narrow(why: object, column: str) -> ValueError:
    return ValueError(f"{why}. Drop the source, and declare {column} with a wider type")


def _decimal(type: DecimalType, column: str, dialect: Dialect) -> Convert:
    fit = fitter(type, rounding=False)

    def convert(value: Any) -> Any:
        if value.__class__ in (Decimal, int):
            number = Decimal(value)
        elif value == "" and dialect.reads_exactly:
            return None
        elif isinstance(value, str | float):
            number = text.parse_decimal(str(value))
        else:
            return _null(value, type)
        try:
            return fit(number)
        except ValueError as error:
            raise _too_narrow(error, column) from None

    return convert


def _integer(type: SqlType, column: str, dialect: Dialect) -> Convert:
    allowed, parse_time = RANGES[type.kind], _TIME_PARSERS.get(type.kind)
    least, beyond = allowed.start, allowed.stop
    warn = FieldWarning(_log, "a fraction is cut off; declare the column as DOUBLE or DECIMAL")
    latest, warn_of_unit = LAST_MILLIS if type.kind == "TIMESTAMP" else beyond, FieldWarning(_log, _TOO_LATE)

    def convert(value: Any) -> Any:
        if isinstance(value, str):
            if len(value) < 19 and value.isascii() and value.isdigit():
                value = int(value)
            elif not value and dialect.reads_exactly:
                return None
            elif parse_time is None and dialect.reads_exactly:
                value = text.parse_decimal(value)
            elif parse_time is None or value.strip().lstrip("+-").isdigit():
                value = text.parse_integer(value, 64)
            else:
                value = parse_time(value)
        elif value.__class__ not in (int, Decimal, float):
            return _null(value, type)
        if not least <= value < beyond:
            raise _too_narrow(f"{str(value)[:40]} does not fit into {type}", column)
        if (whole := int(value)) != value:
            if dialect.reads_exactly:
                raise _too_narrow(f"{str(value)[:40]} has a fraction, which {type} cannot hold", column)
            warn(column)
        if whole > latest:
            warn_of_unit(column)
        return whole

    return convert


def _boolean(value: Any) -> Any:
    if isinstance(value, str) and value.lower() in ("true", "false"):
        return value.lower() == "true"
    return value if isinstance(value, bool) else _null(value, "BOOLEAN")


def _double(value: Any) -> Any:
    if value.__class__ in (float, Decimal):
        return float(value)
    if value.__class__ is int:
        return float(Decimal(value))  # infinite, and no error, if it is too large
    return text.parse_double(value) if isinstance(value, str) else _null(value, "DOUBLE")


def _finite_double(value: Any) -> Any:
    """An infinity must be written as one."""
    if value.__class__ is float:
        return value
    number = None if value == "" else _double(value)
    if number is not None and math.isinf(number) and "Infinity" not in str(value):
        raise ValueError(f"{str(value)[:40]} does not fit into DOUBLE")
    return number


def _string(value: Any) -> Any:
    if value is None or isinstance(value, str):
        return value
    if isinstance(value, float):
        return double_text(value)
    return base64.b64encode(value).decode() if isinstance(value, bytes) else _json(value).decode()


def _bytes(value: Any) -> Any:
    if not isinstance(value, str):
        return value if isinstance(value, bytes) else _null(value, "BYTES")
    digits = "".join(value.split()).rstrip("=")
    try:
        return base64.b64decode(digits + "=" * (-len(digits) % 4), validate=True)
    except (binascii.Error, ValueError):
        raise Misfit("a string that is not Base64 cannot be read as BYTES", value) from None


_SIMPLE: Final[dict[str, Convert]] = {
    "BOOLEAN": _boolean,
    "DOUBLE": _double,
    "STRING": _string,
    "BYTES": _bytes,
    "NULL": lambda value: None,
}


def finite(value: float) -> float | str:
    """JSON has no word for NaN and the infinities, so they are written as strings."""
    return value if math.isfinite(value) else double_text(value)


def from_unscaled(data: bytes, scale: int) -> Decimal:
    """Avro and Protobuf hold a decimal's digits as one big-endian integer."""
    if len(data) > MAX_PRECISION or abs(scale) > 2 * MAX_PRECISION:
        raise ValueError("the decimal has too many digits")
    return decimals.from_bytes(data or b"\0", scale)


def to_unscaled(number: Decimal, scale: int, size: int | None = None) -> bytes:
    if size is None:
        return decimals.to_bytes(number, scale)
    return decimals.unscaled(number, scale).to_bytes(size, signed=True)
