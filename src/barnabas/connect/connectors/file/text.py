"""Turns a file's bytes into lines, and lines back into exactly those bytes, so that positions stay right. Pure."""

from __future__ import annotations

import codecs
import re
from collections.abc import Sequence
from io import StringIO
from typing import Final

from barnabas.client.text_files import encoding_of

_UNREADABLE: Final = re.compile("[\ud800-\udfff]")


class Text:
    def __init__(self, head: bytes, encoding: str) -> None:
        """A file that shows its encoding, by a byte order mark or as UTF-16 does, overrules `encoding`."""
        shown, named = encoding_of(head), codecs.lookup(encoding).name
        is_shown = shown != "utf-8" or head.startswith(codecs.BOM_UTF8)
        plain = {"utf-8-sig": "utf-8", "utf-16": "utf-16-le", "utf-32": "utf-32-le"}.get(named, named)
        self.encoding: Final = shown if is_shown else plain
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
