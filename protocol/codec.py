"""Encoding and decoding of messages.

Whatever the input, decoding raises only MalformedMessage. It allocates in proportion to the actual bytes, not to the
lengths that they declare. Encoding raises LocalProtocolError for values that do not fit.

`_codec.c` does the work, by a table for each message and version (`tables`). Its twin is a pair of Python functions for
each (`decoder` and `encoder`). All are made on first use. The twin runs if there is no compiled module, and for a
message that the module refuses: only the twin explains mistakes, so both raise the same errors.
"""

from __future__ import annotations

import struct
from collections.abc import Callable
from typing import TYPE_CHECKING, Final, TypeVar

from barnabas.compiled import compiled
from barnabas.protocol.decoder import compile_decoder
from barnabas.protocol.encoder import compile_encoder
from barnabas.protocol.errors import LocalProtocolError, MalformedMessage
from barnabas.protocol.message import Message
from barnabas.protocol.records.loops import COMPILED_CODEC
from barnabas.protocol.source import Compiled
from barnabas.protocol.tables import root_row
from barnabas.protocol.types import Buffer, FileSlice, Part

if TYPE_CHECKING or COMPILED_CODEC:
    from barnabas.protocol import _codec  # pyright: ignore[reportMissingModuleSource]

M = TypeVar("M", bound=Message)
_T = TypeVar("_T")

MAX_FRAME_BYTES: Final = 0x7FFFFFFF
_LENGTH: Final = struct.Struct(">i")


class _OnFirstUse(dict[tuple[type[Message], int], _T]):
    def __init__(self, make: Callable[[type[Message], int], _T]) -> None:
        self._make = make

    def __missing__(self, key: tuple[type[Message], int]) -> _T:
        return self.setdefault(key, self._make(*key))


_tables: Final = _OnFirstUse(lambda cls, version: _codec.table(root_row(cls, version)))
_decoders: Final = _OnFirstUse(compile_decoder)
_encoders: Final = _OnFirstUse(compile_encoder)


@compiled
def decode(cls: type[M], version: int, data: Buffer, offset: int = 0) -> tuple[M, int]:
    """Read a message of `cls` that starts at byte `offset` of `data`: the message and the offset after it.

    `records` fields are views of `data`, and are writable if `data` is. Bytes after the message are not an error.
    Raises MalformedMessage, and LocalProtocolError if there is no such version.
    """
    if COMPILED_CODEC and (found := _codec.decode(_tables[cls, version], data, offset)):
        return found
    decoder = _decoders[cls, version]
    view = data if type(data) is memoryview else memoryview(data)
    try:
        message, end = decoder.run(view, offset, len(view))
    except (struct.error, IndexError, ValueError) as error:
        raise _malformed(decoder, error, len(view)) from None
    return message, end


@compiled
def encode(message: Message, version: int) -> bytes:
    """The bytes of `message` at `version`. Raises LocalProtocolError for a value or version that does not fit."""
    if COMPILED_CODEC and (data := _codec.encode(_tables[type(message), version], message)) is not None:
        return data
    parts = _parts(message, version, bytearray())
    for part in parts:
        if isinstance(part, FileSlice):
            raise LocalProtocolError(f"{message.NAME} holds a file's slice: send its parts instead")
    return b"".join(parts)  # type: ignore[arg-type]


@compiled
def encode_frame(message: Message, version: int, header: bytes) -> list[Part]:
    """A length, `header` and `message`, in parts. Each `records` field that is not empty is a part, uncopied."""
    if COMPILED_CODEC and (frame := _codec.frame(_tables[type(message), version], message, header)):
        return frame
    first = bytearray(_LENGTH.size) + header
    parts = _parts(message, version, first)
    size = sum(map(len, parts)) - _LENGTH.size
    if size > MAX_FRAME_BYTES:
        raise LocalProtocolError(f"{message.NAME} of {size} bytes does not fit a frame")
    _LENGTH.pack_into(first, 0, size)
    return parts


def prepare(cls: type[Message], version: int) -> None:
    """Make the table or the functions now, so that the first message of its kind does not wait."""
    for made in (_tables,) if COMPILED_CODEC else (_decoders, _encoders):
        _ = made[cls, version]


def _parts(message: Message, version: int, first: bytearray) -> list[Part]:
    """Append `message` to `first`. Returns that and the parts that follow it."""
    encoder = _encoders[type(message), version]
    parts: list[Part] = []
    try:
        encoder.run(message, first, parts)
    except (struct.error, AttributeError, TypeError, ValueError, OverflowError) as error:
        _, path = encoder.where(error)
        raise LocalProtocolError(f"{path} at version {version}: {error}") from error
    return parts


def _malformed(decoder: Compiled, error: Exception, size: int) -> MalformedMessage:
    offset, path = decoder.where(error, size)
    if isinstance(error, UnicodeDecodeError):
        reason = f"invalid UTF-8: {error.reason}"
    elif isinstance(error, struct.error | IndexError):
        reason = f"ends too early, {size} bytes long"
    else:
        reason = str(error)
    return MalformedMessage(reason, offset, path)
