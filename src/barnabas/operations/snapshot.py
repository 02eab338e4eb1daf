"""A snapshot of a cluster for `doctor` and `top`: brokers, topics, log end offsets, and how far groups are."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from math import inf
from typing import Final

import trio

from barnabas.client.admin import Admin, BrokerDescription, ClusterDescription, GroupListing, TopicDescription
from barnabas.client.errors import BrokerError, ClientError
from barnabas.client.metadata import NO_LEADER, PartitionView
from barnabas.client.offsets import ListedOffset, OffsetSpec, Place
from barnabas.net.addresses import host_port_text
from barnabas.operations.share_groups import ShareGroupProgress, share_group_progress
from barnabas.protocol.errors import ErrorCode

ELECTION_SECONDS: Final = 2.0
"""How long a command that only looks at a partition waits for it to become available."""
_GROUPS_AT_ONCE: Final = 8
_GROUPS_SECONDS: Final = 3.0
_GONE: Final = frozenset({ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, ErrorCode.UNKNOWN_TOPIC_ID})
_WITH_OFFSETS: Final = frozenset({"classic", "consumer", "streams", ""})
"""The group types that commit offsets. Brokers from before KIP-848 report no type."""


@dataclass(frozen=True, slots=True)
class Snapshot:
    """The state of the cluster at `taken`, in seconds of a clock that is only for comparing two snapshots.

    `ends` lacks partitions without a leader. `committed` lacks groups that could not be asked, which are in `failures`.
    """

    taken: float
    cluster: ClusterDescription
    topics: tuple[TopicDescription, ...]
    ends: Mapping[Place, int] = field(default_factory=dict)
    committed: Mapping[str, Mapping[Place, int]] = field(default_factory=dict)
    failures: tuple[str, ...] = ()
    share_groups: Mapping[str, ShareGroupProgress] = field(default_factory=dict)

    def partitions(self) -> Iterator[tuple[Place, PartitionView]]:
        """All partitions, by topic and number."""
        for topic in self.topics:
            for number in sorted(topic.partitions):
                yield (topic.name, number), topic.partitions[number]

    def lag(self, group: str) -> int:
        """The group's total lag, in offsets."""
        return sum(max(self.ends.get(place, offset) - offset, 0) for place, offset in self.committed[group].items())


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


async def take(admin: Admin, *, cluster: ClusterDescription | None = None, without: Collection[int] = ()) -> Snapshot:
    """Take one snapshot. Raises ClientError if the cluster cannot be reached. Individual parts may fail without an
    error.

    Pass `cluster` if it was just described. `without` has the brokers that do not answer. Data that only they have is
    left out, and group requests get only a few seconds.
    """
    taken = trio.current_time()
    cluster = cluster or await admin.describe_cluster()
    topics = await admin.list_topics()
    failures: list[str] = []
    committed: dict[str, dict[Place, int]] = {}
    share_groups: dict[str, ShareGroupProgress] = {}
    with trio.move_on_after(_GROUPS_SECONDS if without else inf) as limit:
        groups = await _groups(admin, failures)
        committed = await _committed(admin, [group.group for group in groups if group.type in _WITH_OFFSETS], failures)
        sharing = [group for group in groups if group.type == "share"]
        share_groups = await share_group_progress(admin, sharing, topics, without, failures)
    if limit.cancelled_caught:
        failures.append(f"the groups: not every broker answers within {_GROUPS_SECONDS:g} s")
    ends = await _ends(admin, topics, without, failures)
    return Snapshot(taken, cluster, tuple(topics), ends, committed, tuple(failures), share_groups)


def is_gone(error: ClientError) -> bool:
    """Whether a topic was deleted after it was listed."""
    return isinstance(error, BrokerError) and error.code in _GONE


async def _ends(
    admin: Admin, topics: Iterable[TopicDescription], without: Collection[int], failures: list[str]
) -> dict[Place, int]:
    points: dict[Place, OffsetSpec] = {
        (topic.name, number): "latest"
        for topic in topics
        for number, partition in topic.partitions.items()
        if partition.leader != NO_LEADER and partition.leader not in without
    }
    ends: dict[Place, int] = {}
    for place, found in (await admin.list_offsets(points, patience=ELECTION_SECONDS)).items():
        if isinstance(found, ListedOffset):
            ends[place] = found.offset
        elif not is_gone(found):
            subject = f"{place[0]}-{place[1]}: "
            failures.append(f"the end of {subject}{str(found).removeprefix(subject)}")
    return ends


async def _groups(admin: Admin, failures: list[str]) -> list[GroupListing]:
    try:
        return await admin.list_groups()
    except ClientError as error:
        failures.append(f"the groups: {error}")
        return []


async def _committed(admin: Admin, groups: Collection[str], failures: list[str]) -> dict[str, dict[Place, int]]:
    found: dict[str, dict[Place, int]] = {}
    limit = trio.CapacityLimiter(_GROUPS_AT_ONCE)

    async def ask(group: str) -> None:
        async with limit:
            try:
                offsets = await admin.group_offsets(group)
            except ClientError as error:
                failures.append(f"the offsets of group {group}: {error}")
            else:
                found[group] = {place: known.offset for place, known in offsets.items()}

    async with trio.open_nursery() as nursery:
        for group in groups:
            nursery.start_soon(ask, group)
    return {group: found[group] for group in groups if group in found}
