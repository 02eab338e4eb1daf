"""The file sink: a line or row for each record. It opens the file anew when that has been rotated."""

from __future__ import annotations

import csv
import os
import stat
from collections import deque
from collections.abc import Mapping, Sequence
from datetime import datetime, time
from itertools import chain
from pathlib import Path
from typing import Any, Final

import msgspec

from barnabas import system
from barnabas.connect.api import ConnectError, FatalError, Sink, TopicPartition
from barnabas.connect.connectors.cautions import once_a_field
from barnabas.connect.connectors.exact import OR_ROUND, known_schema, may_round
from barnabas.connect.connectors.file.journal import Journal, journal_of, write_all
from barnabas.connect.connectors.file.settings import FileSinkSettings
from barnabas.connect.connectors.file.tables import Table
from barnabas.connect.connectors.file.text import Text
from barnabas.connect.connectors.text_values import TextValues
from barnabas.connect.data import DataError, SinkRecord
from barnabas.connect.data.text import scalar_text
from barnabas.runtime.logging import get_logger
from barnabas.schemas.times import Temporal

_log: Final = get_logger(__name__)
_LEFT_OUT: Final = "a captured column is left out, because the file's header lacks it; rename the file"
_NO_JOURNAL: Final = "a crash can repeat lines, because the sink cannot keep its journal in the folder of its file"
_JSON: Final = msgspec.json.Encoder(decimal_format="number")
_STANDARD_OUTPUT: Final = 1
_HEAD: Final = 1024 * 1024


class FileSink(Sink[FileSinkSettings]):
    _file: int | None = None
    _journal: Journal | None = None

    def split(self, max_tasks: int) -> Sequence[Any]:
        """Two tasks could each write a header."""
        return [None] * (1 if self.settings.format == "csv" else max_tasks)

    def start(self) -> None:
        self._columns: list[str] = []
        self._first_row: list[str] = []
        self._delimiter = self.settings.delimiter or ","
        self._is_synced = True
        self._values = TextValues(
            self.context.connector, self.settings.round_fields, is_readable=self.settings.readable_values
        )
        self._warn = once_a_field(self.context.connector)
        self._line = {"lines": self._values.plain, "jsonl": self._json_line, "csv": self._row}[self.settings.format]
        self._current()

    def put(self, records: Sequence[SinkRecord]) -> None:
        file, offsets, lines, line = self._current(), [], [], self._line
        self._header = b""
        for record in records:
            try:
                lines.append(line(record))
                offsets.append(record.offset)
            except (ValueError, TypeError, RecursionError) as error:
                self.context.report(record, error)
        self._is_synced = False
        if self._journal is None:
            write_all(file, self._header + b"\n".join([*lines, b""]))
        elif lines:
            partition = records[0].original_topic, records[0].original_partition
            self._journal.append(partition, offsets, lines, self._header)

    def tick(self) -> None:
        if self._journal is not None:
            self._journal.forget(self.context.committed)

    def close(self, partitions: Sequence[TopicPartition]) -> None:
        self.tick()
        if self._journal is not None:
            self._journal.close(partitions)

    def flush(self, offsets: Mapping[TopicPartition, int]) -> None:
        if self._file is not None and not self._is_synced and stat.S_ISREG(os.fstat(self._file).st_mode):
            system.sync_file(self._file)
            self._is_synced = True

    def stop(self) -> None:
        if self._file is not None:
            try:
                self.tick()
            finally:
                os.close(self._file)
                self._file = self._journal = None

    def _current(self) -> int:
        if self.settings.file in ("", "/dev/stdout"):
            return _STANDARD_OUTPUT
        path = Path(self.settings.file)
        if self._file is None or not (path.exists() and os.path.samestat(path.stat(), os.fstat(self._file))):
            if self._file is not None:
                self.context.request_commit()  # the journal knows only the current file
            self.flush({})
            self.stop()
            self._file = _open(real := self.context.allowed_path(path), self.settings)
            self._journal = self._open_journal(real, self._file)
            self._columns = []
        if self.settings.format == "csv":
            self._follow_header(self._file)
        return self._file

    def _open_journal(self, path: Path, file: int) -> Journal | None:
        if not stat.S_ISREG(os.fstat(file).st_mode):
            return None
        try:
            return Journal(self.context.allowed_path(journal_of(path)), self.context.connector, file)
        except (OSError, FatalError) as error:
            _log.warning(_NO_JOURNAL, file=str(path), reason=str(error))
            return None

    def _follow_header(self, file: int) -> None:
        """A file that has a header keeps its columns and its delimiter."""
        if not os.fstat(file).st_size:
            self._columns, self._first_row = [], []
        elif not self._columns:
            head = os.pread(file, _HEAD, 0)
            try:
                lines = Text(head, "utf-8").lines(head)[0]
                table = Table(lines, self.settings.delimiter)
            except DataError:
                raise ConnectError(f"{self.settings.file} is not UTF-8 text; save it as UTF-8, or rename it") from None
            self._first_row = next(csv.reader(lines, delimiter=self.settings.delimiter or ","), [])
            self._columns, self._delimiter = table.columns, table.delimiter

    def _json_line(self, record: SinkRecord) -> bytes:
        return _JSON.encode(self._values.value(record))

    def _row(self, record: SinkRecord) -> bytes:
        value = self._values.value(record)
        if not isinstance(value, dict) or not value:
            raise DataError("a row of CSV needs a value with fields")
        if value.keys() - self._columns and not value.keys() - self._first_row:  # the record settles the header
            self._columns, self._delimiter = self._first_row, self.settings.delimiter or ","
        known = schema.fields if (schema := known_schema(record)) else {}
        columns = self._columns or list((record.value_schema and known) or {**value, **known})
        if unknown := (value if self.settings.readable_values else record.value).keys() - set(columns):
            raise DataError(
                f"the file has no column {min(map(str, unknown))}: rename the file, and the sink begins a new one"
            )
        for name in value.keys() - columns:
            self._warn(_LEFT_OUT, name)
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
            self._header, self._columns = self._joined(columns) + b"\n", columns
        return row

    def _joined(self, cells: Sequence[str | None]) -> bytes:
        """As in PostgreSQL, quotes tell an empty text from null. But readers would skip an empty line."""
        return (
            self._delimiter.join("" if cell is None else self._quoted(str(cell)) for cell in cells) or '""'
        ).encode()

    def _quoted(self, cell: str) -> str:
        is_safe = cell and not any(mark in cell for mark in (self._delimiter, '"', "\r", "\n"))
        return cell if is_safe else '"' + cell.replace('"', '""') + '"'


def _open(path: Path, settings: FileSinkSettings) -> int:
    file = os.open(path, os.O_RDWR | os.O_APPEND | os.O_CREAT | os.O_NOFOLLOW | os.O_NONBLOCK, 0o666)
    try:
        found = os.fstat(file)
        if stat.S_ISCHR(found.st_mode):
            return file  # such as /dev/null
        if not stat.S_ISREG(found.st_mode):
            raise ConnectError(f"{path} is not a regular file")
        if spellings := system.other_spelling(str(path.parent), path.name):
            raise ConnectError(f"the disk ignores case, so {path} is the file {spellings[1]}; use that name or another")
        if found.st_size and os.pread(file, 1, found.st_size - 1) != b"\n":
            _log.warning("the last line has no line end; remove it if a crash cut it", file=str(path), at=found.st_size)
            is_quoted = settings.format == "csv" and _ends_in_quotes(file, settings.delimiter or ",")
            os.write(file, b'"\n' if is_quoted else b"\n")  # half a line must not spoil the next
        system.sync_folder(path.parent)
    except BaseException:
        os.close(file)
        raise
    return file


def _ends_in_quotes(file: int, delimiter: str) -> bool:
    with open(file, encoding="utf-8-sig", errors="replace", newline="", closefd=False) as lines:
        [last] = deque(csv.reader(chain(lines, ["\n"]), delimiter=delimiter), maxlen=1)
    return bool(last)  # the added empty line has become part of a cell


def _cell(value: Any) -> str | None:
    if value is None or isinstance(value, float):
        return None if value is None else repr(value)
    if isinstance(value, datetime | time) and value.microsecond % 1000:
        return Temporal.of(value).text()
    return _JSON.encode(value).decode() if isinstance(value, dict | list) else scalar_text(value)
