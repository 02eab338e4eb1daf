"""Decompresses an lz4 frame one block at a time. `lz4_framing.py` shows the format.

cramjam would read a whole frame, whatever it expands to. So it gets one independent block at a time, which expands to
4 MiB at most, and this module checks the header, the sizes and the checksums. All blocks of a frame are decompressed
into one buffer. Frames share nothing, so threads need no lock.
"""

from __future__ import annotations

import struct
from collections.abc import Generator
from typing import Final

import cramjam
import xxhash

from barnabas.protocol.records.compression import CorruptRecords
from barnabas.protocol.types import Buffer

_WORD: Final = struct.Struct("<I")
_MAGIC: Final = 0x184D2204
_SKIPPABLE: Final = range(0x184D2A50, 0x184D2A60)
_DICTIONARY, _CONTENT_CHECKSUM, _CONTENT_SIZE, _BLOCK_CHECKSUMS, _INDEPENDENT = 0x01, 0x04, 0x08, 0x10, 0x20
_VERSION_AND_RESERVED, _VERSION_1 = 0xC2, 0x40
_BLOCK_BYTES: Final = {0x40: 64 << 10, 0x50: 256 << 10, 0x60: 1 << 20, 0x70: 4 << 20}
_UNCOMPRESSED: Final = 1 << 31
_END_MARK: Final = bytes(4)
_MAX_RATIO: Final = 255
_BUFFER_STEP: Final = 64 << 10


def read_frame(data: memoryview, limit: int) -> Generator[Buffer, None, int]:
    """Yields the content of the frame at the start of `data`, and returns the frame's size.

    A piece overwrites the one before it. Raises CorruptRecords. The caller stops once it has more than `limit` bytes.
    """
    try:
        (magic,) = _WORD.unpack_from(data)
        if magic in _SKIPPABLE:
            return _inside(data, 8 + _word(data, 4))
        if magic != _MAGIC:
            raise ValueError("the bytes do not start with a frame")
        position, flags, block_bytes = _header_end(data), data[4], _BLOCK_BYTES[data[5]]
        checksum = xxhash.xxh32() if flags & _CONTENT_CHECKSUM else None
        size, buffer = 0, memoryview(b"")
        while length := _WORD.unpack_from(data, position)[0]:
            if flags & _INDEPENDENT:
                piece, position = _block(data, position, length, flags, block_bytes)
                if not length & _UNCOMPRESSED:
                    if len(buffer) < block_bytes and len(buffer) < (most := _MAX_RATIO * length):
                        buffer = memoryview(bytearray(min(block_bytes, most + -most % _BUFFER_STEP)))
                    # cramjam tries its input both with and without a size in front, and so would accept a block that no
                    # client can read. No block can begin with a multiple of _BUFFER_STEP, which leaves it one reading.
                    piece = buffer[: cramjam.lz4.decompress_block_into(_WORD.pack(len(buffer)) + piece, buffer)]
            else:
                piece, position = _linked_blocks(data, position, limit)
            if checksum is not None:
                checksum.update(piece)
            size += len(piece)
            yield piece
        position += len(_END_MARK)
        if flags & _CONTENT_SIZE and int.from_bytes(data[6:14], "little") not in (0, size):  # 0 means unknown
            raise ValueError("the frame does not have the size that it declares")
        if checksum is not None and _word(data, position) != checksum.intdigest():
            raise ValueError("the content has a wrong checksum")
    except (struct.error, IndexError):
        raise CorruptRecords("lz4: the frame is cut") from None
    except (ValueError, cramjam.DecompressionError) as error:
        raise CorruptRecords(f"lz4: {error}") from None
    return position if checksum is None else position + _WORD.size


def _block(data: memoryview, position: int, length: int, flags: int, block_bytes: int) -> tuple[memoryview, int]:
    """The bytes of the block at `position`, and the position of the next one."""
    start = position + _WORD.size
    end = start + (length & ~_UNCOMPRESSED)
    if end > len(data):
        raise ValueError("the frame is cut")
    if end - start > block_bytes:
        raise ValueError("a block is larger than the header allows")
    if not flags & _BLOCK_CHECKSUMS:
        return data[start:end], end
    if _word(data, end) != xxhash.xxh32_intdigest(data[start:end]):
        raise ValueError("a block has a wrong checksum")
    return data[start:end], end + _WORD.size


def _linked_blocks(data: memoryview, start: int, limit: int) -> tuple[memoryview, int]:
    """The content of all blocks, which refer to each other, and their end. Brokers refuse them before they get here."""
    flags, block_bytes, end, count = data[4], _BLOCK_BYTES[data[5]], start, 0
    while length := _word(data, end):
        end, count = _block(data, end, length, flags, block_bytes)[1], count + 1
    descriptor = bytes((flags & ~(_DICTIONARY | _CONTENT_CHECKSUM | _CONTENT_SIZE), data[5]))
    frame = b"".join((data[:4], descriptor, bytes((_header_checksum(descriptor),)), data[start:end], _END_MARK))
    return _content(frame, min(count * block_bytes, _MAX_RATIO * len(frame)), limit), end


def _content(frame: bytes, most: int, limit: int) -> memoryview:
    """The content of a frame that expands to `most` bytes at most, or any bytes that are more than `limit`."""
    if most <= max(limit, *_BLOCK_BYTES.values()):
        return memoryview(cramjam.lz4.decompress(frame))
    output = memoryview(bytearray(limit + 1))
    try:
        return output[: cramjam.lz4.decompress_into(frame, output)]
    except cramjam.DecompressionError as error:
        if str(error) != "failed to write whole buffer":
            raise
        return output


def _header_end(data: memoryview) -> int:
    flags = data[4]
    end = 6 + (8 if flags & _CONTENT_SIZE else 0) + (4 if flags & _DICTIONARY else 0)
    if flags & _VERSION_AND_RESERVED != _VERSION_1 or data[5] not in _BLOCK_BYTES:
        raise ValueError("the header has unknown flags")
    if data[end] != _header_checksum(data[4:end]):
        raise ValueError("the header has a wrong checksum")
    return end + 1


def _header_checksum(descriptor: Buffer) -> int:
    return xxhash.xxh32_intdigest(descriptor) >> 8 & 0xFF


def _inside(data: memoryview, end: int) -> int:
    if end > len(data):
        raise ValueError("the frame is cut")
    return end


def _word(data: memoryview, position: int) -> int:
    number: int = _WORD.unpack_from(data, position)[0]
    return number
