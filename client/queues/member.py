"""A member of a share group: its heartbeats, and the partitions that the coordinator assigns to it. No I/O.

Members share partitions, so nothing must be given up before an assignment counts. Locks belong to the sessions with the
leaders. A member that is fenced therefore joins again under the same id, and keeps the records that it has.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from barnabas.client.errors import BrokerError, ClientError, may_pass
from barnabas.client.metadata import ClusterView
from barnabas.client.retries import retry_pause
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.messages.share_group_heartbeat import ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse
from barnabas.protocol.types import TopicIdPartition, TopicPartition

_LEAVING: Final = -1
_FENCED: Final = frozenset({ErrorCode.UNKNOWN_MEMBER_ID, ErrorCode.FENCED_MEMBER_EPOCH})
_FIRST_PAUSE: Final = 0.05


class ShareMember:
    def __init__(self, group: str, member_id: str, topics: Iterable[str], rack: str) -> None:
        self.group: Final = group
        self.id: Final = member_id
        self.topics: Final = sorted(set(topics))
        self._rack: Final = rack or None
        self.epoch = 0
        self.assigned: list[TopicIdPartition] = []
        self.may_be_known = False
        """Whether the coordinator may have heard of this member."""
        self.responses = 0
        self._attempts = 0
        self._pause = _FIRST_PAUSE

    def heartbeat(self) -> ShareGroupHeartbeatRequest:
        """The next heartbeat."""
        request = ShareGroupHeartbeatRequest(group_id=self.group, member_id=self.id, member_epoch=self.epoch)
        if self.epoch == 0 or self._attempts:  # the response to a full request repeats an assignment that was lost
            request.rack_id, request.subscribed_topic_names = self._rack, self.topics
        self.may_be_known = True
        return request

    def farewell(self) -> ShareGroupHeartbeatRequest:
        """The heartbeat that leaves the group."""
        return ShareGroupHeartbeatRequest(group_id=self.group, member_id=self.id, member_epoch=_LEAVING)

    def on_response(self, response: ShareGroupHeartbeatResponse, jitter: float) -> float:
        """Returns the seconds until the next heartbeat. Raises ClientError if the group refuses this member."""
        code = ErrorCode.of(response.error_code)
        if code in _FENCED or (code == ErrorCode.GROUP_ID_NOT_FOUND and self.epoch):
            self.epoch = 0
            return self.on_no_response(jitter)
        if code == ErrorCode.UNSUPPORTED_VERSION:
            raise no_share_groups(self.group)
        if code and may_pass(code):
            return self.on_no_response(jitter)
        if code:
            raise BrokerError(code, f"share group {self.group}", response.error_message)
        self.epoch, self._attempts = response.member_epoch, 0
        self.responses += 1
        if response.assignment is not None:
            topics = response.assignment.topic_partitions
            self.assigned = [(topic.topic_id, number) for topic in topics for number in topic.partitions]
        interval = response.heartbeat_interval_ms / 1000
        if len({topic_id for topic_id, _ in self.assigned}) >= len(self.topics):
            return interval
        # A coordinator assigns a new topic only once it has stored the topic's state, a moment after the first join.
        self._pause = min(self._pause * 1.5, interval)
        return self._pause

    def on_no_response(self, jitter: float) -> float:
        """The heartbeat has failed. Returns the seconds until the next one."""
        self._attempts += 1
        return retry_pause(self._attempts - 1, jitter)

    def partitions(self, view: ClusterView) -> dict[TopicIdPartition, TopicPartition]:
        """The assigned partitions whose topics the metadata knows by their ids."""
        names = {view.topic_id(name): name for name in self.topics}
        return {key: (names[key[0]], key[1]) for key in self.assigned if key[0] in names}


def no_share_groups(group: str) -> ClientError:
    """The error for a cluster that does not serve share groups."""
    return BrokerError(
        ErrorCode.UNSUPPORTED_VERSION,
        f"share group {group}",
        "This cluster does not serve share groups. They need the feature share.version: run `barnabas features "
        "upgrade`, or use Apache Kafka 4.2 or later.",
    )
