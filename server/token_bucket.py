"""Limits a client to an average rate per second, with a burst after a pause. A core."""

from __future__ import annotations

from math import inf
from typing import Final


class TokenBucket:
    """The bucket gains `limit` tokens per second, and holds at most `burst` seconds' worth.

    A client may take more tokens than the bucket has. It must then pause until the bucket is no longer overdrawn. This
    keeps the average, however much is used at once.
    """

    __slots__ = ("_burst", "_filled_at", "_tokens", "limit")

    def __init__(self, limit: float, burst: float) -> None:
        self.limit = limit
        self._burst: Final = burst
        self._tokens = inf
        self._filled_at = 0.0

    def take(self, amount: float, now: float) -> None:
        """Take this many tokens. A negative amount gives tokens back."""
        self._fill(now)
        self._tokens -= amount

    def pause(self, now: float) -> float:
        """Seconds until the bucket is no longer overdrawn. A pause too short for the clock counts as zero."""
        self._fill(now)
        pause = -self._tokens / self.limit
        return pause if now + pause > now else 0.0

    def is_full(self, now: float) -> bool:
        """Whether the bucket is as good as a new one."""
        self._fill(now)
        return self._tokens >= self.limit * self._burst

    def _fill(self, now: float) -> None:
        self._tokens = min(self._tokens + self.limit * (now - self._filled_at), self.limit * self._burst)
        self._filled_at = now
