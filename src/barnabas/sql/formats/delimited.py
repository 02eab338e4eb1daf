"""Rows as one line of CSV, with a delimiter of one character. An empty field is NULL, unless it is text in quotes."""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from typing import Any, Final

from barnabas.sql.dialect import Dialect
from barnabas.sql.formats.conversions import RANGES, converter, in_field
from barnabas.sql.types import Field, text

_LINE_END: Final = ("", "\n", "\r", "\r\n")


def decoder(
    columns: Sequence[Field], delimiter: str, wanted: Sequence[bool], dialect: Dialect
) -> Callable[[bytes], Any]:
    readers = [
        converter(it.type, it.name, dialect=dialect) if is_wanted else None
        for it, is_wanted in zip(columns, wanted, strict=True)
    ]
    escaped = re.escape(delimiter)
    field = re.compile(rf'(?:"((?:[^"]++|"")*+)"[^\S{escaped}\r\n]*+|(?!")([^{escaped}\r\n]*+))({escaped})?')

    def empty(at: int) -> str | None:
        return (
            "" if dialect.reads_exactly and at < len(columns) and columns[at].type.kind in ("STRING", "BYTES") else None
        )

    def split(line: str) -> list[str | None]:
        fields, at = list[str | None](), 0
        while match := field.match(line, at):
            fields.append(match[2] or None if match[1] is None else match[1].replace('""', '"') or empty(len(fields)))
            at = match.end()
            if match[3] is None:
                if line[at:] in _LINE_END:
                    return fields
                raise ValueError(f"field {len(fields)} is followed by neither a delimiter nor the end")
        raise ValueError(f"the quotes of field {len(fields) + 1} are not closed")

    def decode(data: bytes) -> Any:
        line = data.decode()
        fields = (
            split(line) if '"' in line or "\n" in line or "\r" in line else [it or None for it in line.split(delimiter)]
        )
        if len(fields) != len(readers):
            raise ValueError(f"the record has {len(fields)} fields, but there are {len(readers)} columns")
        row: list[Any] = []
        try:
            for read, found in zip(readers, fields, strict=True):
                row.append(read(found) if found is not None and read else None)
        except ValueError as error:
            raise in_field(columns[len(row)].name, error) from None
        return tuple(row)

    return decode


def encoder(columns: Sequence[Field], delimiter: str, dialect: Dialect) -> Callable[[Sequence[Any]], bytes]:
    """Quotes what Apache Commons CSV quotes, so that a key has the bytes, and the partition, that it has in ksqlDB."""
    writers = [str if column.type.kind in RANGES else text.writer(column.type) for column in columns]
    anywhere = rf'["\r\n{re.escape(delimiter)}]|[\x00- ]\Z'
    anywhere += r"|\A\Z" * dialect.reads_exactly
    first, later = re.compile(rf"\A(?![0-9A-Za-z])|{anywhere}"), re.compile(rf"\A[\x00-#]|{anywhere}")
    checks = [(later if index else first).search for index in range(len(columns))]
    fields = list(zip(writers, checks, strict=True))

    def encode(row: Sequence[Any]) -> bytes:
        parts = []
        for (write, needs_quotes), value in zip(fields, row, strict=True):
            part = "" if value is None else write(value)
            is_plain = value is None or (part.isalnum() and part.isascii() and delimiter not in part)
            parts.append(part if is_plain or not needs_quotes(part) else '"' + part.replace('"', '""') + '"')
        return delimiter.join(parts).encode()

    return encode
