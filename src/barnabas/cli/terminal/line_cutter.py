"""Cuts the bytes of standard input into lines. A pure core; `streams` feeds it.

The bytes of a line are data and stay unchanged, whatever their encoding. Two things are not data. The first is a byte
order mark at the start of the input; a UTF-16 mark also says how to read the rest. The second is Windows line endings,
if the first line has one.
"""

from __future__ import annotations

import codecs
from typing import Final

_MARKS: Final = (codecs.BOM_UTF8, codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)


class LineCutter:
    """Call `cut` for each chunk and `finish` at the end. Invalid UTF-16 raises UnicodeDecodeError."""

    def __init__(self) -> None:
        self.begun_bytes = 0
        """The length of the unfinished line."""
        self._begun: list[bytes] = []
        self._beginning: bytes | None = b""  # None once the encoding is known
        self._decoder: codecs.IncrementalDecoder | None = None
        self._end: bytes | None = None

    def cut(self, chunk: bytes) -> list[bytes]:
        """The lines that this chunk completes, without their line endings."""
        if self._beginning is not None:
            chunk = self._beginning + chunk
            if any(mark.startswith(chunk) and mark != chunk for mark in _MARKS):
                self._beginning = chunk
                return []
            self._beginning = None
            chunk = self._begin(chunk)
        return self._split(chunk if self._decoder is None else self._decoder.decode(chunk).encode())

    def finish(self) -> list[bytes]:
        """The last line, if the input does not end with a newline."""
        rest = b"" if self._decoder is None else self._decoder.decode(b"", final=True).encode()
        lines = self._split((self._beginning or b"") + rest)
        return [*lines, b"".join(self._begun)] if self.begun_bytes else lines

    def _begin(self, chunk: bytes) -> bytes:
        if chunk.startswith(codecs.BOM_UTF8):
            return chunk[len(codecs.BOM_UTF8) :]
        if chunk.startswith(_MARKS):
            self._decoder = codecs.getincrementaldecoder("utf-16")()
        return chunk

    def _split(self, chunk: bytes) -> list[bytes]:
        first, *others = chunk.split(b"\n")
        self._begun.append(first)
        self.begun_bytes += len(first)
        if not others:
            return []
        lines = [b"".join(self._begun), *others]
        last = lines.pop()
        self._begun, self.begun_bytes = [last], len(last)
        if self._end is None:
            self._end = b"\r" if lines[0].endswith(b"\r") else b""
        return [line.removesuffix(b"\r") for line in lines] if self._end else lines
