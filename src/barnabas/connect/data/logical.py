"""What values of logical types mean, and Kafka's own four to and from their numbers and bytes."""

from __future__ import annotations

from collections.abc import Callable
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from functools import partial
from typing import Any, Final, TypeVar

from barnabas.connect.data.errors import DataError
from barnabas.connect.data.schema import DATE, DECIMAL, TIME, TIMESTAMP, Schema
from barnabas.schemas import decimals
from barnabas.schemas.logical import Logical, named
from barnabas.schemas.times import Temporal
from barnabas.schemas.tree import PRECISION as PRECISION

_T = TypeVar("_T")

EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)
MILLIS_A_DAY: Final = 86_400_000
_EPOCH_DAY: Final = EPOCH.toordinal()
_MILLISECOND: Final = timedelta(milliseconds=1)


def logical_type(schema: Schema | None) -> Logical | None:
    """The schema's row in the table of logical types, if it has one."""
    return None if schema is None else named(schema.name, schema.type)


def meaning(schema: Schema | None, value: Any) -> Any:
    """What a value stands for, as `barnabas.schemas.logical` lists it. A value of no logical type is unchanged."""
    if schema is not None and value is not None and (logical := logical_type(schema)):
        return _checked(logical.meaning, value, schema.parameters)
    return Temporal.of(value) if isinstance(value, date | time) else value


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
    return _checked(decimals.unscaled, value, scale)


def decimal_to_bytes(value: Decimal, scale: int) -> bytes:
    return _checked(decimals.to_bytes, value, scale)


def decimal_from_bytes(data: bytes, scale: int) -> Decimal:
    return _checked(decimals.from_bytes, data, scale)


def _checked(convert: Callable[..., _T], *arguments: Any) -> _T:
    try:
        return convert(*arguments)
    except ValueError as error:
        raise DataError(str(error)) from None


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


def _whole_millis(count: Callable[[Any], int], value: time | datetime) -> int:
    millis = count(value)
    if value.microsecond % 1000:
        raise DataError("the value has microseconds, which its type lacks; the transform TimestampConverter cuts them")
    return millis


def _kind(value: object) -> str:
    return str(value) if isinstance(value, Decimal) else type(value).__name__


_TO_BASE: Final[dict[str | None, Callable[[Any], int]]] = {
    DATE: date_to_days,
    TIME: partial(_whole_millis, time_to_millis),
    TIMESTAMP: partial(_whole_millis, timestamp_to_millis),
}
_FROM_BASE: Final[dict[str | None, Callable[[int], Any]]] = {
    DATE: date_from_days,
    TIME: time_from_millis,
    TIMESTAMP: timestamp_from_millis,
}
