"""Converts between records and lines: the input of `barnabas produce` and the output of `barnabas consume`.

The text form is `key SEPARATOR value`. A part that was not asked for is left out. Headers come first, as
`name=value,name=value` and a tab. This form is for people: it cannot represent a value with a newline or a header with
a comma.

The JSON form has one object per line, and can represent every record. Data that is not UTF-8 is in base64, under a
separate field name.

With the same options, `produce` reads the lines that `consume` prints.
"""

from __future__ import annotations

import base64
import binascii
import json
import re
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any, Final

from barnabas.cli.failures import CommandError, UsageError
from barnabas.operations.records.lines import ENCODER, record_fields, record_line
from barnabas.schemas.json.numbers import write_exactly

Header = tuple[str, bytes | None]

HEADERS_END: Final = b"\t"
_BEFORE_NAME: Final = re.compile(r"\s*[{,]\s*")
_DECODER: Final = json.JSONDecoder()
_KNOWN: Final = frozenset(
    {
        "topic",
        "partition",
        "offset",
        "timestamp",
        "key",
        "key_base64",
        "value",
        "value_base64",
        "headers",
        "delivery_count",
    }
)


class BadLine(CommandError):
    """A line that is not a record; the text says why, without the line's number."""


@dataclass(frozen=True, slots=True)
class LineRecord:
    """The record in a line. `partition` and `timestamp` (ms) are None if the line does not give them.

    A value that is not bytes was decoded with a schema, and is printed as JSON.
    """

    value: Any
    key: bytes | None = None
    headers: Sequence[Header] = ()
    partition: int | None = None
    timestamp: int | None = None


@dataclass(frozen=True, slots=True)
class TextForm:
    """`key_separator`: None for lines without a key. `null`: the text that stands for a null key or value, if any."""

    key_separator: bytes | None = None
    headers: bool = False
    null: bytes | None = None

    def parse(self, line: bytes) -> LineRecord:
        """Parse a line, given without its newline. Raises BadLine if a part is missing."""
        headers: Sequence[Header] = ()
        if self.headers:
            text, tab, line = line.partition(HEADERS_END)
            if not tab:
                raise BadLine("there is no tab after the headers")
            headers = [parse_header(part) for part in text.split(b",") if part]
        if self.key_separator is None:
            return LineRecord(self._content(line), None, headers)
        key, separator, value = line.partition(self.key_separator)
        if not separator:
            raise BadLine(f"no key separator {self.key_separator.decode(errors='replace')!r}")
        return LineRecord(self._content(value), self._content(key), headers)

    def line(self, record: LineRecord) -> bytes:
        """The line of a record, with its newline."""
        parts: list[bytes] = []
        if self.headers:
            parts += [b",".join(self._header(header) for header in record.headers), HEADERS_END]
        if self.key_separator is not None:
            parts += [self._text(record.key), self.key_separator]
        return b"".join([*parts, self._text(record.value), b"\n"])

    def _content(self, part: bytes) -> bytes | None:
        return None if part == self.null else part

    def _text(self, part: Any) -> bytes:
        if part is None:
            return self.null or b""
        return part if isinstance(part, bytes) else write_exactly(part, ENCODER).encode()

    def _header(self, header: Header) -> bytes:
        name, value = header
        return name.encode() + b"=" + self._text(value)


def parse_header(part: bytes) -> Header:
    """A header from `name=value`. BadLine for anything else."""
    name, equals, value = part.partition(b"=")
    if not equals or not name:
        raise BadLine(f"header {part.decode(errors='replace')!r} is not name=value")
    try:
        return name.decode(), value
    except UnicodeDecodeError:
        raise BadLine(f"the name of header {part!r} is not UTF-8") from None


def parse_separator(text: str) -> bytes:
    """A separator as it is typed: `\\t` is a tab. UsageError for an empty one."""
    if not text:
        raise UsageError("--key-separator is empty")
    return text.replace("\\t", "\t").encode()


def parse_json(line: bytes, *, has_schema: bool = False) -> LineRecord:
    """Parse a JSON line in the format of `json_line`, ignoring topic, offset and delivery count.

    Raises BadLine for anything else. A key or value that is no string stands for its JSON text. With `has_schema`, so
    does a value that is one.
    """
    try:
        found = json.loads(line.decode())
    except json.JSONDecodeError as error:
        raise BadLine(f"not JSON: {error.msg}, at column {error.colno}") from None
    except UnicodeDecodeError as error:
        raise BadLine(f"not JSON: byte {error.start + 1} of the line is not UTF-8") from None
    except (ValueError, RecursionError) as error:
        raise BadLine(f"not JSON: {error}") from None
    if not isinstance(found, dict):
        raise BadLine("not a JSON object")
    if "key_schema_id" in found:
        raise BadLine("its key was decoded with a schema; download the exact bytes")
    if found.pop("value_schema_id", None) is not None and not has_schema:
        raise BadLine("its value was decoded with a schema; give --schema")
    if unknown := sorted(found.keys() - _KNOWN):
        raise BadLine(f"unknown field {unknown[0]!r}; known are {', '.join(sorted(_KNOWN))}")
    for name in "key", "value":
        if found.get(name) is not None and (not isinstance(found[name], str) or (has_schema and name == "value")):
            found[name] = _as_written(line.decode())[name]
    record = LineRecord(
        _bytes_of(found, "value"),
        _bytes_of(found, "key"),
        _headers_of(found),
        _int_of(found, "partition"),
        _int_of(found, "timestamp"),
    )
    if "value" not in found and "value_base64" not in found:
        raise BadLine('it has no "value"; for a tombstone, write "value": null')
    return record


def json_line(
    topic: str, partition: int, offset: int, timestamp: int, record: LineRecord, delivery_count: int | None = None
) -> bytes:
    """The JSON line of a record that was read, with its newline."""
    fields = record_fields(record.key, record.value, record.headers)
    if delivery_count is not None:
        fields["delivery_count"] = delivery_count
    return record_line(topic, partition, offset, timestamp, fields)


def _as_written(text: str) -> dict[str, str]:
    """The text of each field of a valid JSON object. Writing a parsed field again would round its numbers."""
    fields, at = dict[str, str](), 0
    while before_name := _BEFORE_NAME.match(text, at):
        name, at = _DECODER.raw_decode(text, before_name.end())
        start = len(text) - len(text[at:].lstrip(": \t\r\n"))
        _, at = _DECODER.raw_decode(text, start)
        fields[name] = text[start:at]
    return fields


def _bytes_of(found: dict[str, Any], name: str) -> bytes | None:
    text, encoded = found.get(name), found.get(f"{name}_base64")
    if encoded is not None:
        if text is not None:
            raise BadLine(f"it has both {name} and {name}_base64")
        try:
            return base64.b64decode(encoded, validate=True)
        except (binascii.Error, TypeError, ValueError):
            raise BadLine(f"{name}_base64 is not base64") from None
    if text is None:
        return None
    return _string(text, name).encode()


def _headers_of(found: dict[str, Any]) -> list[Header]:
    headers = found.get("headers") or []
    if not isinstance(headers, list):
        raise BadLine("headers is not a list")
    read: list[Header] = []
    for header in headers:
        if not isinstance(header, dict):
            raise BadLine("a header is not an object")
        if unknown := sorted(header.keys() - {"name", "value", "value_base64"}):
            raise BadLine(f"a header has the unknown field {unknown[0]!r}; known are name, value, value_base64")
        read.append((_string(header.get("name"), "a header's name"), _bytes_of(header, "value")))
    return read


def _string(text: object, what: str) -> str:
    if not isinstance(text, str):
        raise BadLine(f"{what} is not a string")
    try:
        text.encode()
    except UnicodeEncodeError:
        raise BadLine(f"{what} has half of a surrogate pair, which is not valid text") from None
    return text


def _int_of(found: dict[str, Any], name: str) -> int | None:
    number = found.get(name)
    if number is not None and (not isinstance(number, int) or isinstance(number, bool)):
        raise BadLine(f"{name} is not a whole number or null")
    return number
