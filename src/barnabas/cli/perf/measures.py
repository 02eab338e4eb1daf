"""Records the durations of many events in little memory, and paces events. Pure.

Durations are counted in buckets whose width is 1/64 of the power of two they fall in. Any percentile is therefore at
most 1.6 % too high, and a run of hours needs no more memory than a run of seconds. The histogram uses each bucket's
lower edge, so an event that takes exactly a bar's upper bound falls in that bar.
"""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from typing import Final

_PARTS: Final = 64
_SERIES: Final = (1, 2, 5)
_FIRST_MS: Final = 0.01


class Times:
    """How long things took, in seconds."""

    def __init__(self) -> None:
        self._counts: Final[Counter[int]] = Counter()
        self.count = 0
        self._sum = 0.0
        self.max = 0.0

    def add(self, seconds: float) -> None:
        """Record one event that took this many seconds."""
        self._counts[_bucket(seconds)] += 1
        self.count += 1
        self._sum += seconds
        if seconds > self.max:
            self.max = seconds

    @property
    def mean(self) -> float:
        """Seconds; 0 without events."""
        return self._sum / self.count if self.count else 0.0

    def percentile(self, percent: float) -> float:
        """The time within which this percentage of the events finished. 0 without events."""
        wanted, seen = math.ceil(self.count * percent / 100), 0
        for bucket in sorted(self._counts):
            seen += self._counts[bucket]
            if seen >= wanted:
                return min(_upper(bucket), self.max)
        return self.max

    def histogram(self) -> list[tuple[float, int]]:
        """(upper bound in ms, events) for the bounds 0.01, 0.02, 0.05, 0.1, ..., from fastest event to slowest."""
        bars: dict[float, int] = {}
        for bucket, count in self._counts.items():
            bound = _bound(_lower(bucket) * 1000)
            bars[bound] = bars.get(bound, 0) + count
        if not bars:
            return []
        return [(bound, bars.get(bound, 0)) for bound in _bounds() if min(bars) <= bound <= max(bars)]


def _bucket(seconds: float) -> int:
    mantissa, exponent = math.frexp(max(seconds, 1e-9))
    return exponent * _PARTS + int((mantissa - 0.5) * 2 * _PARTS)


def _lower(bucket: int) -> float:
    exponent, part = divmod(bucket, _PARTS)
    return math.ldexp(0.5 + part / (2 * _PARTS), exponent)


def _upper(bucket: int) -> float:
    exponent, part = divmod(bucket, _PARTS)
    return math.ldexp(0.5 + (part + 1) / (2 * _PARTS), exponent)


def _bounds() -> Iterator[float]:
    for power in range(9):
        for step in _SERIES:
            yield round(_FIRST_MS * step * 10**power, 2)


def _bound(ms: float) -> float:
    """The smallest bound that is at least `ms`, or the last bound (50,000 s) for anything larger."""
    bound = _FIRST_MS
    for bound in _bounds():
        if ms <= bound:
            break
    return bound


@dataclass(frozen=True, slots=True)
class Pace:
    """This many events a second from `start` on (seconds). 0 means without limit."""

    rate: float
    start: float

    def due(self, number: int) -> float:
        """The time at which event `number` (counted from 0) is due."""
        return self.start + number / self.rate if self.rate else self.start


@dataclass(slots=True)
class Measured:
    """The result of a load: the amounts, the total time, and the times of single events."""

    records: int = 0
    bytes: int = 0
    """The bytes of keys and values."""
    seconds: float = 0.0
    times: dict[str, Times] = field(default_factory=dict)
    """The durations, by the name of the step that was timed. The histogram shows the first."""
    transactions: int | None = None

    def timed(self, name: str) -> Times:
        """The durations with this name."""
        return self.times.setdefault(name, Times())

    def rate(self, amount: int) -> float:
        """Convert a total amount to a rate per second."""
        return amount / self.seconds if self.seconds > 0 else 0.0


PERCENTILES: Final[Sequence[float]] = (50, 90, 95, 99, 99.9)
