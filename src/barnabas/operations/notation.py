"""Reads durations, times, amounts and partitions as people write them, in a command line or in a form.

Durations: `90s`, `1h30m`, or ISO 8601's `PT1H30M`. Amounts: `500`, `10kB`, `1GiB`. Times: ISO 8601; without a zone
they are UTC, as in Kafka's tools, on every machine. `option` is the caller's name for the text, for the error.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from datetime import UTC, datetime, timedelta, tzinfo
from typing import Final

from barnabas.operations.errors import InvalidInput

_LONGEST: Final = 100
"""No text with a meaning is longer, and Python cannot convert numbers of any length."""
_SIMPLE: Final = re.compile(
    r"(?:(?P<d>\d+)d)?(?:(?P<h>\d+)h)?(?:(?P<m>\d+)m)?(?:(?P<s>\d+(?:\.\d+)?)s)?(?:(?P<ms>\d+)ms)?"
)
_ISO: Final = re.compile(r"P(?:(?P<d>\d+)D)?(?:T(?:(?P<h>\d+)H)?(?:(?P<m>\d+)M)?(?:(?P<s>\d+(?:\.\d+)?)S)?)?")
_SECONDS: Final[Mapping[str, int]] = {"s": 1, "m": 60, "h": 3600, "d": 86400}
_CALENDAR: Final = re.compile(r"(?:(?P<y>\d{1,9})y)?(?:(?P<mo>\d{1,9})mo)?(?:(?P<w>\d{1,9})w)?(?P<rest>.*)", re.DOTALL)
_DAYS: Final[Mapping[str, int]] = {"y": 366, "mo": 31, "w": 7}
_MONTHS_OR_MINUTES: Final = re.compile(r"[0-9ymowd]*\dm")
_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)
_ZONE: Final = re.compile(r" ?(?:UTC|Z|([+-]\d\d:\d\d))$")
_MISREAD: Final = re.compile(r"\d{9,}|\d{4}-?\d\d-?\d\d(?:[+-]|\D\d\d(?::?\d\d)?[.,]).*")
"""Python takes even a digit or a sign for the T before a time, and reads any fraction as one of a second."""
_AMOUNT: Final = re.compile(r"(?P<number>\d+(?:\.\d+)?)\s*(?P<unit>[a-zA-Z]*)")
_UNITS: Final[Mapping[str, int]] = {
    "": 1,
    "b": 1,
    **{prefix + suffix: 1000**power for power, prefix in enumerate("kmgtp", start=1) for suffix in ("", "b")},
    **{prefix + "ib": 1024**power for power, prefix in enumerate("kmgtp", start=1)},
}


def is_duration(text: str) -> bool:
    """Whether `parse_duration` accepts the text."""
    return _parts(text) is not None


def parse_duration(text: str, option: str) -> int:
    """Milliseconds from `500ms`, `90s`, `1h30m`, `7d`, or ISO 8601's `P1DT2H30M`. InvalidInput names the option."""
    parts = _parts(text)
    if parts is None:
        raise InvalidInput(f"{option} {text!r} is not a duration such as 15m, 6h or PT1H30M")
    return int(sum(float(parts[unit] or 0) * _SECONDS[unit] for unit in "dhms") * 1000) + int(parts.get("ms") or 0)


def parse_age(text: str, option: str) -> int:
    """A duration beyond which data is deleted. It also takes `30min`, `2w`, `6mo` and `1y`, and refuses `6m`.

    Months and years are the longest that the calendar has, so nothing goes too early.
    """
    found = _CALENDAR.fullmatch(text)
    if found is not None and text and not _MONTHS_OR_MINUTES.fullmatch(text):
        rest = found["rest"].replace("min", "m") or "0s"
        if is_duration(rest):
            days = sum(int(found[unit] or 0) * length for unit, length in _DAYS.items())
            return days * _SECONDS["d"] * 1000 + parse_duration(rest, option)
    if _MONTHS_OR_MINUTES.fullmatch(text):
        raise InvalidInput(f"{option} {text!r} may mean months or minutes: write mo or min, as in 6mo or 30min")
    raise InvalidInput(f"{option} {text!r} is not a duration such as 30min, 6h, 30d, 2w, 6mo or 1y")


def _parts(text: str) -> Mapping[str, str | None] | None:
    found = (_SIMPLE.fullmatch(text) or _ISO.fullmatch(text)) if len(text) <= _LONGEST else None
    return found.groupdict() if found is not None and any(found.groups()) else None


def duration_text(ms: float) -> str:
    """A duration in ms for people, in its two largest units: `2d 3h`, `1m 5s`, `0.25s`."""
    if ms < 60_000:
        return f"{ms / 1000:g}s"
    rest, parts = int(ms // 1000), list[str]()
    for unit in "dhms":
        count, rest = divmod(rest, _SECONDS[unit])
        if count:
            parts.append(f"{count}{unit}")
    return " ".join(parts[:2])


def parse_datetime(text: str, option: str = "--to-datetime", zone: tzinfo = UTC, *, before_1970: bool = False) -> int:
    """Milliseconds since 1970, or 0 for an earlier time unless `before_1970`. A time without an offset is in `zone`.

    InvalidInput names the option. A time that the zone's clocks skip or repeat is refused.
    """
    iso = _ZONE.sub(lambda found: found[1] or "Z", text.strip())
    try:
        time = datetime.fromisoformat(iso)
    except ValueError:
        time = None
    if time is None or _MISREAD.fullmatch(iso):
        examples = f"2026-01-31T12:00:00 ({zone}) or 2026-01-31T12:00:00+01:00"
        raise InvalidInput(f"{option} {text!r} is not a time such as {examples}")
    if time.tzinfo is None:
        time, twin = time.replace(tzinfo=zone), time.replace(tzinfo=zone, fold=1)
        if time.utcoffset() != twin.utcoffset():
            trouble = "occurs twice" if time - _EPOCH < twin - _EPOCH else "does not exist"
            offsets = " or ".join(each.isoformat(timespec="seconds")[19:] for each in (time, twin))
            raise InvalidInput(f"{option} {text!r} {trouble} in {zone}; add {offsets}")
    ms = (time - _EPOCH) // timedelta(milliseconds=1)
    return ms if before_1970 else max(ms, 0)


def parse_bytes(text: str, option: str) -> int:
    """A number of bytes: kB, MB, GB, TB are powers of 1000, KiB and so on of 1024. InvalidInput names the option."""
    found = _AMOUNT.fullmatch(text.strip()) if len(text) <= _LONGEST else None
    factor = None if found is None else _UNITS.get(found["unit"].lower())
    if found is None or factor is None or float(found["number"]) == 0:
        raise InvalidInput(f"{option} {text!r} is not an amount such as 500kB, 10MB or 1GiB")
    return round(float(found["number"]) * factor)


def parse_partitions(texts: Sequence[str] | None, option: str = "--topic") -> dict[str, Sequence[int]]:
    """Parse `topic` or `topic:0,2` into topics with their partitions. No partitions means all of them."""
    partitions: dict[str, Sequence[int]] = {}
    for text in texts or ():
        topic, colon, numbers = text.partition(":")
        parts = [part.strip() for part in numbers.split(",")] if colon else []
        if not topic or not all(part.isdecimal() and len(part) <= _LONGEST for part in parts):
            raise InvalidInput(f"{option} {text!r} is not a topic, or a topic and partitions such as t:0,2")
        if topic in partitions:
            raise InvalidInput(f"{option} names {topic} twice; give all its partitions in one: {topic}:0,2")
        partitions[topic] = [int(part) for part in parts]
    return partitions
