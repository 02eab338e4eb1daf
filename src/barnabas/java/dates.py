"""Java's date patterns, such as `yyyy-MM-dd'T'HH:mm:ssX`, for writing and reading times. Names are English.

Reading ignores case. A part that the pattern lacks is that of 1970-01-01T00:00, and a day beyond the end of its month
becomes the last day, unless the pattern is exact. Weeks start on Sunday, and the first week of a year is the one with
January 1.
"""

from __future__ import annotations

import datetime
import functools
import re
from collections.abc import Callable
from typing import Any

import msgspec
from msgspec.structs import replace

from barnabas.java import times
from barnabas.java.errors import EvaluationError
from barnabas.java.times import DAY

_MAX_LENGTH = 500
_MAX_NESTING = 10
_TOKEN = re.compile(r"([A-Za-z])\1*|'(?:[^']|'')*+'|.", re.DOTALL)
_MONTH_OR_MINUTE = re.compile(r"[Hh]:M|y[-/.]m|m[-/.]y")
_NAMES = {
    "month": "January February March April May June July August September October November December",
    "weekday": "Sunday Monday Tuesday Wednesday Thursday Friday Saturday",
}
_QUARTERS = ("1st quarter", "2nd quarter", "3rd quarter", "4th quarter")
_OFFSET = r"[+-]\d\d(?::?\d\d(?::?\d\d)?)?"
_ZONE = rf"(?:GMT|UTC|UT)?{_OFFSET}|[a-z][\w+-]*(?:/[\w+-]+)+|[a-z]+"

# For each letter that writes a number: the field, how often the letter may stand, and the field's range.
_NUMBERS = {
    "y": ("year_of_era", 19, 1, 999_999_999),
    "u": ("year", 19, 0, 999_999_999),
    "Y": ("week_year", 19, 0, 999_999_999),
    "Q": ("quarter", 2, 1, 4),
    "q": ("quarter", 2, 1, 4),
    "M": ("month", 2, 1, 12),
    "L": ("month", 2, 1, 12),
    "w": ("week", 2, 1, 53),
    "W": ("week_of_month", 1, 1, 6),
    "F": ("weekday_in_month", 1, 1, 5),
    "D": ("day_of_year", 3, 1, 366),
    "d": ("day", 2, 1, 31),
    "e": ("weekday", 2, 1, 7),
    "c": ("weekday", 1, 1, 7),
    "H": ("hour", 2, 0, 24),
    "k": ("hour_from_1", 2, 1, 24),
    "K": ("half_day_hour", 2, 0, 11),
    "h": ("half_day_hour_from_1", 2, 1, 12),
    "m": ("minute", 2, 0, 59),
    "s": ("second", 2, 0, 59),
    "n": ("nano", 19, 0, 999_999_999),
    "A": ("milli_of_day", 19, 0, DAY - 1),
    "N": ("nano_of_day", 19, 0, DAY * 1_000_000 - 1),
}


_OF_DATES = frozenset({"era", *(_NUMBERS[letter][0] for letter in "yuYQMwWFDde")})


class _Moment:
    """What the clocks and calendars of a zone show."""

    def __init__(self, millis: int, zone: datetime.tzinfo) -> None:
        self.millis, self.zone = millis, zone
        local = times.to_local(millis, zone)
        self.offset = (local - millis) // 1000
        self.days, self.milli_of_day = divmod(local, DAY)
        self.year, self.month, self.day = times.calendar_date(self.days)
        self.hour, self.minute, self.second, self.milli = times.clock_time(local)


def _weekday(days: int) -> int:
    return (days + 4) % 7 + 1


def _week_year(moment: _Moment) -> int:
    return times.calendar_date(moment.days + 7 - _weekday(moment.days))[0]


def _first_week(year: int, month: int = 1) -> int:
    first = times.days_of(year, month, 1)
    return first - _weekday(first) + 1


_FIELDS: dict[str, Callable[[_Moment], int]] = {
    "era": lambda m: 2 if m.year > 0 else 1,
    "year": lambda m: m.year,
    "year_of_era": lambda m: m.year if m.year > 0 else 1 - m.year,
    "week_year": _week_year,
    "quarter": lambda m: (m.month + 2) // 3,
    "month": lambda m: m.month,
    "week": lambda m: (m.days - _first_week(_week_year(m))) // 7 + 1,
    "week_of_month": lambda m: (m.days - _first_week(m.year, m.month)) // 7 + 1,
    "weekday_in_month": lambda m: (m.day + 6) // 7,
    "day_of_year": lambda m: m.days - times.days_of(m.year, 1, 1) + 1,
    "day": lambda m: m.day,
    "weekday": lambda m: _weekday(m.days),
    "half_day": lambda m: m.hour // 12 + 1,
    "hour": lambda m: m.hour,
    "hour_from_1": lambda m: m.hour or 24,
    "half_day_hour": lambda m: m.hour % 12,
    "half_day_hour_from_1": lambda m: m.hour % 12 or 12,
    "minute": lambda m: m.minute,
    "second": lambda m: m.second,
    "iso_year": lambda m: times.zoned(m.millis, m.zone).isocalendar().year,
    "iso_week": lambda m: times.zoned(m.millis, m.zone).isocalendar().week,
    "iso_weekday": lambda m: _weekday(m.days - 1),
    "milli": lambda m: m.milli,
    "nano": lambda m: m.milli * 1_000_000,
    "milli_of_day": lambda m: m.milli_of_day,
    "nano_of_day": lambda m: m.milli_of_day * 1_000_000,
}


class _Part(msgspec.Struct, frozen=True):
    write: Callable[[_Moment], str]
    regex: str
    field: str = ""
    read: Callable[[str], Any] = str
    digits: int = 0
    """For a number, its least width."""


def _literal(text: str) -> _Part:
    return _Part(lambda _: text, re.escape(text))


def _number(letter: str, count: int) -> _Part:
    field, _, low, high = _NUMBERS[letter]
    get = _FIELDS[field]
    if letter in "yuY" and count == 2:
        return _Part(lambda m: f"{get(m) % 100:02}", r"\d\d", field, lambda text: 2000 + int(text), 2)

    def read(text: str) -> int:
        if not low <= int(text) <= high:
            raise EvaluationError(f"{text} is beyond the range of the letter {letter}")
        return int(text)

    fixed = count >= len(str(high)) or (letter in "yuY" and count >= 4)
    regex = rf"\d{{{count}}}" if fixed else rf"\d{{{count},19}}"
    return _Part(lambda m: f"{get(m):0{count}}", regex, field, read, count)


def _loose(letter: str, count: int, touches_number: bool) -> _Part:
    """Reads a number of any width and size, or a name of either length."""
    part = _part(letter, count)
    if part.field in _NAMES and not part.digits:
        names = _NAMES[part.field].lower().split()
        short = [name[:3] for name in names]
        return replace(part, regex="|".join(names + short), read=lambda text: short.index(text[:3].lower()) + 1)
    if letter not in _NUMBERS or not part.digits:
        return part
    regex = rf"\d{{{count}}}" if touches_number else r" *\d{1,6}"
    return replace(part, regex=regex, read=_nearby_year if letter in "yY" else int, digits=0)


def _nearby_year(text: str) -> int:
    """ksqlDB's century for two digits moves with the clock. A fixed one reads old records the same way again."""
    year = int(text)
    return year if year >= 100 else 1950 + (year - 50) % 100


def _named(field: str, names: list[str]) -> _Part:
    get, lower = _FIELDS[field], [name.lower() for name in names]
    return _Part(lambda m: names[get(m) - 1], "|".join(names), field, lambda text: lower.index(text.lower()) + 1)


def _offset(letter: str, count: int) -> _Part:
    spoken = letter == "O" or (letter, count) == ("Z", 4)
    zero = "GMT" if spoken else "Z" if letter == "X" or (letter, count) == ("Z", 5) else ""
    colon = ":" if spoken or count == 5 or (count == 3 and letter != "Z") else ""

    def write(moment: _Moment) -> str:
        if zero and not moment.offset:
            return zero
        hours, minutes, seconds, _ = times.clock_time(abs(moment.offset) * 1000)
        text = ("GMT" if spoken else "") + ("-" if moment.offset < 0 else "+")
        text += str(hours) if spoken and count == 1 else f"{hours:02}"
        if minutes or count > 1 or letter == "Z":
            text += f"{colon}{minutes:02}"
        return f"{text}{colon}{seconds:02}" if seconds and count >= 4 else text

    return _Part(write, r"GMT(?:[+-]\d\d?(?::\d\d){0,2})?" if spoken else f"Z|{_OFFSET}", "zone", times.zone)


def _zone_name(moment: _Moment) -> str:
    return times.zoned(moment.millis, moment.zone).tzname() or str(moment.zone)


def _long_zone_name() -> _Part:
    names = {"UTC": "Coordinated Universal Time", "GMT": "Greenwich Mean Time"}
    for region, (spoken, winter, summer) in times.REGIONS.items():
        names[summer] = f"{spoken} {'Summer' if region.startswith('Europe') else 'Daylight'} Time"
        names[winter] = names[summer] if winter == "BST" else f"{spoken} Standard Time"
    shorts = {name.lower(): short for short, name in names.items()}
    return _Part(
        lambda m: names.get(_zone_name(m), str(m.zone)),
        "|".join([*names.values(), _ZONE]),
        "zone",
        lambda text: times.zone(shorts.get(text.lower(), text)),
    )


def _part(letter: str, count: int) -> _Part:
    if letter in _NUMBERS and count <= _NUMBERS[letter][1]:
        return _number(letter, count)
    match letter, count:
        case ("M" | "L" | "e" | "c", 3 | 4 | 5) | ("E", 1 | 2 | 3 | 4 | 5):
            field = "month" if letter in "ML" else "weekday"
            return _named(field, [name[: {4: None, 5: 1}.get(count, 3)] for name in _NAMES[field].split()])
        case "Q" | "q", 3 | 4:
            return _named("quarter", ["Q1", "Q2", "Q3", "Q4"] if count == 3 else list(_QUARTERS))
        case "G", 1 | 2 | 3 | 4 | 5:
            return _named("era", {4: ["Before Christ", "Anno Domini"], 5: ["B", "A"]}.get(count, ["BC", "AD"]))
        case "a", 1:
            return _named("half_day", ["AM", "PM"])
        case "S", _ if count <= 9:
            digits = rf"\d{{{count}}}"
            return _Part(lambda m: f"{m.milli:03}000000"[:count], digits, "nano", lambda t: int(t.ljust(9, "0")), count)
        case ("X" | "x" | "Z", 1 | 2 | 3 | 4 | 5) | ("O", 1 | 4):
            return _offset(letter, count)
        case "V", 2:
            return _Part(lambda m: str(m.zone), _ZONE, "zone", times.zone)
        case "z", 1 | 2 | 3:
            return _Part(_zone_name, _ZONE, "zone", times.zone)
        case "z", 4:
            return _long_zone_name()
    raise EvaluationError(f"{letter * count} has no meaning in a date pattern. Put plain text in single quotes")


def _parts(pattern: str, field: Callable[[str, int, bool], _Part], reserved: str) -> list[_Part]:
    parts, depth = [], 0
    for match in _TOKEN.finditer(pattern):
        token = match[0]
        if match[1]:
            following = _TOKEN.match(pattern, match.end())
            touches_number = bool(
                following and following[1] and field(following[1], len(following[0]), True).regex[:2] == r"\d"
            )
            parts.append(field(match[1], len(token), touches_number))
        elif token not in reserved:
            parts.append(_literal((token[1:-1].replace("''", "'") or "'") if token[0] == "'" else token))
        elif token == "[" and depth < _MAX_NESTING:
            parts.append(_Part(lambda _: "", "["))
            depth += 1
        elif token == "]" and depth:
            parts.append(_Part(lambda _: "", "]"))
            depth -= 1
        else:
            raise EvaluationError(f"the date pattern {pattern!r} has a stray {token}")
    return parts + [_Part(lambda _: "", "]")] * depth


def _regex(parts: list[_Part]) -> str:
    """No part gives back what it has matched, so reading takes linear time. A number leaves room for the next ones."""
    pieces, reserved = [], 0
    for part in reversed(parts):
        if part.field:
            pieces.append(rf"(?>({part.regex})(?=\d{{{reserved if part.digits else 0}}}))")
        else:
            pieces.append({"[": "(?>(?:", "]": ")?)"}.get(part.regex, part.regex))
        reserved = reserved + part.digits if part.digits else 0
    return "".join(reversed(pieces))


class DatePattern:
    """A checked pattern. Making one, and each method, raises EvaluationError for text that it cannot use."""

    _reserved = "'[]{}#"

    def __init__(self, pattern: str, *, is_exact: bool = False) -> None:
        """An exact pattern reads only dates that exist, and refuses letters that cannot have been meant."""
        if len(pattern) > _MAX_LENGTH:
            raise EvaluationError(f"a date pattern may have at most {_MAX_LENGTH} characters")
        self._pattern = pattern
        self._parts = _parts(pattern, self._field, self._reserved)
        self._read = [part for part in self._parts if part.field]
        self._is_exact = is_exact
        if is_exact:
            _check_letters(pattern, [part.field for part in self._read])

    def _field(self, letter: str, count: int, touches_number: bool) -> _Part:
        return _part(letter, count)

    @functools.cached_property
    def _regex(self) -> re.Pattern[str]:
        return re.compile(_regex(self._parts), re.ASCII | re.IGNORECASE)

    def format(self, millis: int, zone: datetime.tzinfo = datetime.UTC) -> str:
        moment = _Moment(millis, zone)
        return "".join([part.write(moment) for part in self._parts])

    def parse_millis(self, text: str, zone: datetime.tzinfo = datetime.UTC) -> int:
        """Reads a moment. A zone or an offset in the text wins over `zone`."""
        fields = self._fields(self._regex.fullmatch(text), text)
        return times.from_local(_days(fields) * DAY + _millis(fields), fields.get("zone", zone))

    def parse_days(self, text: str) -> int:
        return _days(self._fields(self._regex.fullmatch(text), text))

    def parse_time(self, text: str) -> int:
        fields = self._fields(self._regex.fullmatch(text), text)
        if not _OF_DATES.isdisjoint(fields):
            raise EvaluationError("a TIME has no date")
        return _millis(fields) % DAY

    def format_days(self, days: int) -> str:
        if any(part.field not in _OF_DATES for part in self._read):
            raise EvaluationError("a DATE has no time of day and no zone")
        return self.format(days * DAY)

    def format_time(self, millis: int) -> str:
        if any(part.field in _OF_DATES or part.field == "zone" for part in self._read):
            raise EvaluationError("a TIME has no date and no zone")
        return self.format(millis)

    def _fields(self, match: re.Match[str] | None, text: str) -> dict[str, Any]:
        if match is None:
            raise EvaluationError(f"{text[:100]!r} does not match the pattern {self._pattern!r}")
        found = zip(self._read, match.groups(), strict=True)
        if not self._is_exact:
            return {part.field: part.read(piece) for part, piece in found if piece is not None}
        try:
            return _existing({part.field: part.read(piece) for part, piece in found if piece is not None})
        except EvaluationError as error:
            raise EvaluationError(f"{text[:100]!r} is not a date or time in {self._pattern!r}: {error}") from None


class LooseDatePattern(DatePattern):
    """Reads a date from the start of a text. Surplus days and months run on into the next month or year."""

    def _field(self, letter: str, count: int, touches_number: bool) -> _Part:
        return _loose(letter, count, touches_number)

    def parse_days(self, text: str) -> int:
        fields = self._fields(self._regex.match(text), text)
        if _millis(fields):
            raise EvaluationError("a DATE has no time of day")
        if "day_of_year" in fields or not fields.keys() & {"month", "day"}:
            return _days(fields)
        years, month = divmod(fields.get("month", 1) - 1, 12)
        return times.days_of(_year(fields) + years, month + 1, 1) + int(fields.get("day", 1)) - 1


class SimpleDatePattern(DatePattern):
    """A pattern of SimpleDateFormat, or else of Joda-Time. A year of two digits is at most 80 before `this_year`."""

    _reserved = "'"

    def __init__(self, pattern: str, this_year: int, *, joda: bool = False) -> None:
        self._earliest, self._joda = this_year - 80, joda
        super().__init__(pattern)

    def _field(self, letter: str, count: int, touches_number: bool) -> _Part:
        if letter in "zZX":
            part = _part(letter, min(count, 2 if self._joda else 3))
            zones = rf"(?:GMT|UTC)?[+-]\d\d(?::?\d\d)?|GMT|UTC|Z|{'|'.join(times.ABBREVIATED)}"
            return replace(part, regex=zones, read=times.fixed_zone)
        if letter in "aEG" or (letter in "ML" and count > 2):
            return _loose(letter, 1 if letter in "aG" else min(count, 4), False)
        if letter not in "yYMLwWFDduHkKhmsS" + "xe" * self._joda:
            raise EvaluationError(
                f"{letter} in {self._pattern} is not a known pattern letter; put text in single quotes"
            )
        own = {"S": "milli", "u": "iso_weekday", "e": "iso_weekday", "x": "iso_year"}
        field = (own | {"Y": "year", "w": "iso_week"} if self._joda else own).get(letter) or _NUMBERS[letter][0]
        get, start = _FIELDS[field], -2 if letter in "yYx" and count == 2 else 0

        def read(text: str) -> int:
            number = int(text[:3] if letter == "S" else text)  # Java takes microseconds for milliseconds
            is_short_year = letter in "yY" and count <= 2 and number < 100
            return self._earliest + (number - self._earliest) % 100 if is_short_year else number

        regex = rf"\d{{{count}}}" if touches_number else r"\d{1,9}"
        return _Part(lambda m: f"{get(m):0{count}}"[start:], regex, field, read)

    def parse_millis(self, text: str, zone: datetime.tzinfo = datetime.UTC) -> int:
        """The text may go on after the pattern has ended. A day or an hour that does not exist is refused."""
        fields = self._fields(self._regex.match(text), text)
        times.millis_of(fields.get("hour", 0), 0, 0, 0)
        days = times.days_of(_year(fields), fields.get("month", 1), fields.get("day", 1))
        if "day" not in fields:
            days = _days({"weekday": fields.get("iso_weekday", 7) % 7 + 1} | fields)
        return times.from_local(days * DAY + _millis(fields) + fields.get("milli", 0), fields.get("zone", zone))


date_pattern = functools.lru_cache(maxsize=128)(DatePattern)
loose_date_pattern = functools.lru_cache(maxsize=128)(LooseDatePattern)


def _check_letters(pattern: str, fields: list[str]) -> None:
    """Other databases write `YYYY-MM-DD` and `HH:MM`, which mean something else here."""
    confusions = (("day_of_year", "day"), ("week_year", "week"))
    if "month" in fields and any(written in fields and needed not in fields for written, needed in confusions):
        raise EvaluationError(f"in {pattern!r}, Y is the year of a week and D the day of the year: write y and d")
    if _MONTH_OR_MINUTE.search(pattern):
        raise EvaluationError(f"in {pattern!r}, M is the month and m the minute")


def _existing(fields: dict[str, Any]) -> dict[str, Any]:
    times.days_of(_year(fields), fields.get("month", 1), fields.get("day", 1))
    return fields


def _year(fields: dict[str, Any]) -> int:
    year: int = fields.get("year", fields.get("year_of_era", fields.get("week_year", 1970)))
    return 1 - year if fields.get("era") == 1 else year


def _days(fields: dict[str, Any]) -> int:
    year = _year(fields)
    if "day_of_year" in fields:
        days: int = times.days_of(year, 1, 1) + fields["day_of_year"] - 1
        if times.calendar_date(days)[0] != year:
            raise EvaluationError(f"the year {year} has only 365 days")
    elif "week" in fields and "day" not in fields:
        days = _first_week(year) + 7 * (fields["week"] - 1) + fields.get("weekday", 1) - 1
    else:
        month = fields.get("month", 3 * fields.get("quarter", 1) - 2)
        next_month = times.days_of(year + month // 12, month % 12 + 1, 1)
        days = min(times.days_of(year, month, 1) + fields.get("day", 1) - 1, next_month - 1)
    if "day" in fields and fields.get("weekday", _weekday(days)) != _weekday(days):
        raise EvaluationError("the day of the week does not agree with the date")
    return days


def _millis(fields: dict[str, Any]) -> int:
    if "milli_of_day" in fields or "nano_of_day" in fields:
        return int(fields.get("milli_of_day", fields.get("nano_of_day", 0) // 1_000_000))
    rest = times.millis_of(0, fields.get("minute", 0), fields.get("second", 0), fields.get("nano", 0) // 1_000_000)
    hour = fields.get("half_day_hour", fields.get("half_day_hour_from_1", 0)) % 12
    hour += 12 * (fields.get("half_day", 1) - 1)
    hour = fields.get("hour", fields.get("hour_from_1", hour) % 24)
    if hour == 24 and rest:
        raise EvaluationError("the hour 24 has no minutes or seconds")
    return int(hour) * 3_600_000 + rest
