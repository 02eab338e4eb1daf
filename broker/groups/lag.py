"""Shows on `/metrics` how far groups are behind, so that no exporter is needed.

For example, group `billing` has committed 90 in `orders-0`, and consumers may read up to 100: its lag is 10 records. A
group's coordinator knows the first number, and the partition's leader the second. So this broker asks the leaders of
all partitions in which its groups have committed offsets. It does so only while the page is being scraped.
For a share group, the first number comes from the share coordinators.
"""

from __future__ import annotations

import heapq
from collections import defaultdict
from collections.abc import Awaitable, Callable, Iterable, Mapping
from typing import TYPE_CHECKING, Final, TypeAlias

import trio

from barnabas.broker.groups.partition_ends import NamedPartition, ends_of
from barnabas.broker.groups.share_offsets import UNKNOWN_LAG, ShareOffsets
from barnabas.replicated.groups.group import SHARE
from barnabas.replicated.share_state.values import ShareKey
from barnabas.runtime.monitoring.metrics import that_fit

if TYPE_CHECKING:
    from barnabas.broker.channels.peer_channels import PeerChannels
    from barnabas.broker.coordinators.coordinators import Coordinators
    from barnabas.broker.metadata.cache import MetadataCache
    from barnabas.replicated.groups.machine import GroupCoordinator
    from barnabas.runtime.monitoring.metrics import Metrics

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


async def consumer_lags(groups: Coordinators[GroupCoordinator], cache: MetadataCache, peers: PeerChannels) -> _Lags:
    """The lags of this broker's groups that commit offsets."""
    committed = [
        (group, topic, partition, offset.value.offset)
        for shard in groups.shards()
        for group, topic, partition, offset in shard.machine.offsets
    ]
    found = await ends_of(((name, index) for _, name, index, _ in committed), cache.image, peers)
    return lags_of(committed, {place: end for place, end in found.items() if isinstance(end, int)})


async def share_lags(groups: Coordinators[GroupCoordinator], cache: MetadataCache, offsets: ShareOffsets) -> _Lags:
    """The lags of this broker's share groups. Partitions whose lag is not known are left out."""
    keys = [
        ShareKey(group.id, *place)
        for shard in groups.shards()
        for group in shard.machine.groups.values()
        if group.type == SHARE
        for place in shard.machine.share.initialized(group.id)
    ]
    topics = cache.image.topics.by_id
    lags: defaultdict[tuple[str, ...], float] = defaultdict(int)
    for key, progress in (await offsets.progress(keys)).items():
        if progress.lag != UNKNOWN_LAG:
            lags[key.group_id, topics[key.topic_id].name] += progress.lag
    return dict(lags)


class GroupLags:
    """The lags that `look` finds, for one metric. `most_shown` limits the pairs of group and topic."""

    def __init__(self, look: Callable[[], Awaitable[_Lags]], clock: Callable[[], float], most_shown: int) -> None:
        self._look = look
        self._clock = clock
        self._most_shown = most_shown
        self._shown: _Lags = {}
        self.left_out = 0
        self._asked_at = 0.0
        self._asked = trio.Event()

    def read(self) -> _Lags:
        """The lags for the page."""
        self._asked_at = self._clock()
        self._asked.set()
        return self._shown

    async def run(self) -> None:
        """Keep the lags up to date while the page is watched."""
        while True:
            await self._asked.wait()
            lags = await self._look()
            self._shown = largest(lags, self._most_shown)
            self.left_out = len(lags) - len(self._shown)
            await trio.sleep(REFRESH_SECONDS)
            if self._clock() - self._asked_at > _WATCHED_SECONDS:
                self._shown, self.left_out, self._asked = {}, 0, trio.Event()


def add_lag_metrics(metrics: Metrics, of_consumers: GroupLags, of_share_groups: GroupLags) -> None:
    """Show the lags on the page."""
    metrics.gauge(
        "barnabas_group_lag",
        "Records of a topic that a group has not committed yet, up to 10 s ago; the largest ones",
        of_consumers.read,
        ("group", "topic"),
    )
    metrics.gauge(
        "barnabas_share_group_lag",
        "Records of a topic that a share group has neither acknowledged nor archived, up to 10 s ago; the largest ones",
        of_share_groups.read,
        ("group", "topic"),
    )
    metrics.gauge(
        "barnabas_group_lags_left_out",
        "Pairs of a group and a topic that the page leaves out, see barnabas.metrics.max.group.lags",
        lambda: of_consumers.left_out + of_share_groups.left_out,
    )
