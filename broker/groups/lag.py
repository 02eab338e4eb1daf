"""Shows on `/metrics` how far groups are behind, so that no exporter is needed.

For example, group `billing` has committed 90 in `orders-0`, and consumers may read up to 100: its lag is 10 records. A
group's coordinator knows the first number, and the partition's leader the second. So this broker asks the leaders of
all partitions that its groups read, as `protocol.lag` defines it. It does so only while the page is being scraped.
For a share group, the first number comes from the share coordinators.
"""

from __future__ import annotations

import heapq
from collections import defaultdict
from collections.abc import Awaitable, Callable, Iterable, Mapping
from typing import TYPE_CHECKING, Final, TypeAlias

import msgspec
import trio

from barnabas.broker.groups.partition_ends import EARLIEST, counts_of, ends_of
from barnabas.broker.groups.share_offsets import UNKNOWN_LAG, ShareOffsets
from barnabas.net.portions import Portion, in_portions
from barnabas.protocol.lag import Counts, Span, is_short, span_of, unread_in
from barnabas.protocol.types import TopicPartition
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
_Committed: TypeAlias = dict[str, dict[str, list[tuple[int, int, int]]]]
"""By group and topic: the index of each partition that has a commit, the committed offset, and the lag."""


class Position(msgspec.Struct, frozen=True, gc=False):
    """A group in a partition. Only a share group has `unfinished`."""

    group: str
    place: TopicPartition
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


def _record_committed(committed: _Committed, spans: Iterable[tuple[Position, Span | None]], counts: Counts) -> None:
    for position, span in spans:
        if span is not None and position.offset is not None and position.offset >= 0:
            of_topic = committed.setdefault(position.group, {}).setdefault(span.topic, [])
            of_topic.append((span.partition, position.offset, unread_in(span, counts).records))


def largest(lags: _Lags, count: int) -> _Lags:
    """The largest lags, at most this many, and fewer if the names of groups and topics are long."""
    found = heapq.nlargest(count, lags.items(), key=lambda item: item[1])
    return dict(that_fit(found, count, lambda item: sum(map(len, item[0]))))


async def consumer_positions(
    groups: Coordinators[GroupCoordinator], cache: MetadataCache, clock_ms: Callable[[], int]
) -> list[list[Position]]:
    """Those of this broker's groups that commit offsets, in a list for each group and topic."""
    found: list[list[Position]] = []
    portion, now_ms = Portion(), clock_ms()
    for shard in list(groups.shards()):
        for group in list(shard.machine.groups.values()):
            kept = shard.machine.offsets.of_group(group.id)
            committed = {} if kept is None else kept.topics
            for name in dict.fromkeys((*_subscribed(group), *committed)):
                topic, offsets = cache.image.topics.by_name(name), shard.machine.watched_offsets(group, name, now_ms)
                if topic is not None and offsets is not None:
                    found.append([Position(group.id, (name, it), offsets.get(it)) for it in range(len(topic))])
                await portion.pause_if_over()
    return found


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
) -> list[list[Position]]:
    """Those of this broker's share groups, in the partitions that they have begun, in a list for each group."""
    keys: list[ShareKey] = []
    for shard in list(groups.shards()):
        async for group in in_portions([each for each in shard.machine.groups.values() if each.type == SHARE]):
            keys += [
                ShareKey(group.id, *topic_partition) for topic_partition in shard.machine.share.initialized(group.id)
            ]
    found: defaultdict[str, list[Position]] = defaultdict(list)
    topics = cache.image.topics.by_id
    async for key, at in in_portions((await offsets.progress(keys)).items()):
        if at.lag != UNKNOWN_LAG or at.error is not None:
            topic_partition = topics[key.topic_id].name, key.partition
            found[key.group_id].append(
                Position(key.group_id, topic_partition, at.start_offset, at.lag, at.error is None)
            )
    return list(found.values())


class GroupLags:
    """The lags at the positions that `look` finds, for one metric. `max_shown` limits the pairs of group and topic."""

    def __init__(
        self,
        collect: Callable[[], Awaitable[list[list[Position]]]],
        cache: MetadataCache,
        peers: PeerChannels,
        clock: Callable[[], float],
        max_shown: int,
        *,
        keeps_partitions: bool = False,
    ) -> None:
        self._collect = collect
        self._cache = cache
        self._peers = peers
        self._counts: Counts = {}
        self.partial = _NOT_MEASURED
        self._clock = clock
        self._max_shown = max_shown
        self._shown: _Lags = {}
        self.left_out = 0
        self._keeps_partitions = keeps_partitions
        self.committed: _Committed = {}
        """Empty without `keeps_partitions`. Each measurement replaces it."""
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
            lags, self.partial = await self._measure(await self._collect())
            self._shown = largest(lags, self._max_shown)
            self.left_out = len(lags) - len(self._shown)
            await trio.sleep(REFRESH_SECONDS)
            if self._clock() - self._asked_at > _WATCHED_SECONDS:
                self._shown, self.left_out, self._asked = {}, 0, trio.Event()
                self._counts, self.committed, self.partial = {}, {}, _NOT_MEASURED

    async def _measure(self, lists: list[list[Position]]) -> tuple[_Lags, int]:
        """No two lists may have the same group and topic. They are freed in portions too."""
        image = self._cache.image
        partitions: set[TopicPartition] = set()
        async for positions in in_portions(lists):
            partitions.update([each.place for each in positions])
        ends = await ends_of(partitions, image, self._peers)
        responding = (topic_partition for topic_partition, end in ends.items() if isinstance(end, int))
        starts = await ends_of(responding, image, self._peers, EARLIEST)
        short: defaultdict[TopicPartition, set[Span]] = defaultdict(set)

        def span(position: Position) -> Span | None:
            start, end = starts.get(position.place), ends[position.place]
            if not (position.is_known and isinstance(start, int) and isinstance(end, int)):
                return None
            if is_short(found := span_of(position.place, position.offset, start, end)):
                short[position.place].add(found)
            return found

        spans = [[span(each) for each in positions] async for positions in in_portions(lists)]
        self._counts = await counts_of(short, image, self._peers, self._counts)
        lags: dict[tuple[str, ...], float] = {}
        committed: _Committed = {}
        partial = 0
        async for _ in in_portions(range(len(lists))):
            pairs = list(zip(lists.pop(), spans.pop(), strict=True))
            sums, lacking = lags_of(pairs, self._counts)
            lags |= sums
            partial += lacking
            if self._keeps_partitions:
                _record_committed(committed, pairs, self._counts)
        self.committed = committed
        return lags, partial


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
