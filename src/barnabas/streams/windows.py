"""The four kinds of windows. Functions take seconds, and objects hold ms."""

from __future__ import annotations

import math
from dataclasses import dataclass, field
from datetime import timedelta
from typing import Final, TypeAlias

from barnabas.streams.errors import TopologyError

Duration: TypeAlias = float | timedelta
"""Seconds, or a timedelta."""

DEFAULT_GRACE_MS: Final = 60_000
"""For all windows and joins of streams. Disorder comes from producers' batches, retries and clocks, so it does not
depend on a window's size.
"""


@dataclass(frozen=True)
class _WithGrace:
    is_grace_given: bool = field(default=True, kw_only=True, repr=False, compare=False)


@dataclass(frozen=True)
class TimeWindows(_WithGrace):
    """Windows of `size` ms that start every `advance` ms. They include their start, but not their end."""

    size: int
    advance: int
    grace: int

    def starts_around(self, timestamp: int) -> range:
        """The starts of the windows that hold this time, oldest first."""
        first = max(timestamp - self.size + self.advance, 0)
        return range(first - first % self.advance, timestamp + 1, self.advance)

    def __str__(self) -> str:
        if self.size == self.advance:
            return f"tumbling windows of {_shown(self.size)}"
        return f"hopping windows of {_shown(self.size)} every {_shown(self.advance)}"


@dataclass(frozen=True)
class SlidingWindows(_WithGrace):
    """A window of `size` ms for each distinct set of records. It includes its start and its end."""

    size: int
    grace: int

    def __str__(self) -> str:
        return f"sliding windows of {_shown(self.size)}"


@dataclass(frozen=True)
class SessionWindows(_WithGrace):
    """A key's records that are at most `gap` ms apart form one window, from the first to the last."""

    gap: int
    grace: int

    def __str__(self) -> str:
        return f"sessions with a gap of {_shown(self.gap)}"


Windows: TypeAlias = TimeWindows | SlidingWindows | SessionWindows


def tumbling(size: Duration, *, grace: Duration | None = None) -> TimeWindows:
    """Windows that follow each other without gaps, counted from 1970 in UTC.

    A window takes records until the stream's time is `grace` past its end. The default is a minute.
    """
    return hopping(size, every=size, grace=grace)


def hopping(size: Duration, every: Duration, *, grace: Duration | None = None) -> TimeWindows:
    """Windows of one size that overlap: a new one starts `every` so often."""
    size_ms, every_ms = millis(size, "size", least=1), millis(every, "every", least=1)
    windows = TimeWindows(size_ms, every_ms, grace_ms(grace), is_grace_given=grace is not None)
    if windows.advance > windows.size:
        raise TopologyError(f"every={every} is longer than size={size}, so some records would be in no window")
    return windows


def sliding(size: Duration, *, grace: Duration | None = None) -> SlidingWindows:
    """A window that ends at each record, and one that starts just after it if a later record falls into that."""
    return SlidingWindows(millis(size, "size"), grace_ms(grace), is_grace_given=grace is not None)


def session(gap: Duration, *, grace: Duration | None = None) -> SessionWindows:
    """Windows of activity: a key's session ends when it has had no record for longer than `gap`."""
    return SessionWindows(millis(gap, "gap", least=1), grace_ms(grace), is_grace_given=grace is not None)


def grace_ms(grace: Duration | None) -> int:
    """The grace that the user has given, or the default."""
    return DEFAULT_GRACE_MS if grace is None else millis(grace, "grace")


def millis(duration: Duration, name: str, *, least: int = 0) -> int:
    """A duration that the user has given, in whole ms."""
    seconds = duration.total_seconds() if isinstance(duration, timedelta) else duration
    if isinstance(seconds, bool) or not isinstance(seconds, int | float) or not math.isfinite(seconds):
        raise TopologyError(f"{name} must be a number of seconds or a timedelta, not {duration!r}")
    if not least <= round(seconds * 1000) < 1 << 53:
        raise TopologyError(f"{name} must be from {_shown(least)} to 285,000 years, not {duration}")
    return round(seconds * 1000)


def _shown(ms: int) -> str:
    return f"{ms} ms" if ms % 1000 else f"{ms // 1000} s"
