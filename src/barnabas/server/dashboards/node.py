"""Serves the names that both brokers and controllers have."""

from __future__ import annotations

from collections import deque
from collections.abc import Iterator
from math import nan
from typing import Final, NamedTuple

import trio

from barnabas.runtime.monitoring.metrics import Histogram, Lines, Metrics
from barnabas.server.dashboards import names
from barnabas.server.dashboards.facts import Pace
from barnabas.server.dashboards.series import write
from barnabas.server.listeners.listener import Server
from barnabas.server.quorum.driver import Quorum
from barnabas.system import disk_bytes

_PERIOD: Final = 5.0
_PERIODS: Final = 6


class _Totals(NamedTuple):
    seconds: float
    idle_seconds: float
    appended: float
    fetched: float
    commits: float
    commit_seconds: float


class PaceMeter(trio.abc.Instrument):
    """Keeps the totals of the last half minute, because Kafka reports averages for these names."""

    def __init__(self, quorum: Quorum, commits: Histogram) -> None:
        self._quorum = quorum
        self._commits = commits
        self._clock = trio.lowlevel.current_clock().current_time
        self._waits_since: float | None = None
        self._idle_seconds = 0.0
        self._end_offset = quorum.end_offset
        self._appended = self._fetched = 0
        self._earlier = deque([self._totals()], maxlen=_PERIODS)

    def before_io_wait(self, timeout: float) -> None:
        self._waits_since = self._clock() if timeout else None

    def after_io_wait(self, timeout: float) -> None:
        if self._waits_since is not None:
            self._idle_seconds += self._clock() - self._waits_since

    async def run(self) -> None:
        """Measure forever."""
        trio.lowlevel.add_instrument(self)
        try:
            while True:
                await trio.sleep(_PERIOD)
                self._earlier.append(self._totals())
        finally:
            trio.lowlevel.remove_instrument(self)

    def pace(self) -> Pace | None:
        """None until some time has passed."""
        span = _Totals(*(now - then for now, then in zip(self._totals(), self._earlier[0], strict=True)))
        if not span.seconds:
            return None
        commit_ms = 1000 * span.commit_seconds / span.commits if span.commits else nan
        return Pace(
            span.idle_seconds / span.seconds, span.appended / span.seconds, span.fetched / span.seconds, commit_ms
        )

    def _totals(self) -> _Totals:
        grown, self._end_offset = max(0, self._quorum.end_offset - self._end_offset), self._quorum.end_offset
        leader = self._quorum.leader
        if leader is not None and leader.id == self._quorum.identity.key.id:
            self._appended += grown
        else:
            self._fetched += grown
        commits = self._commits
        return _Totals(self._clock(), self._idle_seconds, self._appended, self._fetched, commits.count, commits.total)


def add_process_names(metrics: Metrics, quorum: Quorum, commits: Histogram, nursery: trio.Nursery) -> None:
    """Call it once in a process, even if it has both roles. `commits` has the seconds from append to commit."""
    meter = PaceMeter(quorum, commits)
    nursery.start_soon(meter.run)

    def add(lines: Lines) -> Iterator[None]:
        write(lines, names.QUORUM, quorum)
        write(lines, names.QUORUM_STATE, 1, quorum.role.name.lower())
        write(lines, names.QUORUM_TRAFFIC, quorum.traffic)
        if (pace := meter.pace()) is not None:
            write(lines, names.PACE, pace)
        if (moved := disk_bytes()) is not None:
            write(lines, names.DISK, moved)
        yield

    metrics.add_lines(add)


def write_connections(lines: Lines, server: Server) -> None:
    """Add the connections of each listener."""
    for listener, count in server.connections_by_listener().items():
        write(lines, names.CONNECTIONS, count, listener, 0)
