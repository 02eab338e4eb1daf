"""Both sides of ReadReplica, by which a broker reads another broker's log, whatever its role or its health.

A response concerns the offsets from the wanted one up to `next_offset`. Either it has all their records, which have
just passed their check, or it says that they are missing. A log that cannot tell yet responds with an error.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import TYPE_CHECKING, Final, TypeAlias, cast

from barnabas.broker.channels.peer_channels import PeerUnavailable
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.protocol.messages.read_replica import ReadReplicaRequest, ReadReplicaResponse
from barnabas.protocol.types import ZERO_UUID
from barnabas.storage.disk.disk import StorageError

if TYPE_CHECKING:
    from barnabas.broker.context import BrokerContext
    from barnabas.broker.log_dirs.lost_ends import LostEnds
    from barnabas.protocol.types import TopicIdPartition
    from barnabas.storage.log.partition_log import PartitionLog

NO_END: Final = (1 << 63) - 1
_PORTION: Final = 1 << 20

ReadReplica: TypeAlias = Callable[[int], Awaitable[ReadReplicaResponse | None]]
"""Reads another replica or the bucket from an offset on. None if it does not respond."""


class ReplicaReader:
    """Without an offset, a request only asks for what a comparison of logs needs."""

    def __init__(self, context: BrokerContext, ends: LostEnds) -> None:
        self._context: Final = context
        self._ends: Final = ends
        self._peers: Final = context.channels_to_brokers("repairs")

    async def ask(
        self, broker_id: int, key: TopicIdPartition, offset: int = NO_END, *, checks_only: bool = False
    ) -> ReadReplicaResponse | None:
        request = ReadReplicaRequest(topic_id=key[0], partition=key[1], offset=offset, checks_only=checks_only)
        is_own = broker_id == self._context.broker_id
        try:
            response = cast(
                ReadReplicaResponse,
                await (self.respond(request) if is_own else self._peers.request(broker_id, request)),
            )
        except PeerUnavailable:
            return None
        return None if response.error_code else response

    async def respond(self, request: ReadReplicaRequest) -> ReadReplicaResponse:
        replicas, topic = self._context.replicas, self._context.image().topics.by_id.get(request.topic_id)
        log = None if topic is None else replicas.logs.get(topic.name, request.partition)
        if (
            log is None
            or log.topic_id not in (request.topic_id, ZERO_UUID)
            or log.is_changing
            or (log.findings.corruption and not log.is_open)
        ):
            return ReadReplicaResponse(error_code=ErrorCode.REPLICA_NOT_AVAILABLE)
        response = ReadReplicaResponse(
            log_start_offset=log.certain_start if log.config.remote_storage_enable else log.log_start_offset,
            log_end_offset=log.log_end_offset,
            last_epoch=log.epochs.epoch_for_offset(log.log_end_offset - 1),
            removed_below=log.removed_below,
        )
        if request.offset == NO_END:
            response.syncs = log.config.syncs
            response.epochs = [response.Epoch(leader_epoch=it, start_offset=at) for it, at in log.epochs.entries()]
        if (lost := self._ends.of((request.topic_id, request.partition))) is not None:
            response.reached, response.is_exact, response.waits_for = (
                lost.reached,
                lost.is_exact,
                self._ends.obstacle(lost),
            )
        try:
            await self._read(log, request, response)
        except WireError as error:
            response.error_code = error.code
        except StorageError as error:
            replicas.storage_failed(error)
            response.error_code = ErrorCode.KAFKA_STORAGE_ERROR
        return response

    async def _read(self, log: PartitionLog, request: ReadReplicaRequest, response: ReadReplicaResponse) -> None:
        offset, generation, records = request.offset, log.generation, memoryview(b"")
        response.next_offset = next((each.base_offset for each in log.segments if each.base_offset > offset), NO_END)
        if log.local_start_offset <= offset < log.log_end_offset:
            batches = log.checked_batches([each for each in log.segments if each.base_offset <= offset][-1], offset)
            if records := await self._context.threads(lambda: batches.read(_PORTION)):
                response.next_offset = batches.next_offset
        if generation != log.generation or log.is_changing:
            raise WireError(ErrorCode.REPLICA_NOT_AVAILABLE)
        response.is_missing = not records and not any(gap.start <= offset < gap.end for gap in log.accepted_gaps or ())
        response.batches = b"" if request.checks_only else bytes(records)
