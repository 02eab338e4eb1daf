"""Keys, values and headers as a page shows them: cut to size, and with invisible characters made visible."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from functools import partial
from typing import Final

import msgspec

from barnabas.client.dead_letters.headers import sources_of
from barnabas.operations.records.contents import Content, Decoder, plain
from barnabas.operations.records.json_text import tokens
from barnabas.operations.records.slices import Batch, Entry

_VISIBLE: Final = {
    **{code: chr(0x2400 + code) for code in range(32) if chr(code) not in "\t\n"},
    **{code: f"\\u{code:04x}" for code in (*range(0x7F, 0xA0), *range(0x202A, 0x202F), *range(0x2066, 0x206A))},
}
"""Control characters, and those that would reverse the text around them."""
_PRINTABLE: Final = bytes(code if 32 <= code < 127 else ord(".") for code in range(256))
_WINDOWED: Final = re.compile(rb"([ -~]+)(\0\0.{6}(?:.{4}){0,2})", re.DOTALL)
"""Kafka Streams puts the time of a window behind a key, which is often text."""
_LINE: Final = 160
_HEX_WIDTH: Final = 16
_HEX_CHARACTERS: Final = 5
"""About the characters that a byte takes in a hex dump."""


class Room(msgspec.Struct, frozen=True):
    """The characters for a key or value, the number of headers, and the characters for each."""

    content: int
    headers: int
    header: int


IN_LIST: Final = Room(1500, 12, 200)
ALONE: Final = Room(100_000, 200, 8000)


class Shown(msgspec.Struct, frozen=True):
    """A key or value: its first `line`, and more of it in `pieces`, each with the kind that gives it a colour."""

    kind: str
    label: str
    size: int
    line: str
    pieces: list[tuple[str, str]]
    is_cut: bool
    schema_id: int | str | None
    note: str | None


class Row(msgspec.Struct, frozen=True):
    """A record. It holds none of the record's bytes."""

    partition: int
    offset: int
    timestamp: int
    batch: Batch
    problem: str | None
    key: Shown
    value: Shown
    headers: list[tuple[str, str | None]]
    header_count: int
    is_dead_letter: bool


async def rows_of(decoder: Decoder, entries: Sequence[Entry], room: Room = IN_LIST) -> list[Row]:
    return await decoder.each(entries, partial(_row, decoder, room))


def _row(decoder: Decoder, room: Room, entry: Entry) -> Row:
    headers = [(_cut(name, _LINE), _header(value, room.header)) for name, value in entry.headers[: room.headers]]
    return Row(
        entry.partition,
        entry.offset,
        entry.timestamp,
        entry.batch,
        entry.problem,
        shown(decoder.key(entry), room.content),
        shown(decoder.value(entry), room.content),
        headers,
        len(entry.headers),
        bool(sources_of(entry.headers)),
    )


def _header(value: bytes | None, most: int) -> str | None:
    if value is None:
        return None
    content = plain(value)
    return _cut(content.text if content.kind == "text" else f"0x{value[:most].hex()}", most)


def shown(content: Content, most: int) -> Shown:
    """At most about `most` characters of it."""
    if content.kind == "hex":
        size = most // _HEX_CHARACTERS // _HEX_WIDTH * _HEX_WIDTH
        line = _cut(_hex_line(content.data[:_LINE]), _LINE)
        pieces, is_cut = [("", _hex_dump(content.data[:size]))], len(content.data) > size
    elif content.kind == "json":
        line = _cut("".join(text for _, text in _first(tokens(content.text, indented=False), _LINE + 1)[0]), _LINE)
        pieces, is_cut = _first(tokens(content.text, indented=True), most)
    else:
        line = _cut(content.text[: _LINE + 1].replace("\n", "↵"), _LINE)
        pieces, is_cut = _first([("", content.text)], most)
    return Shown(content.kind, content.label, len(content.data), line, pieces, is_cut, content.schema_id, content.note)


def _first(pieces: Iterable[tuple[str, str]], most: int) -> tuple[list[tuple[str, str]], bool]:
    """The pieces that have the first `most` characters, and whether there are more."""
    kept: list[tuple[str, str]] = []
    for kind, text in pieces:
        kept.append((kind, text[:most].translate(_VISIBLE)))
        if (most := most - len(text)) < 0:
            return kept, True
    return kept, False


def _cut(text: str, most: int) -> str:
    return text[:most].translate(_VISIBLE) + "…" * (len(text) > most)


def _hex_line(data: bytes) -> str:
    found = _WINDOWED.fullmatch(data)
    return data.hex(" ") if found is None else f'"{found[1].decode()}" {found[2].hex(" ")}'


def _hex_dump(data: bytes) -> str:
    lines = ((at, data[at : at + _HEX_WIDTH]) for at in range(0, len(data), _HEX_WIDTH))
    return "\n".join(f"{at:06x}  {line.hex(' '):47}  {line.translate(_PRINTABLE).decode()}" for at, line in lines)
