"""Deletes committed offsets: by request, with their group or their topic, or because they are old.

An offset is old after `offsets.retention.minutes`. The time counts from its commit or, if the group has had members,
from when the last one left. Offsets of subscribed topics never expire. An offset that was committed with a retention
time of its own (OffsetCommit v2 to v4) is kept for that time.

With `max_idle_groups`, an old offset stays as long as its topic. A group is idle if it has no members and only old
offsets. Beyond that number, the groups that have been idle longest expire.

The offsets of a topic that vanished unseen wait until they are old, because a metadata restore may bring it back.

A group without members is deleted with its last offset. A share group has no offsets here, and stays until it is
deleted.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from typing import Final

from barnabas.metadata.topics import TopicsImage
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.messages.offset_commit_key import OffsetCommitKey
from barnabas.protocol.messages.offset_delete import OffsetDeleteRequest, OffsetDeleteResponse
from barnabas.replicated.groups.config import GroupConfig
from barnabas.replicated.groups.draft import Draft
from barnabas.replicated.groups.events import OffsetsDeleted, OffsetsExpired, TooManyIdleGroups
from barnabas.replicated.groups.group import SHARE, Group
from barnabas.replicated.groups.offsets.state import Committed, Offsets
from barnabas.replicated.records import Record

_RECORDS_AT_ONCE: Final = 1000


def offset_tombstone(group_id: str, topic: str, partition: int) -> Record:
    """The record that deletes an offset."""
    return Record(OffsetCommitKey(group=group_id, topic=topic, partition=partition), None)


def delete_offsets(request: OffsetDeleteRequest, group: Group, offsets: Offsets, draft: Draft) -> OffsetDeleteResponse:
    """Delete some offsets of a group, except those of subscribed topics."""
    group.check_offset_delete()
    response = OffsetDeleteResponse()
    for topic in request.topics:
        answer = OffsetDeleteResponse.OffsetDeleteResponseTopic(name=topic.name)
        response.topics.append(answer)
        subscribed = group.is_subscribed_to(topic.name)
        error = ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC if subscribed else ErrorCode.NONE
        for partition in topic.partitions:
            key = group.id, topic.name, partition.partition_index
            if not subscribed and (offsets.get(*key) is not None or offsets.is_pending(*key)):
                draft.records.append(offset_tombstone(*key))
            answer.partitions.append(
                OffsetDeleteResponse.OffsetDeleteResponsePartition(
                    partition_index=partition.partition_index, error_code=error
                )
            )
    draft.tell(OffsetsDeleted(group.id, len(draft.records)))
    return response


def delete_group(group: Group, offsets: Offsets, draft: Draft) -> None:
    """Delete a group with all its offsets."""
    group.check_delete()
    draft.records += [offset_tombstone(group.id, topic, index) for topic, index in offsets.keys_of_group(group.id)]
    draft.records += group.tombstones()


def forget_topics(topics: Iterable[tuple[str, bytes]], offsets: Offsets, draft: Draft) -> None:
    """Delete the offsets of deleted topics (name, id)."""
    for name, topic_id in topics:
        draft.records += [
            offset_tombstone(group_id, name, partition) for group_id, partition in offsets.keys_of_topic(name, topic_id)
        ]


def has_left(group: Group, topic: str, committed: Collection[Committed], since_ms: int) -> bool:
    """Whether the group does not read this topic, and has not used these offsets after that time."""
    if not group.is_empty and group.is_subscribed_to(topic):
        return False
    return not committed or (group.expires_offsets and _used_ms(group, committed) <= since_ms)


def _used_ms(group: Group, committed: Iterable[Committed]) -> int:
    return max(group.offsets_age_from_ms or 0, max((each.value.commit_timestamp for each in committed), default=0))


def expire(
    groups: Mapping[str, Group], offsets: Offsets, topics: TopicsImage, config: GroupConfig, draft: Draft
) -> bool:
    """Delete expired offsets, group by group until the decision is large. Returns whether all groups were checked.

    Only the offsets of groups that may have old ones are checked.
    """
    limit = config.max_idle_groups
    surplus = set() if limit is None else set(_idle_groups(groups, offsets, topics, config, draft.now_ms)[limit:])
    if limit is not None and surplus:
        draft.tell(TooManyIdleGroups(len(surplus), limit))
    for group in groups.values():
        if len(draft.records) >= _RECORDS_AT_ONCE:
            return False
        lasting = {} if limit is None or group.id in surplus else topics.ids
        if _expire_group(group, offsets, lasting, config, draft) and group.is_empty and group.type != SHARE:
            draft.records += group.tombstones()
    return True


def _idle_groups(
    groups: Mapping[str, Group], offsets: Offsets, topics: TopicsImage, config: GroupConfig, now_ms: int
) -> list[str]:
    """The idle groups that have offsets in existing topics. The one that has been idle longest comes last."""
    idle: list[tuple[int, str]] = []
    for group in groups.values():
        of_group = offsets.of_group(group.id)
        if of_group is None or of_group.pending or not group.is_empty:
            continue
        if of_group.may_expire(group.offsets_age_from_ms, now_ms, config.retention_ms):
            existing = [(name, topics.ids[name]) for name in of_group.topics if name in topics.ids]
            committed = [each for topic in existing for each in of_group.in_topic(*topic).values()]
            if committed and now_ms - (used_ms := _used_ms(group, committed)) >= config.retention_ms:
                idle.append((used_ms, group.id))
    return [group_id for _, group_id in sorted(idle, reverse=True)]


def _expire_group(
    group: Group, offsets: Offsets, lasting: Mapping[str, bytes], config: GroupConfig, draft: Draft
) -> bool:
    """Delete the expired offsets of a group. Returns whether it has none left.

    `lasting` has the ids of the topics whose old offsets stay.
    """
    of_group = offsets.of_group(group.id)
    if of_group is None:
        return True
    age_from_ms = group.offsets_age_from_ms
    if not group.expires_offsets or not of_group.may_expire(age_from_ms, draft.now_ms, config.retention_ms):
        return False
    some_left, checked_all, before = bool(of_group.pending), True, len(draft.records)
    for topic, partitions in of_group.topics.items():
        if group.is_subscribed_to(topic):
            some_left, checked_all = True, False
            continue
        topic_id = lasting.get(topic)
        for partition, committed in partitions.items():
            lasts = topic_id is not None and committed.is_in(topic_id) and committed.value.expire_timestamp < 0
            if (
                lasts
                or (topic, partition) in of_group.pending
                or not _is_old(committed, age_from_ms, config, draft.now_ms)
            ):
                some_left = True
            else:
                draft.records.append(offset_tombstone(group.id, topic, partition))
    if checked_all:
        of_group.measure()
    if expired := len(draft.records) - before:
        draft.tell(OffsetsExpired(group.id, expired))
    return not some_left


def _is_old(committed: Committed, age_from_ms: int | None, config: GroupConfig, now_ms: int) -> bool:
    value = committed.value
    if value.expire_timestamp >= 0:
        return now_ms >= value.expire_timestamp
    return now_ms - (value.commit_timestamp if age_from_ms is None else age_from_ms) >= config.retention_ms
