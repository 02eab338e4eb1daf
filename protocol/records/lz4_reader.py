"""Decompresses an lz4 frame one block at a time. `lz4_framing.py` shows the format.

cramjam reads only whole frames, whatever they expand to. So each independent block goes to it as a frame of its own,
which expands to 4 MiB at most. This module checks what covers all blocks: the header, the size and the checksum.
"""

from __future__ import annotations

import struct
from collections.abc import Generator
from typing import Final

import cramjam
import xxhash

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


def read_frame(data: memoryview, limit: int) -> Generator[Buffer, None, int]:
    """Yields the content of the frame at the start of `data`, and returns the frame's size.

    ValueError if it is damaged. The caller stops once it has more than `limit` bytes.
    """
    try:
        return (yield from _read_frame(data, limit))
    except (struct.error, IndexError):
        raise ValueError("the frame is cut") from None
    except cramjam.DecompressionError as error:
        raise ValueError(str(error)) from None


def _read_frame(data: memoryview, limit: int) -> Generator[Buffer, None, int]:
    if _word(data, 0) in _SKIPPABLE:
        return _inside(data, 8 + _word(data, 4))
    position, flags, block_size = _header_end(data), data[4], data[5]
    descriptor = bytes((flags & ~(_DICTIONARY | _CONTENT_CHECKSUM | _CONTENT_SIZE), block_size))
    header = _WORD.pack(_MAGIC) + descriptor + bytes((_header_checksum(descriptor),))
    checksum, size = xxhash.xxh32(), 0
    while length := _word(data, position):
        # Linked blocks refer to each other, so they stay together. Brokers refuse them before they get here.
        end, count = _block_end(data, position, length, flags), 1
        while not flags & _INDEPENDENT and (length := _word(data, end)):
            end, count = _block_end(data, end, length, flags), count + 1
        frame = b"".join((header, data[position:end], _END_MARK))
        piece = _content(frame, min(count * _BLOCK_BYTES[block_size], _MAX_RATIO * len(frame)), limit)
        if flags & _CONTENT_CHECKSUM:
            checksum.update(piece)
        position, size = end, size + len(piece)
        yield piece
    position += len(_END_MARK)
    if flags & _CONTENT_SIZE and int.from_bytes(data[6:14], "little") not in (0, size):  # 0 means unknown
        raise ValueError("the frame does not have the size that it declares")
    if not flags & _CONTENT_CHECKSUM:
        return position
    if _word(data, position) != checksum.intdigest():
        raise ValueError("the content has a wrong checksum")
    return position + _WORD.size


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
    if _word(data, 0) != _MAGIC:
        raise ValueError("the bytes do not start with a frame")
    flags = data[4]
    end = 6 + (8 if flags & _CONTENT_SIZE else 0) + (4 if flags & _DICTIONARY else 0)
    if flags & _VERSION_AND_RESERVED != _VERSION_1 or data[5] not in _BLOCK_BYTES:
        raise ValueError("the header has unknown flags")
    if data[end] != _header_checksum(data[4:end]):
        raise ValueError("the header has a wrong checksum")
    return end + 1


def _header_checksum(descriptor: Buffer) -> int:
    return xxhash.xxh32_intdigest(descriptor) >> 8 & 0xFF


def _block_end(data: memoryview, start: int, length: int, flags: int) -> int:
    checksum_size = _WORD.size if flags & _BLOCK_CHECKSUMS else 0
    return _inside(data, start + _WORD.size + (length & ~_UNCOMPRESSED) + checksum_size)


def _inside(data: memoryview, end: int) -> int:
    if end > len(data):
        raise ValueError("the frame is cut")
    return end


def _word(data: memoryview, position: int) -> int:
    number: int = _WORD.unpack_from(data, position)[0]
    return number
