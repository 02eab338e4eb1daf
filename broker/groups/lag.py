"""Shows on `/metrics` how far groups are behind, so that no exporter is needed.

For example, group `billing` has committed 90 in `orders-0`, and consumers may read up to 100: its lag is 10 records. A
group's coordinator knows the first number, and the partition's leader the second. So this broker asks the leaders of
all partitions that its groups read, as `protocol.lag` defines it. It does so only while the page is being scraped.
For a share group, the first number comes from the share coordinators.
"""

from __future__ import annotations

import heapq
from collections import defaultdict
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, Final, NamedTuple, TypeAlias

import trio

from barnabas.broker.groups.partition_ends import EARLIEST, NamedPartition, counts_of, ends_of
from barnabas.broker.groups.share_offsets import UNKNOWN_LAG, ShareOffsets
from barnabas.protocol.lag import Counts, Span, span_of, unread_in
from barnabas.replicated.groups.classic.group import ClassicGroup
from barnabas.replicated.groups.consumer.group import ConsumerGroup
from barnabas.replicated.groups.group import SHARE, Group
from barnabas.replicated.groups.streams.group import StreamsGroup
from barnabas.replicated.share_state.values import ShareKey
from barnabas.runtime.monitoring.metrics import that_fit

if TYPE_CHECKING:
    from barnabas.broker.channels.peer_channels import PeerChannels
    from barnabas.broker.coordinators.coordinators import Coordinators
    from barnabas.broker.metadata.cache import MetadataCache
    from barnabas.replicated.groups.machine import GroupCoordinator
    from barnabas.runtime.monitoring.metrics import Metrics

REFRESH_SECONDS: Final = 10.0
_NOT_MEASURED: Final = 1
_WATCHED_SECONDS: Final = 120.0
"""The page counts as watched for this long after a request."""

_Lags: TypeAlias = Mapping[tuple[str, ...], float]
"""Records by group and topic."""


class Position(NamedTuple):
    """A group in a partition. Only a share group has `unfinished`."""

    group: str
    place: NamedPartition
    offset: int | None
    unfinished: int | None = None
    is_known: bool = True


def lags_of(spans: Iterable[tuple[Position, Span | None]], counts: Counts) -> tuple[_Lags, int]:
    """The sums of the known lags, and how many sums lack a partition. Such a sum is left out if it is 0."""
    lags: defaultdict[tuple[str, ...], float] = defaultdict(int)
    partial: set[tuple[str, ...]] = set()
    for position, span in spans:
        if span is None:
            partial.add((position.group, position.place[0]))
        else:
            lags[position.group, span.topic] += unread_in(span, counts, position.unfinished).records
    return {pair: lag for pair, lag in lags.items() if lag or pair not in partial}, len(partial)


def largest(lags: _Lags, count: int) -> _Lags:
    """The largest lags, at most this many, and fewer if the names of groups and topics are long."""
    found = heapq.nlargest(count, lags.items(), key=lambda item: item[1])
    return dict(that_fit(found, count, lambda item: sum(map(len, item[0]))))


async def consumer_positions(groups: Coordinators[GroupCoordinator], cache: MetadataCache) -> list[Position]:
    """Those of this broker's groups that commit offsets."""
    read: dict[tuple[str, str], dict[int, int]] = {}
    for shard in groups.shards():
        read |= {(each.id, name): {} for each in shard.machine.groups.values() for name in _subscribed(each)}
        for group, name, index, committed in shard.machine.offsets:
            read.setdefault((group, name), {})[index] = committed.value.offset
    return [
        Position(group, (name, index), offsets.get(index))
        for (group, name), offsets in read.items()
        if (topic := cache.image.topics.by_name(name)) is not None
        for index in range(len(topic))
    ]


def _subscribed(group: Group) -> Iterable[str]:
    if isinstance(group, ConsumerGroup):
        return group.subscribed_topics()
    if isinstance(group, ClassicGroup) and not group.is_empty:
        return group.subscriptions or ()
    if isinstance(group, StreamsGroup) and group.members and group.topology is not None:
        return group.topology.readers
    return ()


async def share_positions(
    groups: Coordinators[GroupCoordinator], cache: MetadataCache, offsets: ShareOffsets
) -> list[Position]:
    """Those of this broker's share groups, in the partitions that they have begun."""
    keys = [
        ShareKey(group.id, *place)
        for shard in groups.shards()
        for group in shard.machine.groups.values()
        if group.type == SHARE
        for place in shard.machine.share.initialized(group.id)
    ]
    topics = cache.image.topics.by_id
    return [
        Position(key.group_id, (topics[key.topic_id].name, key.partition), at.start_offset, at.lag, at.error is None)
        for key, at in (await offsets.progress(keys)).items()
        if at.lag != UNKNOWN_LAG or at.error is not None
    ]


class GroupLags:
    """The lags at the positions that `look` finds, for one metric. `most_shown` limits the pairs of group and topic."""

    def __init__(
        self,
        look: Callable[[], Awaitable[Sequence[Position]]],
        cache: MetadataCache,
        peers: PeerChannels,
        clock: Callable[[], float],
        most_shown: int,
    ) -> None:
        self._look = look
        self._cache = cache
        self._peers = peers
        self._counts: Counts = {}
        self.partial = _NOT_MEASURED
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
            lags, self.partial = await self._measure(await self._look())
            self._shown = largest(lags, self._most_shown)
            self.left_out = len(lags) - len(self._shown)
            await trio.sleep(REFRESH_SECONDS)
            if self._clock() - self._asked_at > _WATCHED_SECONDS:
                self._shown, self.left_out, self._asked = {}, 0, trio.Event()
                self._counts, self.partial = {}, _NOT_MEASURED

    async def _measure(self, positions: Sequence[Position]) -> tuple[_Lags, int]:
        image = self._cache.image
        ends = await ends_of((each.place for each in positions), image, self._peers)
        answering = (place for place, end in ends.items() if isinstance(end, int))
        starts = await ends_of(answering, image, self._peers, EARLIEST)

        def span(position: Position) -> Span | None:
            start, end = starts.get(position.place), ends[position.place]
            if position.is_known and isinstance(start, int) and isinstance(end, int):
                return span_of(position.place, position.offset, start, end)
            return None

        spans = [span(each) for each in positions]
        self._counts = await counts_of(filter(None, spans), image, self._peers, self._counts)
        return lags_of(zip(positions, spans, strict=True), self._counts)


def add_lag_metrics(metrics: Metrics, of_consumers: GroupLags, of_share_groups: GroupLags) -> None:
    """Show the lags on the page."""
    metrics.gauge(
        "barnabas_group_lag",
        "Upper limit of a topic's records that a group has not committed yet, up to 10 s ago; the largest ones",
        of_consumers.read,
        ("group", "topic"),
    )
    metrics.gauge(
        "barnabas_share_group_lag",
        "Upper limit of a topic's records that a share group has not finished, up to 10 s ago; the largest ones",
        of_share_groups.read,
        ("group", "topic"),
    )
    metrics.gauge(
        "barnabas_group_lags_left_out",
        "Pairs of a group and a topic that the page leaves out, see barnabas.metrics.max.group.lags",
        lambda: of_consumers.left_out + of_share_groups.left_out,
    )
    metrics.gauge(
        "barnabas_group_lags_partial",
        "Pairs of a group and a topic whose lag is too small or missing; above 0 also in a first scrape",
        lambda: of_consumers.partial + of_share_groups.partial,
    )
