"""Replays the records of consumer groups. Nothing else changes these groups.

Records come in the order of the log, but compaction may have removed older ones. So a tombstone may name something that
does not exist, and then changes nothing. A member exists from the first record that names it. A group begins with its
first record, and ends with the tombstone of its epoch. It replaces any group of another type: compaction during the
load may have removed that group's tombstone.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, MutableMapping
from typing import Any, Final

from barnabas.replicated.groups.consumer.context import ConsumerContext
from barnabas.replicated.groups.consumer.group import NO_ASSIGNMENT, ConsumerGroup
from barnabas.replicated.groups.consumer.member import ConsumerMember
from barnabas.replicated.groups.consumer.records import partitions_of, reached, told
from barnabas.replicated.groups.consumer.subscription import ResolvedPattern
from barnabas.replicated.groups.group import Group
from barnabas.replicated.records import Record


class ConsumerReplay:
    """Also keeps an index of the groups that subscribe to each topic."""

    def __init__(self, groups: MutableMapping[str, Group], context: ConsumerContext) -> None:
        self._groups: Final = groups
        self._context: Final = context
        self._by_topic: dict[str, set[str]] = {}
        self._replays: Final[Mapping[str, Callable[[ConsumerGroup, Any, Any], None]]] = {
            "ConsumerGroupMetadataKey": self._epoch,
            "ConsumerGroupPartitionMetadataKey": self._old_subscription_metadata,
            "ConsumerGroupMemberMetadataKey": self._member,
            "ConsumerGroupTargetAssignmentMetadataKey": self._assignment_epoch,
            "ConsumerGroupTargetAssignmentMemberKey": self._target,
            "ConsumerGroupCurrentMemberAssignmentKey": self._current,
            "ConsumerGroupRegularExpressionKey": self._pattern,
        }

    def replay(self, record: Record) -> bool:
        """Replay a record. Returns whether it belongs to a consumer group."""
        replay = self._replays.get(record.key.NAME)
        if replay is None:
            return False
        key: Any = record.key
        group = self._group(key.group_id, create=record.value is not None)
        if group is not None:
            replay(group, key, record.value)
        return True

    def subscribed_to(self, topic: str) -> list[ConsumerGroup]:
        """The consumer groups that subscribe to this topic."""
        found = (self._groups.get(group_id) for group_id in sorted(self._by_topic.get(topic, ())))
        return [group for group in found if isinstance(group, ConsumerGroup)]

    def _group(self, group_id: str, *, create: bool) -> ConsumerGroup | None:
        found = self._groups.get(group_id)
        if isinstance(found, ConsumerGroup):
            return found
        if not create:
            return None
        group = self._groups[group_id] = ConsumerGroup(group_id)
        return group

    def _epoch(self, group: ConsumerGroup, key: Any, value: Any) -> None:
        if value is not None:
            group.replay_epoch(value.epoch, value.metadata_hash)
            return
        self._context.forget(group, list(group.members))  # compaction may have removed their tombstones
        self._subscribes(group, group.subscribed_topics(), set())
        del self._groups[group.id]

    def _old_subscription_metadata(self, group: ConsumerGroup, key: Any, value: Any) -> None:
        group.has_old_subscription_metadata = value is not None

    def _member(self, group: ConsumerGroup, key: Any, value: Any) -> None:
        old = group.members.get(key.member_id)
        new = None if value is None else told(old or ConsumerMember(id=key.member_id), value)
        if new is None:
            self._context.forget(group, [key.member_id])
        if old is not None and new is not None and old.topic_names == new.topic_names:
            group.replay_member(new)
            return
        before = group.subscribed_topics()
        if new is None:
            group.replay_member_gone(key.member_id)
        else:
            group.replay_member(new)
        self._subscribes(group, before, group.subscribed_topics())

    def _assignment_epoch(self, group: ConsumerGroup, key: Any, value: Any) -> None:
        if value is None:
            group.replay_assignment_epoch(NO_ASSIGNMENT, 0)
        else:
            group.replay_assignment_epoch(value.assignment_epoch, value.assignment_timestamp, value.assignor)

    def _target(self, group: ConsumerGroup, key: Any, value: Any) -> None:
        group.replay_target(key.member_id, None if value is None else partitions_of(value.topic_partitions))

    def _current(self, group: ConsumerGroup, key: Any, value: Any) -> None:
        if value is None:
            group.replay_current_gone(key.member_id)
        else:
            member = group.members.get(key.member_id) or ConsumerMember(id=key.member_id)
            group.replay_member(reached(member, value))

    def _pattern(self, group: ConsumerGroup, key: Any, value: Any) -> None:
        before = group.subscribed_topics()
        resolved = None
        if value is not None:
            resolved = ResolvedPattern(frozenset(value.topics), value.version, value.timestamp)
        group.replay_pattern(key.regular_expression, resolved)
        self._subscribes(group, before, group.subscribed_topics())

    def _subscribes(self, group: ConsumerGroup, before: set[str], after: set[str]) -> None:
        for topic in before - after:
            groups = self._by_topic.get(topic, set())
            groups.discard(group.id)
            if not groups:
                self._by_topic.pop(topic, None)
        for topic in after - before:
            self._by_topic.setdefault(topic, set()).add(group.id)
