"""Kafka's logical types, to and from the numbers and bytes that stand for them."""

from __future__ import annotations

from collections.abc import Callable
from datetime import UTC, date, datetime, time, timedelta
from decimal import MAX_EMAX, MIN_EMIN, Context, Decimal, Inexact, InvalidOperation
from functools import partial
from typing import Any, Final

from barnabas.connect.data.errors import DataError
from barnabas.connect.data.schema import DATE, DECIMAL, TIME, TIMESTAMP, Schema

EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)
PRECISION: Final = "connect.decimal.precision"
"""The parameter in which a decimal's schema may state its number of digits."""
MILLIS_A_DAY: Final = 86_400_000
_EPOCH_DAY: Final = EPOCH.toordinal()
_MILLISECOND: Final = timedelta(milliseconds=1)
_MOST_DIGITS: Final = 150_000
"""More than PostgreSQL's numeric has. Without a limit, the text `1e999999999` would fill the memory."""
_EXACT: Final = Context(prec=_MOST_DIGITS, Emax=MAX_EMAX, Emin=MIN_EMIN, traps=[Inexact, InvalidOperation])


def to_base(schema: Schema) -> Callable[[Any], Any] | None:
    """The function that turns a logical value into its base type, or None if the schema is not logical."""
    if schema.logical == DECIMAL:
        scale = schema.scale
        return lambda value: decimal_to_bytes(value, scale)
    return _TO_BASE.get(schema.logical)


def from_base(schema: Schema) -> Callable[[Any], Any] | None:
    """The reverse of `to_base`."""
    if schema.logical == DECIMAL:
        return partial(decimal_from_bytes, scale=schema.scale)
    return _FROM_BASE.get(schema.logical)


def unscaled(value: Decimal, scale: int) -> int:
    """1250 for 12.5 with a scale of 2. Never rounds."""
    if not isinstance(value, Decimal) or not value.is_finite():
        raise DataError(f"a decimal must be a finite Decimal, not {_kind(value)}")
    if value.adjusted() + scale >= _MOST_DIGITS:
        raise DataError(f"a decimal may have {_MOST_DIGITS} digits at most")
    try:
        return int(_EXACT.to_integral_exact(_EXACT.scaleb(value, scale)))
    except ArithmeticError:
        raise DataError(f"a decimal has more digits after the point than its scale of {scale}") from None


def decimal_to_bytes(value: Decimal, scale: int) -> bytes:
    number = unscaled(value, scale)
    return number.to_bytes((~number if number < 0 else number).bit_length() // 8 + 1, signed=True)


def decimal_from_bytes(data: bytes, scale: int) -> Decimal:
    if not 0 < len(data) <= _MOST_DIGITS * 0.415:  # a digit needs 0.4152 bytes
        raise DataError(f"a decimal cannot have {len(data)} bytes")
    try:
        return _EXACT.scaleb(int.from_bytes(data, signed=True), -scale)
    except ArithmeticError:
        raise DataError(f"a decimal cannot have a scale of {scale}") from None


def date_to_days(value: date) -> int:
    if not isinstance(value, date) or isinstance(value, datetime):
        raise DataError(f"a date must be a date, not {_kind(value)}")
    return value.toordinal() - _EPOCH_DAY


def date_from_days(days: int) -> date:
    try:
        return date.fromordinal(days + _EPOCH_DAY)
    except (ValueError, OverflowError):
        raise DataError(f"day {days} is not in the years 1 to 9999") from None


def time_to_millis(value: time) -> int:
    if not isinstance(value, time):
        raise DataError(f"a time must be a time, not {_kind(value)}")
    return ((value.hour * 60 + value.minute) * 60 + value.second) * 1000 + value.microsecond // 1000


def time_from_millis(millis: int) -> time:
    if not 0 <= millis < MILLIS_A_DAY:
        raise DataError(f"{millis} ms is not a time of day")
    return (EPOCH + millis * _MILLISECOND).time()


def timestamp_to_millis(value: datetime) -> int:
    if not isinstance(value, datetime):
        raise DataError(f"a timestamp must be a datetime, not {_kind(value)}")
    return ((value if value.tzinfo else value.replace(tzinfo=UTC)) - EPOCH) // _MILLISECOND


def timestamp_from_millis(millis: int) -> datetime:
    try:
        return EPOCH + millis * _MILLISECOND
    except OverflowError:
        raise DataError(f"{millis} ms since 1970 is not in the years 1 to 9999") from None


def to_millis(value: date | time | datetime) -> int:
    """Milliseconds since 1970. A date counts from its midnight, and a time is on the first day."""
    if isinstance(value, datetime):
        return timestamp_to_millis(value)
    return date_to_days(value) * MILLIS_A_DAY if isinstance(value, date) else time_to_millis(value)


def _kind(value: object) -> str:
    return str(value) if isinstance(value, Decimal) else type(value).__name__


_TO_BASE: Final[dict[str | None, Callable[[Any], int]]] = {
    DATE: date_to_days,
    TIME: time_to_millis,
    TIMESTAMP: timestamp_to_millis,
}
_FROM_BASE: Final[dict[str | None, Callable[[int], Any]]] = {
    DATE: date_from_days,
    TIME: time_from_millis,
    TIMESTAMP: timestamp_from_millis,
}
