"""Reads Java's properties format: `name=value`, `name: value` or `name value`, comments, continued lines, escapes.

Follows java.util.Properties: a line that starts with # or ! is a comment, an odd number of backslashes at a line's
end continues it, white space before a name, around the separator and at the start of a continued line is dropped,
`\\uXXXX`, `\\t`, `\\n`, `\\r` and `\\f` are escapes, and any other escaped character stands for itself.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path
from typing import Final

import msgspec

_SPACE: Final = " \t\f"
_ESCAPES: Final = {"t": "\t", "n": "\n", "r": "\r", "f": "\f"}
_ESCAPE: Final = re.compile(r"\\(u[0-9a-fA-F]{4}|.|$)", re.DOTALL)
_NAME: Final = re.compile(r"(?:[^\\=: \t\f]|\\.)*", re.DOTALL)
_SEPARATOR: Final = re.compile(r"[ \t\f]*[=:]?[ \t\f]*")
_PLAIN_WORDS: Final = re.compile(r"[a-z-]*")
_NOT_TEXT: Final = "the file is not UTF-8 text; save it as UTF-8"
BACKSLASH_HINT: Final = "in a value of several lines, each but the last ends with a backslash"


class Property(msgspec.Struct, frozen=True):
    """One entry of a file; `line` is the number of its first line, from 1."""

    name: str
    value: str
    line: int


class Malformed(msgspec.Struct, frozen=True):
    """A line that cannot be read, and the reason."""

    line: int
    reason: str


def read_properties(path: Path | str) -> tuple[list[Property], list[Malformed]]:
    """Like `parse_properties`, for a file. OSError if it cannot be read."""
    try:
        return parse_properties(Path(path).read_text("utf-8-sig"))
    except UnicodeDecodeError as error:
        return [], [Malformed(error.object.count(b"\n", 0, error.start) + 1, _NOT_TEXT)]


def parse_properties(text: str) -> tuple[list[Property], list[Malformed]]:
    """The entries in order, and the malformed lines. See `repeats` for a name that occurs more than once."""
    if "\0" in text:  # its names would be unknown ones, which clients ignore
        return [], [Malformed(text.count("\n", 0, text.index("\0")) + 1, _NOT_TEXT)]
    found: list[Property] = []
    malformed: list[Malformed] = []
    for number, line in _logical_lines(text):
        match = _NAME.match(line)
        assert match is not None
        separator = _SEPARATOR.match(line, match.end())
        assert separator is not None
        try:
            found.append(Property(_unescape(match.group()), _unescape(line[separator.end() :]), number))
        except ValueError as error:
            malformed.append(Malformed(number, str(error)))
    return found, malformed


def may_be_secret(name: str) -> bool:
    """Whether an unknown name must not be quoted. If a backslash is missing, a line of a key or a password becomes a
    name. Base64 has neither dots nor underscores.
    """
    return not ({".", "_"} & {*name} or _PLAIN_WORDS.fullmatch(name))


def _logical_lines(text: str) -> Iterator[tuple[int, str]]:
    """The lines with continuations joined, each with its first line number. Skips comments and empty lines."""
    lines = re.split(r"\r\n|\n|\r", text)
    index = 0
    while index < len(lines):
        number, line = index + 1, lines[index].lstrip(f"{_SPACE}\ufeff")  # joined files repeat their mark
        index += 1
        if not line or line[0] in "#!":
            continue
        while _continues(line):
            line = line[:-1]
            if index < len(lines):
                line += lines[index].lstrip(_SPACE)
                index += 1
        if line:
            yield number, line


def _continues(line: str) -> bool:
    return (len(line) - len(line.rstrip("\\"))) % 2 == 1


def _unescape(text: str) -> str:
    if "\\" not in text:
        return text
    # Java escapes a character above U+FFFF as two halves.
    return _ESCAPE.sub(_unescape_one, text).encode("utf-16", "surrogatepass").decode("utf-16", "surrogatepass")


def _unescape_one(match: re.Match[str]) -> str:
    code = match.group(1)
    if len(code) == 5:
        return chr(int(code[1:], 16))
    if code == "u":
        raise ValueError(r"\u must be followed by four hexadecimal digits")
    return _ESCAPES.get(code, code)
