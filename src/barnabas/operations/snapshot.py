"""A snapshot of a cluster for `doctor` and `top`: brokers, topics, log end offsets, and how far groups are."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from functools import cached_property
from math import inf
from typing import Final

import trio

from barnabas.client.admin import Admin, BrokerDescription, ClusterDescription, GroupListing, TopicDescription
from barnabas.client.errors import BrokerError, ClientError
from barnabas.client.metadata import NO_LEADER, PartitionView
from barnabas.client.offsets import ListedOffset, OffsetSpec
from barnabas.net.addresses import host_port_text
from barnabas.operations.lag import ELECTION_SECONDS, Total, fetch_counts, total_of
from barnabas.operations.share_groups import ShareGroupProgress, share_group_progress
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.lag import Counts, Span, span_of, unread_in
from barnabas.protocol.types import TopicPartition

_GROUPS_SECONDS: Final = 3.0
_GONE: Final = frozenset({ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, ErrorCode.UNKNOWN_TOPIC_ID})
_WITH_OFFSETS: Final = frozenset({"classic", "consumer", "streams", ""})
"""The group types that commit offsets. Brokers from before KIP-848 report no type."""


@dataclass(frozen=True)
class Snapshot:
    """The state of the cluster at `taken`, in seconds of a clock that is only for comparing two snapshots.

    `ends` lacks partitions without a leader. `committed` lacks groups that could not be asked, which are in `failures`.
    """

    taken: float
    cluster: ClusterDescription
    topics: tuple[TopicDescription, ...]
    ends: Mapping[TopicPartition, int] = field(default_factory=dict)
    committed: Mapping[str, Mapping[TopicPartition, int]] = field(default_factory=dict)
    failures: tuple[str, ...] = ()
    share_groups: Mapping[str, ShareGroupProgress] = field(default_factory=dict)
    starts: Mapping[TopicPartition, int] = field(default_factory=dict)
    """Of the partitions that groups read."""
    assigned: Mapping[str, Collection[str]] = field(default_factory=dict)
    """The topics of each group's members."""
    counts: Counts = field(default_factory=dict)

    def partitions(self) -> Iterator[tuple[TopicPartition, PartitionView]]:
        """All partitions, by topic and number."""
        for topic in self.topics:
            for number in sorted(topic.partitions):
                yield (topic.name, number), topic.partitions[number]

    @cached_property
    def numbers(self) -> Mapping[str, Collection[int]]:
        """The partitions of each topic."""
        return {topic.name: topic.partitions for topic in self.topics}

    def positions(self, group: str) -> Mapping[TopicPartition, int | None]:
        """The partitions that count for a group's lag, with its offsets."""
        if group in self.share_groups:
            return {tp: at for tp, at in self.share_groups[group].start_offsets.items() if at is not None}
        committed = self.committed[group]
        topics = {*self.assigned.get(group, ()), *(topic for topic, _ in committed)}
        unbegun = dict.fromkeys((topic, number) for topic in topics for number in self.numbers.get(topic, ()))
        return unbegun | {tp: at for tp, at in committed.items() if tp in self.ends}

    def spans(self, group: str) -> dict[TopicPartition, Span]:
        """It lacks the partitions whose end is unknown."""
        known = ((tp, at) for tp, at in self.positions(group).items() if tp in self.ends)
        return {tp: span_of(tp, at, self.starts.get(tp, 0), self.ends[tp]) for tp, at in known}

    def total(self, group: str) -> Total:
        """A group's lag, and how sure it is."""
        spans, told = self.spans(group), self.share_groups[group].unfinished if group in self.share_groups else {}
        return total_of(
            unread_in(spans[tp], self.counts, told.get(tp)) if tp in spans else None for tp in self.positions(group)
        )

    def follows(self, earlier: Snapshot, group: str) -> bool:
        """Whether a group's lags can be compared. A sum that lacks a partition would seem to shrink or to grow."""
        was_there = group in (earlier.share_groups if group in self.share_groups else earlier.committed)
        return was_there and self.taken > earlier.taken and self.spans(group).keys() == earlier.spans(group).keys()

    def lag(self, group: str) -> int:
        """The sum of a group's known lags."""
        return self.total(group).records


@dataclass(frozen=True, slots=True)
class BrokerShare:
    """A broker and its share of some partitions. `listener` is None if the cluster does not report it."""

    id: int
    listener: str | None
    rack: str | None
    state: str
    replicas: int
    leaders: int
    not_in_sync: int


def share_of(broker: BrokerDescription, partitions: Iterable[PartitionView]) -> BrokerShare:
    """A broker's replicas of these partitions."""
    node = broker.node
    held = [partition for partition in partitions if node.id in partition.replicas]
    return BrokerShare(
        node.id,
        host_port_text(node.host, node.port) if node.port > 0 else None,
        node.rack,
        "fenced" if broker.fenced else "active",
        len(held),
        sum(partition.leader == node.id for partition in held),
        sum(node.id in partition.out_of_sync for partition in held),
    )


async def take(
    admin: Admin, *, cluster: ClusterDescription | None = None, without: Collection[int] = (), reads: bool = True
) -> Snapshot:
    """Take one snapshot. Raises ClientError if the cluster cannot be reached. Individual parts may fail without an
    error.

    Pass `cluster` if it was just described. `without` has the brokers that do not respond. Data that only they have is
    left out, and group requests get only a few seconds. Unless it `reads` records to count them, lags are upper limits.
    """
    taken = trio.current_time()
    cluster = cluster or await admin.describe_cluster()
    topics = await admin.list_topics()
    failures: list[str] = []
    committed: dict[str, dict[TopicPartition, int]] = {}
    share_groups: dict[str, ShareGroupProgress] = {}
    assigned: dict[str, set[str]] = {}
    with trio.move_on_after(_GROUPS_SECONDS if without else inf) as limit:
        groups = await _groups(admin, failures)
        committed = await _committed(admin, [group.group for group in groups if group.type in _WITH_OFFSETS], failures)
        active = [group.group for group in groups if group.group in committed and group.state != "Empty"]
        assigned = await _assigned(admin, active, failures)
        sharing = [group for group in groups if group.type == "share"]
        share_groups = await share_group_progress(admin, sharing, topics, without, failures)
    if limit.cancelled_caught:
        failures.append(f"the groups: not every broker answers within {_GROUPS_SECONDS:g} s")
    away = {NO_LEADER, *without}
    led = [(topic.name, n) for topic in topics for n, each in topic.partitions.items() if each.leader not in away]
    ends = await offsets_of(admin, led, "latest", failures)
    found = Snapshot(taken, cluster, tuple(topics), ends, committed, tuple(failures), share_groups, assigned=assigned)
    return await _with_lags(admin, found, reads=reads)


async def _with_lags(admin: Admin, found: Snapshot, *, reads: bool = True) -> Snapshot:
    groups, failures = [*found.committed, *found.share_groups], list(found.failures)
    written = {tp for tp, end in found.ends.items() if end}
    starts = await offsets_of(admin, written, "earliest", failures) if written else {}
    ends = {tp: end for tp, end in found.ends.items() if tp in starts or not end}
    found = replace(found, starts=starts, ends=ends, failures=tuple(failures))
    spans = (span for group in groups for span in found.spans(group).values())
    found = replace(found, counts=await fetch_counts(admin, spans if reads else ()))
    queues = {group: replace(each, lag=found.lag(group)) for group, each in found.share_groups.items()}
    return replace(found, share_groups=queues)


async def _assigned(admin: Admin, groups: Collection[str], failures: list[str]) -> dict[str, set[str]]:
    found: dict[str, set[str]] = {}
    for group, each in (await admin.describe_groups(groups)).items():
        if not isinstance(each, ClientError):
            found[group] = {topic for member in each.members for topic, _ in member.assigned}
        elif not isinstance(each, BrokerError) or each.code != ErrorCode.GROUP_ID_NOT_FOUND:
            failures.append(f"the members of group {group}: {each}")
    return found


def is_gone(error: ClientError) -> bool:
    """Whether a topic was deleted after it was listed."""
    return isinstance(error, BrokerError) and error.code in _GONE


async def offsets_of(
    admin: Admin, partitions: Iterable[TopicPartition], point: OffsetSpec, failures: list[str]
) -> dict[TopicPartition, int]:
    """The starts or the ends of these partitions. Problems are added to `failures`."""
    offsets: dict[TopicPartition, int] = {}
    points: dict[TopicPartition, OffsetSpec] = dict.fromkeys(partitions, point)
    for tp, found in (await admin.list_offsets(points, patience=ELECTION_SECONDS)).items():
        if isinstance(found, ListedOffset):
            offsets[tp] = found.offset
        elif not is_gone(found):
            subject, which = f"{tp[0]}-{tp[1]}: ", "end" if point == "latest" else "start"
            failures.append(f"the {which} of {subject}{str(found).removeprefix(subject)}")
    return offsets


async def _groups(admin: Admin, failures: list[str]) -> list[GroupListing]:
    try:
        return await admin.list_groups()
    except ClientError as error:
        failures.append(f"the groups: {str(error).removeprefix('the groups: ')}")
        return []


async def _committed(
    admin: Admin, groups: Collection[str], failures: list[str]
) -> dict[str, dict[TopicPartition, int]]:
    found: dict[str, dict[TopicPartition, int]] = {}
    for group, offsets in (await admin.offsets_of_groups(groups)).items():
        if isinstance(offsets, ClientError):
            failures.append(f"the offsets of group {group}: {offsets}")
        else:
            found[group] = {tp: known.offset for tp, known in offsets.items()}
    return found
