"""Reads a moment in the past as people type it: `2027-03-01 09:00`, `yesterday 09:00`, `09:00`, `2 hours ago`. Pure."""

from __future__ import annotations

import re
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from typing import Final

from barnabas.operations.errors import InvalidInput
from barnabas.operations.notation import parse_age, parse_datetime

_AMOUNT: Final = re.compile(r"(\d) ?(?:(s)ec(?:ond)?|(min)(?:ute)?|(h)our|(d)ay|(w)eek|(mo)nth|(y)ear)s?\b")
"""Its groups are the last digit, and the unit's abbreviation."""
_CLOCK: Final = re.compile(
    r"(?P<day>today|yesterday|\d{4}-\d\d-\d\d)? ?(?:at )?(?P<hour>\d\d?)(?P<rest>(?::\d\d){1,2})"
    r" ?(?:utc|Z|(?P<offset>[+-]\d\d:\d\d))?"
)
_SKEW_MS: Final = 60_000
"""The time may come from another machine's clock."""


def parse_past_time(text: str, option: str, now_ms: int) -> int:
    """Milliseconds since 1970. A time without an offset is UTC. InvalidInput names the option."""
    try:
        ms = _parsed(" ".join(text.split()), option, now_ms)
    except InvalidInput:
        raise InvalidInput(
            f"{option} {text!r} is not a time with one meaning. Write '2027-03-01 09:00' (UTC), "
            "'2027-03-01 09:00 +01:00', 'yesterday 09:00' or '30 minutes ago'"
        ) from None
    if ms > now_ms + _SKEW_MS:  # most likely a local time, which would choose what came after the mishap
        now = datetime.fromtimestamp(now_ms // 1000, UTC)
        raise InvalidInput(
            f"{option} {text!r} is in the future: it is {now:%F %H:%M} UTC now. For a local time, add its offset, "
            "as in '09:00 +01:00'"
        )
    return ms


def _parsed(text: str, option: str, now_ms: int) -> int:
    words = re.sub(r"(?<!\d)[A-Z]+", lambda found: found[0].lower(), text)  # 6M may be months
    if words == "now":
        return now_ms
    span = _AMOUNT.sub(lambda found: "".join(found.groups("")), words.removesuffix(" ago"))
    with suppress(InvalidInput):  # then it must be a time
        age = text if text.startswith("P") else re.sub(r"(?<=[a-z]) ", "", span)
        return max(now_ms - parse_age(age, option), 0)
    if (clock := _CLOCK.fullmatch(words)) is None:
        return parse_datetime(text, option)
    day, offset = clock["day"] or "today", clock["offset"] or "+00:00"
    if day in ("today", "yesterday"):
        ahead_ms = -parse_datetime(f"1970-01-01 00:00{offset}", option, before_1970=True)
        local = datetime.fromtimestamp((now_ms + ahead_ms) // 1000, UTC)
        day = f"{local - timedelta(days=day == 'yesterday'):%F}"
    return parse_datetime(f"{day} {int(clock['hour']):02}{clock['rest']}{offset}", option)
