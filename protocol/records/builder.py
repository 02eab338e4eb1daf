"""Writing record batches of magic 2, plain, compressed and control ones.

A `BatchBuilder` gathers records and builds the batch with its CRC in one pass. `size` gives the size so far.
`build_from_columns` makes the same bytes from all records at once, and is much faster with the compiled module. A
control batch carries one record whose key is two int16: version 0 and the `ControlType`.
"""

from __future__ import annotations

import struct
from typing import TYPE_CHECKING

from barnabas.protocol.errors import LocalProtocolError
from barnabas.protocol.records import loops
from barnabas.protocol.records.batch import (
    BATCH_OVERHEAD,
    CONTROL_FLAG,
    CRC_OFFSET,
    DELETE_HORIZON_FLAG,
    HEADER,
    LOG_OVERHEAD,
    MAGIC,
    NO_PARTITION_LEADER_EPOCH,
    NO_PRODUCER_EPOCH,
    NO_PRODUCER_ID,
    NO_SEQUENCE,
    NO_TIMESTAMP,
    TIMESTAMP_TYPE_FLAG,
    TRANSACTIONAL_FLAG,
    ControlType,
    checksum,
)
from barnabas.protocol.records.compression import Compression, compress
from barnabas.protocol.records.pure_python import write_record
from barnabas.protocol.types import Buffer

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    Headers = Sequence[tuple[str, Buffer | None]]
    """Names and values; a name may come more than once."""
    RecordFields = tuple[int, Buffer | None, Buffer | None] | tuple[int, Buffer | None, Buffer | None, Headers]
    """Timestamp (ms), key, value and, perhaps, headers."""

_CRC = struct.Struct(">I")
_CONTROL_KEY = struct.Struct(">hh")
_END_TXN_MARKER = struct.Struct(">hi")


class BatchBuilder:
    """Gathers records, then builds one batch; offsets are base_offset, +1, ... unless `append` is told otherwise."""

    __slots__ = (
        "_body",
        "_compression",
        "_count",
        "_delete_horizon_ms",
        "_first_timestamp",
        "_last_delta",
        "_leader_epoch",
        "_level",
        "_log_append_time_ms",
        "_max_timestamp",
        "_transactional",
        "base_offset",
        "base_sequence",
        "producer_epoch",
        "producer_id",
    )

    def __init__(
        self,
        compression: Compression = Compression.NONE,
        *,
        base_offset: int = 0,
        leader_epoch: int = NO_PARTITION_LEADER_EPOCH,
        producer_id: int = NO_PRODUCER_ID,
        producer_epoch: int = NO_PRODUCER_EPOCH,
        base_sequence: int = NO_SEQUENCE,
        transactional: bool = False,
        log_append_time_ms: int | None = None,
        delete_horizon_ms: int | None = None,
        level: int | None = None,
    ) -> None:
        self._compression = compression
        self._level = level
        self._leader_epoch = leader_epoch
        self._transactional = transactional
        self._log_append_time_ms = log_append_time_ms
        self._delete_horizon_ms = delete_horizon_ms
        self._body = bytearray()
        self._count = 0
        self._last_delta = -1
        self._first_timestamp = NO_TIMESTAMP if delete_horizon_ms is None else delete_horizon_ms
        self._max_timestamp = NO_TIMESTAMP
        self.base_offset = base_offset
        self.producer_id = producer_id
        self.producer_epoch = producer_epoch
        self.base_sequence = base_sequence

    @property
    def count(self) -> int:
        """Records so far."""
        return self._count

    @property
    def size(self) -> int:
        """Bytes of the batch so far, before compression."""
        return BATCH_OVERHEAD + len(self._body)

    @property
    def next_offset(self) -> int:
        """The offset that the next record gets."""
        return self.base_offset + self._last_delta + 1

    def append(
        self,
        timestamp: int,
        key: Buffer | None,
        value: Buffer | None,
        headers: Headers = (),
        *,
        offset: int | None = None,
    ) -> None:
        """Add a record with this `timestamp` (ms).

        Pass `offset` to keep its offset when earlier records were removed.
        """
        delta = self._last_delta + 1 if offset is None else offset - self.base_offset
        if delta <= self._last_delta:
            raise LocalProtocolError(f"offset {offset} is not above the previous record's offset")
        if not self._count:
            if self._delete_horizon_ms is None:
                self._first_timestamp = timestamp
            self._max_timestamp = timestamp
        elif timestamp > self._max_timestamp:
            self._max_timestamp = timestamp
        write_record(self._body, timestamp - self._first_timestamp, delta, key, value, headers)
        self._last_delta = delta
        self._count += 1

    def build(self, *, last_offset: int | None = None) -> bytearray:
        """The finished batch. Pass `last_offset` if the batch must cover offsets beyond its last record."""
        body = (
            self._body
            if self._compression == Compression.NONE
            else compress(self._compression, self._body, self._level)
        )
        last_delta = self._last_delta if last_offset is None else last_offset - self.base_offset
        if last_delta < self._last_delta:
            raise LocalProtocolError(f"the batch ends after offset {last_offset}")
        max_timestamp = self._max_timestamp if self._log_append_time_ms is None else self._log_append_time_ms
        return assemble_batch(
            body,
            base_offset=self.base_offset,
            leader_epoch=self._leader_epoch,
            attributes=self._attributes(),
            last_offset_delta=last_delta,
            base_timestamp=self._first_timestamp,
            max_timestamp=max_timestamp,
            producer=(self.producer_id, self.producer_epoch, self.base_sequence),
            count=self._count,
        )

    def _attributes(self) -> int:
        return (
            self._compression
            | (TIMESTAMP_TYPE_FLAG if self._log_append_time_ms is not None else 0)
            | (TRANSACTIONAL_FLAG if self._transactional else 0)
            | (DELETE_HORIZON_FLAG if self._delete_horizon_ms is not None else 0)
        )


def assemble_batch(
    body: Buffer,
    *,
    base_offset: int = 0,
    leader_epoch: int = NO_PARTITION_LEADER_EPOCH,
    attributes: int,
    last_offset_delta: int,
    base_timestamp: int,
    max_timestamp: int,
    producer: tuple[int, int, int],
    count: int,
) -> bytearray:
    """A header with its CRC before records that are already encoded and compressed. `producer` is the producer's id,
    its epoch and the base sequence.
    """
    length = BATCH_OVERHEAD - LOG_OVERHEAD + len(body)
    head = (base_offset, length, leader_epoch, MAGIC, 0, attributes, last_offset_delta, base_timestamp, max_timestamp)
    batch = bytearray(HEADER.pack(*head, *producer, count))
    batch += body
    _CRC.pack_into(batch, CRC_OFFSET, checksum(batch))
    return batch


def build_from_columns(
    timestamps: Sequence[int],
    keys: Sequence[Buffer | None],
    values: Sequence[Buffer | None],
    headers: Sequence[Headers],
    compression: Compression = Compression.NONE,
    *,
    producer_id: int = NO_PRODUCER_ID,
    producer_epoch: int = NO_PRODUCER_EPOCH,
    base_sequence: int = NO_SEQUENCE,
    transactional: bool = False,
) -> bytearray:
    """One batch at offsets 0, 1, ... The columns have one entry for each record, and there must be at least one."""
    body = loops.encode(tuple(timestamps), tuple(keys), tuple(values), tuple(headers), timestamps[0])
    return assemble_batch(
        compress(compression, body) if compression else body,
        attributes=compression | (TRANSACTIONAL_FLAG if transactional else 0),
        last_offset_delta=len(timestamps) - 1,
        base_timestamp=timestamps[0],
        max_timestamp=max(timestamps),
        producer=(producer_id, producer_epoch, base_sequence),
        count=len(timestamps),
    )


def build_batch(
    records: Iterable[RecordFields],
    compression: Compression = Compression.NONE,
    *,
    base_offset: int = 0,
    leader_epoch: int = NO_PARTITION_LEADER_EPOCH,
    producer_id: int = NO_PRODUCER_ID,
    producer_epoch: int = NO_PRODUCER_EPOCH,
    base_sequence: int = NO_SEQUENCE,
    transactional: bool = False,
    level: int | None = None,
) -> bytearray:
    """One batch of (timestamp ms, key, value[, headers]) records."""
    builder = BatchBuilder(
        compression,
        base_offset=base_offset,
        leader_epoch=leader_epoch,
        producer_id=producer_id,
        producer_epoch=producer_epoch,
        base_sequence=base_sequence,
        transactional=transactional,
        level=level,
    )
    for record in records:
        builder.append(record[0], record[1], record[2], record[3] if len(record) == 4 else ())
    return builder.build()


def build_control_batch(
    control: ControlType,
    value: Buffer,
    timestamp: int,
    *,
    base_offset: int = 0,
    leader_epoch: int = NO_PARTITION_LEADER_EPOCH,
    producer_id: int = NO_PRODUCER_ID,
    producer_epoch: int = NO_PRODUCER_EPOCH,
) -> bytearray:
    """A control batch of one record; a producer id makes it a transactional one."""
    return build_control_batches(
        [(control, value)],
        timestamp,
        base_offset=base_offset,
        leader_epoch=leader_epoch,
        producer_id=producer_id,
        producer_epoch=producer_epoch,
    )


def build_control_batches(
    records: Iterable[tuple[ControlType, Buffer]],
    timestamp: int,
    *,
    base_offset: int = 0,
    leader_epoch: int = NO_PARTITION_LEADER_EPOCH,
    producer_id: int = NO_PRODUCER_ID,
    producer_epoch: int = NO_PRODUCER_EPOCH,
) -> bytearray:
    """A control batch of one or more records, as in the bootstrap checkpoint and in snapshots."""
    keys, values = zip(*[(_CONTROL_KEY.pack(0, control), value) for control, value in records], strict=True)
    count = len(keys)
    return assemble_batch(
        loops.encode((timestamp,) * count, keys, values, ((),) * count, timestamp),
        base_offset=base_offset,
        leader_epoch=leader_epoch,
        attributes=CONTROL_FLAG | (TRANSACTIONAL_FLAG if producer_id != NO_PRODUCER_ID else 0),
        last_offset_delta=count - 1,
        base_timestamp=timestamp,
        max_timestamp=timestamp,
        producer=(producer_id, producer_epoch, NO_SEQUENCE),
        count=count,
    )


def build_end_txn_marker(
    commit: bool,
    *,
    producer_id: int,
    producer_epoch: int,
    coordinator_epoch: int,
    timestamp: int,
    base_offset: int = 0,
    leader_epoch: int = NO_PARTITION_LEADER_EPOCH,
) -> bytearray:
    """The marker that ends a transaction of `producer_id` in one partition."""
    return build_control_batch(
        ControlType.COMMIT if commit else ControlType.ABORT,
        _END_TXN_MARKER.pack(0, coordinator_epoch),
        timestamp,
        base_offset=base_offset,
        leader_epoch=leader_epoch,
        producer_id=producer_id,
        producer_epoch=producer_epoch,
    )
