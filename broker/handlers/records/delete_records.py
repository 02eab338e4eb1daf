"""DeleteRecords (v0–v2): deletes a partition's records before an offset, on all replicas.

The response comes when no replica that may lead could bring the records back, even after a crash
(`broker/logs/start_offsets.py`). It has the low watermark, before which no replica's log starts. If the time runs out,
the records are deleted here, and will be on the other replicas.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from barnabas.broker.partitions.mirrored import write_refusal
from barnabas.broker.partitions.partition import NO_EPOCH
from barnabas.broker.parts import BrokerParts
from barnabas.broker.produce.delayed_produce import PendingProduce
from barnabas.metadata.topic_names import INTERNAL_TOPICS
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.protocol.messages.delete_records import DeleteRecordsRequest, DeleteRecordsResponse
from barnabas.server.requests.dispatch import Handler, Request

if TYPE_CHECKING:
    from barnabas.broker.partitions.partition import Partition
    from barnabas.broker.replicas.replica_manager import ReplicaManager

PartitionResult = DeleteRecordsResponse.DeleteRecordsPartitionResult
_TO_HIGH_WATERMARK: Final = -1
_UNKNOWN: Final = -1


def make_handler(parts: BrokerParts) -> Handler:
    return DeleteRecordsHandler(parts.replicas).handle


class DeleteRecordsHandler:
    def __init__(self, manager: ReplicaManager) -> None:
        self._manager: Final = manager

    def handle(self, request: Request[DeleteRecordsRequest]) -> None:
        """Begin to delete. The reply may come later."""
        _Deletion(self._manager, request).start()


class _Deletion:
    """One request."""

    def __init__(self, manager: ReplicaManager, request: Request[DeleteRecordsRequest]) -> None:
        self._manager = manager
        self._request = request
        self._response = DeleteRecordsResponse()
        self._begun: list[tuple[Partition, int, PartitionResult]] = []
        self._unwritten = 1
        """The number of logs whose new start is not durable here, plus one for the request itself."""

    def start(self) -> None:
        for topic, offsets in _by_topic(self._request.body).items():
            result = DeleteRecordsResponse.DeleteRecordsTopicResult(name=topic)
            self._response.topics.append(result)
            for index, offset in offsets.items():
                response = PartitionResult(partition_index=index, low_watermark=_UNKNOWN)
                result.partitions.append(response)
                try:
                    self._delete(topic, offset, response)
                except WireError as error:
                    response.error_code = error.code
        self._one_is_written()

    def _delete(self, topic: str, offset: int, response: PartitionResult) -> None:
        partition = self._manager.find(topic, response.partition_index)
        if topic in INTERNAL_TOPICS:
            raise WireError(ErrorCode.INVALID_TOPIC_EXCEPTION)
        start = _new_start(partition, offset)
        self._begun.append((partition, start, response))
        self._unwritten += 1
        self._manager.log_starts.move_to(partition, start, self._one_is_written)

    def _one_is_written(self) -> None:
        self._unwritten -= 1
        if not self._unwritten:
            self._await_followers()

    def _await_followers(self) -> None:
        pending = PendingProduce(self._finish)
        waits = [
            (partition, response, pending.await_offset(start, response)) for partition, start, response in self._begun
        ]
        for partition, response, part in waits:
            if partition.error or partition.leader is None:
                part.settle(partition.error or ErrorCode.NOT_LEADER_OR_FOLLOWER)
            else:
                response.low_watermark = partition.leader.low_watermark
                self._manager.log_starts.await_followers(partition, part)
        if not waits:
            pending.close()
        elif not pending.done:
            self._manager.wait_for_acknowledgement(pending, max(self._request.body.timeout_ms, 0) / 1000)

    def _finish(self) -> None:
        for partition, start, response in self._begun:
            if not response.error_code:
                now = _UNKNOWN if partition.leader is None else partition.leader.low_watermark
                response.low_watermark = max(start, now)
            elif response.error_code != ErrorCode.REQUEST_TIMED_OUT:
                response.low_watermark = _UNKNOWN
        self._request.reply(self._response)


def _new_start(partition: Partition, offset: int) -> int:
    """The new start of the log. WireError if these records cannot be deleted."""
    partition.check(NO_EPOCH, leader_only=True)
    if partition.mirror is not None:
        raise write_refusal(partition.topic, partition.mirror)
    config = partition.log.config
    if config.compact and not config.delete:
        raise WireError(ErrorCode.POLICY_VIOLATION)
    high_watermark = partition.high_watermark
    if not _TO_HIGH_WATERMARK <= offset <= high_watermark:
        raise WireError(ErrorCode.OFFSET_OUT_OF_RANGE)
    return high_watermark if offset == _TO_HIGH_WATERMARK else offset


def _by_topic(body: DeleteRecordsRequest) -> dict[str, dict[int, int]]:
    """Offsets by topic and partition. If a partition is named twice, the last one counts."""
    topics: dict[str, dict[int, int]] = {}
    for topic in filter(lambda each: each.partitions, body.topics):
        topics.setdefault(topic.name, {}).update((each.partition_index, each.offset) for each in topic.partitions)
    return topics
