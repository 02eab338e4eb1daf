"""The table of types without parts: their schemas, their text in JSON, their defaults and their limits in Avro."""

from __future__ import annotations

import base64
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from datetime import MAXYEAR, MINYEAR, UTC, date, datetime, time, timedelta
from decimal import Context, Decimal
from fractions import Fraction
from types import NoneType
from typing import Any, Final, TypeAlias
from uuid import UUID

import msgspec

from barnabas.net.real_time import real_class
from barnabas.schemas.times import time_from_iso

Convert: TypeAlias = Callable[[Any], Any]


@dataclass(frozen=True, slots=True)
class Digits:
    """How many digits a Decimal has, and how many of them after the point: `Annotated[Decimal, Digits(12, 2)]`."""

    precision: int
    scale: int = 0


@dataclass(frozen=True, slots=True)
class Scalar:
    """A row of the table. None for a conversion means that the value stays as it is."""

    kind: type
    avro: Any
    json: Mapping[str, str]
    to_text: Convert | None = None
    from_text: Convert | None = None
    to_default: Convert | None = None
    """As a default in an Avro schema."""
    flaw: Callable[[Any], str | None] | None = None
    """Why Avro would not give back this instance of `kind`."""
    as_read: Convert | None = None
    """The equal value that a reader of Avro gets."""
    is_generated: bool = False
    """Whether factories usually take it from a clock or from chance."""
    to_long: Convert | None = None
    """For a class that no logical type of Avro holds exactly."""
    from_long: Convert | None = None


def _text(format: str) -> dict[str, str]:
    return {"type": "string", "format": format}


def _logical(base: str, name: str) -> dict[str, Any]:
    return {"type": base, "logicalType": name}


def _temporal(kind: Any, avro: Any, format: str, to_default: Convert, flaw: Convert) -> Scalar:
    kind = real_class(kind)
    parse = time_from_iso if kind is time else kind.fromisoformat
    return Scalar(kind, avro, _text(format), kind.isoformat, parse, to_default, flaw, is_generated=True)


def _micros(value: datetime) -> int:
    return (value - datetime(1970, 1, 1, tzinfo=value.tzinfo and UTC)) // timedelta(microseconds=1)


def _micros_of_day(value: time) -> int:
    return _micros(datetime.combine(date(1970, 1, 1), value))


def _length(value: timedelta) -> int:
    return value // timedelta(microseconds=1)


def _duration_text(value: timedelta) -> Any:
    return msgspec.to_builtins(timedelta(microseconds=_length(value)))  # msgspec takes no subclasses


def _days(value: date) -> int:
    return (value - date(1970, 1, 1)).days


def _no_instant(value: datetime) -> str | None:
    if value.tzinfo is not UTC:
        if value.utcoffset() is None:
            return "has no time zone: give it one, as in datetime.now(UTC)"
        if value.year in (MINYEAR, MAXYEAR) and not _micros(datetime.min) <= _micros(value) <= _micros(datetime.max):
            return "is outside the years 1 to 9999 in UTC"
    return "would lose its nanoseconds" if getattr(value, "nanosecond", 0) else None


def _in_utc(value: Any) -> Any:
    return value.astimezone(UTC) if isinstance(value, datetime) and value.tzinfo else value


def _has_zone(value: datetime | time) -> str | None:
    return None if value.tzinfo is None else "would lose its time zone"


def _has_time(value: date) -> str | None:
    return "would lose its time of day: send its date()" if isinstance(value, datetime) else None


def _no_uuid(text: str) -> str | None:
    try:
        UUID(text)
    except ValueError:
        return "is not a valid uuid"
    return None


def _in_millis(row: Scalar, base: str) -> Scalar:
    """No derived schema has these. A user who writes one has chosen its precision, so finer times are cut."""
    return replace(row, avro=_logical(base, row.avro["logicalType"].replace("micros", "millis")))


LOCAL_DATETIME: Final = _temporal(datetime, _logical("long", "local-timestamp-micros"), "date-time", _micros, _has_zone)
_INSTANT: Final = replace(LOCAL_DATETIME, avro=_logical("long", "timestamp-micros"), flaw=_no_instant, as_read=_in_utc)
_TIME: Final = _temporal(time, _logical("long", "time-micros"), "time", _micros_of_day, _has_zone)
DECIMAL: Final = Scalar(Decimal, _logical("bytes", "decimal"), _text("decimal"), str, lambda text: Decimal(str(text)))
UUID_AS_TEXT: Final = Scalar(str, _logical("string", "uuid"), _text("uuid"), flaw=_no_uuid)
_DERIVED: Final = (
    Scalar(NoneType, "null", {"type": "null"}),
    Scalar(str, "string", {"type": "string"}),
    Scalar(int, "long", {"type": "integer"}),
    Scalar(float, "double", {"type": "number"}, as_read=lambda value: float(value) if type(value) is int else value),
    Scalar(bool, "boolean", {"type": "boolean"}),
    Scalar(
        bytes,
        "bytes",
        {"type": "string", "contentEncoding": "base64"},
        lambda value: base64.b64encode(value).decode(),
        base64.b64decode,
        lambda value: value.decode("latin-1"),
    ),
    _INSTANT,
    _temporal(date, _logical("int", "date"), "date", _days, _has_time),
    _TIME,
    Scalar(UUID, _logical("string", "uuid"), _text("uuid"), str, UUID, str, is_generated=True),
    DECIMAL,
)
_OTHERS: Final = (
    LOCAL_DATETIME,
    _in_millis(LOCAL_DATETIME, "long"),
    _in_millis(_INSTANT, "long"),
    _in_millis(_TIME, "int"),
)
_DURATION: Final = Scalar(  # Avro's own `duration` has neither a sign nor microseconds
    timedelta,
    _logical("long", "duration-micros"),
    _text("duration"),
    _duration_text,
    lambda text: msgspec.convert(text, timedelta),
    _length,
    to_long=_length,
    from_long=lambda micros: timedelta(microseconds=micros),
)
BY_CLASS: Final = {row.kind: row for row in (*_DERIVED, _DURATION)}
BY_AVRO_NAME: Final = {
    row.avro if isinstance(row.avro, str) else row.avro["logicalType"]: row for row in (*_DERIVED, *_OTHERS)
}


def decimal_of(digits: Digits) -> Scalar:
    """The row for decimals of this size."""
    step, context = Decimal(f"1E{-digits.scale}"), Context(max(1, digits.precision))

    def to_default(value: Decimal) -> str:
        unscaled, rest = divmod(Fraction(value) * 10**digits.scale, 1)
        if rest or abs(unscaled) >= 10**digits.precision:
            raise ValueError(f"{value} does not fit {digits}")
        return int(unscaled).to_bytes(unscaled.bit_length() // 8 + 1, signed=True).decode("latin-1")

    return replace(
        DECIMAL,
        avro={**DECIMAL.avro, "precision": digits.precision, "scale": digits.scale},
        to_default=to_default,
        as_read=lambda value: context.quantize(value, step) if isinstance(value, Decimal) else value,
    )
