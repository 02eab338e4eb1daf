"""The calendar and time zones, for times that are counted in days and milliseconds since 1970."""

from __future__ import annotations

import datetime
import functools
import re

from barnabas.java.errors import EvaluationError

DAY = 86_400_000
EPOCH = datetime.datetime(1970, 1, 1, tzinfo=datetime.UTC)
_EPOCH_ORDINAL = EPOCH.toordinal()
_CYCLE_DAYS = 146_097  # the calendar repeats every 400 years, which takes us beyond Python's years 1 to 9999
MILLISECOND = datetime.timedelta(milliseconds=1)
_ZONED_RANGE = (-62_000_000_000_000, 253_000_000_000_000)
_OFFSET = re.compile(r"(?:GMT|UTC|UT)?([+-])(\d\d?)(?::?(\d\d)(?::?(\d\d))?)?", re.ASCII | re.IGNORECASE)

REGIONS = {
    "America/Los_Angeles": ("Pacific", "PST", "PDT"),
    "America/Denver": ("Mountain", "MST", "MDT"),
    "America/Chicago": ("Central", "CST", "CDT"),
    "America/New_York": ("Eastern", "EST", "EDT"),
    "America/Halifax": ("Atlantic", "AST", "ADT"),
    "America/Anchorage": ("Alaska", "AKST", "AKDT"),
    "Pacific/Honolulu": ("Hawaii-Aleutian", "HST", "HDT"),
    "Europe/Lisbon": ("Western European", "WET", "WEST"),
    "Europe/Paris": ("Central European", "CET", "CEST"),
    "Europe/Athens": ("Eastern European", "EET", "EEST"),
    "Europe/London": ("British", "BST", "BST"),
    "Asia/Kolkata": ("India", "IST", "IST"),
    "Asia/Tokyo": ("Japan", "JST", "JDT"),
    "Asia/Seoul": ("Korean", "KST", "KDT"),
    "Australia/Sydney": ("Australian Eastern", "AEST", "AEDT"),
    "Pacific/Auckland": ("New Zealand", "NZST", "NZDT"),
}
"""The region that a common abbreviation stands for, with its spoken name and its winter and summer abbreviations."""
ABBREVIATED = {short: region for region, (_, *shorts) in REGIONS.items() for short in shorts}


def calendar_date(days: int) -> tuple[int, int, int]:
    """The year, month and day."""
    cycles, rest = divmod(days + _EPOCH_ORDINAL - 1, _CYCLE_DAYS)
    date = datetime.date.fromordinal(rest + 1)
    return date.year + 400 * cycles, date.month, date.day


def days_of(year: int, month: int, day: int) -> int:
    cycles, rest = divmod(year - 1, 400)
    try:
        return datetime.date(rest + 1, month, day).toordinal() - _EPOCH_ORDINAL + cycles * _CYCLE_DAYS
    except ValueError:
        raise EvaluationError(f"the year {year} has no day {day} in month {month}") from None


def clock_time(millis: int) -> tuple[int, int, int, int]:
    """The hour, minute, second and millisecond of the day."""
    seconds, milli = divmod(millis % DAY, 1000)
    minutes, second = divmod(seconds, 60)
    return minutes // 60, minutes % 60, second, milli


def millis_of(hour: int, minute: int, second: int, milli: int) -> int:
    if hour > 23 or minute > 59 or second > 59:
        raise EvaluationError(f"{hour:02}:{minute:02}:{second:02} is not a time of day")
    return ((hour * 60 + minute) * 60 + second) * 1000 + milli


@functools.lru_cache(maxsize=256)
def zone(name: str) -> datetime.tzinfo:
    """Finds a zone by its region (`Europe/Oslo`), its offset (`+02:00`) or a common abbreviation (`PDT`)."""
    if name.upper() in ("Z", "UTC", "UT"):
        return datetime.UTC
    if match := _OFFSET.fullmatch(name):
        hours, minutes, seconds = (int(part or 0) for part in match.groups()[1:])
        if hours <= 18 and minutes < 60 and seconds < 60:
            offset = datetime.timedelta(hours=hours, minutes=minutes, seconds=seconds)
            return datetime.timezone(-offset if match[1] == "-" else offset, name)
    import zoneinfo  # noqa: PLC0415 - most queries name no region

    region = ABBREVIATED.get(name.upper()) or _regions().get(name.upper())
    if region is None:
        raise EvaluationError(f"{name[:100]!r} is not a time zone")
    return zoneinfo.ZoneInfo(region)


def fixed_zone(name: str) -> datetime.tzinfo:
    """Like `zone`, but `PST` is winter time and `PDT` is summer time, whatever the date."""
    if (region := ABBREVIATED.get(name.upper())) is None:
        return datetime.UTC if name.upper() == "GMT" else zone(name)
    winter = min(_offset(datetime.datetime(2020, month, 1, tzinfo=zone(name))) for month in (1, 7))
    is_summer = name.upper() == "BST" or name.upper() != REGIONS[region][1]
    return datetime.timezone(datetime.timedelta(hours=is_summer, milliseconds=winter))


@functools.cache
def _regions() -> dict[str, str]:
    """Only a name from this list reaches zoneinfo, which would look for any other name on the disk."""
    from importlib.resources import files  # noqa: PLC0415

    return {name.upper(): name for name in files("tzdata").joinpath("zones").read_text(encoding="ascii").split()}


def zoned(millis: int, zone: datetime.tzinfo) -> datetime.datetime:
    """The moment in a zone, to ask for its offset and name. Beyond Python's years, the nearest moment within them."""
    return _moment(millis).astimezone(zone)


def to_local(millis: int, zone: datetime.tzinfo) -> int:
    """What the clocks in a zone show at this moment."""
    return millis if zone is datetime.UTC else millis + _offset(zoned(millis, zone))


def from_local(millis: int, zone: datetime.tzinfo) -> int:
    """The moment at which the clocks in a zone show this. If they show it twice, the first."""
    return millis if zone is datetime.UTC else millis - _offset(_moment(millis).replace(tzinfo=zone))


def _moment(millis: int) -> datetime.datetime:
    return EPOCH + MILLISECOND * min(max(millis, _ZONED_RANGE[0]), _ZONED_RANGE[1])


def _offset(moment: datetime.datetime) -> int:
    return (moment.utcoffset() or datetime.timedelta()) // MILLISECOND
