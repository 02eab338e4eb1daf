"""Dates, times and intervals, under `time.precision.mode` and `interval.handling.mode`."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from typing import Any, Final

from barnabas.connect.connectors.capture.codec import Codec, named
from barnabas.connect.data import Schema
from barnabas.schemas.times import time_from_iso

_EPOCH: Final = datetime(1970, 1, 1)
_MICROSECOND: Final = timedelta(microseconds=1)
_SECOND: Final = 1_000_000
_DAY: Final = 86_400 * _SECOND
_MONTH: Final = 2_629_800 * _SECOND
"""A twelfth of 365.25 days."""
_FOUR_CENTURIES: Final = 146_097 * _DAY
"""The calendar repeats after this time."""
_ALL_DIGITS: Final = len("2024-02-29 10:34:56.789012+00")
_INTERVAL: Final = re.compile(r"P(?:(.+)Y)?(?:([^T]+)M)?(?:(.+)D)?(?:T(?:(.+)H)?(?:(.+)M)?(?:(.+)S)?)?")
_ZONED_TIME: Final = re.compile(r"([^+-]+)([+-])(.+)")

# Debezium's stand-ins for infinity and for -infinity.
_INFINITE_DAYS: Final = (2_146_033_979, -2_147_472_691)
_INFINITE_MILLIS: Final = (9_223_372_036_825_200_000, -9_223_372_036_832_400_000)
_INFINITE_INT64: Final = (2**63 - 1, -(2**63))
_INFINITE_ISO_DATES: Final = ("+5877611-06-21Z", "-5877611-06-22Z")
_INFINITE_ISO_TIMESTAMPS: Final = ("+292278994-08-16T23:00:00Z", "-292275055-05-16T23:00:00Z")


def date_codec(mode: str) -> Codec:
    if mode == "connect":
        return Codec(Schema.date(), _or_infinite(date.fromisoformat, (date.max, date.min)), _EPOCH.date())
    if mode == "isostring":
        parse = _or_infinite(lambda text: f"{_iso(text)}Z", _INFINITE_ISO_DATES)
        return Codec(named("string", "time.IsoDate"), parse, "1970-01-01Z")
    return Codec(named("int32", "time.Date"), _or_infinite(lambda text: _micros(text) // _DAY, _INFINITE_DAYS), 0)


def time_codec(mode: str, digits: int) -> Codec:
    if mode == "connect":
        return Codec(Schema.time(), lambda text: time_from_iso(text[:12]), time())
    if mode == "isostring":
        return Codec(named("string", "time.IsoTime"), lambda text: _clock(_time_of_day(text) % _DAY), "00:00:00Z")
    if mode == "nanoseconds":
        return Codec(named("int64", "time.NanoTime"), lambda text: _time_of_day(text) * 1000, 0)
    if mode == "adaptive" and digits <= 3:
        return Codec(named("int32", "time.Time"), lambda text: _time_of_day(text) // 1000, 0)
    return Codec(named("int64", "time.MicroTime"), _time_of_day, 0)


def timestamp_codec(mode: str, digits: int) -> Codec:
    if mode == "connect":
        ends = (_datetime("9999-12-31 23:59:59.999"), _datetime("0001-01-01"))
        return Codec(Schema.timestamp(), _or_infinite(_datetime, ends), _datetime("1970-01-01"))
    if mode == "isostring":
        parse = _or_infinite(lambda text: f"{_iso(text)}Z", _INFINITE_ISO_TIMESTAMPS)
        return Codec(named("string", "time.IsoTimestamp"), parse, "1970-01-01T00:00:00Z")
    if mode == "nanoseconds":
        parse = _or_infinite(lambda text: _int64(_micros(text) * 1000), _INFINITE_INT64)
        return Codec(named("int64", "time.NanoTimestamp"), parse, 0)
    if mode != "microseconds" and digits <= 3:
        parse = _or_infinite(lambda text: _micros(text) // 1000, _INFINITE_MILLIS)
        return Codec(named("int64", "time.Timestamp"), parse, 0)
    return Codec(named("int64", "time.MicroTimestamp"), _or_infinite(_micros, _INFINITE_INT64), 0)


def zoned_timestamp_codec(digits: int) -> Codec:
    def parse(text: str) -> str:
        if len(text) == _ALL_DIGITS and text[19] == "." and text[-1] == "0":  # most values, and the quickest
            return f"{text[:10]}T{text[11:26]}Z"
        if text.endswith("infinity"):
            return text
        seconds, _, fraction = _iso(text.replace("+00", "")).partition(".")
        return f"{seconds}.{fraction.ljust(digits, '0')}Z" if digits else f"{seconds}Z"

    return Codec(named("string", "time.ZonedTimestamp"), parse, "1970-01-01T00:00:00Z")


def zoned_time_codec() -> Codec:
    def parse(text: str) -> str:
        if text == "24:00:00+00":
            return "24:00:00Z"
        local, sign, zone = _groups(_ZONED_TIME, text)
        return _clock((_time_of_day(local) - int(f"{sign}1") * _time_of_day(zone)) % _DAY)

    return Codec(named("string", "time.ZonedTime"), parse, "00:00:00Z")


def interval_codec(mode: str) -> Codec:
    def as_string(text: str) -> str:
        return "P{}Y{}M{}DT{}H{}M{}S".format(*_groups(_INTERVAL, text))

    def as_micros(text: str) -> int:
        *whole, seconds = _groups(_INTERVAL, text)
        years, months, days, hours, minutes = map(int, whole)
        clock = (hours * 60 + minutes) * 60 * _SECOND + int(Decimal(seconds) * _SECOND)
        return _int64((years * 12 + months) * _MONTH + days * _DAY + clock)

    if mode == "string":
        return Codec(named("string", "time.Interval"), as_string, as_string("PT0S"))
    return Codec(named("int64", "time.MicroDuration"), as_micros, 0)


def _or_infinite(parse: Callable[[str], Any], stand_ins: tuple[object, object]) -> Callable[[str], Any]:
    infinite: Mapping[str, object] = dict(zip(("infinity", "-infinity"), stand_ins, strict=True))
    return lambda text: infinite[text] if text in infinite else parse(text)


def _micros(text: str) -> int:
    """Since 1970, of a date or a timestamp."""
    if _is_common_era(text):
        return (datetime.fromisoformat(text) - _EPOCH) // _MICROSECOND
    year, rest = _split_year(text)
    cycles, year = divmod(year - 2000, 400)
    return _int64(_micros(f"{2000 + year}-{rest}") + cycles * _FOUR_CENTURIES)


def _iso(text: str) -> str:
    """A date or a timestamp as ISO 8601 writes it."""
    if not _is_common_era(text):
        text = "{:+05}-{}".format(*_split_year(text)).replace("+0000", "0000")
    return text.replace(" ", "T")


def _is_common_era(text: str) -> bool:
    """Whether the year is one of those that Python knows, 1 to 9999."""
    return text[4] == "-" and text[-1] != "C"


def _split_year(text: str) -> tuple[int, str]:
    """The year, where 1 BC is 0, and all that follows it."""
    year, rest = text.removesuffix(" BC").split("-", 1)
    return 1 - int(year) if text.endswith(" BC") else int(year), rest


def _datetime(text: str) -> datetime:
    return datetime.fromisoformat(text[:23]).replace(tzinfo=UTC) if _is_common_era(text) else _out_of_range()


def _time_of_day(text: str) -> int:
    """Microseconds, of `24:00:00`, `12:34:56.7` or a zone's `05:30`."""
    whole, _, fraction = text.partition(".")
    hours, minutes, seconds = (*map(int, whole.split(":")), 0, 0)[:3]
    return ((hours * 60 + minutes) * 60 + seconds) * _SECOND + int(fraction.ljust(6, "0"))


def _clock(micros: int) -> str:
    text = (_EPOCH + micros * _MICROSECOND).time().isoformat()
    return f"{text.rstrip('0') if '.' in text else text}Z"


def _groups(form: re.Pattern[str], text: str) -> tuple[str, ...]:
    found = form.fullmatch(text)
    return found.groups("0") if found else _out_of_range()


def _int64(number: int) -> int:
    return number if -(2**63) <= number < 2**63 else _out_of_range()


def _out_of_range() -> Any:
    raise ValueError("out of range")
