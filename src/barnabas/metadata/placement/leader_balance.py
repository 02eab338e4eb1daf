"""Moves leaderships between replicas until brokers lead equally many partitions, with equal traffic.

This is part of `balancing`, and copies no data.

Broker 1 may lead too many partitions and broker 3 too few, although no partition has replicas on both. Then 1 gives a
leadership to 2, and 2 gives another one to 3. So leaderships move along the shortest path between two brokers. When
their numbers are even, exchanges of two leaderships even out the traffic.
"""

from __future__ import annotations

from bisect import bisect_left
from collections import deque
from collections.abc import Mapping
from itertools import pairwise
from typing import Final

from barnabas.metadata.placement.draft import PlacementDraft
from barnabas.metadata.placement.fair_shares import Tolerance, amount_band, count_band

_WORTH: Final = 0.1
"""The smallest fraction of the difference between two brokers that an exchange must close."""


class LeaderBalance:
    def __init__(self, draft: PlacementDraft, tolerance: Tolerance) -> None:
        self._draft = draft
        self._counts: Final = dict.fromkeys(draft.takers, 0)
        self._rates: Final = dict.fromkeys(draft.takers, 0)
        self._shared: Final[Mapping[int, Mapping[int, dict[int, None]]]] = {
            leader: {other: {} for other in draft.takers if other != leader} for leader in draft.takers
        }
        """For each leader and each other broker: the partitions that the first leads and the second could lead."""
        for number in draft.movable():
            self._leave_broker(number)
        for number, (leader, *_) in enumerate(draft.replicas):
            if leader in draft.takers:
                self._count(number, 1)
        leaders = sum(self._counts.values()) / len(draft.takers)
        rate = sum(self._rates.values()) / len(draft.takers)
        self._number_band: Final = count_band(leaders, tolerance.leaders, leaders)
        self._rate_band: Final = amount_band(rate, tolerance.rate, rate, tolerance.ignored_rate)

    def even_out(self) -> None:
        """Change leaders as long as that helps."""
        while self._even_out_numbers() or self._even_out_traffic():
            pass

    def _leave_broker(self, number: int) -> None:
        """A replica that is stuck on a leaving broker, for lack of other brokers, should at least not lead."""
        leader, *others = self._draft.replicas[number]
        if leader not in self._draft.staying:
            better = next((each for each in others if each in self._draft.takers), None)
            if better is not None:
                self._draft.lead(number, better)

    def _count(self, number: int, sign: int) -> None:
        """Add a partition to its leader's count and traffic, or subtract it."""
        leader, *others = self._draft.replicas[number]
        self._counts[leader] += sign
        self._rates[leader] += sign * self._draft.rates[number]
        if number in self._draft.fixed:
            return
        for other in others:
            if other in self._counts:
                if sign > 0:
                    self._shared[leader][other][number] = None
                else:
                    del self._shared[leader][other][number]

    def _lead(self, number: int, leader: int) -> None:
        self._count(number, -1)
        self._draft.lead(number, leader)
        self._count(number, 1)

    def _even_out_numbers(self) -> bool:
        """Pass one leadership along, from a broker with more to a broker with fewer."""
        for start in sorted(self._counts, key=lambda broker: (-self._counts[broker], broker)):
            way = self._way_from(start)
            for giver, taker in pairwise(way):
                self._lead(next(iter(self._shared[giver][taker])), taker)
            if way:
                return True
        return False

    def _way_from(self, start: int) -> list[int]:
        """The shortest path to a broker that leads at least two fewer, if either broker is outside its band."""
        counts, band = self._counts, self._number_band
        by_count = sorted(counts, key=lambda broker: (counts[broker], broker))
        came_from = {start: start}
        waiting = deque([start])
        while waiting:
            giver = waiting.popleft()
            for taker in by_count:
                if taker in came_from or not self._shared[giver][taker]:
                    continue
                came_from[taker] = giver
                if counts[start] - counts[taker] >= 2 and (counts[start] > band.most or counts[taker] < band.least):
                    way = [taker]
                    while way[-1] != start:
                        way.append(came_from[way[-1]])
                    return way[::-1]
                waiting.append(taker)
        return []

    def _even_out_traffic(self) -> bool:
        """Exchange two leaderships between a broker with more traffic and one with less."""
        rates, band = self._rates, self._rate_band
        order = sorted(rates, key=lambda broker: (-rates[broker], broker))
        for busy in order:
            for idle in reversed(order):
                if rates[busy] <= rates[idle] or not (rates[busy] > band.most or rates[idle] < band.least):
                    break
                if pair := self._exchange_of(busy, idle):
                    for number, leader in zip(pair, (idle, busy), strict=True):
                        self._lead(number, leader)
                    return True
        return False

    def _exchange_of(self, busy: int, idle: int) -> tuple[int, int] | None:
        """The two partitions whose exchange brings the two brokers closest together."""
        rates = self._draft.rates
        gap = self._rates[busy] - self._rates[idle]
        returned = sorted((rates[number], number) for number in self._shared[idle][busy])
        best: tuple[float, int, int] | None = None
        for number in self._shared[busy][idle]:
            place = bisect_left(returned, (rates[number] - gap / 2,))
            for rate, back in returned[max(place - 1, 0) : place + 1]:
                closed = rates[number] - rate
                found = (abs(closed - gap / 2), number, back)
                if _WORTH * gap <= closed <= (1 - _WORTH) * gap and (best is None or found < best):
                    best = found
        return None if best is None else best[1:]
