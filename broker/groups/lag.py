"""Shows on `/metrics` how far groups are behind, so that no exporter is needed.

For example, group `billing` has committed 90 in `orders-0`, and consumers may read up to 100: its lag is 10 records. A
group's coordinator knows the first number, and the partition's leader the second. So this broker asks the leaders of
all partitions in which its groups have committed offsets. It does so only while the page is being scraped.
"""

from __future__ import annotations

import heapq
from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping
from typing import TYPE_CHECKING, Final, TypeAlias

import trio

from barnabas.broker.groups.partition_ends import NamedPartition, ends_of
from barnabas.server.monitoring.metrics import that_fit

if TYPE_CHECKING:
    from barnabas.broker.channels.peer_channels import PeerChannels
    from barnabas.broker.coordinators.coordinators import Coordinators
    from barnabas.broker.metadata.cache import MetadataCache
    from barnabas.replicated.groups.machine import GroupCoordinator
    from barnabas.server.monitoring.metrics import Metrics

REFRESH_SECONDS: Final = 10.0
_WATCHED_SECONDS: Final = 120.0
"""The page counts as watched for this long after a request."""

_Lags: TypeAlias = Mapping[tuple[str, ...], float]
"""Records by group and topic."""


def lags_of(committed: Iterable[tuple[str, str, int, int]], ends: Mapping[NamedPartition, int]) -> _Lags:
    """How many records each group still has to read of each topic. Partitions without a known end are left out.

    `committed`: group, topic, partition and offset.
    """
    lags: defaultdict[tuple[str, ...], float] = defaultdict(int)
    for group, topic, partition, offset in committed:
        end = ends.get((topic, partition))
        if end is not None:
            lags[group, topic] += max(end - offset, 0)  # the commit may be newer than the end
    return dict(lags)


def largest(lags: _Lags, count: int) -> _Lags:
    """The largest lags, at most this many, and fewer if the names of groups and topics are long."""
    found = heapq.nlargest(count, lags.items(), key=lambda item: item[1])
    return dict(that_fit(found, count, lambda item: sum(map(len, item[0]))))


class GroupLags:
    """See the module's text."""

    def __init__(
        self,
        groups: Coordinators[GroupCoordinator],
        cache: MetadataCache,
        peers: PeerChannels,
        clock: Callable[[], float],
        most_shown: int,
    ) -> None:
        """`most_shown` limits the pairs of group and topic. `clock` returns seconds."""
        self._groups = groups
        self._cache = cache
        self._peers = peers
        self._clock = clock
        self._most_shown = most_shown
        self._shown: _Lags = {}
        self._left_out = 0
        self._asked_at = 0.0
        self._asked = trio.Event()

    def add_to(self, metrics: Metrics) -> None:
        """Show the lags on the page."""
        metrics.gauge(
            "barnabas_group_lag",
            "Records of a topic that a group has not committed yet, up to 10 s ago; the largest ones",
            self._read,
            ("group", "topic"),
        )
        metrics.gauge(
            "barnabas_group_lags_left_out",
            "Pairs of a group and a topic that the page leaves out, see barnabas.metrics.max.group.lags",
            lambda: self._left_out,
        )

    def _read(self) -> _Lags:
        self._asked_at = self._clock()
        self._asked.set()
        return self._shown

    async def run(self) -> None:
        """Keep the lags up to date while the page is watched."""
        while True:
            await self._asked.wait()
            lags = await self._look()
            self._shown = largest(lags, self._most_shown)
            self._left_out = len(lags) - len(self._shown)
            await trio.sleep(REFRESH_SECONDS)
            if self._clock() - self._asked_at > _WATCHED_SECONDS:
                self._shown, self._left_out, self._asked = {}, 0, trio.Event()

    async def _look(self) -> _Lags:
        committed = list(self._committed())
        found = await ends_of(((name, index) for _, name, index, _ in committed), self._cache.image, self._peers)
        ends = {place: end for place, end in found.items() if isinstance(end, int)}
        return lags_of(committed, ends)

    def _committed(self) -> Iterable[tuple[str, str, int, int]]:
        for shard in self._groups.shards():
            for group, topic, partition, committed in shard.machine.offsets:
                yield group, topic, partition, committed.value.offset
