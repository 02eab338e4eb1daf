"""Text and tables as wide as the terminal, broken between words and never inside one.

A terminal breaks a long line at its edge, even in the middle of an address or a name. In a pipe or a file, lines stay
whole for `grep`.
"""

from __future__ import annotations

import os
import re
import sys
from collections.abc import Sequence
from typing import Final, TextIO

UNBOUNDED: Final = sys.maxsize
"""The width of a stream that is not a terminal."""
GAPS: Final = (3, 1)
"""The gaps between table columns: the preferred one, and the one for narrow terminals."""
_DEFAULT_WIDTH: Final = 80
_WORD: Final = re.compile(r"\s*\S+")
_LISTED: Final = re.compile(r"[^,]+,?|,")


def say(text: str, *, err: bool = False, hang: int = 0) -> None:
    """Print lines for people, on standard error if `err`. Wrapped lines are indented by `hang` columns."""
    stream = sys.stderr if err else sys.stdout
    width = width_of(stream)
    for line in text.split("\n"):
        for part in fold(line, width, hang):
            print(part, file=stream)
    stream.flush()


def width_of(stream: TextIO) -> int:
    """The number of columns in a line of this stream."""
    if not stream.isatty():
        return UNBOUNDED
    given = os.environ.get("COLUMNS", "")
    if given.isdecimal() and int(given):
        return int(given)
    try:
        return os.get_terminal_size(stream.fileno()).columns or _DEFAULT_WIDTH
    except (OSError, ValueError):
        return _DEFAULT_WIDTH


def breadth(text: str) -> int:
    """The text's width in terminal columns. Chinese, Japanese and Korean characters take two, accents take zero."""
    if text.isascii():
        return len(text)
    from rich.cells import cell_len  # noqa: PLC0415 - every command imports this module

    return cell_len(text)


def fold(text: str, width: int, hang: int = 0) -> list[str]:
    """Wrap the text to this width. Longer words stay whole, but lists break after commas if necessary.

    rich would break or cut such a word, and it may be an address.
    """
    if breadth(text) <= width:
        return [text]
    lines = [""]
    for word in _words(text, width - hang):
        if lines[-1].strip() and breadth(lines[-1]) + breadth(word) > width:
            lines.append(" " * hang + word.lstrip())
        else:
            lines[-1] += word
    return lines


def _words(text: str, width: int) -> list[str]:
    """Split the text into words, each with its leading space. A list wider than `width` is split into its items."""
    words: list[str] = []
    for word in _WORD.findall(text):
        words += _LISTED.findall(word) if breadth(word.strip()) > width else [word]
    return words


def column_widths(rows: Sequence[Sequence[str]], width: int) -> tuple[int, list[int]] | None:
    """The gap between columns and how wide each is; None if words would have to be broken.

    If the columns do not fit as they are, the widest ones shrink.
    """
    columns = list(zip(*rows, strict=True))
    widths = [max(map(breadth, column)) for column in columns]
    room = width
    for gap in GAPS:
        room = width - gap * (len(columns) - 1)
        if sum(widths) <= room:
            return gap, widths
    least = [
        max((breadth(word.strip()) for cell in column for word in _words(cell, 0)), default=0) for column in columns
    ]
    for most in range(room, 0, -1):
        narrowed = [max(low, min(each, most)) for low, each in zip(least, widths, strict=True)]
        if sum(narrowed) <= room:
            return GAPS[-1], narrowed
    return None
