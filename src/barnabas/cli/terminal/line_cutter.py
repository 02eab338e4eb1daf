"""Cuts the bytes of standard input into lines. A pure core; `streams` feeds it.

The bytes of a line are data and stay unchanged, whatever their encoding. Two things are not data: UTF-8's byte order
mark at the start of the input, and Windows line endings, if the first line has one.
"""

from __future__ import annotations

from codecs import BOM_UTF8


class LineCutter:
    """Call `cut` for each chunk and `finish` at the end."""

    def __init__(self) -> None:
        self.begun_bytes = 0
        """The length of the unfinished line."""
        self._begun: list[bytes] = []
        self._beginning: bytes | None = b""  # None once it cannot be a part of the mark
        self._end: bytes | None = None

    def cut(self, chunk: bytes) -> list[bytes]:
        """The lines that this chunk completes, without their line endings."""
        if self._beginning is not None:
            chunk = self._beginning + chunk
            if BOM_UTF8.startswith(chunk) and chunk != BOM_UTF8:
                self._beginning = chunk
                return []
            self._beginning = None
            chunk = chunk.removeprefix(BOM_UTF8)
        return self._split(chunk)

    def finish(self) -> list[bytes]:
        """The last line, if the input does not end with a newline."""
        lines = self._split(self._beginning or b"")
        return [*lines, b"".join(self._begun)] if self.begun_bytes else lines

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
