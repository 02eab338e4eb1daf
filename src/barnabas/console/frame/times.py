"""Shows and reads times in a named zone.

A shown time carries its offset, so it means the same wherever it is pasted. A form sends the zone that its page named,
so a shared address means the same to everybody. Without one, a time is UTC.
"""

from __future__ import annotations

from datetime import UTC, datetime, timedelta, tzinfo
from functools import cache
from typing import Final
from zoneinfo import ZoneInfo, available_timezones

ZONE_COOKIE: Final = "barnabas-zone"


@cache
def zone_names() -> frozenset[str]:
    return frozenset(available_timezones() - {"localtime", "Factory"})


def zone_named(name: str) -> tzinfo | None:
    """None if there is no such zone. `str` gives a zone's name."""
    if name in ("", "UTC"):
        return UTC
    return ZoneInfo(name) if name in zone_names() else None


def moment_of(ms: float, zone: tzinfo) -> datetime:
    """Raises OverflowError outside the years 1 to 9999."""
    return (datetime.fromtimestamp(0, UTC) + timedelta(milliseconds=ms)).astimezone(zone)


def exact_text(ms: float, zone: tzinfo) -> str:
    """`2026-01-31 13:00:00.000 +01:00`, which forms and commands read."""
    text = moment_of(ms, zone).isoformat(" ", "milliseconds")
    return f"{text[:23]} {'UTC' if zone is UTC else text[23:]}"
