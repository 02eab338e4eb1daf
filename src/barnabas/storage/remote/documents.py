"""The frame of heads, pages and topic descriptions: JSON with a format number and a checksum.

    {"format":1,"crc32c":2841396470,"content":{...}}

The checksum covers the bytes of `content` as they stand in the object.
"""

from __future__ import annotations

from typing import Final, TypeVar

import msgspec

from barnabas.protocol.records.crc32c import crc32c

FORMAT: Final = 1

T = TypeVar("T")


class CorruptObject(Exception):
    """An object in the bucket is not what was written, or a later release wrote it."""

    def __init__(self, name: str, reason: str) -> None:
        super().__init__(name, reason)
        self.name = name
        self.reason = reason

    def __str__(self) -> str:
        return f"{self.name} cannot be used: {self.reason}"


class _Frame(msgspec.Struct):
    format: int
    crc32c: int
    content: msgspec.Raw


def encode(document: msgspec.Struct) -> bytes:
    """The object for a head, a page or a topic description."""
    content = msgspec.json.encode(document)
    return msgspec.json.encode(_Frame(FORMAT, crc32c(content), msgspec.Raw(content)))


def decode(data: bytes, kind: type[T], name: str) -> T:
    """Read what `encode` wrote. Raises CorruptObject with the object's `name`."""
    try:
        frame = msgspec.json.decode(data, type=_Frame)
        if frame.format != FORMAT:
            raise CorruptObject(name, f"it has format {frame.format}, and this release knows format {FORMAT}")
        content = bytes(frame.content)
        if crc32c(content) != frame.crc32c:
            raise CorruptObject(name, "its checksum is wrong")
        return msgspec.json.decode(content, type=kind)
    except (msgspec.DecodeError, UnicodeDecodeError) as error:
        raise CorruptObject(name, str(error)) from None
