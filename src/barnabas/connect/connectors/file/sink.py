"""The file sink: a line or row for each record. It opens the file anew when that has been rotated."""

from __future__ import annotations

import math
import os
import stat
from collections.abc import Mapping, Sequence
from datetime import date, datetime, time
from pathlib import Path
from typing import Any, Final

import msgspec

from barnabas.connect.api import ConnectError, Place, Sink
from barnabas.connect.connectors.exact import (
    OR_ROUND,
    SourceText,
    inner_schema,
    known_schema,
    may_round,
    meant,
    with_true_row,
)
from barnabas.connect.connectors.file.settings import FileSinkSettings
from barnabas.connect.connectors.file.tables import Table
from barnabas.connect.connectors.file.text import Text
from barnabas.connect.data import DataError, Schema, SinkRecord
from barnabas.connect.data.text import plain_text, scalar_text
from barnabas.schemas.times import Infinity, Interval, Temporal

_JSON: Final = msgspec.json.Encoder(decimal_format="number")
_STANDARD_OUTPUT: Final = 1
_HEAD: Final = 1024 * 1024


class FileSink(Sink[FileSinkSettings]):
    _file: int | None = None

    def split(self, max_tasks: int) -> Sequence[Any]:
        """Two tasks could each write a header."""
        return [None] * (1 if self.settings.format == "csv" else max_tasks)

    def start(self) -> None:
        self._columns: list[str] = []
        self._delimiter = self.settings.delimiter or ","
        self._is_synced = True
        self._line = {"lines": _plain_line, "jsonl": self._json_line, "csv": self._row}[self.settings.format]
        self._current()

    def put(self, records: Sequence[SinkRecord]) -> None:
        file, lines, line = self._current(), [], self._line
        for record in records:
            try:
                lines.append(line(record))
            except (ValueError, TypeError, RecursionError) as error:
                self.context.report(record, error)
        data = memoryview(b"\n".join([*lines, b""]))
        self._is_synced = False
        while data:
            data = data[os.write(file, data) :]

    def flush(self, offsets: Mapping[Place, int]) -> None:
        if self._file is not None and not self._is_synced and stat.S_ISREG(os.fstat(self._file).st_mode):
            os.fsync(self._file)
            self._is_synced = True

    def stop(self) -> None:
        if self._file is not None:
            os.close(self._file)
            self._file = None

    def _current(self) -> int:
        if self.settings.file in ("", "/dev/stdout"):
            return _STANDARD_OUTPUT
        path = Path(self.settings.file)
        if self._file is None or not (path.exists() and os.path.samestat(path.stat(), os.fstat(self._file))):
            self.flush({})
            self.stop()
            self._file = _open(self.context.allowed_path(path))
            self._columns = []
        if self.settings.format == "csv":
            self._follow_header(self._file)
        return self._file

    def _follow_header(self, file: int) -> None:
        """A file that has a header keeps its columns and its delimiter."""
        if not os.fstat(file).st_size:
            self._columns = []
        elif not self._columns:
            head = os.pread(file, _HEAD, 0)
            table = Table(Text(head, "utf-8").lines(head)[0], self.settings.delimiter)
            self._columns, self._delimiter = table.columns, table.delimiter

    def _value(self, record: SinkRecord) -> Any:
        schema = known_schema(record) if self.settings.readable_values else None
        has_counts = schema is None and record.value_schema is None
        record = with_true_row(record, self.settings.round_fields, takes_text=True, keeps_millis=has_counts)
        return _readable(record.value, schema)

    def _json_line(self, record: SinkRecord) -> bytes:
        return _JSON.encode(self._value(record))

    def _row(self, record: SinkRecord) -> bytes:
        value = self._value(record)
        if not isinstance(value, dict) or not value:
            raise DataError("a row of CSV needs a value with fields")
        known = schema.fields if (schema := known_schema(record)) else {}
        columns = self._columns or list((record.value_schema and known) or {**value, **known})
        if unknown := (value if self.settings.readable_values else record.value).keys() - set(columns):
            raise DataError(
                f"the file has no column {min(map(str, unknown))}: rename the file, and the sink begins a new one"
            )
        if (
            len(columns) == 1
            and value.get(columns[0]) is None
            and not may_round(columns[0], self.settings.round_fields)
        ):
            raise DataError(
                f"column {columns[0]}: CSV with one column cannot tell null from empty text; use jsonl, {OR_ROUND}"
            )
        row = self._joined([_cell(value.get(name)) for name in columns])
        if not self._columns:
            row = self._joined(columns) + b"\n" + row
            self._columns = columns
        return row

    def _joined(self, cells: Sequence[str | None]) -> bytes:
        """As in PostgreSQL, quotes tell an empty text from null. But readers would skip an empty line."""
        return (
            self._delimiter.join("" if cell is None else self._quoted(str(cell)) for cell in cells) or '""'
        ).encode()

    def _quoted(self, cell: str) -> str:
        is_safe = cell and not any(mark in cell for mark in (self._delimiter, '"', "\r", "\n"))
        return cell if is_safe else '"' + cell.replace('"', '""') + '"'


def _open(path: Path) -> int:
    file = os.open(path, os.O_RDWR | os.O_APPEND | os.O_CREAT | os.O_NOFOLLOW | os.O_NONBLOCK, 0o666)
    try:
        found = os.fstat(file)
        if stat.S_ISCHR(found.st_mode):
            return file  # such as /dev/null
        if not stat.S_ISREG(found.st_mode):
            raise ConnectError(f"{path} is not a regular file")
        if found.st_size and os.pread(file, 1, found.st_size - 1) != b"\n":
            os.write(file, b"\n")  # a crash has left half a line, which must not spoil the next
        folder = os.open(path.parent, os.O_RDONLY)
        try:
            os.fsync(folder)
        finally:
            os.close(folder)
    except BaseException:
        os.close(file)
        raise
    return file


def _plain_line(record: SinkRecord) -> bytes:
    value = record.value
    if type(value) is str:
        return value.encode()
    return value if isinstance(value, bytes) else plain_text(value, record.value_schema).encode()


def _readable(value: Any, schema: Schema | None) -> Any:
    """With a schema, each value says what it is. Without, only those that the record's form would lose."""
    if isinstance(value, SourceText):
        return value.text
    if schema is not None and not isinstance(value, date | time):
        value = meant(schema, value)
    if isinstance(value, dict):
        return {name: _readable(item, inner_schema(schema, name)) for name, item in value.items()}
    if isinstance(value, list):
        return [_readable(item, schema and schema.values) for item in value]
    if isinstance(value, float) and not math.isfinite(value):
        return scalar_text(value)
    return value.text() if isinstance(value, Temporal | Infinity | Interval) else value


def _cell(value: Any) -> str | None:
    if value is None or isinstance(value, float):
        return None if value is None else repr(value)
    if isinstance(value, datetime | time) and value.microsecond % 1000:
        return Temporal.of(value).text()
    return _JSON.encode(value).decode() if isinstance(value, dict | list) else scalar_text(value)
