"""Times as people write them: ISO 8601. Without a zone they are UTC, as in Kafka's tools, on every machine."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta
from typing import Final

from barnabas.cli.failures import UsageError

_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)


def parse_datetime(text: str, option: str = "--to-datetime") -> int:
    """Milliseconds since 1970, or 0 for an earlier time. UsageError names the option."""
    try:
        time = datetime.fromisoformat(text.strip())
    except ValueError:
        raise UsageError(
            f"{option} {text!r} is not a time such as 2026-01-31T12:00:00 (UTC) or 2026-01-31T12:00:00+01:00"
        ) from None
    if time.tzinfo is None:
        time = time.replace(tzinfo=UTC)
    return max((time - _EPOCH) // timedelta(milliseconds=1), 0)
