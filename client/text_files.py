"""Reads text files in the encodings that editors save. Clients, nodes and commands use it for every text file.

Editors, spreadsheets and shells encode the same text in many ways. This module follows everything that a file says
about itself: a byte order mark, UTF-16 and UTF-32 with or without one, and the line ends of Windows and old Macs. It
does not guess. Bytes that are not UTF-8 raise an error with their position, unless the format has a rule for them.
"""

from __future__ import annotations

import codecs
import re
from pathlib import Path
from typing import Final

BYTE_ORDER_MARK: Final = "\ufeff"

# The longer mark comes first, because that of UTF-32 begins like that of UTF-16.
_MARKS: Final = (
    (codecs.BOM_UTF8, "utf-8"),
    (codecs.BOM_UTF32_LE, "utf-32-le"),
    (codecs.BOM_UTF32_BE, "utf-32-be"),
    (codecs.BOM_UTF16_LE, "utf-16-le"),
    (codecs.BOM_UTF16_BE, "utf-16-be"),
)
# The places of the zero bytes if the first two characters are ASCII, as in every format that is read here.
_ZEROES: Final = (
    (b"\1\0\0\0\1\0\0\0", "utf-32-le"),
    (b"\0\0\0\1\0\0\0\1", "utf-32-be"),
    (b"\1\0\1\0", "utf-16-le"),
    (b"\0\1\0\1", "utf-16-be"),
)
_LINE_END: Final = re.compile(r"\r\n?")
_MARKED_LINE: Final = re.compile(f"^{BYTE_ORDER_MARK}+", re.MULTILINE)


class UnreadableText(ValueError):
    """The text cannot be read. `line` and `column` count from 1. `reason` says why, and how to fix it."""

    def __init__(self, reason: str, line: int, column: int | None = None) -> None:
        super().__init__(f"line {line}" + (f", column {column}" if column is not None else "") + f": {reason}")
        self.line = line
        self.column = column
        self.reason = reason


def read_text(path: Path | str, *, otherwise: str | None = None) -> str:
    """The text of a file, see `decode_text`. OSError if the file cannot be read."""
    return decode_text(Path(path).read_bytes(), otherwise=otherwise)


def decode_text(data: bytes, *, otherwise: str | None = None) -> str:
    """The text, with newlines as line ends. Raises UnreadableText with the place of the mistake.

    `otherwise` is the encoding of files that are not UTF-8, if the format has one.
    """
    encoding = encoding_of(data)
    try:
        text = data.decode(encoding)
    except UnicodeDecodeError as error:
        if otherwise is None or encoding != "utf-8":
            raise _undecodable(data, encoding, error) from None
        text = data.decode(otherwise)
    text = _LINE_END.sub("\n", text)
    if BYTE_ORDER_MARK in text:
        text = _MARKED_LINE.sub("", text)  # concatenated files have a byte order mark in the middle
    if "\0" in text:
        raise _at("a zero byte, which no text file has", text, text.index("\0"))
    return text


def encoding_of(data: bytes) -> str:
    """The encoding that the beginning of a file shows, by default UTF-8."""
    for mark, encoding in _MARKS:
        if data.startswith(mark):
            return encoding
    for pattern, encoding in _ZEROES:
        beginning = data[: len(pattern)]
        if len(beginning) == len(pattern) and all(
            (a == 0) == (b == 0) for a, b in zip(beginning, pattern, strict=True)
        ):
            return encoding
    return "utf-8"


def _undecodable(data: bytes, encoding: str, error: UnicodeDecodeError) -> UnreadableText:
    if encoding != "utf-8":
        reason = f"the file starts as {encoding[:6].upper()}, but the rest is not; save it as UTF-8"
    else:
        reason = f"byte 0x{data[error.start]:02x} is not UTF-8; save the file as UTF-8"
    before = _LINE_END.sub("\n", data[: error.start].decode(encoding, "replace")).lstrip(BYTE_ORDER_MARK)
    return _at(reason, before, len(before))


def _at(reason: str, text: str, position: int) -> UnreadableText:
    begin = text.rfind("\n", 0, position) + 1
    return UnreadableText(reason, text.count("\n", 0, position) + 1, position - begin + 1)
