"""Loads a shard: reads its partition's log from start to end, and replays it.

The log is read in slices: on the event loop if they are in memory, otherwise in a thread. It is replayed in small
pieces, so that other work gets its turn, such as heartbeats of groups in other shards. Only a few shards load at a
time, so that a broker that takes over many does not need memory for all their logs.

Some replayed records may not be committed when loading ends. The shard serves only when they are (`leadership.py`), so
no client sees a record that a later leader may lack. If the shard closes meanwhile, loading ends, and the data is
dropped.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

import trio

from barnabas.broker.coordinators.shard import Shard, ShardState
from barnabas.net.portions import Portion
from barnabas.protocol.errors import MalformedMessage
from barnabas.protocol.records.batch import CorruptRecords, RecordBatch, end_txn_marker, iter_batches
from barnabas.replicated.records import CoordinatorRecord, RecordCodec, TransactionEnd
from barnabas.runtime.logging import get_logger
from barnabas.storage.disk.waiting import WouldBlock, without_waiting
from barnabas.storage.log.partition_log import MissingSegment

if TYPE_CHECKING:
    from barnabas.broker.partitions.partition import Partition
    from barnabas.runtime.environment import Threads

log = get_logger(__name__)

_AT_ONCE: Final = 4


class LoadStatistics:
    """Counts since the start: shards that became ready to serve, the seconds that this took after becoming leader, and
    the replayed records. Also shards that could not be loaded, or failed later.
    """

    __slots__ = ("failures", "loads", "records", "seconds")

    def __init__(self) -> None:
        self.loads = 0
        self.seconds = 0.0
        self.records = 0
        self.failures = 0


class ShardLoader:
    """`slice_bytes` is the size of one read."""

    def __init__(self, codec: RecordCodec, threads: Threads, slice_bytes: int) -> None:
        self.statistics: Final = LoadStatistics()
        self._codec = codec
        self._threads = threads
        self._slice_bytes = slice_bytes
        self._limiter = trio.CapacityLimiter(_AT_ONCE)

    async def load(self, partition: Partition, shard: Shard[Any]) -> int | None:
        """Replay the whole log of the partition, and return the offset where it ends. None if the shard was closed
        meanwhile.

        Raises StorageError. Raises CorruptRecords or MalformedMessage if the records are invalid.
        """
        async with self._limiter:
            replica_log = partition.log
            offset = replica_log.log_start_offset
            while shard.state is ShardState.LOADING:
                offset = max(offset, replica_log.log_start_offset)
                end = replica_log.log_end_offset
                if offset >= end:
                    return offset
                try:
                    located = without_waiting(replica_log.locate, offset, self._slice_bytes, end)
                except WouldBlock as cold:
                    await self._threads(cold.work)
                    continue
                except MissingSegment as error:
                    raise CorruptRecords(str(error)) from None
                if located is None:  # compaction has removed the records at the log's last offsets
                    offset = end
                    continue
                records = located.try_read()
                if records is None:
                    records = await self._threads(located.read)
                offset = await self._replay(records, offset, shard)
            return None

    async def _replay(self, data: memoryview, offset: int, shard: Shard[Any]) -> int:
        """Replay the complete batches from `offset` on. Returns the offset after the last one."""
        start, portion = offset, Portion()
        for batch in iter_batches(data):
            if batch.next_offset <= offset:
                continue  # a slice may begin with earlier batches
            if shard.state is not ShardState.LOADING:
                return offset
            records = self._records(batch)
            shard.replay(records, batch.last_offset)
            self.statistics.records += len(records)
            offset = batch.next_offset
            await portion.pause_if_over()
        if offset == start:
            raise CorruptRecords(f"no batch in {len(data)} bytes at offset {offset}")
        return offset

    def _records(self, batch: RecordBatch) -> list[CoordinatorRecord]:
        if batch.is_control:
            return _markers(batch)
        producer_id, producer_epoch = (batch.producer_id, batch.producer_epoch) if batch.is_transactional else (-1, -1)
        found: list[CoordinatorRecord] = []
        for record in batch.records():
            if record.key is None:
                raise CorruptRecords(f"a record without a key at offset {record.offset}")
            try:
                decoded = self._codec.decode(record.key, record.value, producer_id, producer_epoch)
            except MalformedMessage as error:
                raise CorruptRecords(f"the record at offset {record.offset}: {error}") from error
            if decoded is None:
                log.warning("skipped a record of a type that only later releases know", offset=record.offset)
            else:
                found.append(decoded)
        return found


def _markers(batch: RecordBatch) -> list[CoordinatorRecord]:
    markers: list[CoordinatorRecord] = []
    for record in batch.records():
        marker = end_txn_marker(record)
        if marker is not None:
            markers.append(
                TransactionEnd(batch.producer_id, batch.producer_epoch, marker.commit, marker.coordinator_epoch)
            )
    return markers
