"""Dates, times and lengths of time that lose nothing: Python's own end at the microsecond and at the year 9999."""

from __future__ import annotations

import re
from dataclasses import dataclass
from datetime import UTC, date, datetime, time, timedelta, timezone
from enum import Enum
from typing import Final

NANO: Final = 1
MICRO: Final = 1_000
MILLI: Final = 1_000_000
SECOND: Final = 1_000_000_000
DAY: Final = 86_400 * SECOND
UNITS: Final = {NANO: "nanoseconds", MICRO: "microseconds", MILLI: "milliseconds", SECOND: "seconds", DAY: "days"}

_EPOCH: Final = datetime(1970, 1, 1)
_MICROSECOND: Final = timedelta(microseconds=1)
_FOUR_CENTURIES: Final = 146_097
"""The calendar repeats after so many days."""
_DATE: Final = r"(?P<year>[+-]?\d{4,9})-(?P<month>\d\d)-(?P<day>\d\d)"
_CLOCK: Final = r"(?P<clock>(?:[01]\d|2[0-4]):[0-5]\d(?::[0-5]\d(?:\.\d{1,9})?)?)"
_ZONE: Final = r"(?:Z|(?P<sign>[+-])(?P<zone>[01]\d(?::[0-5]\d){0,2}))?"
_FORMS: Final = {
    "date": f"{_DATE}Z?",
    "time": f"{_CLOCK}Z?",
    "zoned_time": _CLOCK + _ZONE,
    "timestamp": f"{_DATE}[T ]{_CLOCK}Z?",
    "instant": f"{_DATE}[T ]{_CLOCK}{_ZONE}",
}
_INTERVAL: Final = (
    r"P(?:(-?\d+)Y)?(?:(-?\d+)M)?(?:(-?\d+)D)?(?:T(?:(-?\d+)H)?(?:(-?\d+)M)?(?:(-?)(\d+(?:\.\d{1,9})?)S)?)?"
)


class Infinity(Enum):
    """A date or a timestamp after, or before, all others."""

    POSITIVE = "infinity"
    NEGATIVE = "-infinity"

    def text(self) -> str:
        return self.value


@dataclass(frozen=True, slots=True)
class Temporal:
    """Each method is exact, or raises ValueError. The messages do not quote the value."""

    kind: str
    """`date`, `time`, `zoned_time`, `timestamp` (in no zone), `instant` or `duration`."""
    nanos: int
    """Since 1970, which for an instant is in UTC. For a time, what its clock shows since midnight."""
    offset: int = 0
    """Seconds east of UTC, of a zoned time."""

    @staticmethod
    def of(value: date | time | timedelta) -> Temporal:
        if isinstance(value, timedelta):
            return Temporal("duration", value // _MICROSECOND * MICRO)
        if isinstance(value, datetime):
            since, east = value.replace(tzinfo=None) - _EPOCH, value.utcoffset()
            kind = "timestamp" if east is None else "instant"
            return Temporal(kind, (since - east if east else since) // _MICROSECOND * MICRO)
        if isinstance(value, date):
            return Temporal("date", (value.toordinal() - _EPOCH.toordinal()) * DAY)
        nanos = ((value.hour * 60 + value.minute) * 60 + value.second) * SECOND + value.microsecond * MICRO
        east = value.utcoffset()
        return Temporal("time", nanos) if east is None else Temporal("zoned_time", nanos, int(east.total_seconds()))

    @staticmethod
    def parse(kind: str, text: str) -> Temporal:
        """From ISO 8601, in which the year 0 is 1 BC."""
        found = re.fullmatch(_FORMS[kind], text, re.ASCII)
        if found is None:
            raise ValueError(f"the text is no {kind.replace('_', ' ')} of ISO 8601")
        parts = found.groupdict()
        nanos = _clock_nanos(parts.get("clock") or "0")
        east = _clock_nanos(parts.get("zone") or "0") * (-1 if parts.get("sign") == "-" else 1)
        if "year" not in parts:
            return Temporal(kind, nanos, east // SECOND)
        cycles, year = divmod(int(parts["year"]) - 2000, 400)
        days = date(2000 + year, int(parts["month"]), int(parts["day"])).toordinal() - _EPOCH.toordinal()
        return Temporal(kind, (days + cycles * _FOUR_CENTURIES) * DAY + nanos - east)

    def count(self, unit: int) -> int:
        """In units of so many nanoseconds."""
        whole, rest = divmod(self.nanos, unit)
        if rest:
            raise ValueError(f"the value is finer than whole {UNITS.get(unit, f'steps of {unit} nanoseconds')}")
        return whole

    def python(self) -> date | time | datetime | timedelta:
        try:
            since = self.count(MICRO) * _MICROSECOND
            if self.kind == "duration":
                return since
            moment = _EPOCH + since
        except OverflowError:
            raise ValueError("the value is not in the years 1 to 9999") from None
        if self.kind in ("time", "zoned_time"):
            if not 0 <= self.nanos < DAY:
                raise ValueError("the value is not a time of day before 24:00")
            zone = None if self.kind == "time" else timezone(timedelta(seconds=self.offset))
            return moment.time().replace(tzinfo=zone)
        if self.kind == "date":
            return moment.date()
        return moment.replace(tzinfo=UTC) if self.kind == "instant" else moment

    def calendar(self) -> tuple[int, int, int]:
        """The year, where 0 is 1 BC, the month and the day."""
        cycles, days = divmod(self.nanos // DAY, _FOUR_CENTURIES)
        day = _EPOCH + timedelta(days)
        return day.year + 400 * cycles, day.month, day.day

    def text(self) -> str:
        """In ISO 8601. A time may be negative or past 24:00, as MariaDB's are."""
        if self.kind == "duration":
            return f"PT{_seconds(self.nanos)}S"
        if self.kind == "time":
            return _clock(self.nanos)
        if self.kind == "zoned_time":
            zone = ("+" if self.offset > 0 else "") + _clock(self.offset * SECOND).removesuffix(":00")
            return _clock(self.nanos) + (zone if self.offset else "Z")
        year, month, day = self.calendar()
        text = f"{year:{'04' if 0 <= year <= 9999 else '+05'}}-{month:02}-{day:02}"
        if self.kind == "date":
            return text
        return f"{text}T{_clock(self.nanos % DAY)}{'Z' if self.kind == 'instant' else ''}"


@dataclass(frozen=True, slots=True)
class Interval:
    """Months and days have no fixed length, so they are kept apart."""

    months: int
    days: int
    nanos: int

    @staticmethod
    def parse(text: str) -> Interval:
        found = re.fullmatch(_INTERVAL, text, re.ASCII)
        if found is None:
            raise ValueError("the text is no interval of ISO 8601")
        *whole, sign, seconds = found.groups("0")
        years, months, days, hours, minutes = map(int, whole)
        rest = _clock_nanos(f"0:0:{seconds}") * (-1 if sign == "-" else 1)
        return Interval(years * 12 + months, days, (hours * 60 + minutes) * 60 * SECOND + rest)

    def text(self) -> str:
        hours = abs(self.nanos) // (3600 * SECOND) * (-1 if self.nanos < 0 else 1)
        return f"P{self.months}M{self.days}DT{hours}H{_seconds(self.nanos - hours * 3600 * SECOND)}S"


def _clock_nanos(text: str) -> int:
    whole, _, fraction = text.partition(".")
    hours, minutes, seconds = (*map(int, whole.split(":")), 0, 0)[:3]
    return ((hours * 60 + minutes) * 60 + seconds) * SECOND + int(fraction.ljust(9, "0"))


def _seconds(nanos: int, width: int = 1) -> str:
    whole, fraction = divmod(abs(nanos), SECOND)
    return f"{'-' if nanos < 0 else ''}{whole:0{width}}" + f".{fraction:09}".rstrip("0").rstrip(".")


def _clock(nanos: int) -> str:
    minutes, rest = divmod(abs(nanos), 60 * SECOND)
    return f"{'-' if nanos < 0 else ''}{minutes // 60:02}:{minutes % 60:02}:{_seconds(rest, 2)}"


def time_from_iso(text: str) -> time:
    """Raises ValueError for the end of the day, which Python 3.14 would take for its start."""
    found = time.fromisoformat(text)
    if text.removeprefix("T").startswith("24"):
        raise ValueError("hour must be in 0..23")
    return found
