"""AlterReplicaLogDirs (v1–v2): moves replicas to other log directories of this broker (KIP-113).

The response says whether the move begins; DescribeLogDirs shows its progress. A broker that has no replica of the
partition yet answers REPLICA_NOT_AVAILABLE, or UNKNOWN_TOPIC_OR_PARTITION if there is no such partition. In both cases
it remembers the directory until it creates the replica or stops.

A directory without room for the replica gets KAFKA_STORAGE_ERROR, which is what a full disk leads to in Apache Kafka.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from barnabas.broker.parts import BrokerParts
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.protocol.messages.alter_replica_log_dirs import AlterReplicaLogDirsRequest, AlterReplicaLogDirsResponse
from barnabas.server.requests.dispatch import Handler, Request
from barnabas.storage.disk.folder_names import fits_with_mark

if TYPE_CHECKING:
    from barnabas.broker.log_dirs.replica_moves import ReplicaMoves
    from barnabas.broker.replicas.replica_manager import ReplicaManager

_Topic = AlterReplicaLogDirsResponse.AlterReplicaLogDirTopicResult
_PartitionResult = AlterReplicaLogDirsResponse.AlterReplicaLogDirPartitionResult


def make_handler(parts: BrokerParts) -> Handler:
    return AlterReplicaLogDirsHandler(parts.replicas, parts.log_dirs.moves).handle


class AlterReplicaLogDirsHandler:
    def __init__(self, manager: ReplicaManager, moves: ReplicaMoves) -> None:
        self._manager: Final = manager
        self._moves: Final = moves

    def handle(self, request: Request[AlterReplicaLogDirsRequest]) -> None:
        """If a partition is named twice, the last directory counts."""
        wanted: dict[str, dict[int, str]] = {}
        for directory in request.body.dirs:
            for topic in directory.topics:
                wanted.setdefault(topic.name, {}).update(dict.fromkeys(topic.partitions, directory.path))
        request.reply(
            AlterReplicaLogDirsResponse(
                results=[
                    _Topic(
                        topic_name=topic,
                        partitions=[
                            _PartitionResult(partition_index=index, error_code=self._move(topic, index, path))
                            for index, path in partitions.items()
                        ],
                    )
                    for topic, partitions in wanted.items()
                    if partitions
                ]
            )
        )

    def _move(self, topic: str, index: int, path: str) -> ErrorCode:
        try:
            if not fits_with_mark(f"{topic}-{index}"):
                raise WireError(ErrorCode.INVALID_TOPIC_EXCEPTION)
            target = self._moves.target(path)
            try:
                partition = self._manager.find(topic, index)
            except WireError as error:
                self._moves.check_room(target, 0)
                self._manager.logs.prefer(topic, index, target)
                if error.code != ErrorCode.NOT_LEADER_OR_FOLLOWER:
                    raise
                return ErrorCode.REPLICA_NOT_AVAILABLE
            self._moves.move(partition, target)
        except WireError as error:
            return ErrorCode.of(error.code)
        return ErrorCode.NONE
