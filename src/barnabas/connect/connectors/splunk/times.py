"""Finds an event's time in its text."""

from __future__ import annotations

import re
from datetime import UTC, datetime
from typing import Final
from zoneinfo import ZoneInfo, ZoneInfoNotFoundError

from barnabas.connect.api import SettingError
from barnabas.java import regexes
from barnabas.java.dates import SimpleDatePattern

_EPOCH: Final = re.compile(r"([0-9]{1,19})(\.[0-9]+)?")
_SECONDS_TO_SEARCH: Final = 2.0


class TimeInText:
    def __init__(self, expression: str, format: str, zone: str) -> None:
        """Raises SettingError."""
        try:
            self._regex: Final = regexes.compiled_with_timeouts(expression)
        except ValueError as error:
            raise SettingError("timestamp.regex", f"Invalid regex: {error}") from None
        if "time" not in self._regex.groupindex:
            raise SettingError("timestamp.regex", "it needs a group (?<time>...)")
        if not format:
            raise SettingError("timestamp.format", "give a pattern of SimpleDateFormat, or epoch")
        try:
            is_epoch = format.lower() == "epoch"
            self._pattern: Final = None if is_epoch else SimpleDatePattern(format, datetime.now(UTC).year)
        except ValueError as error:
            raise SettingError("timestamp.format", str(error)) from None
        try:
            self._zone: Final = ZoneInfo(zone) if zone else UTC
        except (ZoneInfoNotFoundError, ValueError, OSError):
            raise SettingError("timestamp.timezone", "give a name such as UTC or Europe/Berlin") from None

    def seconds(self, text: str) -> float | None:
        """None if the text has no time."""
        try:
            found = self._regex.search(text, timeout=_SECONDS_TO_SEARCH, concurrent=True)
            if found is None or found["time"] is None:
                return None
            if self._pattern is None:
                return _epoch_seconds(found["time"])
            return self._pattern.parse_millis(found["time"], self._zone) / 1000
        except (ValueError, OverflowError, TimeoutError):
            return None


def _epoch_seconds(text: str) -> float | None:
    """The number of digits tells seconds from milli-, micro- and nanoseconds."""
    found = _EPOCH.fullmatch(text.strip())
    return None if found is None else float(text) / 1000.0 ** max((len(found[1]) - 9) // 3, 0)
