"""Topics and partitions in the cluster's image.

The image finds topics by id and by name. It also finds, without a scan, the partitions that a broker hosts or leads,
and those without a leader. For this, every partition gets a dense number when it is created, and sets of partitions are
roaring bitmaps over these numbers. The numbers are local to this process (a snapshot gives new ones), so they are never
compared and never leave the node.

A bitmap that an image holds is never changed; the delta copies it before its first change.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from typing import TypeVar

import msgspec
from pyroaring import BitMap

from barnabas.compiled import compiled
from barnabas.metadata.log_cuts import Cut
from barnabas.metadata.maps import Map
from barnabas.metadata.records import (
    DIRECTORY_LOST,
    DIRECTORY_MIGRATING,
    NO_LEADER,
    NO_LEADER_CHANGE,
    MetadataRecord,
    PartitionChangeRecord,
    PartitionRecord,
    TopicRecord,
)
from barnabas.metadata.uploads import NO_UPLOADS
from barnabas.protocol.types import TopicIdPartition

_T = TypeVar("_T")


class PartitionImage(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """One partition's state. Tuples of broker ids keep their order; `directories` is parallel to `replicas`."""

    topic_id: bytes
    index: int
    replicas: tuple[int, ...]
    directories: tuple[bytes, ...]
    isr: tuple[int, ...]
    elr: tuple[int, ...]
    last_known_elr: tuple[int, ...]
    removing_replicas: tuple[int, ...]
    adding_replicas: tuple[int, ...]
    leader: int
    leader_recovery_state: int
    leader_epoch: int
    partition_epoch: int
    cuts: tuple[Cut, ...] = ()
    emptied: tuple[int, ...] = ()
    emptied_epoch: int = -1
    crashed: tuple[int, ...] = ()
    lossless_epochs: tuple[int, ...] = ()
    removed: tuple[int, ...] = ()
    balancer_rate: int = 0
    """Bytes per second that each broker may copy for a reassignment that the balancer began; otherwise 0."""
    cancelled: bool = False
    """Whether an operator cancelled the last reassignment."""
    blank: bool = False
    """Whether it is known that the partition has never had a record."""
    bucket: str = ""
    """The URL of the bucket that has its remote records, if it has any."""
    uploaded: tuple[int, int, int] = NO_UPLOADS
    """See `uploads.py`."""
    number: int
    """The partition's place in this node's bitmaps. Other nodes may give it another, so `==` ignores it."""

    def __eq__(self, other: object) -> bool:
        return isinstance(other, PartitionImage) and self.to_record() == other.to_record()

    def __hash__(self) -> int:
        return hash((self.topic_id, self.index, self.partition_epoch))

    @classmethod
    def from_record(cls, record: PartitionRecord, number: int) -> PartitionImage:
        """The partition that this record describes, with the dense number given to it."""
        return cls(
            topic_id=record.topic_id,
            index=record.partition_id,
            replicas=record.replicas,
            directories=record.directories,
            isr=record.isr,
            elr=record.elr,
            last_known_elr=record.last_known_elr,
            removing_replicas=record.removing_replicas,
            adding_replicas=record.adding_replicas,
            leader=record.leader,
            leader_recovery_state=record.leader_recovery_state,
            leader_epoch=record.leader_epoch,
            partition_epoch=record.partition_epoch,
            cuts=record.cuts,
            emptied=record.emptied,
            emptied_epoch=record.emptied_epoch,
            crashed=record.crashed,
            lossless_epochs=record.lossless_epochs,
            removed=record.removed,
            balancer_rate=record.balancer_rate,
            cancelled=record.cancelled,
            blank=record.blank,
            bucket=record.bucket,
            uploaded=record.uploaded,
            number=number,
        )

    def to_record(self) -> PartitionRecord:
        """The whole state as one record, for a snapshot."""
        return PartitionRecord(
            partition_id=self.index,
            topic_id=self.topic_id,
            replicas=self.replicas,
            directories=self.directories,
            isr=self.isr,
            elr=self.elr,
            last_known_elr=self.last_known_elr,
            removing_replicas=self.removing_replicas,
            adding_replicas=self.adding_replicas,
            leader=self.leader,
            leader_recovery_state=self.leader_recovery_state,
            leader_epoch=self.leader_epoch,
            partition_epoch=self.partition_epoch,
            cuts=self.cuts,
            emptied=self.emptied,
            emptied_epoch=self.emptied_epoch,
            crashed=self.crashed,
            lossless_epochs=self.lossless_epochs,
            removed=self.removed,
            balancer_rate=self.balancer_rate,
            cancelled=self.cancelled,
            blank=self.blank,
            bucket=self.bucket,
            uploaded=self.uploaded,
        )

    def merge(self, change: PartitionChangeRecord) -> PartitionImage:
        """The partition after this change. The partition epoch grows, and so does the leader epoch if it names a
        leader.
        """
        has_leader = change.leader != NO_LEADER_CHANGE
        return PartitionImage(
            topic_id=self.topic_id,
            index=self.index,
            replicas=_changed(change.replicas, self.replicas),
            directories=_changed(change.directories, self.directories),
            isr=_changed(change.isr, self.isr),
            elr=_changed(change.elr, self.elr),
            last_known_elr=_changed(change.last_known_elr, self.last_known_elr),
            removing_replicas=_changed(change.removing_replicas, self.removing_replicas),
            adding_replicas=_changed(change.adding_replicas, self.adding_replicas),
            leader=change.leader if has_leader else self.leader,
            leader_recovery_state=(
                self.leader_recovery_state if change.leader_recovery_state < 0 else change.leader_recovery_state
            ),
            leader_epoch=self.leader_epoch + 1 if has_leader else self.leader_epoch,
            partition_epoch=self.partition_epoch + 1,
            cuts=_changed(change.cuts, self.cuts),
            emptied=_changed(change.emptied, self.emptied),
            emptied_epoch=_changed(change.emptied_epoch, self.emptied_epoch),
            crashed=_changed(change.crashed, self.crashed if change.isr is None else ()),
            lossless_epochs=_changed(change.lossless_epochs, self.lossless_epochs),
            removed=_changed(change.removed, self.removed),
            balancer_rate=_changed(change.balancer_rate, self.balancer_rate),
            cancelled=_changed(change.cancelled, self.cancelled),
            blank=_changed(change.blank, self.blank),
            bucket=_changed(change.bucket, self.bucket),
            uploaded=_changed(change.uploaded, self.uploaded),
            number=self.number,
        )

    @property
    def key(self) -> TopicIdPartition:
        """The topic's id and the partition's index."""
        return self.topic_id, self.index

    @property
    def past_cuts(self) -> list[Cut]:
        """The cuts whose leader epochs have begun."""
        return [cut for cut in self.cuts if cut[0] <= self.leader_epoch]

    @property
    def cut_epoch(self) -> int:
        """The leader epoch of the last of them, or 0. A position that is stored now is at least that new."""
        return max((epoch for epoch, _ in self.past_cuts), default=0) if self.cuts else 0

    @property
    def preferred_leader(self) -> int:
        """The first replica, or -1 where there are none."""
        return self.replicas[0] if self.replicas else NO_LEADER

    @property
    def has_preferred_leader(self) -> bool:
        """Whether the leader is the first replica."""
        return self.leader == self.preferred_leader

    @property
    def is_reassigning(self) -> bool:
        """Whether replicas are moving to other brokers."""
        return bool(self.adding_replicas or self.removing_replicas)

    def directory(self, broker_id: int) -> bytes | None:
        """The id of the log directory that holds this broker's replica; None where the broker has none."""
        if broker_id not in self.replicas or not self.directories:
            return None
        return self.directories[self.replicas.index(broker_id)]

    @property
    def lost_replicas(self) -> frozenset[int]:
        """The brokers whose replica is in no working directory, as far as they have reported."""
        if DIRECTORY_LOST not in self.directories:
            return frozenset()
        placed = zip(self.replicas, self.directories, strict=True)
        return frozenset(broker_id for broker_id, directory in placed if directory == DIRECTORY_LOST)

    def directories_with(self, broker_id: int, directory_id: bytes) -> tuple[bytes, ...]:
        """`directories`, with this broker's replica moved to this directory."""
        held = self.directories or (DIRECTORY_MIGRATING,) * len(self.replicas)
        return tuple(
            directory_id if replica == broker_id else directory
            for replica, directory in zip(self.replicas, held, strict=True)
        )

    def counts_on(self, broker_id: int) -> bool:
        """Whether this broker's replica may be elected because it is assumed to have the committed records."""
        return broker_id in self.isr or broker_id in (*self.elr, *self.crashed, *self.last_known_elr)


class Topic(msgspec.Struct, frozen=True):
    """A topic; its partitions are numbered from 0 without a gap."""

    name: str
    id: bytes
    partitions: Map[int, PartitionImage]

    def __iter__(self) -> Iterator[PartitionImage]:
        """The partitions in the order of their indexes."""
        partitions = self.partitions
        return (partitions[index] for index in range(len(partitions)))

    def __len__(self) -> int:
        return len(self.partitions)


_EMPTY = BitMap()


@dataclass(frozen=True, slots=True)
class TopicsImage:
    """All topics. Equal to another image when the topics are; the other fields follow from them."""

    by_id: Map[bytes, Topic] = field(default=Map())
    ids: Map[str, bytes] = field(default=Map(), compare=False)
    squashed_names: Map[str, tuple[str, ...]] = field(default=Map(), compare=False)
    keys: Map[int, TopicIdPartition] = field(default=Map(), compare=False)
    next_number: int = field(default=0, compare=False)
    hosted: Map[int, BitMap] = field(default=Map(), compare=False)
    led: Map[int, BitMap] = field(default=Map(), compare=False)
    leaderless: BitMap = field(default=_EMPTY, compare=False)
    unpreferred: BitMap = field(default=_EMPTY, compare=False)
    eligible: BitMap = field(default=_EMPTY, compare=False)
    moving: BitMap = field(default=_EMPTY, compare=False)

    def __len__(self) -> int:
        return len(self.by_id)

    def __iter__(self) -> Iterator[Topic]:
        return iter(self.by_id.values())

    @compiled
    def by_name(self, name: str) -> Topic | None:
        """The topic of this name."""
        topic_id = self.ids.get(name)
        return None if topic_id is None else self.by_id[topic_id]

    def partition(self, topic_id: bytes, index: int) -> PartitionImage | None:
        """One partition."""
        topic = self.by_id.get(topic_id)
        return None if topic is None else topic.partitions.get(index)

    def colliding_with(self, name: str) -> tuple[str, ...]:
        """The other topics whose metric names would be the same, because '.' and '_' are the same there."""
        same = self.squashed_names.get(squash(name), ()) if may_collide(name) else ()
        return tuple(other for other in same if other != name)

    def hosted_by(self, broker_id: int) -> Iterator[PartitionImage]:
        """The partitions with a replica on this broker, oldest first."""
        return self.partitions_of(self.hosted.get(broker_id, _EMPTY))

    def led_by(self, broker_id: int) -> Iterator[PartitionImage]:
        """The partitions whose leader is this broker, oldest first."""
        return self.partitions_of(self.led.get(broker_id, _EMPTY))

    def without_leader(self) -> Iterator[PartitionImage]:
        """The partitions that have no leader, oldest first."""
        return self.partitions_of(self.leaderless)

    def without_leader_on(self, broker_id: int) -> Iterator[PartitionImage]:
        """The partitions that have no leader and a replica on this broker, oldest first."""
        return self.partitions_of(self.leaderless & self.hosted.get(broker_id, _EMPTY))

    def without_preferred_leader(self) -> Iterator[PartitionImage]:
        """The partitions whose leader is not the first replica, oldest first; those without a leader are among them."""
        return self.partitions_of(self.unpreferred)

    def with_elr(self) -> Iterator[PartitionImage]:
        """The partitions that have eligible leader replicas, or `crashed` ones, oldest first."""
        return self.partitions_of(self.eligible)

    def reassigning(self) -> Iterator[PartitionImage]:
        """The partitions whose replicas are moving to other brokers, oldest first."""
        return self.partitions_of(self.moving)

    def partitions_of(self, numbers: Iterable[int]) -> Iterator[PartitionImage]:
        """The partitions of these dense numbers, in the same order."""
        keys, by_id = self.keys, self.by_id
        for number in numbers:
            topic_id, index = keys[number]
            yield by_id[topic_id].partitions[index]

    @property
    def partitions_count(self) -> int:
        """How many partitions there are in all topics."""
        return len(self.keys)

    def oldest_first(self) -> list[Topic]:
        """The topics in the order of their creation."""
        return sorted(self.by_id.values(), key=lambda topic: (_first_number(topic), topic.id))

    def records(self) -> Iterator[MetadataRecord]:
        """All topics as records, oldest first, each followed by its partitions."""
        for topic in self.oldest_first():
            yield TopicRecord(name=topic.name, topic_id=topic.id)
            for partition in topic:
                yield partition.to_record()


def may_collide(name: str) -> bool:
    """Whether the name contains '.' or '_', so that it may collide with another name in metrics."""
    return "." in name or "_" in name


def squash(name: str) -> str:
    """The name as it appears in a metric."""
    return name.replace(".", "_")


def _changed(new: _T | None, old: _T) -> _T:
    return old if new is None else new


def _first_number(topic: Topic) -> int:
    return topic.partitions[0].number if topic.partitions else -1
