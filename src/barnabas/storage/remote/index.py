"""The index object of a remote segment: all that a reader or a new replica needs besides the batches.

    int32 CRC-32C of the rest | int16 format | MessagePack of `SegmentIndex`

Its tables are big-endian arrays, which searches use in place.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Sequence
from struct import Struct
from typing import Final

import msgspec

from barnabas.protocol.records.batch import LENGTH_OFFSET, NO_TIMESTAMP
from barnabas.protocol.records.crc32c import crc32c
from barnabas.protocol.records.loops import latest_batch
from barnabas.protocol.types import Buffer
from barnabas.storage.remote.documents import FORMAT, CorruptObject
from barnabas.storage.segments.transaction_index import AbortedTransaction

BLOCK_BYTES: Final = 256 * 1024
MARK_BYTES: Final = 64 * 1024

_CRC: Final = Struct(">I")
_FORMAT: Final = Struct(">h")
_MARK: Final = Struct(">qqq")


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
        """Read an object's content. Raises CorruptObject with the object's `name`."""
        rest = memoryview(data)[_CRC.size :]
        if len(rest) < _FORMAT.size or _CRC.unpack_from(data)[0] != crc32c(rest):
            raise CorruptObject(name, "its checksum is wrong")
        if (found := _FORMAT.unpack_from(rest)[0]) != FORMAT:
            raise CorruptObject(name, f"it has format {found}, and this release knows format {FORMAT}")
        try:
            return msgspec.msgpack.decode(rest[_FORMAT.size :], type=cls)
        except msgspec.DecodeError as error:
            raise CorruptObject(name, str(error)) from None

    def check_blocks(self, position: int, data: Buffer, name: str) -> None:
        """Check whole blocks of the `.log` object, which begin at `position`. Raises CorruptObject with its `name`."""
        view, size = memoryview(data), self.block_size
        for at in range(0, len(view), size):
            number = (position + at) // size
            expected = self.block_crcs[number * _CRC.size : (number + 1) * _CRC.size]
            if _CRC.pack(crc32c(view[at : at + size])) != expected:
                raise CorruptObject(name, f"the checksum of the block at byte {position + at} is wrong")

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


def index_of(
    path: str, portions: Iterable[Buffer], base_offset: int, end_offset: int, block_size: int = BLOCK_BYTES
) -> SegmentIndex:
    """Index a segment, given as portions of whole batches. It has no transactions, epochs or producers yet.

    Batches from a disk must have been checked, because the bucket must not get a copy that replaces good ones. Raises
    CorruptObject with the segment's `path` if a portion ends within a batch.
    """
    blocks, marks = _BlockCrcs(block_size), bytearray()
    position, next_mark, latest, latest_offset = 0, 0, NO_TIMESTAMP, base_offset
    for portion in portions:
        data = memoryview(portion)
        blocks.add(data)
        while data:
            if position >= next_mark:
                marks += _MARK.pack(int.from_bytes(data[:LENGTH_OFFSET], signed=True), position, latest)
                next_mark = position + MARK_BYTES
            size, latest, latest_offset = latest_batch(data, next_mark - position, latest, latest_offset)
            if not size:
                raise CorruptObject(path, f"there is no whole batch at byte {position}")
            data, position = data[size:], position + size
    return SegmentIndex(
        base_offset, end_offset, position, latest, latest_offset, block_size, blocks.table(), bytes(marks)
    )


class _BlockCrcs:
    """The CRC of each block of bytes that arrive in portions of any size."""

    def __init__(self, block_size: int) -> None:
        self._block_size = self._room = block_size
        self._table = bytearray()
        self._crc = 0

    def add(self, data: memoryview) -> None:
        while len(data) >= self._room:
            self._table += _CRC.pack(crc32c(data[: self._room], self._crc))
            data, self._crc, self._room = data[self._room :], 0, self._block_size
        self._crc, self._room = crc32c(data, self._crc), self._room - len(data)

    def table(self) -> bytes:
        return bytes(self._table) + (_CRC.pack(self._crc) if self._room < self._block_size else b"")
