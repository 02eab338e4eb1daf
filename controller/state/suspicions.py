"""Finds a silent broker long before its session ends.

Every broker fetches metadata twice a second. Its heartbeats name the replication peers that it hears, and those that
have fallen silent (`broker/lifecycle/witness.py`). A broker is silent if

- its fetches have stopped for longer than its recent delays explain,
- a broker that still fetches reports it as silent, and
- no broker that still fetches hears it.

Heartbeats are no sign of life here: a host that receives nothing can still send one.
"""

from __future__ import annotations

from collections.abc import Iterable
from math import inf
from typing import Final

import msgspec

_INTERVAL: Final = 0.5
"""Seconds between two fetches of an idle node."""
_MIN_TIMEOUT: Final = 1.5
_FIRST_TIMEOUT: Final = 0.4
"""For a new controller. The witnesses have already waited during its election."""
_OWN_STALL: Final = 1.0
"""If nobody at all fetches for this long, this controller has stalled or is cut off."""
_LONGEST_DELAY: Final = 3.5
"""Anything longer was an outage, which says nothing about usual delays."""
_HALF_LIFE: Final = 30.0
_FIRST_PROBATION, _LONGEST_PROBATION = 30.0, 300.0
_FORGIVEN: Final = 600.0


class _Broker(msgspec.Struct):
    fetched_at: float
    timeout_seconds: float = _MIN_TIMEOUT
    delay: float = 0.0
    """The longest delay of a fetch, fading with time."""
    hears: frozenset[int] | None = None
    """None if it has not said yet. Then it may hear everyone."""
    fell_silent_at: float = -inf
    probation: float = 0.0
    leads_from: float = -inf

    def fetched(self, now: float, silence: float) -> None:
        delay = silence - _INTERVAL
        faded = self.delay * 0.5 ** ((now - self.fetched_at) / _HALF_LIFE)
        self.fetched_at, self.delay = now, max(faded, delay if delay <= _LONGEST_DELAY else 0.0)
        self.timeout_seconds = _MIN_TIMEOUT + 2 * self.delay

    @property
    def overdue_at(self) -> float:
        return self.fetched_at + self.timeout_seconds


class Suspicions:
    """No I/O. Times are in seconds. The broker `own_id` shares this process, so it is alive without any fetch."""

    def __init__(self, own_id: int) -> None:
        self._own_id: Final = own_id
        self._brokers: dict[int, _Broker] = {}
        self._serving: set[int] = set()
        self._reports: dict[int, frozenset[int]] = {}
        """The silent peers of each broker that has some."""
        self._fetched_at = inf

    def clear(self) -> None:
        self._brokers, self._serving, self._reports, self._fetched_at = {}, set(), {}, inf

    def forget(self, broker_id: int) -> None:
        """The broker's process has ended."""
        self.fenced(broker_id)
        self._brokers.pop(broker_id, None)

    def inherit(self, broker_id: int, now: float) -> None:
        """This node has become the active controller, and the broker is not fenced."""
        self._brokers[broker_id] = _Broker(now, _FIRST_TIMEOUT)
        self._serving.add(broker_id)

    def unfenced(self, broker_id: int, now: float) -> None:
        broker = self._brokers.setdefault(broker_id, _Broker(now))
        broker.fetched(now, now - broker.fetched_at)
        broker.hears = frozenset()
        if now - broker.fell_silent_at < _FORGIVEN:
            broker.leads_from = now + broker.probation
        self._serving.add(broker_id)

    def fenced(self, broker_id: int) -> None:
        self._serving.discard(broker_id)
        self._reports.pop(broker_id, None)
        self.acquit(broker_id)

    def acquit(self, broker_id: int) -> None:
        """Drop the reports about this broker, until heartbeats repeat them."""
        self._reports = {by: rest for by, silent in self._reports.items() if (rest := silent - {broker_id})}

    def fetched(self, node_id: int, now: float) -> None:
        """A broker or a controller has fetched metadata."""
        self._notice_own_stall(now)
        self._fetched_at = now
        if (broker := self._brokers.get(node_id)) is not None:
            silence = now - broker.fetched_at
            if silence > _MIN_TIMEOUT and now - _FORGIVEN < broker.fell_silent_at < broker.fetched_at:
                broker.leads_from = max(broker.leads_from, now + _FIRST_PROBATION)  # it flaps within its timeout
            broker.fetched(now, silence)

    def reported(self, broker_id: int, hears: Iterable[int] | None, silent: Iterable[int]) -> None:
        if broker_id in self._serving:
            self._brokers[broker_id].hears = None if hears is None else frozenset(hears)
            self._reports.pop(broker_id, None)
            if suspects := frozenset(silent) & self._serving:
                self._reports[broker_id] = suspects

    def next_deadline(self) -> float:
        """When a broker will count as silent, if nothing more is heard."""
        return min(map(self._silent_at, self._suspects()), default=inf) if self._reports else inf

    def next_silent(self, now: float) -> int | None:
        self._notice_own_stall(now)
        return next((each for each in self._suspects() if self._silent_at(each) <= now), None)

    def fell_silent(self, broker_id: int, now: float) -> None:
        """If that happens again and again, the broker waits longer and longer for its leaderships."""
        broker = self._brokers[broker_id]
        flaps = now - broker.fell_silent_at < _FORGIVEN
        broker.probation = min(max(2 * broker.probation, _FIRST_PROBATION), _LONGEST_PROBATION) if flaps else 0.0
        broker.fell_silent_at = now

    def on_probation(self, now: float) -> dict[int, float]:
        """The brokers that do not get their leaderships back yet, and until when."""
        return {id: broker.leads_from for id, broker in self._brokers.items() if broker.leads_from > now}

    def _suspects(self) -> list[int]:
        return sorted({each for silent in self._reports.values() for each in silent})

    def _hearers(self, suspect: int) -> list[int]:
        return [each for each in self._serving if (hears := self._brokers[each].hears) is None or suspect in hears]

    def _silent_at(self, suspect: int) -> float:
        together = [suspect, *self._hearers(suspect)]
        if self._own_id in together:
            return inf
        at = max(self._brokers[each].overdue_at for each in together)
        witnesses = (by for by, silent in self._reports.items() if suspect in silent)
        is_seen = any(by == self._own_id or self._brokers[by].fetched_at > at - _OWN_STALL for by in witnesses)
        return at if is_seen else inf

    def _notice_own_stall(self, now: float) -> None:
        if (silence := now - self._fetched_at) > _OWN_STALL:
            self._fetched_at = now
            self._reports.clear()
            for each in self._serving:
                self._brokers[each].fetched(now, silence)
