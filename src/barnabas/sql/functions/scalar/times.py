"""Functions on dates and times. Without a zone, they work in UTC."""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from functools import partial
from typing import Any

from barnabas.java import times
from barnabas.java.dates import DatePattern, date_pattern, loose_date_pattern
from barnabas.java.times import DAY
from barnabas.sql.functions.model import Category
from barnabas.sql.types.casts import fit_bigint, fit_integer, unchanged

define = Category("Dates and times")
UNITS = {"MILLISECONDS": 1, "SECONDS": 1000, "MINUTES": 60_000, "HOURS": 3_600_000, "DAYS": DAY}
"""A function gets a UNIT as its number of milliseconds."""
Patterns = Callable[[str], DatePattern]
_exact: Patterns = partial(date_pattern, is_exact=True)
_exact_of_any_width: Patterns = partial(loose_date_pattern, is_exact=True)


def check_pattern(literals: Sequence[Any]) -> None:
    if literals[1] is not None:
        _exact(literals[1])


@define("FORMAT_TIMESTAMP", "at TIMESTAMP, pattern STRING, [zone STRING] -> STRING", check=check_pattern)
def format_timestamp(millis: int, pattern: str, zone: str = "UTC", *, patterns: Patterns = _exact) -> str:
    """Writes a timestamp by a pattern, as the clocks in a zone show it.

    FORMAT_TIMESTAMP('2024-07-01T12:00', 'd MMM yyyy, HH:mm z', 'Europe/Oslo') => '1 Jul 2024, 14:00 CEST'
    """
    return patterns(pattern).format(millis, times.zone(zone))


@define("PARSE_TIMESTAMP", "text STRING, pattern STRING, [zone STRING] -> TIMESTAMP", check=check_pattern)
def parse_timestamp(text: str, pattern: str, zone: str = "UTC", *, patterns: Patterns = _exact) -> int:
    """Reads a timestamp by a pattern. The zone counts only if the text names none.

    PARSE_TIMESTAMP('01.07.2024 14h', 'dd.MM.yyyy HH''h''', 'Europe/Oslo') => CAST('2024-07-01T12:00' AS TIMESTAMP)
    """
    return patterns(pattern).parse_millis(text, times.zone(zone))


@define("FORMAT_DATE", "date DATE, pattern STRING -> STRING", check=check_pattern)
def format_date(days: int, pattern: str, *, patterns: Patterns = _exact) -> str:
    """Writes a date by a pattern.

    FORMAT_DATE('2024-02-29', 'EEEE, MMMM d') => 'Thursday, February 29'
    """
    return patterns(pattern).format_days(days)


@define("PARSE_DATE", "text STRING, pattern STRING -> DATE", check=check_pattern)
def parse_date(text: str, pattern: str, *, patterns: Patterns = _exact_of_any_width) -> int:
    """Reads a date by a pattern, and ignores any text after it. Numbers need no leading zeros. A year of two digits
    is one from 1950 to 2049. A time must be midnight.

    PARSE_DATE('20240229', 'yyyyMMdd') => CAST('2024-02-29' AS DATE)
    """
    return patterns(pattern).parse_days(text)


@define("FORMAT_TIME", "time TIME, pattern STRING -> STRING", check=check_pattern)
def format_time(millis: int, pattern: str, *, patterns: Patterns = _exact) -> str:
    """Writes a time of day by a pattern.

    FORMAT_TIME('17:05:00', 'h:mm a') => '5:05 PM'
    """
    return patterns(pattern).format_time(millis)


@define("PARSE_TIME", "text STRING, pattern STRING -> TIME", check=check_pattern)
def parse_time(text: str, pattern: str, *, patterns: Patterns = _exact) -> int:
    """Reads a time of day by a pattern.

    PARSE_TIME('5:05 pm', 'h:mm a') => CAST('17:05:00' AS TIME)
    """
    return patterns(pattern).parse_time(text)


@define("CONVERT_TZ", "at TIMESTAMP, from_zone STRING, to_zone STRING -> TIMESTAMP")
def convert_tz(millis: int, source: str, target: str) -> int:
    """What the clocks in the second zone show when those in the first show this timestamp.

    CONVERT_TZ('2024-01-15T09:00', 'America/New_York', '+01:00') => CAST('2024-01-15T15:00' AS TIMESTAMP)
    """
    return fit_bigint(times.to_local(times.from_local(millis, times.zone(source)), times.zone(target)))


def _add_to_date(days: int, millis: int) -> int:
    return fit_integer((days * DAY + millis) // DAY)


def _define_shifts(type: str, shift: Callable[[int, int], int], note: str, count: str, early: str, late: str) -> None:
    signature = f"unit UNIT, count INTEGER, value {type} -> {type}"
    doc = f"Adds so many DAYS, HOURS, MINUTES, SECONDS or MILLISECONDS. {note}\n{type}ADD({count}, '{early}')"
    define(f"{type}ADD", signature, doc=f"{doc} => CAST('{late}' AS {type})")(
        lambda unit, count, value: shift(value, unit * count)
    )
    doc = f"Like {type}ADD, but subtracts.\n{type}SUB({count}, '{late}')"
    define(f"{type}SUB", signature, doc=f"{doc} => CAST('{early}' AS {type})")(
        lambda unit, count, value: shift(value, -unit * count)
    )


_define_shifts("DATE", _add_to_date, "It counts from the date's midnight.", "DAYS, 2", "2024-02-28", "2024-03-01")
_define_shifts("TIME", lambda at, more: (at + more) % DAY, "It wraps at midnight.", "HOURS, 3", "23:00:00", "02:00:00")
_define_shifts(
    "TIMESTAMP", lambda at, more: fit_bigint(at + more), "", "MINUTES, 90", "2024-12-31T23:00", "2025-01-01T00:30"
)

define(
    "FROM_DAYS",
    "days INTEGER -> DATE",
    doc="The date so many days after 1970-01-01.\nFROM_DAYS(31) => CAST('1970-02-01' AS DATE)",
)(unchanged)
define(
    "FROM_UNIXTIME",
    "milliseconds BIGINT -> TIMESTAMP",
    doc="The timestamp so many milliseconds after 1970.\nFROM_UNIXTIME(60000) => CAST('1970-01-01T00:01' AS TIMESTAMP)",
)(unchanged)


@define("UNIX_DATE", "-> INTEGER")
def today() -> int:
    """The days from 1970-01-01 to a date, or to today.

    UNIX_DATE('1970-02-01') => 31
    """
    return now() // DAY


@define("UNIX_TIMESTAMP", "-> BIGINT")
def now() -> int:
    """The milliseconds from the start of 1970 to a timestamp, or to now.

    UNIX_TIMESTAMP('1970-01-01T00:01') => 60000
    """
    return time.time_ns() // 1_000_000


define("UNIX_DATE", "date DATE -> INTEGER")(unchanged)
define("UNIX_TIMESTAMP", "at TIMESTAMP -> BIGINT")(unchanged)
define(
    "DATETOSTRING",
    "days INTEGER, pattern STRING -> STRING",
    check=check_pattern,
    doc="The older FORMAT_DATE, for a number of days.\nDATETOSTRING(31, 'd/M/yy') => '1/2/70'",
)(format_date)
define(
    "STRINGTODATE",
    "text STRING, pattern STRING -> INTEGER",
    check=check_pattern,
    doc="An older and stricter PARSE_DATE, which gives days.\nSTRINGTODATE('1/2/1970', 'd/M/yyyy') => 31",
)(partial(parse_date, patterns=_exact))
define(
    "TIMESTAMPTOSTRING",
    "milliseconds BIGINT, pattern STRING, [zone STRING] -> STRING",
    check=check_pattern,
    doc="The older FORMAT_TIMESTAMP, for milliseconds.\nTIMESTAMPTOSTRING(1500, 'mm:ss.SSS') => '00:01.500'",
)(format_timestamp)
define(
    "STRINGTOTIMESTAMP",
    "text STRING, pattern STRING, [zone STRING] -> BIGINT",
    check=check_pattern,
    doc="The older PARSE_TIMESTAMP, which gives milliseconds.\nSTRINGTOTIMESTAMP('00:01.5', 'mm:ss.S') => 1500",
)(parse_timestamp)
