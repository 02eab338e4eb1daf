"""The part of the lz4 frame format that Java's clients can read. A broker stores nothing else.

    magic 4 | flags 1 | block size 1 | content size 8? | checksum 1 | blocks | 0 0 0 0 | content checksum 4?

A block is a length, that many bytes, and perhaps a checksum. The format allows more than Java's reader does: linked
blocks, a dictionary, empty blocks, skippable frames, and further frames. A Java consumer cannot get past such a batch.
"""

from __future__ import annotations

import struct
from typing import Final

from barnabas.protocol.records.compression import CorruptRecords, DecompressionLimitExceeded

_MAGIC: Final = b"\x04\x22\x4d\x18"
_FLAGS_OFFSET: Final = 4
_HEADER_BYTES: Final = 7
_DICTIONARY, _CONTENT_CHECKSUM, _CONTENT_SIZE, _BLOCK_CHECKSUMS, _INDEPENDENT = 0x01, 0x04, 0x08, 0x10, 0x20
_LENGTH: Final = struct.Struct("<I")
_UNCOMPRESSED: Final = 1 << 31
_EMPTY_BLOCKS: Final = (_UNCOMPRESSED, 1)
"""The lengths of blocks without content: no bytes as they are, and one compressed byte."""
_BLOCK_COST: Final = 1024


def header_defect(frame: memoryview) -> str | None:
    """The reason why Java would refuse the frame's header, or None."""
    if len(frame) < _HEADER_BYTES or bytes(frame[:_FLAGS_OFFSET]) != _MAGIC:
        return "the bytes do not start with a frame"
    if not frame[_FLAGS_OFFSET] & _INDEPENDENT:
        return "blocks must be independent: Java's clients cannot read linked ones"
    if frame[_FLAGS_OFFSET] & _DICTIONARY:
        return "Java's clients cannot read a frame that names a dictionary"
    return None


def check_framing(frame: memoryview, limit: int) -> None:
    """Raise CorruptRecords unless these bytes are one frame whose blocks Java would all read.

    `limit` is the one for decompression. Here a block counts as `_BLOCK_COST` bytes, which bounds the time.
    """
    if defect := header_defect(frame):
        raise CorruptRecords(f"lz4: {defect}")
    flags = frame[_FLAGS_OFFSET]
    position = _HEADER_BYTES + (8 if flags & _CONTENT_SIZE else 0)
    block_overhead = _LENGTH.size + (4 if flags & _BLOCK_CHECKSUMS else 0)
    left, after_empty = limit, False
    while position + _LENGTH.size <= len(frame):
        (length,) = _LENGTH.unpack_from(frame, position)
        if not length:
            if position + _LENGTH.size + (4 if flags & _CONTENT_CHECKSUM else 0) < len(frame):
                raise CorruptRecords("lz4: bytes follow the frame, and Java's clients would not read them")
            return
        if left < 0:
            raise DecompressionLimitExceeded(f"lz4: {len(frame)} bytes have more than {limit // _BLOCK_COST} blocks")
        if after_empty and length not in _EMPTY_BLOCKS:
            raise CorruptRecords("lz4: Java's clients would not read the blocks after an empty one")
        left, after_empty = left - _BLOCK_COST, length in _EMPTY_BLOCKS
        position += block_overhead + (length & ~_UNCOMPRESSED)
    raise CorruptRecords("lz4: the frame is cut")
