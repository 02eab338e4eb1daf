"""The four compression codecs of record batches, each in the framing that Java clients read and write.

These rules hold:

* `compress` writes formats that every client can read: gzip, snappy in xerial's framing, lz4 frames whose blocks are
  independent (Java refuses linked ones), zstd frames.
* `decompress` reads every format that a client may write: those above, plus raw snappy and linked lz4 blocks.
* `decompress` never returns more than `limit` bytes, and holds little more than that while it works. Data that claims
  or expands to more raises `DecompressionLimitExceeded`. Any other defect raises `CorruptRecords`.
* `decompress_pieces` gives the same bytes as a stream. It holds one piece, and the window that the codec looks back on.

cramjam compresses. It cannot decompress a piece at a time, so zlib, zstd and `lz4_reader` do that. Each is imported on
first use: a node whose topics are not compressed never loads one.
"""

from __future__ import annotations

import struct
import sys
import zlib
from collections.abc import Generator, Iterable, Iterator
from enum import IntEnum
from functools import cache
from importlib import import_module
from typing import Any, TypeAlias

from barnabas.protocol.errors import RemoteProtocolError
from barnabas.protocol.types import Buffer

_Frame: TypeAlias = Generator[Buffer, None, int]
"""Yields the pieces of the frame at the start of some data, and returns the compressed size of that frame."""


class CorruptRecords(RemoteProtocolError):
    """Record batches with invalid bytes."""


class DecompressionLimitExceeded(CorruptRecords):
    """Compressed bytes that would expand beyond the limit the caller gave."""


class UnsupportedCompression(CorruptRecords):
    """Attributes that name an undefined codec (5 to 7)."""


class Compression(IntEnum):
    """A batch's codec: the low three bits of its attributes."""

    NONE = 0
    GZIP = 1
    SNAPPY = 2
    LZ4 = 3
    ZSTD = 4

    @classmethod
    def of(cls, name: str) -> Compression:
        """The codec that clients and `compression.type` call `name`; `none` and `uncompressed` are the same.

        Raises ValueError for any other name, `producer` among them.
        """
        try:
            return cls.NONE if name == "uncompressed" else cls[name.upper()]
        except KeyError:
            raise ValueError(f"no compression is called {name!r}") from None


COMPRESSOR = "cramjam"
"""The module that compresses all codecs."""
DECOMPRESSORS = {
    Compression.GZIP: "zlib",
    Compression.SNAPPY: "cramjam",
    Compression.LZ4: "barnabas.protocol.records.lz4_reader",
    Compression.ZSTD: "compression.zstd" if sys.version_info >= (3, 14) else "backports.zstd",
}
"""The module that decompresses each codec."""

_XERIAL_MAGIC = b"\x82SNAPPY\x00"
_XERIAL_HEADER = _XERIAL_MAGIC + struct.pack(">ii", 1, 1)
_XERIAL_BLOCK_BYTES = 32 * 1024
_XERIAL_LENGTH = struct.Struct(">I")
_SNAPPY_MAX_RATIO = 22
"""The most that snappy can expand: a copy of 64 bytes is encoded in three."""

_PIECE_BYTES = 64 * 1024
_FRAME_COST = 16 * 1024
"""A frame that another one follows counts as at least this many bytes, so that the limit also bounds the time."""
_SNAPPY_BLOCK_COST = 1024
_LEAN_WINDOW_BYTES = 32 * 1024 * 1024
_ZSTD_MAGIC = b"\x28\xb5\x2f\xfd"
_ZSTD_SINGLE_SEGMENT = 0x20
_GZIP_WINDOW_BITS = 16 + 15
"""zlib's way to ask for gzip's framing."""

_LZ4_FAST_LEVEL = 1
_LZ4_DEFAULT_LEVEL = 9
_LZ4_MIN_HIGH_LEVEL, _LZ4_MAX_HIGH_LEVEL = 3, 12
_ZSTD_DEFAULT_LEVEL = 3
_GZIP_DEFAULT_LEVEL = -1


def compress(codec: Compression, data: Buffer, level: int | None = None) -> bytes | memoryview:
    """`data` compressed, as one frame of `codec`.

    `level` takes the values of `compression.<codec>.level`, or None for the default. As in Kafka, lz4's default level
    of 9 selects the fast compressor, and any other level selects the slow one.
    """
    if codec is Compression.NONE:
        return memoryview(data)
    import cramjam  # noqa: PLC0415 - saves 1.5 MB

    match codec:
        case Compression.GZIP:
            return memoryview(cramjam.gzip.compress(data, level=None if level == _GZIP_DEFAULT_LEVEL else level))
        case Compression.SNAPPY:
            return _compress_snappy(data)
        case Compression.LZ4:
            lz4 = cramjam.lz4.Compressor(level=_lz4_level(level), content_checksum=False, block_linked=False)
            lz4.compress(bytes(data))  # takes nothing but bytes
            return memoryview(lz4.finish())
        case Compression.ZSTD:
            return memoryview(cramjam.zstd.compress(data, level=_ZSTD_DEFAULT_LEVEL if level is None else level))


def compress_pieces(codec: Compression, pieces: Iterable[Buffer], level: int | None = None) -> Iterator[Buffer]:
    """Like `compress`, as a stream: the results together are one frame."""
    import cramjam  # noqa: PLC0415 - saves 1.5 MB

    match codec:
        case Compression.NONE:
            yield from pieces
            return
        case Compression.SNAPPY:
            yield _XERIAL_HEADER
            for piece in pieces:
                yield _compress_snappy(piece)[len(_XERIAL_HEADER) :]
            return
        case Compression.GZIP:
            compressor: Any = cramjam.gzip.Compressor(level=None if level == _GZIP_DEFAULT_LEVEL else level)
        case Compression.LZ4:
            compressor = cramjam.lz4.Compressor(level=_lz4_level(level), content_checksum=False, block_linked=False)
        case Compression.ZSTD:
            compressor = cramjam.zstd.Compressor(level=_ZSTD_DEFAULT_LEVEL if level is None else level)
    held = 0
    for piece in pieces:
        compressor.compress(bytes(piece))
        held += len(piece)
        if held >= 16 * _PIECE_BYTES:  # each flush ends a block, which costs some compression
            yield bytes(compressor.flush())
            held = 0
    yield bytes(compressor.finish())


def decompress(codec: Compression, data: Buffer, limit: int) -> memoryview:
    """Decompress `data`. Raises DecompressionLimitExceeded if the result is longer than `limit` bytes."""
    if codec is Compression.NONE:
        return memoryview(data)
    whole = bytearray()
    for piece in decompress_pieces(codec, data, limit):
        whole += piece
    return memoryview(whole)


def decompress_pieces(codec: Compression, data: Buffer, limit: int, *, lean: bool = False) -> Iterator[Buffer]:
    """The bytes of `decompress`, a piece at a time. The sizes that frames declare are not trusted.

    A piece is valid only until the next one is taken.

    A zstd frame may ask for a window of up to 128 MiB. With `lean`, it exceeds the limit once it fills 32 MiB of that.
    """
    rest = memoryview(data)
    if codec is Compression.NONE:
        yield rest
        return
    if codec is Compression.SNAPPY:
        yield from _snappy_pieces(rest, limit)
        return
    left = limit
    while True:
        allowed = left
        if lean and codec is Compression.ZSTD and not _has_lean_window(rest):
            allowed = min(left, _LEAN_WINDOW_BYTES)
        frame, size = _frame(codec, rest, allowed), 0
        try:
            while (size := size + len(piece := next(frame))) <= allowed:
                yield piece
        except StopIteration as end:
            rest, left = rest[end.value :], left - max(size, _FRAME_COST)
            if not rest:
                return
            if left >= 0:
                continue
        exceeded = allowed if size > allowed and allowed < left else limit
        raise DecompressionLimitExceeded(f"{codec.name.lower()}: {len(data)} bytes expand to more than {exceeded}")


def _frame(codec: Compression, data: memoryview, limit: int) -> _Frame:
    if codec is Compression.LZ4:
        frame: _Frame = _library(codec).read_frame(data, limit)
        return frame
    return _gzip_frame(data) if codec is Compression.GZIP else _zstd_frame(data)


def _gzip_frame(data: memoryview) -> _Frame:
    decoder, fed = zlib.decompressobj(_GZIP_WINDOW_BITS), 0
    while not decoder.eof:
        chunk: Buffer = decoder.unconsumed_tail
        if not chunk:
            chunk = data[fed : fed + _PIECE_BYTES]  # zlib copies all input that it has not used
            fed += len(chunk)
        try:
            piece = decoder.decompress(chunk, _PIECE_BYTES)
        except zlib.error as error:
            raise CorruptRecords(f"gzip: {error}") from None
        if not chunk and not piece:
            raise CorruptRecords("gzip: the frame is cut")
        yield piece
    return fed - len(decoder.unused_data)


def _zstd_frame(data: memoryview) -> _Frame:
    zstd = _library(Compression.ZSTD)
    decoder, fed = zstd.ZstdDecompressor(), 0
    while not decoder.eof:
        chunk = data[fed : fed + _PIECE_BYTES] if decoder.needs_input else b""
        fed += len(chunk)
        if decoder.needs_input and not chunk:
            raise CorruptRecords("zstd: the frame is cut")
        try:
            piece = decoder.decompress(chunk, _PIECE_BYTES)
        except zstd.ZstdError as error:
            raise CorruptRecords(f"zstd: {error}") from None
        yield piece
    return fed - len(decoder.unused_data)


@cache
def _library(codec: Compression) -> Any:
    return import_module(DECOMPRESSORS[codec])


def _has_lean_window(frame: memoryview) -> bool:
    """Whether a zstd frame's header promises a small window. A single segment's window is its whole content."""
    if len(frame) < 6 or frame[:4] != _ZSTD_MAGIC or frame[4] & _ZSTD_SINGLE_SEGMENT:
        return False
    exponent, eighths = divmod(frame[5], 8)
    return (8 + eighths) << (7 + exponent) <= _LEAN_WINDOW_BYTES


def _lz4_level(level: int | None) -> int:
    if level is None or level == _LZ4_DEFAULT_LEVEL:
        return _LZ4_FAST_LEVEL
    return max(_LZ4_MIN_HIGH_LEVEL, min(level, _LZ4_MAX_HIGH_LEVEL))


def _compress_snappy(data: Buffer) -> bytes:
    import cramjam  # noqa: PLC0415 - saves 1.5 MB

    view = memoryview(data)
    parts: list[Buffer] = [_XERIAL_HEADER]
    for start in range(0, len(view), _XERIAL_BLOCK_BYTES):
        block = memoryview(cramjam.snappy.compress_raw(view[start : start + _XERIAL_BLOCK_BYTES]))
        parts += (_XERIAL_LENGTH.pack(len(block)), block)
    return b"".join(parts)


def _snappy_pieces(data: memoryview, limit: int) -> Iterator[memoryview]:
    """A block is a piece. It is at most `_SNAPPY_MAX_RATIO` times as large as its bytes."""
    if data[: len(_XERIAL_MAGIC)] != _XERIAL_MAGIC:
        yield _snappy_block(data, limit)
        return
    position = len(_XERIAL_HEADER)
    if len(data) < position:
        raise CorruptRecords("snappy: cut in the header")
    while position < len(data):
        start = position + _XERIAL_LENGTH.size
        if start > len(data):
            raise CorruptRecords("snappy: cut in a block's length")
        position = start + _XERIAL_LENGTH.unpack_from(data, position)[0]
        if position > len(data):
            raise CorruptRecords(f"snappy: a block of {position - start} bytes with {len(data) - start} left")
        block = _snappy_block(data[start:position], limit)
        limit -= max(len(block), _SNAPPY_BLOCK_COST)
        yield block


def _snappy_block(block: memoryview, limit: int) -> memoryview:
    import cramjam  # noqa: PLC0415 - saves 1.5 MB

    try:
        size = cramjam.snappy.decompress_raw_len(block)
        if size > _SNAPPY_MAX_RATIO * len(block):
            raise CorruptRecords(f"snappy: {len(block)} bytes cannot expand to the {size} they claim")
        if size > limit:
            raise DecompressionLimitExceeded(f"snappy: {size} bytes, of which {limit} are allowed")
        return memoryview(cramjam.snappy.decompress_raw(block))
    except cramjam.DecompressionError as error:
        raise CorruptRecords(f"snappy: {error}") from None
