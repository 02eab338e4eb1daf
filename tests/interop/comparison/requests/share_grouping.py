"""Share groups in a few words, asked at the coordinator of a case's own group."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.messages.share_group_describe import ShareGroupDescribeRequest
from barnabas.protocol.messages.share_group_heartbeat import ShareGroupHeartbeatRequest
from tests.interop.comparison.requests.configuring import GROUP, SET, alter
from tests.interop.comparison.requests.configuring import describe as describe_configs
from tests.interop.comparison.requests.grouping import Group
from tests.interop.comparison.talk import Talk
from tests.support.coordinators.share_offset_requests import offsets

_INTERVAL = "share.assignment.interval.ms"


def share_group(talk: Talk, suffix: str = "") -> Group:
    """A group whose members are assigned anew at once, rather than once a second."""
    group = Group(talk, suffix)
    talk.quietly(alter(GROUP, group.name, (_INTERVAL, SET, "0")), 1)
    asking = describe_configs((GROUP, group.name, [_INTERVAL]))
    talk.wait_until(lambda: group.quietly(asking, 4).results[0].configs[0].value == "0")
    return group


class ShareMember:
    """A member that says what it is told to; only its epoch follows from the answers."""

    def __init__(self, group: Group, member_id: str) -> None:
        self._group = group
        self.id = member_id
        self.epoch = 0
        self.partitions = 0
        """How many it has."""

    def _request(self, topics: Sequence[str] | None, **fields: Any) -> ShareGroupHeartbeatRequest:
        said = {"group_id": self._group.name, "member_id": self.id, "member_epoch": self.epoch, **fields}
        return ShareGroupHeartbeatRequest(subscribed_topic_names=topics, **said)

    def beat(self, topics: Sequence[str] | None = None, *, blur: Sequence[str] = (), **fields: Any) -> None:
        """Join or live on, and note the answer."""
        answer = self._quietly(topics, **fields)
        self._group.talk.note_answer("ShareGroupHeartbeat", answer, 1, blur=blur)

    def leave(self) -> None:
        """Leave, and note the answer."""
        self.beat(member_epoch=-1)

    def settle(self, topics: Sequence[str], partitions: int, **fields: Any) -> ShareMember:
        """Send heartbeats without a note, until it has this many partitions."""

        def has_them() -> bool:
            answer = self._quietly(topics, **fields)
            assert answer.error_code == ErrorCode.NONE, answer
            return self.partitions == partitions

        self._group.talk.wait_until(has_them)
        return self

    def _quietly(self, topics: Sequence[str] | None, **fields: Any) -> Any:
        answer = self._group.quietly(self._request(topics, **fields), 1)
        if answer.error_code == ErrorCode.NONE:
            self.epoch = max(answer.member_epoch, 0)
        if answer.assignment is not None:
            for topic in answer.assignment.topic_partitions:
                topic.partitions.sort()
            self.partitions = sum(len(topic.partitions) for topic in answer.assignment.topic_partitions)
        return answer


def describe(group: Group, *more: str, operations: bool = False, blur: Sequence[str] = ()) -> None:
    """Describe the group, and note the answer with its members in order."""
    request = ShareGroupDescribeRequest(group_ids=[group.name, *more], include_authorized_operations=operations)
    answer = group.quietly(request, 1)
    for described in answer.groups:
        described.members.sort(key=lambda member: member.member_id)
        for member in described.members:
            member.subscribed_topic_names.sort()
            member.assignment.topic_partitions.sort(key=lambda topic: topic.topic_name)
            for topic in member.assignment.topic_partitions:
                topic.partitions.sort()
    group.talk.note_answer("ShareGroupDescribe", answer, 1, blur=blur)


def note_offsets(group: Group, topics: Mapping[str, Sequence[int]] | None = None, version: int = 1) -> None:
    """Describe the group's offsets, and note them in order."""
    answer = group.quietly(offsets(group.name, topics), version)
    for described in answer.groups:
        for topic in described.topics:
            topic.partitions.sort(key=lambda partition: partition.partition_index)
    group.talk.note_answer(f"DescribeShareGroupOffsets v{version}", answer, version)


def wait_for_offsets(group: Group, partitions: int) -> None:
    """Apache Kafka answers a reset before the group has recorded that the partitions have state."""
    request = offsets(group.name)
    group.talk.wait_until(
        lambda: sum(len(topic.partitions) for topic in group.quietly(request, 1).groups[0].topics) == partitions
    )
