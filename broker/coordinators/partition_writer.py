"""Appends a coordinator's records to the partition that this broker leads, as the runtime's `Log`.

A decision's records become batches: one for the records of each producer's transaction, one for the records without a
producer, and one for each marker. An atomic decision is a single batch. All grounds for refusal are checked before the
first record is replayed: too few in-sync replicas, another leader epoch, a batch that is larger than the topic allows,
or a fenced producer. After that, only the disk can fail.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import groupby
from operator import attrgetter
from typing import TYPE_CHECKING, Any, Final

import msgspec

from barnabas.broker.partitions.acknowledgements import ACKS_ALL
from barnabas.broker.replicas.appends import append
from barnabas.broker.topics.internal_topics import TRANSACTIONS_TOPIC
from barnabas.compiled import compiled
from barnabas.protocol.errors import ErrorCode, LocalProtocolError, WireError
from barnabas.protocol.records.batch import BATCH_OVERHEAD, NO_SEQUENCE, EndTxnMarker, RecordBatch
from barnabas.protocol.records.builder import build_end_txn_marker, build_from_columns
from barnabas.protocol.records.compression import Compression
from barnabas.replicated.records import CoordinatorRecord, Record, RecordCodec, TransactionEnd

if TYPE_CHECKING:
    from barnabas.broker.partitions.leader import LeaderRole
    from barnabas.broker.partitions.partition import Partition
    from barnabas.broker.replicas.replica_manager import ReplicaManager

Encoded = tuple[bytes, bytes | None]
"""A key and its value."""

_KIND_AND_PRODUCER: Final = attrgetter("__class__", "producer_id", "producer_epoch")
_RECORD_OVERHEAD: Final = 32
"""The most bytes that a record needs besides its key and value."""


@compiled
class PartitionEnd:
    """Appends in `leader_epoch` only."""

    def __init__(
        self,
        partition: Partition,
        leader_epoch: int,
        codec: RecordCodec,
        replicas: ReplicaManager,
        compression: Compression = Compression.NONE,
    ) -> None:
        self._partition = partition
        self._leader_epoch = leader_epoch
        self._codec = codec
        self._replicas = replicas
        self._compression = compression

    @compiled
    def prepare(self, records: Sequence[CoordinatorRecord], *, atomic: bool) -> PreparedAppend:
        """See `barnabas.replicated.runtime.Log`.

        Raises WireError: NOT_LEADER_OR_FOLLOWER, NOT_ENOUGH_REPLICAS, KAFKA_STORAGE_ERROR, MESSAGE_TOO_LARGE,
        RECORD_LIST_TOO_LARGE, INVALID_PRODUCER_EPOCH, TRANSACTION_COORDINATOR_FENCED.
        """
        partition, replicas = self._partition, self._replicas
        role = partition.check_append(ACKS_ALL)
        if role.leader_epoch != self._leader_epoch:
            raise WireError(ErrorCode.NOT_LEADER_OR_FOLLOWER)
        now, now_ms = replicas.clock(), replicas.wall_clock_ms()
        batches = self._build(records, now_ms, atomic)
        if atomic and len(batches) != 1:
            raise LocalProtocolError("records of several producers, or markers, cannot be one batch")
        size, last_offset, ends = 0, partition.log.log_end_offset - 1, []
        for batch in batches:
            size += batch.size
            last_offset += batch.records_count
            ends.append(last_offset)
        if not replicas.disk_space.may_write(partition.log.disk, size, now):
            raise replicas.disk_space.refusal(partition.log.disk)
        return PreparedAppend(replicas, partition, role, batches, ends, now, now_ms)

    @compiled
    def _build(self, records: Sequence[CoordinatorRecord], now_ms: int, atomic: bool) -> list[RecordBatch]:
        """The checked batches, in order."""
        batches: list[RecordBatch] = []
        for (kind, _, _), same in groupby(records, _KIND_AND_PRODUCER):
            run: list[Any] = list(same)
            if kind is TransactionEnd:
                batches += [self._marker(each, now_ms) for each in run]
            else:
                batches += self._batches(run, now_ms, atomic)
        return batches

    @compiled
    def _batches(self, run: list[Record], now_ms: int, atomic: bool) -> list[RecordBatch]:
        """The batches of records that have the same producer."""
        rules, first, encoded = self._partition.rules, run[0], [self._codec.encode(record) for record in run]
        batches, transactional = [], first.producer_id >= 0
        for part in (encoded,) if atomic else _fitting(encoded, rules.max_message_bytes - BATCH_OVERHEAD):
            keys, values = zip(*part)  # noqa: B905 - all are pairs
            data = build_from_columns(
                (now_ms,) * len(part),
                keys,
                values,
                ((),) * len(part),
                self._compression,
                producer_id=first.producer_id,
                producer_epoch=first.producer_epoch,
                base_sequence=0 if transactional else NO_SEQUENCE,
                transactional=transactional,
            )
            batch = RecordBatch(data)
            if rules.log_append_time:
                batch.stamp(now_ms, log_append_time=True)
            self._check_size(batch)
            if transactional:
                self._partition.log.producers.check(batch, sequenced=False)
            batches.append(batch)
        return batches

    def _marker(self, record: TransactionEnd, now_ms: int) -> RecordBatch:
        batch = RecordBatch(
            build_end_txn_marker(
                record.committed,
                producer_id=record.producer_id,
                producer_epoch=record.producer_epoch,
                coordinator_epoch=record.coordinator_epoch,
                timestamp=now_ms,
            )
        )
        self._check_size(batch)
        end = EndTxnMarker(record.committed, record.coordinator_epoch)
        self._partition.log.producers.check_marker(batch, end, record.transaction_version)
        return batch

    @compiled
    def _check_size(self, batch: RecordBatch) -> None:
        partition = self._partition
        rules = partition.rules
        if batch.size > rules.max_message_bytes:
            raise WireError(
                ErrorCode.MESSAGE_TOO_LARGE,
                f"A batch of {batch.size} bytes for {partition.topic}-{partition.index}, where at most"
                f" {rules.max_message_bytes} are allowed.",
            )
        if batch.size > rules.segment_bytes:
            raise WireError(
                ErrorCode.RECORD_LIST_TOO_LARGE,
                f"A batch of {batch.size} bytes for {partition.topic}-{partition.index} exceeds the segment size of"
                f" {rules.segment_bytes}.",
            )


@compiled
class PreparedAppend(msgspec.Struct, eq=False):
    """Batches that were checked and are not in the log yet. Their offsets continue the log's."""

    replicas: ReplicaManager
    partition: Partition
    role: LeaderRole
    batches: list[RecordBatch]
    ends: list[int]
    """The last offset of each batch."""
    now: float
    now_ms: int

    @compiled
    def append(self) -> None:
        """Write the batches. WireError(KAFKA_STORAGE_ERROR) if the disk fails. Then the replica is offline."""
        partition = self.partition
        for batch in self.batches:
            in_transaction = batch.is_transactional or partition.topic == TRANSACTIONS_TOPIC
            append(self.replicas, partition, self.role, (batch,), self.now, self.now_ms, in_transaction)
        assert self.batches[-1].last_offset == self.ends[-1], f"appended {self.batches}, not up to {self.ends}"


def _fitting(run: list[Encoded], room: int) -> Iterator[list[Encoded]]:
    """The records in parts of at most `room` bytes. A larger record is a part by itself."""
    part: list[Encoded] = []
    left = room
    for key, value in run:
        size = len(key) + len(value or b"") + _RECORD_OVERHEAD
        if part and size > left:
            yield part
            part, left = [], room
        part.append((key, value))
        left -= size
    yield part
