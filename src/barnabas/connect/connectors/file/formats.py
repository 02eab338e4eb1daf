"""Reads lines as values: plain lines, or JSON Lines. Pure."""

from __future__ import annotations

import json
from collections.abc import Iterator, Sequence
from typing import Any, Final, Protocol

import msgspec

from barnabas.connect.connectors.file.text import BYTE_ORDER_MARK, is_readable, readable
from barnabas.connect.data import DataError, Schema

NOTHING: Final = object()
"""The value of lines that hold no record."""
NOT_TEXT: Final = "it has bytes that are not text in the file's encoding: set file.encoding, for example to cp1252"
PADDING: Final = f" \t\r\n\x1a\x1e\xa0\u200b{BYTE_ORDER_MARK}"


class Format(Protocol):
    @property
    def schema(self) -> Schema | None: ...

    def read(self, lines: Sequence[str], *, is_all: bool) -> Iterator[tuple[int, Any]]:
        """Each value, with the number of lines that are used up by then. That of bad lines is a DataError.

        Unless these lines are all that the file has, a record that they only begin is left for later.
        """
        ...


class PlainLines:
    schema = Schema("string")

    def __init__(self, *, replaces: bool) -> None:
        self._replaces: Final = replaces

    def read(self, lines: Sequence[str], *, is_all: bool) -> Iterator[tuple[int, Any]]:
        values = [line.rstrip("\r\n") for line in lines]
        return enumerate([each if each.isascii() else self._text(each) for each in values], 1)

    def _text(self, line: str) -> str | DataError:
        return readable(line).lstrip(BYTE_ORDER_MARK) if self._replaces or is_readable(line) else DataError(NOT_TEXT)


class JsonLines:
    schema = None

    def read(self, lines: Sequence[str], *, is_all: bool) -> Iterator[tuple[int, Any]]:
        return enumerate(map(_json, lines), 1)


def _json(line: str) -> Any:
    try:
        return msgspec.json.decode(line)
    except (ValueError, RecursionError):
        text = line.strip(PADDING)
    if not text:
        return NOTHING
    if not is_readable(text):
        return DataError(NOT_TEXT)
    try:
        return json.loads(text)  # it also takes NaN, which Python's own programs write
    except (ValueError, RecursionError) as error:
        reason = f"{error.msg} at column {error.colno}" if isinstance(error, json.JSONDecodeError) else error
        return DataError(f"it is not one JSON value ({reason}); `jq -c` puts each value of a file on a line")
