"""Reading record batches of magic 2, the only format that Kafka 4 keeps.

A batch on the wire and on disk is a header of 61 bytes and its records, compressed together or not at all:

    base offset 8 | length 4 | leader epoch 4 | magic 1 | crc 4 | attributes 2 | last offset delta 4 | base timestamp 8
    | max timestamp 8 | producer id 8 | producer epoch 2 | base sequence 4 | records count 4 | records

The length counts the bytes after it. The CRC-32C covers everything from the attributes on, so a leader may write the
base offset and its epoch into a batch in place. A `RecordBatch` is a view: it copies nothing, and is valid only as long
as its buffer.

For any input, reading returns a valid value or raises `CorruptRecords`. No memory is allocated for a length or count
that the actual bytes cannot back up.
"""

from __future__ import annotations

import struct
from enum import IntEnum
from itertools import chain
from typing import TYPE_CHECKING, NamedTuple, TypeVar, TypeVarTuple

from barnabas.compiled import compiled
from barnabas.protocol.records import loops
from barnabas.protocol.records.compression import (
    Compression,
    CorruptRecords,
    DecompressionLimitExceeded,
    UnsupportedCompression,
    decompress,
    decompress_pieces,
)
from barnabas.protocol.records.crc32c import crc32c
from barnabas.protocol.types import Buffer, decode_varint

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from barnabas.protocol.messages.produce import ProduceRequest
    from barnabas.protocol.records.pure_python import Columns, FrozenColumns, Outline

__all__ = [
    "BATCH_OVERHEAD",
    "DEFAULT_MAX_DECOMPRESSED",
    "LOG_OVERHEAD",
    "NO_PARTITION_LEADER_EPOCH",
    "NO_PRODUCER_ID",
    "NO_SEQUENCE",
    "NO_TIMESTAMP",
    "Compression",
    "ControlType",
    "CorruptRecords",
    "DecompressionLimitExceeded",
    "EndTxnMarker",
    "Record",
    "RecordBatch",
    "UnsupportedCompression",
    "checksum",
    "control_type",
    "end_txn_marker",
    "iter_batches",
    "parse_batch",
    "patch",
]

LOG_OVERHEAD = 12
"""Bytes of base offset and length, which the length does not count."""
BATCH_OVERHEAD = 61
"""Bytes of a whole batch header."""
MAGIC = 2
LENGTH_OFFSET = 8
LEADER_EPOCH_OFFSET = 12
MAGIC_OFFSET = 16
CRC_OFFSET = 17
ATTRIBUTES_OFFSET = 21
MAX_TIMESTAMP_OFFSET = 35
PRODUCER_OFFSET = 43

NO_TIMESTAMP = -1
NO_PRODUCER_ID = -1
NO_PRODUCER_EPOCH = -1
NO_SEQUENCE = -1
NO_PARTITION_LEADER_EPOCH = -1

COMPRESSION_MASK = 0x07
TIMESTAMP_TYPE_FLAG = 0x08
TRANSACTIONAL_FLAG = 0x10
CONTROL_FLAG = 0x20
DELETE_HORIZON_FLAG = 0x40
KNOWN_FLAGS = 0x7F

DEFAULT_MAX_DECOMPRESSED = 256 * 1024 * 1024
"""The default limit on a batch's decompressed size. A larger batch is treated as a decompression bomb."""

HEADER = struct.Struct(">qiibIhiqqqhii")
_BASE_OFFSET = struct.Struct(">q")
_LEADER_EPOCH = struct.Struct(">i")
_PLACE = struct.Struct(">qii")
"""Base offset, length and leader epoch."""
_LENGTH = struct.Struct(">i")
_CRC = struct.Struct(">I")
_ATTRIBUTES = struct.Struct(">h")
_TIMESTAMP = struct.Struct(">q")
_CONTROL_KEY = struct.Struct(">hh")
_END_TXN_MARKER = struct.Struct(">hi")
_FLAGS_OFFSET = ATTRIBUTES_OFFSET + 1
_COMPRESSIONS = tuple(Compression)
_FLAGS = tuple(
    (bool(bits & TIMESTAMP_TYPE_FLAG), bool(bits & TRANSACTIONAL_FLAG), bool(bits & CONTROL_FLAG))
    for bits in range(KNOWN_FLAGS + 1)
)
_SEQUENCES = 1 << 31
_PORTION_RECORDS = 1024
"""The most records that are decoded at once. A megabyte of tiny records would make twenty megabytes of objects."""
_NOT_AS_STORED = COMPRESSION_MASK | TIMESTAMP_TYPE_FLAG
_Result = TypeVar("_Result")
_Arguments = TypeVarTuple("_Arguments")
_Portion = TypeVar("_Portion", "Columns", "FrozenColumns", "Outline")


class ControlType(IntEnum):
    """The type of a control record: the second int16 of its key."""

    ABORT = 0
    COMMIT = 1
    LEADER_CHANGE = 2
    SNAPSHOT_HEADER = 3
    SNAPSHOT_FOOTER = 4
    KRAFT_VERSION = 5
    KRAFT_VOTERS = 6
    UNKNOWN = -1
    """A type of a later version: to be skipped."""


class EndTxnMarker(NamedTuple):
    """The end of a transaction in one partition, written by the coordinator of `coordinator_epoch`."""

    commit: bool
    coordinator_epoch: int


class Record:
    """One record. `timestamp` is in ms."""

    __slots__ = ("headers", "key", "offset", "timestamp", "value")

    def __init__(
        self,
        offset: int,
        timestamp: int,
        key: memoryview | None,
        value: memoryview | None,
        headers: list[tuple[str, bytes | None]],
    ) -> None:
        self.offset = offset
        self.timestamp = timestamp
        self.key = key
        self.value = value
        self.headers = headers

    def __repr__(self) -> str:
        key = None if self.key is None else bytes(self.key)
        value = None if self.value is None else bytes(self.value)
        return f"Record({self.offset} @{self.timestamp} {key!r}={value!r} {self.headers!r})"


@compiled
class RecordBatch:
    """A view of one batch in the caller's memory. The header is decoded, but the records are not."""

    __slots__ = (
        "attributes",
        "base_offset",
        "base_sequence",
        "base_timestamp",
        "crc",
        "has_producer_id",
        "is_control",
        "is_transactional",
        "last_offset_delta",
        "leader_epoch",
        "log_append_time",
        "magic",
        "max_timestamp",
        "producer_epoch",
        "producer_id",
        "records_count",
        "size",
        "view",
    )

    view: memoryview
    """Exactly the bytes of this batch."""
    size: int
    """Bytes of the whole batch, with the twelve that its length does not count."""
    base_offset: int
    leader_epoch: int
    magic: int
    crc: int
    attributes: int
    last_offset_delta: int
    base_timestamp: int
    max_timestamp: int
    producer_id: int
    producer_epoch: int
    base_sequence: int
    records_count: int
    log_append_time: bool
    """Whether `max_timestamp` is the broker's clock at the append, and applies to every record."""
    is_transactional: bool
    is_control: bool
    has_producer_id: bool

    @compiled
    def __init__(self, buffer: Buffer, position: int = 0) -> None:
        view = buffer if type(buffer) is memoryview else memoryview(buffer)
        room = len(view) - position
        if room < BATCH_OVERHEAD:
            raise CorruptRecords(f"a batch of {room} bytes is shorter than its header")
        (
            self.base_offset,
            length,
            self.leader_epoch,
            self.magic,
            self.crc,
            attributes,
            self.last_offset_delta,
            self.base_timestamp,
            self.max_timestamp,
            self.producer_id,
            self.producer_epoch,
            self.base_sequence,
            self.records_count,
        ) = HEADER.unpack_from(view, position)
        self.size = size = length + LOG_OVERHEAD
        if self.magic != MAGIC:
            raise CorruptRecords(f"a batch of magic {self.magic}, not 2")
        if size < BATCH_OVERHEAD or size > room:
            raise CorruptRecords(f"a batch of {size} bytes in {room}")
        self.view = view if size == room and not position else view[position : position + size]
        self.attributes = attributes
        self.log_append_time, self.is_transactional, self.is_control = _FLAGS[attributes & KNOWN_FLAGS]
        self.has_producer_id = self.producer_id > NO_PRODUCER_ID

    @property
    @compiled
    def last_offset(self) -> int:
        """The offset of the last record, kept even where compaction took that record away."""
        return self.base_offset + self.last_offset_delta

    @property
    @compiled
    def next_offset(self) -> int:
        """The offset after the last record's."""
        return self.base_offset + self.last_offset_delta + 1

    @property
    def last_sequence(self) -> int:
        """The last record's sequence number, which wraps to 0 after 2^31 - 1; -1 without a producer id."""
        if self.base_sequence < 0:
            return NO_SEQUENCE
        return (self.base_sequence + self.last_offset_delta) % _SEQUENCES

    @property
    def compression(self) -> Compression:
        """The codec of the records; UnsupportedCompression for 5 to 7."""
        number = self.attributes & COMPRESSION_MASK
        if number >= len(_COMPRESSIONS):
            raise UnsupportedCompression(f"unknown compression {number}")
        return _COMPRESSIONS[number]

    @property
    def is_compressed(self) -> bool:
        return self.attributes & COMPRESSION_MASK != 0

    @property
    def delete_horizon_ms(self) -> int | None:
        """The time from which the cleaner may drop the batch's tombstones. It is stored as the base timestamp."""
        return self.base_timestamp if self.attributes & DELETE_HORIZON_FLAG else None

    @compiled
    def verify_crc(self) -> bool:
        """Whether the CRC matches the bytes."""
        return crc32c(self.view[ATTRIBUTES_OFFSET:]) == self.crc

    @compiled
    def assign(self, base_offset: int, leader_epoch: int) -> int:
        """Set the base offset and leader epoch, in this object and in its buffer, which must be writable. Returns the
        `next_offset`.
        """
        _PLACE.pack_into(self.view, 0, base_offset, self.size - LOG_OVERHEAD, leader_epoch)
        self.base_offset = base_offset
        self.leader_epoch = leader_epoch
        return base_offset + self.last_offset_delta + 1

    def stamp(self, max_timestamp: int, *, log_append_time: bool) -> None:
        """Set the timestamp type and the largest timestamp (ms), and update the CRC, in this object and its buffer.

        Like Kafka, this also clears unused attribute bits.
        """
        self.attributes &= KNOWN_FLAGS & ~TIMESTAMP_TYPE_FLAG
        if log_append_time:
            self.attributes |= TIMESTAMP_TYPE_FLAG
        self.log_append_time, self.max_timestamp = log_append_time, max_timestamp
        _ATTRIBUTES.pack_into(self.view, ATTRIBUTES_OFFSET, self.attributes)
        _TIMESTAMP.pack_into(self.view, MAX_TIMESTAMP_OFFSET, max_timestamp)
        self.crc = checksum(self.view)
        _CRC.pack_into(self.view, CRC_OFFSET, self.crc)

    def payload(self, max_bytes: int = DEFAULT_MAX_DECOMPRESSED) -> memoryview:
        """The records' bytes, decompressed into memory of their own if they were compressed."""
        body = self.view[BATCH_OVERHEAD:]
        return decompress(self.compression, body, max_bytes) if self.attributes & COMPRESSION_MASK else body

    def records(self, max_bytes: int = DEFAULT_MAX_DECOMPRESSED) -> Iterator[Record]:
        """The records in order, as objects. See `columns`."""
        return chain.from_iterable(map(_as_records, self.columns(max_bytes)))

    def columns(self, max_bytes: int = DEFAULT_MAX_DECOMPRESSED) -> Iterator[Columns]:
        """The records in order, some hundreds at a time, as lists of offsets, timestamps, keys, values and headers.

        They are decompressed at once, to at most `max_bytes`. A corrupt record raises CorruptRecords, after the records
        before it.
        """
        count = self.records_count
        if 0 < count <= _PORTION_RECORDS and not self.attributes & _NOT_AS_STORED:  # many batches have only one record
            try:
                end, portion = loops.decode(self.view, BATCH_OVERHEAD, count, self.base_offset, self.base_timestamp)
            except ValueError:
                pass  # `_portions` names the fault
            else:
                if end == self.size and len(portion[0]) == count:
                    return iter((portion,))
        return self._portions(loops.decode, self.payload(max_bytes) if self._has_payload() else b"")

    def frozen_columns(self, max_bytes: int = DEFAULT_MAX_DECOMPRESSED) -> Iterator[FrozenColumns]:
        """Like `columns`, but cheaper: each record's headers are a tuple."""
        return self._portions(loops.decode_frozen, self.payload(max_bytes) if self._has_payload() else b"")

    def outlines(self, payload: Buffer | None = None) -> Iterator[Outline]:
        """Like `columns`, but cheaper: lists of offsets, timestamps, keys, and whether each record is a tombstone.

        Pass the `payload` if you have it already. Otherwise the records are read like `stream`.
        """
        if payload is None:
            return (outline for _, outline in self.stream())
        return self._portions(loops.outline, payload)

    def stream(self) -> Iterator[tuple[memoryview, Outline]]:
        """The records in order, some hundreds at a time: their bytes, and their outline.

        They are decompressed as they are needed, so memory grows with the largest record and not with the batch.
        """
        return self.walk(self._outline)

    def walk(
        self, read: Callable[[memoryview, int, *_Arguments], tuple[int, int, _Result]], *arguments: *_Arguments
    ) -> Iterator[tuple[memoryview, _Result]]:
        """Like `stream`, with the results of `read(data, count, *arguments)` in place of outlines.

        `read` takes from one to `count` records, and returns their size, their number and its result. It raises
        ValueError if the first one is corrupt.
        """
        pieces: Iterator[Buffer] = iter(())
        left, held = self._count(), self.view[BATCH_OVERHEAD:]
        is_compressed = self.attributes & COMPRESSION_MASK and self._has_payload()
        if is_compressed:
            pieces, held = decompress_pieces(self.compression, held, DEFAULT_MAX_DECOMPRESSED), memoryview(b"")
        while left:
            if is_compressed:
                held = _with_whole_record(held, pieces)
            try:
                size, count, result = read(held, min(left, _PORTION_RECORDS), *arguments)
            except ValueError as error:
                raise self._corrupt(left, error) from None
            left -= count
            yield held[:size], result
            held = held[size:]
        if held or any(pieces):
            raise CorruptRecords(f"bytes after the last of {self.records_count} records")

    def _outline(self, data: memoryview, count: int) -> tuple[int, int, Outline]:
        size, outline = self._portion(loops.outline, data, 0, count)
        return size, len(outline[0]), outline

    def _corrupt(self, left: int, error: ValueError) -> CorruptRecords:
        return CorruptRecords(f"record {self.records_count - left} of {self.records_count}: {error}")

    def _has_payload(self) -> bool:
        # Compaction leaves an empty batch to keep its producer's sequence number. It may still name a codec.
        return self.size > BATCH_OVERHEAD or self.records_count > 0

    def _portions(
        self, read: Callable[[Buffer, int, int, int, int], tuple[int, _Portion]], payload: Buffer
    ) -> Iterator[_Portion]:
        left, position = self._count(), 0
        while left:
            try:
                position, portion = self._portion(read, payload, position, min(left, _PORTION_RECORDS))
            except ValueError as error:
                raise self._corrupt(left, error) from None
            left -= len(portion[0])
            yield portion
        if position != len(payload):
            raise CorruptRecords(f"{len(payload) - position} bytes after the last of {self.records_count} records")

    def _count(self) -> int:
        if self.records_count < 0:
            raise CorruptRecords(f"a batch of {self.records_count} records")
        return self.records_count

    def _portion(
        self,
        read: Callable[[Buffer, int, int, int, int], tuple[int, _Portion]],
        payload: Buffer,
        position: int,
        count: int,
    ) -> tuple[int, _Portion]:
        """From one to `count` records from `position` on, and the position after them."""
        position, portion = read(payload, position, count, self.base_offset, self.base_timestamp)
        if self.attributes & TIMESTAMP_TYPE_FLAG:
            portion[1][:] = [self.max_timestamp] * len(portion[1])
        return position, portion

    def __repr__(self) -> str:
        return (
            f"RecordBatch({self.base_offset}..{self.last_offset} epoch {self.leader_epoch},"
            f" {self.records_count} records, {self.size} bytes, attributes {self.attributes:#x},"
            f" producer {self.producer_id}/{self.producer_epoch}@{self.base_sequence})"
        )


def parse_batch(buffer: Buffer, position: int = 0) -> RecordBatch:
    """The batch that starts at `position`; whatever follows it does not matter."""
    return RecordBatch(buffer, position)


def iter_batches(buffer: Buffer, position: int = 0) -> Iterator[RecordBatch]:
    """The batches in order. Stops before a truncated last batch, which a fetch response may have."""
    view = memoryview(buffer)
    end = len(view)
    while end - position >= LOG_OVERHEAD:
        (length,) = _LENGTH.unpack_from(view, position + LENGTH_OFFSET)
        if length < BATCH_OVERHEAD - LOG_OVERHEAD:
            raise CorruptRecords(f"a batch of {length + LOG_OVERHEAD} bytes is shorter than its header")
        if length + LOG_OVERHEAD > end - position:
            return
        yield RecordBatch(view, position)
        position += length + LOG_OVERHEAD


def patch(buffer: bytearray | memoryview, position: int, base_offset: int, leader_epoch: int) -> None:
    """Write base offset and leader epoch into the batch at `position`; the CRC does not cover them."""
    _BASE_OFFSET.pack_into(buffer, position, base_offset)
    _LEADER_EPOCH.pack_into(buffer, position + LEADER_EPOCH_OFFSET, leader_epoch)


@compiled
def checksum(batch: bytearray | memoryview) -> int:
    """The CRC-32C that a whole batch should carry: of its bytes from the attributes on."""
    return crc32c(memoryview(batch)[ATTRIBUTES_OFFSET:])


def control_type(key: Buffer | None) -> ControlType:
    """The type in a control record's key; UNKNOWN for types of later versions, CorruptRecords if it has no type."""
    if key is None or len(key) < _CONTROL_KEY.size:
        raise CorruptRecords("a control record without a type in its key")
    version, number = _CONTROL_KEY.unpack_from(key)
    if version < 0:
        raise CorruptRecords(f"a control record's key of version {version}")
    try:
        return ControlType(number)
    except ValueError:
        return ControlType.UNKNOWN


def end_txn_marker(record: Record) -> EndTxnMarker | None:
    """The transaction's end that a control record marks; None if it is a control record of another kind."""
    kind = control_type(record.key)
    if kind not in (ControlType.COMMIT, ControlType.ABORT):
        return None
    if record.value is None or len(record.value) < _END_TXN_MARKER.size:
        raise CorruptRecords("the end of a transaction without its coordinator's epoch")
    version, coordinator_epoch = _END_TXN_MARKER.unpack_from(record.value)
    if version < 0:
        raise CorruptRecords(f"the end of a transaction of version {version}")
    return EndTxnMarker(kind is ControlType.COMMIT, coordinator_epoch)


def _with_whole_record(held: memoryview, pieces: Iterator[Buffer]) -> memoryview:
    """`held`, and as many pieces as its first record needs. Less if the pieces end before that record does."""
    if _has_whole_record(held):
        return held
    joined = bytearray(held)
    for piece in pieces:
        if not joined and _has_whole_record(piece):
            return memoryview(bytes(piece))  # the next piece may overwrite this one
        joined += piece
        if _has_whole_record(joined):
            break
    return memoryview(joined)


def _has_whole_record(data: Buffer) -> bool:
    try:
        length, start = decode_varint(data, 0, max_bytes=5)
    except IndexError:
        return False
    except ValueError:
        return True  # more bytes would not mend it, and the reader reports the corruption
    return start + length <= len(data)


def _as_records(columns: Columns) -> Iterator[Record]:
    offsets, timestamps, keys, values, headers = columns
    return map(Record, offsets, timestamps, map(_view, keys), map(_view, values), headers)


def _view(data: bytes | None) -> memoryview | None:
    return None if data is None else memoryview(data)


@compiled
def transactional_batches(topics: list[ProduceRequest.TopicProduceData]) -> list[memoryview]:
    """The batches of a Produce request that say that they belong to a transaction. They are not checked yet."""
    found = []
    for topic in topics:
        for data in topic.partition_data:
            records = data.records
            if records is not None and len(records) > _FLAGS_OFFSET and records[_FLAGS_OFFSET] & TRANSACTIONAL_FLAG:
                found.append(records)
    return found
