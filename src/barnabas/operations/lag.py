"""How far groups are behind in each partition, asked from the cluster now."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Final, NamedTuple

import trio

from barnabas.client.admin import Admin, GroupDescription, ShareOffset
from barnabas.client.admin.concurrency import gather
from barnabas.client.errors import BrokerError, ClientError, successes
from barnabas.client.metadata import Node
from barnabas.client.network.connection import ConnectionLost
from barnabas.client.offsets import ListedOffset, OffsetSpec
from barnabas.operations.offset_resets import is_wanted
from barnabas.operations.wording import counted
from barnabas.protocol.lag import FETCH_VERSION, Counts, Span, Unread, count_records, is_short, span_of, unread_in
from barnabas.protocol.messages.fetch import FetchRequest, FetchResponse
from barnabas.protocol.types import TopicPartition

ELECTION_SECONDS: Final = 2.0
"""How long a command that only reads a partition waits for it to become available."""
_FETCH_SECONDS: Final = 5.0


class Total(NamedTuple):
    """A sum of lags. `is_partial`: it lacks a partition. `in_doubt`: it may consist of markers.

    `may_be_less`: some offsets were taken for records unseen.
    """

    records: int
    is_partial: bool = False
    in_doubt: bool = False
    may_be_less: bool = False

    def __str__(self) -> str:
        if not self.is_partial:
            return f"at most {self.records}" if self.may_be_less else str(self.records)
        if self.in_doubt or not self.records:
            return "unknown"
        return f"at most {self.records} + unknown" if self.may_be_less else f"at least {self.records}"


def total_of(lags: Iterable[Unread | None]) -> Total:
    """None stands for a partition whose lag is unknown."""
    found = list(lags)
    behind = [each for each in found if each and each.records]
    in_doubt = bool(behind) and all(each.in_doubt for each in behind)
    may_be_less = not all(each.is_exact for each in behind)
    return Total(sum(each.records for each in behind), None in found, in_doubt, may_be_less)


@dataclass(frozen=True, slots=True)
class Lag:
    """One partition with its committed offset (None: nothing), its log end offset (None: unknown), and its consumer."""

    group: str
    place: TopicPartition
    committed: int | None
    end: int | None
    member: str | None
    unfinished: int | None = None
    """The brokers' figure for a share group, which may have finished records after its start offset."""
    unread: Unread | None = None
    missed: int = 0
    """The offsets that were deleted before the group got to them."""

    @property
    def lag(self) -> int | None:
        """The records that the group has yet to read, or None if that is unknown."""
        return None if self.unread is None else self.unread.records

    @property
    def may_be_less(self) -> bool:
        return self.unread is not None and not self.unread.is_exact

    @property
    def offsets_behind(self) -> int | None:
        """What Kafka's tools call lag."""
        if self.unfinished is not None:
            return self.unfinished
        return None if self.committed is None or self.end is None else max(self.end - self.committed, 0)


@dataclass(slots=True)
class Lags:
    """The lags, and the groups or partitions that could not be examined."""

    partitions: list[Lag] = field(default_factory=list)
    errors: list[ClientError] = field(default_factory=list)

    @property
    def total(self) -> Total:
        return total_of([*(each.unread for each in self.partitions if each.unread), *(None for _ in self.errors)])

    @property
    def caution(self) -> str:
        """A sentence, unless each record was counted."""
        rough = sum(each.may_be_less for each in self.partitions)
        text = f"In {counted(rough, 'partition')} the lag is an upper limit: it may include markers or removed records."
        return text if rough else ""


async def fetch_lags(admin: Admin, groups: Iterable[str], wanted: Mapping[str, Collection[int]]) -> Lags:
    """The lag in each partition of the groups' topics. `wanted` limits it (topic -> partitions, all if empty)."""
    results, lags = (await admin.describe_groups(groups)).values(), Lags()
    consumers = [each for each in results if not isinstance(each, ClientError) and each.type != "share"]
    uncounted = await _offsets_of_consumers(admin, consumers, wanted, whole_topics=True)
    for described in results:
        if isinstance(described, ClientError):
            found = Lags(errors=[described])
        elif described.type == "share":
            found = await lags_of(admin, described, wanted)
        else:  # each group has its own budget for counting records
            found = await _counted(admin, uncounted[described.group], is_queue=False)
        lags.partitions += found.partitions
        lags.errors += found.errors
    return lags


async def lags_of(admin: Admin, described: GroupDescription, wanted: Mapping[str, Collection[int]]) -> Lags:
    """The same for one group that was just described."""
    lags = await offsets_of_group(admin, described, wanted, whole_topics=True)
    return await _counted(admin, lags, is_queue=described.type == "share")


async def lags_of_queue(admin: Admin, group: str, offsets: Mapping[TopicPartition, ShareOffset | BrokerError]) -> Lags:
    """The same for a share group whose offsets were just read."""
    return await _counted(admin, await _with_ends(admin, group, offsets), is_queue=True)


async def _counted(admin: Admin, lags: Lags, *, is_queue: bool) -> Lags:
    """A share group has no lag in a partition that it has not begun, because its leader has yet to choose a start."""
    begun = (each for each in lags.partitions if each.end is not None and not (is_queue and each.committed is None))
    points: dict[TopicPartition, OffsetSpec] = {each.place: "earliest" for each in begun}
    starts = await admin.list_offsets(points, patience=ELECTION_SECONDS)
    lags.errors += [each for each in starts.values() if isinstance(each, ClientError)]
    spans = {
        each.place: span_of(each.place, each.committed, start.offset, each.end)
        for each in lags.partitions
        if each.end is not None and isinstance(start := starts.get(each.place), ListedOffset)
    }
    counts = await fetch_counts(admin, spans.values())
    for index, each in enumerate(lags.partitions):
        if span := spans.get(each.place):
            missed = 0 if each.committed is None or is_queue else max(span.first - each.committed, 0)
            lags.partitions[index] = replace(each, unread=unread_in(span, counts, each.unfinished), missed=missed)
    return lags


async def offsets_of_group(
    admin: Admin, described: GroupDescription, wanted: Mapping[str, Collection[int]], *, whole_topics: bool = False
) -> Lags:
    """The partitions that a group reads or has committed, with their ends. No records are counted yet."""
    if described.type != "share":
        return (await _offsets_of_consumers(admin, [described], wanted, whole_topics=whole_topics))[described.group]
    offsets = (await admin.share_group_offsets(described.group)).items()
    return await _with_ends(admin, described.group, {tp: at for tp, at in offsets if is_wanted(tp, wanted)})


async def _offsets_of_consumers(
    admin: Admin, groups: Sequence[GroupDescription], wanted: Mapping[str, Collection[int]], *, whole_topics: bool
) -> dict[str, Lags]:
    """The groups share each request, so that the ends are read right after the committed offsets."""
    committed = successes(await admin.offsets_of_groups([each.group for each in groups]))
    readers = {each.group: {tp: it.member_id for it in each.members for tp in it.assigned} for each in groups}
    partitions = {group: {*committed[group], *readers[group]} for group in readers}
    if whole_topics and (names := {name for of_group in partitions.values() for name, _ in of_group}):
        topics = await admin.describe_topics(sorted(names))
        for of_group in partitions.values():
            for name in {name for name, _ in of_group}:
                if not isinstance(topic := topics[name], ClientError):  # otherwise its ends fail too
                    of_group.update((name, number) for number in topic.partitions)
    rows = [(group, tp) for group, of_group in partitions.items() for tp in sorted(of_group) if is_wanted(tp, wanted)]
    ends = await admin.list_offsets({tp: "latest" for _, tp in rows}, patience=ELECTION_SECONDS)
    lags = {group: Lags() for group in partitions}
    for group, tp in rows:
        if not isinstance(end := ends[tp], ListedOffset):
            lags[group].errors.append(end)
        end_offset = end.offset if isinstance(end, ListedOffset) else None
        offset = committed[group][tp].offset if tp in committed[group] else None
        lags[group].partitions.append(Lag(group, tp, offset, end_offset, readers[group].get(tp)))
    return lags


async def fetch_counts(admin: Admin, spans: Iterable[Span]) -> Counts:
    """Count the records of spans whose ends were just listed."""
    led: defaultdict[Node | None, list[Span]] = defaultdict(list)
    for span in filter(is_short, spans):
        led[admin.cluster.view.leader(span.topic, span.partition)].append(span)
    found = await gather(led, lambda leader: count_records(led[leader], partial(_fetch, admin, leader), {}))
    return {span: unread for counts in found.values() for span, unread in counts.items()}


async def _fetch(admin: Admin, leader: Node | None, request: FetchRequest) -> FetchResponse | None:
    """It has a connection of its own, because a quota or a bucket may hold a fetch up."""
    if leader is not None:
        with trio.move_on_after(_FETCH_SECONDS), suppress(ConnectionLost, ClientError):
            connection = await admin.cluster.to(leader, purpose="lag")
            return await admin.cluster.request(connection, request, FetchResponse, FETCH_VERSION)
    return None


async def _with_ends(admin: Admin, group: str, offsets: Mapping[TopicPartition, ShareOffset | BrokerError]) -> Lags:
    """A share group's start offsets stand for committed ones. Its partitions have no single reader."""
    lags = Lags()
    points: dict[TopicPartition, OffsetSpec] = dict.fromkeys(offsets, "latest")
    ends = await admin.list_offsets(points, patience=ELECTION_SECONDS)
    for tp, at in offsets.items():
        end = ends[tp]
        lags.errors += [each for each in (at, end) if isinstance(each, ClientError)][:1]
        if isinstance(at, ShareOffset):
            end_offset = end.offset if isinstance(end, ListedOffset) else None
            lags.partitions.append(Lag(group, tp, at.start_offset, end_offset, None, at.lag))
    return lags
