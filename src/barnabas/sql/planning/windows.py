"""Checks a WINDOW clause, and fills in its defaults."""

from __future__ import annotations

from typing import Final

from msgspec.structs import replace

from barnabas.sql.catalog.plans import Windows
from barnabas.sql.dialect import Dialect
from barnabas.sql.errors import SqlError
from barnabas.sql.language.statements import Window
from barnabas.streams.windows import DEFAULT_GRACE_MS

_DEFAULT_RETENTION_MS: Final = 86_400_000
_MINUTE_MS, _HOUR_MS = 60_000, 3_600_000
_CLOSED_WINDOWS_KEPT: Final = 6
_LONGEST_MS: Final = 1000 * 366 * 86_400_000
_MAX_WINDOWS_OF_A_ROW: Final = 100_000


def checked_duration(ms: int, name: str, *, least: int = 1) -> int:
    if not least <= ms <= _LONGEST_MS:
        raise SqlError(f"{name} must be between {least} ms and 1,000 years.")
    return ms


def default_grace(size_ms: int, *, least: int = _HOUR_MS) -> int:
    """What a window leaves of a day. It is for results that come at once, since nobody wants to wait so long."""
    return max(_DEFAULT_RETENTION_MS - size_ms, least)


def windows_of(window: Window, silence: int | None, dialect: Dialect, *, is_final: bool) -> Windows:
    size = checked_duration(window.size_ms, "A session's gap" if window.kind == "SESSION" else "SIZE")
    advance = size if window.advance_ms is None else checked_duration(window.advance_ms, "ADVANCE BY")
    if advance > size:
        raise SqlError("ADVANCE BY is longer than SIZE, so some rows would be in no window.", window.position)
    if size // advance > _MAX_WINDOWS_OF_A_ROW:
        raise SqlError(f"Each row would be in more than {_MAX_WINDOWS_OF_A_ROW:,} windows.", window.position)
    retention = None if window.retention_ms is None else checked_duration(window.retention_ms, "RETENTION")
    if window.grace_ms is not None:
        grace = checked_duration(window.grace_ms, "GRACE PERIOD", least=0)
    else:
        of_final = DEFAULT_GRACE_MS if dialect.waits_for_disorder else min(size // 60, _MINUTE_MS)
        grace = of_final if is_final else default_grace(size)
        if retention is not None and retention >= size:
            grace = min(grace, max(retention - size, DEFAULT_GRACE_MS if dialect.waits_for_disorder else 0))
            retention = max(retention, size + grace)
    if retention is not None and retention < size + grace:
        raise SqlError("RETENTION must be at least the window's size plus its GRACE PERIOD.", window.position)
    retention = retention or max(_DEFAULT_RETENTION_MS, size + grace + _CLOSED_WINDOWS_KEPT * advance)
    return Windows(window.kind, size, advance, grace, retention, silence if is_final else None)


def with_max_retention(windows: Windows, max_ms: int) -> Windows:
    """With the default retention lowered to that of the topic. A window still stays for a day, and while it is open."""
    least = max(_DEFAULT_RETENTION_MS, windows.size_ms + windows.grace_ms)
    return replace(windows, retention_ms=min(windows.retention_ms, max(max_ms, least)))
