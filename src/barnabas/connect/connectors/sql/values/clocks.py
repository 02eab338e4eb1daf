"""Dates, times and intervals for columns of such types. A value that does not fit raises ValueError."""

from __future__ import annotations

import re
from contextlib import suppress
from datetime import UTC, datetime, timedelta, tzinfo
from typing import Any, Final

from barnabas.connect.connectors.sql.values.types import ColumnType
from barnabas.schemas.times import DAY, SECOND, Infinity, Interval, Temporal

_EPOCH: Final = datetime(1970, 1, 1)
_DAYS: Final = ("date", "timestamp", "instant")
_CLOCKS: Final = ("time", "zoned_time")
_STEPS: Final = {"hour": 3600 * SECOND, "minute": 60 * SECOND}
_YEAR_FIRST: Final = re.compile(r"(\d{4})(?:[-/.](\d\d?)[-/.](\d\d?)|(\d\d)(\d\d))(?=$|[T ])")
_OFFSET: Final = re.compile(r"(:[\d:.]+) ?(Z|UTC|GMT|[+-][\d:]+)(?=$| BC$)")
_KNOWN_SECONDS: Final = (-62_135_000_000, 253_402_000_000)
"""Python knows the zones within these."""


class Rounded(ValueError):
    """The column would keep only a part of the value."""

    def __init__(self, problem: str = "would round the value") -> None:
        super().__init__(problem)


def moment(value: Any, kind: ColumnType, zone: tzinfo, *, may_round: bool) -> Temporal | Infinity:
    """For a date, a timestamp or an instant. `zone` is that of columns and values that have none."""
    if isinstance(value, Infinity):
        return value
    _expect(value, _DAYS)
    nanos = value.nanos
    if value.kind == "instant" and kind.family != "instant":
        nanos = local(value, zone).nanos
    elif value.kind != "instant" and kind.family == "instant":
        nanos = in_zone(value, zone).nanos
        if local(Temporal("instant", nanos), zone).nanos != value.nanos:
            raise ValueError("cannot hold a time that the clocks of db.timezone skip")
    return Temporal(kind.family, _whole(nanos, DAY if kind.family == "date" else _step(kind), may_round))


def clock(value: Any, kind: ColumnType, *, may_round: bool) -> Temporal:
    value = parsed(value, _CLOCKS) if isinstance(value, str) else value
    if isinstance(value, Interval) and not value.months:
        value = Temporal("duration", value.days * DAY + value.nanos)
    value = _expect(value, (*_CLOCKS, "duration"))
    if value.offset and kind.family == "time" and not may_round:
        raise Rounded("would drop the value's zone")
    is_zoned = value.kind == kind.family == "zoned_time"
    return Temporal("zoned_time" if is_zoned else "time", _whole(value.nanos, _step(kind), may_round), value.offset)


def interval(value: Any, kind: ColumnType, *, may_round: bool) -> str:
    if isinstance(value, Infinity):
        return value.text()
    if isinstance(value, str):
        if kind.declared == "interval" or may_round:
            return value
        value = Interval.parse(value)
    if not isinstance(value, Interval):
        _expect(value, ("duration", "time"))
        value = Interval(0, 0, value.nanos)
    last = kind.declared.split()[-1]
    beyond = {
        "year": value.months % 12 or value.days or value.nanos,
        "month": value.days or value.nanos,
        "day": value.nanos,
    }
    if beyond.get(last) and not may_round:
        raise Rounded
    return Interval(value.months, value.days, _whole(value.nanos, _STEPS.get(last, _step(kind)), may_round)).text()


def local(instant: Temporal, zone: tzinfo) -> Temporal:
    east = None if zone is UTC else _near(instant).replace(tzinfo=UTC).astimezone(zone).utcoffset()
    return Temporal("timestamp", instant.nanos + (Temporal.of(east).nanos if east else 0))


def in_zone(timestamp: Temporal, zone: tzinfo) -> Temporal:
    """Where clocks show a time twice, the later one counts, as in PostgreSQL."""
    east = None if zone is UTC else zone.utcoffset(_near(timestamp).replace(fold=1))
    return Temporal("instant", timestamp.nanos - (Temporal.of(east).nanos if east else 0))


def postgresql_text(value: Temporal | Infinity) -> str:
    text = value.text()
    if text.startswith(("-", "0000")) and isinstance(value, Temporal):
        return f"{1 - value.calendar()[0]:04}{text[text.index('-', 1) :]} BC"
    return text.removeprefix("+")


def _near(value: Temporal) -> datetime:
    return _EPOCH + timedelta(seconds=min(max(value.nanos // SECOND, _KNOWN_SECONDS[0]), _KNOWN_SECONDS[1]))


def parsed(text: str, kinds: tuple[str, ...] = _DAYS) -> Temporal | Infinity:
    if text in ("infinity", "-infinity"):
        return Infinity(text)
    text = _OFFSET.sub(lambda found: found[1] + ("Z" if found[2].isalpha() else found[2]), text.strip())
    text = re.sub(r"(?<![^T ])(?=\d:)", "0", text)
    if day := _YEAR_FIRST.match(text):
        text = "-".join(part.zfill(2) for part in day.groups() if part) + text[day.end() :]
    year, _, rest = text.removesuffix(" BC").partition("-")
    if text.endswith(" BC") and year.isdecimal():
        text = f"{1 - int(year):+05}-{rest}"
    if ":" in text and text[-5:-4] in ("+", "-") and text[-4:].isdecimal():
        text = f"{text[:-2]}:{text[-2:]}"
    for kind in reversed(kinds) if text.endswith("Z") else kinds:
        with suppress(ValueError):
            return Temporal.parse(kind, text)
    raise Rounded("would have to guess at a string that is not in the form of ISO 8601")


def check_offset(text: str, zone: tzinfo) -> None:
    """For a column without a zone. PostgreSQL ignores a text's offset there, so older rows have the text's clock."""
    found = parsed(text)
    if not isinstance(found, Temporal) or found.kind != "instant":
        return
    if local(found, zone) != parsed(_OFFSET.sub(r"\1", text.strip())):
        raise Rounded("would drop the text's offset, which is not that of db.timezone")


def _expect(value: Any, kinds: tuple[str, ...]) -> Temporal:
    if isinstance(value, int | float):
        raise ValueError("takes a number only if a schema gives its unit")
    if not isinstance(value, Temporal) or value.kind not in kinds:
        raise ValueError("cannot hold a value of this kind")
    return value


def _step(kind: ColumnType) -> int:
    return int(10 ** (9 - (kind.size or 0)))


def _whole(nanos: int, step: int, may_round: bool) -> int:
    if nanos % step and not may_round:
        raise Rounded
    return nanos - nanos % step
