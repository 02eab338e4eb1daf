"""Turns a file's bytes into lines, and lines back into exactly those bytes, so that positions stay right. Pure."""

from __future__ import annotations

import codecs
import re
from collections.abc import Sequence
from io import StringIO
from typing import Final

from barnabas.connect.data import DataError

BYTE_ORDER_MARK: Final = "\ufeff"
_MARKS: Final = (codecs.BOM_UTF8, codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)
_UNREADABLE: Final = re.compile("[\ud800-\udfff]")


class Text:
    def __init__(self, head: bytes, encoding: str) -> None:
        """Raises DataError if the file's first bytes contradict `encoding`, because every line would be wrong."""
        name = codecs.lookup(encoding).name.removesuffix("-sig")
        needs_mark = name in ("utf-16", "utf-32")
        if needs_mark:  # only a file's first piece has the mark that gives the order of its bytes
            name += "-be" if head.startswith(BYTE_ORDER_MARK.encode(f"{name}-be")) else "-le"
        start = head[:8].decode(name, "replace")[:2]
        lacks_own_mark = (needs_mark or head.startswith(_MARKS)) and not start.startswith(BYTE_ORDER_MARK)
        has_zero = "\0" in start and any(head[:4])  # a log that was truncated under its writer begins with many
        if len(head) >= 4 and (lacks_own_mark or has_zero):
            examples = "utf-16, or to utf-16-le if it has no byte order mark"
            raise DataError(f"line 1: it is not {encoding} text: set file.encoding, for example to {examples}")
        self.encoding: Final = name
        self._errors: Final = "surrogatepass" if self.encoding.startswith(("utf-16", "utf-32")) else "surrogateescape"

    def lines(self, data: bytes) -> tuple[list[str], str]:
        """The whole lines with their ends, and the rest. A carriage return at the very end may be half of an end."""
        text = codecs.getincrementaldecoder(self.encoding)(self._errors).decode(data)
        lines = StringIO(text, newline="").readlines()
        return lines, "" if not lines or text.endswith("\n") else lines.pop()

    def bytes_of(self, lines: Sequence[str], data: bytes) -> bytes:
        """The start of `data` that has these lines."""
        encoded = "".join(lines).encode(self.encoding, self._errors)
        if data.startswith(encoded):
            return encoded
        # cp932, Big5 and their like spell some characters in two ways. Their line ends are those of ASCII.
        return b"".join(data.splitlines(keepends=True)[: len(lines)])


def is_readable(line: str) -> bool:
    """Whether all of the line's bytes were text in the file's encoding."""
    return line.isascii() or _UNREADABLE.search(line) is None


def readable(line: str) -> str:
    """With the replacement character for each byte that was not."""
    return _UNREADABLE.sub("\ufffd", line)
