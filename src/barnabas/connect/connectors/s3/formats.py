"""A file while it grows in memory, and the formats that need no library: JSON Lines and raw bytes."""

from __future__ import annotations

import gzip
from collections.abc import Callable, Sequence
from functools import lru_cache
from typing import Any, Final, Protocol

from barnabas.connect.connectors.s3.settings import S3Settings
from barnabas.connect.converters.json.writing import Style, write_schemaless
from barnabas.connect.data import DataError, Schema, SinkRecord

CACHED_SCHEMAS: Final = 1000
Rejected = list[tuple[SinkRecord, DataError]]


class File(Protocol):
    count: int
    """How many records it holds."""

    @property
    def size(self) -> int:
        """The memory that it takes."""
        ...

    def add(self, records: Sequence[SinkRecord]) -> Rejected:
        """Add the records that fit, and return the others."""
        ...

    def content(self) -> bytes: ...


class Format(Protocol):
    extension: str
    mixes_schemas: bool
    """Whether records with different schemas may share a file."""

    def new_file(self, schema: Schema | None) -> File:
        """Raises DataError if the format cannot hold values of this schema."""
        ...


class RowFile:
    """A file whose records are encoded one by one. `finish` makes the content of their bytes and their number."""

    def __init__(self, encode: Callable[[SinkRecord], bytes], finish: Callable[[bytearray, int], bytes]) -> None:
        self.count = 0
        self._rows: Final = bytearray()
        self._encode: Final = encode
        self._finish: Final = finish

    @property
    def size(self) -> int:
        return len(self._rows)

    def add(self, records: Sequence[SinkRecord]) -> Rejected:
        rejected = []
        for record in records:
            try:
                self._rows.extend(self._encode(record))
            except DataError as error:
                rejected.append((record, error.with_traceback(None)))
        self.count += len(records) - len(rejected)
        return rejected

    def content(self) -> bytes:
        return self._finish(self._rows, self.count)


class Lines:
    """A line for each record: its value as JSON, or its bytes."""

    mixes_schemas = True

    def __init__(self, settings: S3Settings, *, is_json: bool) -> None:
        self._is_json: Final = is_json
        self._level: Final = settings.s3_compression_level
        self._separator: Final = settings.format_bytearray_separator.encode()
        self._is_compressed: Final = settings.s3_compression_type == "gzip"
        self.extension = (".json" if is_json else settings.format_bytearray_extension) + (
            ".gz" if self._is_compressed else ""
        )
        style = Style(numeric_decimals=settings.json_decimal_format == "NUMERIC", replaces_nulls=False)
        self._writer: Final[Callable[[Schema], Callable[[Any], bytes]]] = lru_cache(CACHED_SCHEMAS)(style.writer)

    def new_file(self, schema: Schema | None) -> File:
        return RowFile(self._json_line if self._is_json else self._raw_line, self._finish)

    def _json_line(self, record: SinkRecord) -> bytes:
        write = write_schemaless if record.value_schema is None else self._writer(record.value_schema)
        return write(record.value) + b"\n"

    def _finish(self, rows: bytearray, count: int) -> bytes:
        return gzip.compress(rows, self._level, mtime=0) if self._is_compressed else bytes(rows)

    def _raw_line(self, record: SinkRecord) -> bytes:
        if not isinstance(record.value, bytes):
            raise DataError(f"ByteArrayFormat needs bytes, not a {type(record.value).__name__}: use ByteArrayConverter")
        return record.value + self._separator
