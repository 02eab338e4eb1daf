"""The index object of a remote segment: all that a reader or a new replica needs besides the batches.

    int32 CRC-32C of the rest | int16 format | MessagePack of `SegmentIndex`

Its tables are big-endian arrays, which searches use in place.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections.abc import Sequence
from struct import Struct
from typing import Final, Protocol

import msgspec

from barnabas.protocol.records.batch import BATCH_OVERHEAD, LOG_OVERHEAD, MAGIC, NO_TIMESTAMP
from barnabas.protocol.records.crc32c import crc32c
from barnabas.protocol.types import Buffer
from barnabas.storage.remote.documents import FORMAT, DamagedObject
from barnabas.storage.segments.transaction_index import AbortedTransaction

BLOCK_BYTES: Final = 256 * 1024
MARK_BYTES: Final = 64 * 1024

_CRC: Final = Struct(">I")
_FORMAT: Final = Struct(">h")
_MARK: Final = Struct(">qqq")
_BATCH: Final = Struct(">qiibIhiqq")
_BATCH_CRC_START: Final = 21


class SegmentIndex(msgspec.Struct, frozen=True):
    """Describes the whole `.log` object, whatever range of it a head serves."""

    base_offset: int
    end_offset: int
    log_size: int
    max_timestamp: int
    """-1 if no record has a timestamp."""
    max_timestamp_offset: int
    """The last offset of the first batch with that timestamp."""
    block_size: int
    block_crcs: bytes
    """The CRC-32C of each block of the `.log` object. The last block may be short."""
    marks: bytes
    """For the first batch, and then one in about 64 KiB: base offset, position, largest timestamp before the batch."""
    aborted: tuple[AbortedTransaction, ...] = ()
    """All aborted transactions that may have records here, even if their markers are in later segments."""
    epochs: tuple[tuple[int, int], ...] = ()
    """(leader epoch, start offset) of the segment's records."""
    producers_at_base: bytes = b""
    """A producer snapshot, or nothing if no producer was known."""
    producers_at_end: bytes = b""

    def encode(self) -> bytes:
        """The object's content."""
        rest = _FORMAT.pack(FORMAT) + msgspec.msgpack.encode(self)
        return _CRC.pack(crc32c(rest)) + rest

    @classmethod
    def decode(cls, data: Buffer, name: str) -> SegmentIndex:
        """Read an object's content. Raises DamagedObject with the object's `name`."""
        rest = memoryview(data)[_CRC.size :]
        if len(rest) < _FORMAT.size or _CRC.unpack_from(data)[0] != crc32c(rest):
            raise DamagedObject(name, "its checksum is wrong")
        if (found := _FORMAT.unpack_from(rest)[0]) != FORMAT:
            raise DamagedObject(name, f"it has format {found}, and this release knows format {FORMAT}")
        try:
            return msgspec.msgpack.decode(rest[_FORMAT.size :], type=cls)
        except msgspec.DecodeError as error:
            raise DamagedObject(name, str(error)) from None

    def check_blocks(self, position: int, data: Buffer, name: str) -> None:
        """Check whole blocks of the `.log` object, which begin at `position`. Raises DamagedObject with its `name`."""
        view, size = memoryview(data), self.block_size
        for at in range(0, len(view), size):
            number = (position + at) // size
            expected = self.block_crcs[number * _CRC.size : (number + 1) * _CRC.size]
            if _CRC.pack(crc32c(view[at : at + size])) != expected:
                raise DamagedObject(name, f"the checksum of the block at byte {position + at} is wrong")

    def position_before(self, offset: int) -> int:
        """The position of a batch at or before the one with `offset`."""
        number = bisect_right(self._numbers, offset, key=lambda each: self._mark(each)[0])
        return self._mark(number - 1)[1] if number else 0

    def position_after(self, offset: int) -> int:
        """The position of a batch that begins at `offset` or later, or the object's size."""
        number = bisect_left(self._numbers, offset, key=lambda each: self._mark(each)[0])
        return self._mark(number)[1] if number in self._numbers else self.log_size

    def position_before_time(self, timestamp: int) -> int:
        """The position of a batch before which all records are earlier than `timestamp`."""
        number = bisect_left(self._numbers, timestamp, key=lambda each: self._mark(each)[2])
        return self._mark(number - 1)[1] if number else 0

    def marks_between(self, start: int, end: int) -> list[tuple[int, int]]:
        """(base offset, position) of the marks from position `start` on, up to the first one at `end` or later.

        The object's end counts as a mark.
        """
        first, last = (bisect_left(self._numbers, at, key=lambda each: self._mark(each)[1]) for at in (start, end))
        marks = [mark[:2] for mark in _MARK.iter_unpack(self.marks[first * _MARK.size : (last + 1) * _MARK.size])]
        return marks if last in self._numbers else [*marks, (self.end_offset, self.log_size)]

    def aborted_between(self, offset: int, end_offset: int) -> list[AbortedTransaction]:
        """The aborted transactions that may have records from `offset` to `end_offset`."""
        return [each for each in self.aborted if each.last_offset >= offset and each.first_offset < end_offset]

    @property
    def _numbers(self) -> Sequence[int]:
        return range(len(self.marks) // _MARK.size)

    def _mark(self, number: int) -> tuple[int, ...]:
        return _MARK.unpack_from(self.marks, number * _MARK.size)


class Batches(Protocol):
    """A segment's bytes. A `File` is one."""

    @property
    def path(self) -> str: ...
    def read(self, position: int, size: int) -> memoryview: ...


def index_of(
    file: Batches, base_offset: int, end_offset: int, size: int, block_size: int = BLOCK_BYTES
) -> SegmentIndex:
    """Read a local segment, and index its batches. It has no transactions, epochs or producers yet. For a thread.

    Raises StorageError, and DamagedObject if a batch is bad: the bucket must not get a copy that replaces good ones.
    """
    walk, crcs = _Walk(file.path, base_offset, size), bytearray()
    for position in range(0, size, block_size):
        block = file.read(position, min(block_size, size - position))
        crcs += _CRC.pack(crc32c(block))
        walk.take(block)
    if walk.position != size or walk.next_offset > end_offset:
        raise DamagedObject(file.path, f"there is no whole batch of the segment at byte {walk.position}")
    return SegmentIndex(
        base_offset, end_offset, size, walk.latest, walk.latest_offset, block_size, bytes(crcs), bytes(walk.marks)
    )


class _Walk:
    """Checks and marks the batches of a file that arrives block by block."""

    def __init__(self, path: str, base_offset: int, size: int) -> None:
        self.position = 0
        """Of the first batch that is not complete yet."""
        self.next_offset = self.latest_offset = base_offset
        self.latest = NO_TIMESTAMP
        self.marks = bytearray()
        self._path = path
        self._size = size
        self._next_mark = 0
        self._begun = bytearray()

    def take(self, block: memoryview) -> None:
        begun = self._begun
        while begun and block:
            wanted = BATCH_OVERHEAD if len(begun) < BATCH_OVERHEAD else _BATCH.unpack_from(begun)[1] + LOG_OVERHEAD
            missing = wanted - len(begun)
            begun += block[:missing]
            block = block[missing:]
            with memoryview(begun) as view:
                used = self._whole_batches(view)
            del begun[:used]
        begun += block[self._whole_batches(block) :]

    def _whole_batches(self, data: memoryview) -> int:
        at = 0
        while len(data) - at >= BATCH_OVERHEAD:
            base, length, _, magic, crc, _, delta, _, latest = _BATCH.unpack_from(data, at)
            size = length + LOG_OVERHEAD
            if magic != MAGIC or not BATCH_OVERHEAD <= size <= self._size - self.position or base < self.next_offset:
                raise DamagedObject(self._path, f"there is no batch at byte {self.position}")
            if at + size > len(data):
                break
            if crc32c(data[at + _BATCH_CRC_START : at + size]) != crc:
                raise DamagedObject(self._path, f"the checksum of the batch at byte {self.position} is wrong")
            if self.position >= self._next_mark:
                self.marks += _MARK.pack(base, self.position, self.latest)
                self._next_mark = self.position + MARK_BYTES
            if latest > self.latest:
                self.latest, self.latest_offset = latest, base + delta
            self.next_offset = base + delta + 1
            self.position += size
            at += size
        return at
