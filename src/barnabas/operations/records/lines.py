"""A record as a line of JSON, which `barnabas produce --json` reads back. Bytes that are not UTF-8 are in base64."""

from __future__ import annotations

import base64
import codecs
import json
from collections.abc import Iterable, Iterator, Mapping
from typing import Any, Final

from barnabas.schemas.json.numbers import write_exactly

ENCODER: Final = json.JSONEncoder(ensure_ascii=False)
_PIECE_BYTES: Final = 3 * 16 * 1024
"""Base64 needs no padding after this many."""


def record_fields(key: Any, value: Any, headers: Iterable[tuple[str, bytes | None]]) -> dict[str, Any]:
    """A key or value that is not bytes was decoded with a schema, and is kept as it is."""
    return {
        **_field("key", key),
        **_field("value", value),
        "headers": [{"name": name, **_field("value", content)} for name, content in headers],
    }


def record_line(topic: str, partition: int, offset: int, timestamp: int, fields: Mapping[str, Any]) -> bytes:
    """The line of a record with these `record_fields`, with its newline."""
    place = {"topic": topic, "partition": partition, "offset": offset, "timestamp": timestamp}
    line, is_decoded = {**place, **fields}, not isinstance(fields.get("value"), str | None)
    return (write_exactly(line, ENCODER) if is_decoded else ENCODER.encode(line)).encode() + b"\n"


def long_line(
    start: bytes, fields: Mapping[str, bytes | None], headers: Iterable[tuple[str, bytes | None]]
) -> Iterator[bytes]:
    """A line in pieces, because it can be six times the record's size. `start` is the line up to these fields."""
    yield start
    for name, content in fields.items():
        yield from _long_field(name, content)
    yield b', "headers": ['
    for index, (name, content) in enumerate(headers):
        yield b', {"name": "' if index else b'{"name": "'
        yield from (_escaped(name[at : at + _PIECE_BYTES]) for at in range(0, len(name), _PIECE_BYTES))
        yield b'"'
        yield from _long_field("value", content)
        yield b"}"
    yield b"]}\n"


def _long_field(name: str, data: bytes | None) -> Iterator[bytes]:
    if data is None:
        yield f', "{name}": null'.encode()
        return

    def pieces() -> Iterator[bytes]:
        return (data[at : at + _PIECE_BYTES] for at in range(0, len(data), _PIECE_BYTES))

    try:
        for _ in codecs.iterdecode(pieces(), "utf-8"):
            pass
    except UnicodeDecodeError:
        yield f', "{name}_base64": "'.encode()
        yield from map(base64.b64encode, pieces())
    else:
        yield f', "{name}": "'.encode()
        yield from map(_escaped, codecs.iterdecode(pieces(), "utf-8"))
    yield b'"'


def _escaped(text: str) -> bytes:
    return json.dumps(text, ensure_ascii=False)[1:-1].encode()


def _field(name: str, content: Any) -> dict[str, Any]:
    if not isinstance(content, bytes):
        return {name: content}
    try:
        return {name: content.decode()}
    except UnicodeDecodeError:
        return {f"{name}_base64": base64.b64encode(content).decode()}
