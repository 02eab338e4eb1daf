"""Decides whether a consumer is healthy, from its heartbeats, its fetches and its oldest unfinished record. No I/O.

Each of them has a *mark*, and fetches have one for each partition: a value that changes with progress, and is None
while no progress is due. Its age is the time for which the mark was seen unchanged. So no record costs a reading of the
clock, and no age is too high.

Any thread may check, without a lock.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from math import inf
from typing import Final


@dataclass(frozen=True, slots=True)
class ConsumerHealth:
    """A consumer's `health()`. It is true if the consumer is healthy, and `str` gives a line for a probe.

    Ages are in seconds, and may be a few seconds too low.
    """

    problems: tuple[str, ...]
    """Why the consumer is not healthy. Empty if it is."""
    heartbeat_age: float = 0.0
    """Since the group's coordinator last responded. 0 outside a group, and while a rebalance waits for others."""
    fetch_age: float = 0.0
    """Since the slowest partition was last fetched, with or without records. 0 while no fetch is due."""
    record_age: float = 0.0
    """Since the program began its oldest unfinished record, or else last read. 0 while it waits for records."""

    def __bool__(self) -> bool:
        return not self.problems

    def __str__(self) -> str:
        return "; ".join(self.problems) or "healthy"


NOT_OPEN: Final = ConsumerHealth(("the consumer is not open",))
_METADATA_GAP: Final = 5.0
"""Seconds for which a broker may not know a topic that was just created."""


class Stall:
    """Measures for how long a mark has not changed."""

    def __init__(self, mark: object = None, now: float = 0.0) -> None:
        self._seen = mark, now

    def age(self, mark: object, now: float) -> float:
        seen, since = self._seen
        if mark is not None and mark == seen:
            return max(now - since, 0.0)
        self._seen = mark, now
        return 0.0


class HealthCheck:
    """Holds the ages against the consumer's settings."""

    def __init__(self, *, session_timeout: float, request_timeout: float, max_poll_interval: float) -> None:
        self._session_timeout: Final = session_timeout
        self._fetch_timeout: Final = 2 * request_timeout
        """Time for a request to a broker that hangs, and for another to its successor."""
        self._max_poll_interval: Final = max_poll_interval
        self._heartbeat, self._record, self._callback = Stall(), Stall(), Stall()
        self._fetches: dict[tuple[str, int], Stall] = {}
        self.interval: Final = max(min(session_timeout, self._fetch_timeout, max_poll_interval) // 4, 1.0)
        """Seconds between the consumer's own checks, so that even the first probe finds a stall."""

    def check(
        self,
        now: float,
        *,
        heartbeat: object,
        fetches: Mapping[tuple[str, int], int],
        record: object,
        callback: object,
        missing: Mapping[str, float],
        failure: Exception | None,
        oldest_job: float = inf,
    ) -> ConsumerHealth:
        """Takes the marks, since when each topic is missing, the error that has ended the consumer's reading, and when
        a share consumer's oldest running job began.
        """
        heartbeat_age = self._heartbeat.age(heartbeat, now)
        stalls = self._fetches = {tp: self._fetches.get(tp) or Stall() for tp in fetches}
        fetch_ages = {tp: stalls[tp].age(mark, now) for tp, mark in fetches.items()}
        fetch_age = max(fetch_ages.values(), default=0.0)
        record_age = self._record.age(record, now)
        problems = [] if failure is None else [f"the consumer has failed: {failure}"]
        for topic in sorted(topic for topic, since in missing.items() if now - since > _METADATA_GAP):
            problems.append(f"the topic {topic} does not exist, or the consumer may not read it")
        if heartbeat_age > self._session_timeout:
            problems.append(f"the group's coordinator has not responded for {heartbeat_age:.0f} s")
        if late := sorted(tp for tp, age in fetch_ages.items() if age > self._fetch_timeout):
            others = f" and {len(late) - 1} more" if len(late) > 1 else ""
            problems.append(f"no fetch has succeeded for {fetch_age:.0f} s, in {late[0][0]}-{late[0][1]}{others}")
        if (callback_age := self._callback.age(callback, now)) > self._max_poll_interval:
            problems.append(f"a rebalance callback has not returned for {callback_age:.0f} s")
        if record_age > self._max_poll_interval:
            problems.append(
                f"the program has spent {record_age:.0f} s on a record, or without reading "
                f"(max_poll_interval={self._max_poll_interval:g})"
            )
        if (job_age := now - oldest_job) > self._max_poll_interval:
            problems.append(f"a handler has run for {job_age:.0f} s (max_processing_time={self._max_poll_interval:g})")
        return ConsumerHealth(tuple(problems), heartbeat_age, fetch_age, max(record_age, job_age))
