"""A leader's append of validated batches: producers' records, coordinators' records and transaction markers.

An only replica syncs some appends before they count, even if its topic has `write.caching`. A power cut takes
another part of each log, and that breaks whatever spans several logs:

- A transaction would be committed in part, or stay open for ever. So its records, markers and states are synced.
- A source's offsets would outlive its records. So a producer may ask for the sync, which needs only WRITE.

After such a write the partition behaves as with `flush.messages=1`, until a sync has caught up with its log. Readers
and responses wait for the disk meanwhile.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from barnabas.compiled import compiled
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.storage.disk.disk import StorageError

if TYPE_CHECKING:
    from collections.abc import Sequence

    from barnabas.broker.logs.flusher import LogFlusher
    from barnabas.broker.partitions.leader import LeaderRole
    from barnabas.broker.partitions.partition import Partition
    from barnabas.broker.replicas.replica_manager import ReplicaManager
    from barnabas.protocol.records.batch import RecordBatch


@compiled
def append(
    manager: ReplicaManager,
    partition: Partition,
    role: LeaderRole,
    batches: Sequence[RecordBatch],
    now: float,
    now_ms: int,
    sync_if_alone: bool,
) -> None:
    """Give the batches their offsets, and write them. `role` is from `Partition.check_append`.

    Raises WireError(KAFKA_STORAGE_ERROR) if the disk fails. The first batches may be in the log then.
    """
    syncs = sync_if_alone and not partition.log.syncs and not role.followers and manager.config.syncs_only_replica
    if syncs:
        partition.log.syncs = True
    try:
        partition.append_checked(role, batches, now, now_ms)
    except StorageError as error:
        manager.storage_failed(error)
        raise WireError(ErrorCode.KAFKA_STORAGE_ERROR) from None
    finally:
        if syncs:
            _catch_up(partition, manager.flusher)
        if partition.log.needs_flusher:
            manager.flusher.appended(partition, now_ms)


def _catch_up(partition: Partition, flusher: LogFlusher) -> None:
    end_offset = partition.log.log_end_offset

    def synced() -> None:
        log = partition.log
        if end_offset <= log.durable_offset < log.log_end_offset:
            _catch_up(partition, flusher)
        else:
            log.syncs = log.config.syncs

    flusher.durable_then(partition, synced)
