"""Java's date patterns, for Connect's values."""

from __future__ import annotations

from datetime import UTC, datetime
from typing import Final

from barnabas.connect.data.errors import DataError
from barnabas.connect.data.logical import to_millis
from barnabas.java import times
from barnabas.java.dates import SimpleDatePattern


class DatePattern:
    def __init__(self, pattern: str, *, joda: bool = False) -> None:
        """Raises ValueError."""
        self.pattern: Final = pattern
        self._java: Final = SimpleDatePattern(pattern, datetime.now(UTC).year, joda=joda)

    def format(self, moment: datetime) -> str:
        return self._java.format(to_millis(moment), moment.tzinfo or UTC)

    def parse(self, text: str) -> datetime:
        """Text without a zone is in UTC."""
        try:
            return times.EPOCH + times.MILLISECOND * self._java.parse_millis(text)
        except (ValueError, OverflowError):
            raise DataError(f"the text {text[:80]!r} is not a time with the pattern {self.pattern}") from None
