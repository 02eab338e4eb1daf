"""Committed offsets: durable state, which only replay changes.

An offset that was committed outside a transaction counts at once. An offset in a transaction is pending until a marker
in the log ends the transaction. Then it counts or is dropped. If a pending offset and another commit concern the same
partition, the one with the later record in the log wins, no matter when the marker comes. Compaction may have removed
all other traces of their order.

A tombstone removes the committed offset and the pending ones.

The store keeps a lower bound of the commit times in each group, so that expiry checks only groups that may have old
offsets. It also keeps the groups that have offsets in each topic.

Offsets are stored by topic name, and a coordinator that was down has missed the deletion of a topic. So whoever reads
an offset asks whether it `is_in` the topic that has this name now.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Any, Final, TypeAlias

import msgspec

from barnabas.compiled import compiled
from barnabas.protocol.messages.offset_commit_value import OffsetCommitValue
from barnabas.protocol.types import ZERO_UUID
from barnabas.replicated.records import NO_PRODUCER, Record, TransactionEnd

_NEVER: Final = 1 << 62


class Committed(msgspec.Struct, frozen=True, gc=False):
    """A committed offset with its metadata, and the position of its record, which gives the order of commits."""

    value: OffsetCommitValue
    log_offset: int

    def is_in(self, topic_id: bytes | None) -> bool:
        """Whether it belongs to the topic with this id, if there is one. Old formats have no id, and fit any."""
        return self.value.topic_id in (topic_id, ZERO_UUID)


GroupTopicPartition: TypeAlias = tuple[str, str, int]
"""Group, topic, partition."""


@compiled
class GroupOffsets:
    """The offsets of one group. Times are wall clock, ms."""

    __slots__ = ("_expire_from_ms", "_oldest_ms", "pending", "topics")

    def __init__(self) -> None:
        self.topics: dict[str, dict[int, Committed]] = {}
        """Committed offsets, by topic and partition."""
        self.pending: dict[tuple[str, int], set[int]] = {}
        """For each partition, the producers whose open transactions have committed an offset for it."""
        self._oldest_ms = _NEVER
        self._expire_from_ms = _NEVER

    def __len__(self) -> int:
        """The number of committed offsets, counted one by one."""
        return sum(map(len, self.topics.values()))

    def get(self, topic: str, partition: int) -> Committed | None:
        """The committed offset of a partition."""
        partitions = self.topics.get(topic)
        return None if partitions is None else partitions.get(partition)

    def in_topic(self, topic: str, topic_id: bytes | None) -> dict[int, Committed]:
        """The committed offsets by partition, without those of a deleted topic of this name."""
        return {index: each for index, each in self.topics.get(topic, {}).items() if each.is_in(topic_id)}

    @compiled
    def track_times(self, value: OffsetCommitValue) -> None:
        """Lower the bounds to these times if needed."""
        if value.commit_timestamp < self._oldest_ms:
            self._oldest_ms = value.commit_timestamp
        if 0 <= value.expire_timestamp < self._expire_from_ms:
            self._expire_from_ms = value.expire_timestamp

    def may_expire(self, age_from_ms: int | None, now_ms: int, retention_ms: int) -> bool:
        """Whether any offset may have expired. `age_from_ms` is the group's, or None if each offset has its own age."""
        start = self._oldest_ms if age_from_ms is None else age_from_ms
        return now_ms - start >= retention_ms or now_ms >= self._expire_from_ms

    def measure(self) -> None:
        """Set the bounds exactly, after every offset was checked."""
        self._oldest_ms = self._expire_from_ms = _NEVER
        for partitions in self.topics.values():
            for committed in partitions.values():
                self.track_times(committed.value)


@compiled
class Offsets:
    def __init__(self) -> None:
        self._groups: dict[str, GroupOffsets] = {}
        self._groups_by_topic: dict[str, set[str]] = {}
        self._transactions: dict[int, dict[GroupTopicPartition, Committed]] = {}

    def __len__(self) -> int:
        """The number of committed offsets, counted one by one."""
        return sum(map(len, self._groups.values()))

    # Reading

    def of_group(self, group_id: str) -> GroupOffsets | None:
        """The committed and pending offsets of a group, or None if it has none."""
        return self._groups.get(group_id)

    def get(self, group_id: str, topic: str, partition: int) -> Committed | None:
        """The committed offset of a partition."""
        group = self._groups.get(group_id)
        return None if group is None else group.get(topic, partition)

    def is_pending(self, group_id: str, topic: str, partition: int) -> bool:
        """Whether an open transaction has committed an offset for this partition."""
        group = self._groups.get(group_id)
        return group is not None and (topic, partition) in group.pending

    def pending(self) -> Iterator[tuple[int, GroupTopicPartition, Committed]]:
        """The pending offsets: producer id, partition, offset."""
        for producer_id, partitions in self._transactions.items():
            for key, committed in partitions.items():
                yield producer_id, key, committed

    def keys_of_group(self, group_id: str) -> Iterator[tuple[str, int]]:
        """The topic and partition of each committed or pending offset of a group, without duplicates."""
        group = self._groups.get(group_id)
        if group is None:
            return
        for topic, partitions in group.topics.items():
            for partition in partitions:
                yield topic, partition
        for topic, partition in group.pending:
            if group.get(topic, partition) is None:
                yield topic, partition

    def keys_of_topic(self, topic: str, topic_id: bytes) -> Iterator[tuple[str, int]]:
        """The group and partition of each committed or pending offset in a topic. Offsets of another topic with the
        same name are left out.
        """
        for group_id in sorted(self._groups_by_topic.get(topic, ())):
            for partition, committed in self._groups[group_id].topics.get(topic, {}).items():
                if committed.is_in(topic_id):
                    yield group_id, partition
        pending = {key for _, key, _ in self.pending() if key[1] == topic}
        for group_id, _, partition in sorted(pending):
            if self.get(group_id, topic, partition) is None:
                yield group_id, partition

    # Replay

    @compiled
    def replay(self, record: Record, log_offset: int) -> None:
        """Replay the record of an offset (its key is an OffsetCommitKey)."""
        key: Any = record.key
        value: Any = record.value
        if value is None:
            self._remove(key.group, key.topic, key.partition)
            return
        if record.producer_id == NO_PRODUCER:
            self._put(key.group, key.topic, key.partition, Committed(value, log_offset))
            return
        transaction = self._transactions.setdefault(record.producer_id, {})
        transaction[key.group, key.topic, key.partition] = Committed(value, log_offset)
        group = self._groups.get(key.group)
        if group is None:
            group = self._groups[key.group] = GroupOffsets()
        group.pending.setdefault((key.topic, key.partition), set()).add(record.producer_id)

    def replay_end(self, end: TransactionEnd) -> Iterable[str]:
        """A transaction has ended. Returns the groups whose offsets were committed or dropped."""
        transaction = self._transactions.pop(end.producer_id, {})
        for (group_id, topic, partition), committed in transaction.items():
            if end.committed:
                present = self.get(group_id, topic, partition)
                if present is None or present.log_offset < committed.log_offset:
                    self._put(group_id, topic, partition, committed)
            self._no_longer_pending(group_id, topic, partition, end.producer_id)
        return {group_id for group_id, _, _ in transaction}

    @compiled
    def _put(self, group_id: str, topic: str, partition: int, committed: Committed) -> None:
        group = self._groups.get(group_id)
        if group is None:
            group = self._groups[group_id] = GroupOffsets()
        partitions = group.topics.get(topic)
        if partitions is None:
            partitions = group.topics[topic] = {}
            self._groups_by_topic.setdefault(topic, set()).add(group_id)
        partitions[partition] = committed
        group.track_times(committed.value)

    def _remove(self, group_id: str, topic: str, partition: int) -> None:
        group = self._groups.get(group_id)
        if group is None:
            return
        partitions = group.topics.get(topic)
        if partitions is not None and partitions.pop(partition, None) is not None and not partitions:
            del group.topics[topic]
            groups = self._groups_by_topic[topic]
            groups.discard(group_id)
            if not groups:
                del self._groups_by_topic[topic]
        for producer_id in list(group.pending.get((topic, partition), ())):
            del self._transactions[producer_id][group_id, topic, partition]
            self._no_longer_pending(group_id, topic, partition, producer_id)
        self._drop_if_empty(group_id)

    def _no_longer_pending(self, group_id: str, topic: str, partition: int, producer_id: int) -> None:
        group = self._groups.get(group_id)
        if group is None:
            return
        producers = group.pending[topic, partition]
        producers.discard(producer_id)
        if not producers:
            del group.pending[topic, partition]
        self._drop_if_empty(group_id)

    def _drop_if_empty(self, group_id: str) -> None:
        group = self._groups.get(group_id)
        if group is not None and not group.topics and not group.pending:
            del self._groups[group_id]
