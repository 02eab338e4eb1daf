"""The file source: a record for each line or row of a file that may still grow."""

from __future__ import annotations

from collections.abc import Sequence
from math import inf
from pathlib import Path
from typing import Any, Final

from barnabas.connect.api import PRIVATE, ConnectError, Json, Offsets, Source
from barnabas.connect.connectors.file.formats import NOTHING, PADDING, Format, JsonLines, PlainLines
from barnabas.connect.connectors.file.settings import FileSourceSettings
from barnabas.connect.connectors.file.tables import Table
from barnabas.connect.connectors.file.tail import StandardInput, Tail
from barnabas.connect.connectors.file.text import Text
from barnabas.connect.data import DataError, SourceRecord
from barnabas.runtime.logging import get_logger

_log: Final = get_logger(__name__)
_HEAD: Final = 1024 * 1024
_QUIET: Final = 3.0
_WAITS: Final = "{}: the source waits for the end of this row. If it is whole, add a line end or set last.line.wait.ms."
_QUOTE_TIMEOUT: Final = 60.0
"""The seconds for which a tolerant source waits by default before it takes an open quote for a stray one."""
_MIN_SIZE, _MAX_SIZE = 16 * 1024, 1024 * 1024
"""The bytes of one read, unless a record is longer."""


class FileSource(Source[FileSourceSettings]):
    """Its offset is Kafka's `{"position": N}`. A private partition has the checksum that tells rotated files apart."""

    exactly_once = True
    topic_setting = "topic"
    status_note = ""
    """The worker shows it in the task's status."""
    _tail: Tail | StandardInput | None = None

    def start(self, offsets: Offsets) -> None:
        name = self.settings.file
        self._partition, self._private = {"filename": name}, {"filename": name, PRIVATE: "place"}
        position = (offsets.get(self._partition) or {}).get("position") or 0
        stored = offsets.get(self._private) or {}
        if stored.get("position") != position:
            stored = {}  # a user, or Java's connector, has moved the offset
        self._line: int | None = stored.get("line") if position else 0
        """The lines before the position, if known."""
        self._tail = (
            Tail(Path(name), self.context.allowed_path, position, stored.get("crc32")) if name else StandardInput()
        )
        self._reader: tuple[Text, Format] | None = None
        self._changes = 0
        self._size = _MIN_SIZE
        self._waits_at = -1

    def stop(self) -> None:
        if self._tail is not None:
            self._tail.close()

    def poll(self) -> list[SourceRecord]:
        tail = self._tail
        assert tail is not None
        data = tail.peek(self._size)
        if tail.changes != self._changes:
            self._changes, self._reader, self._line = tail.changes, None, 0
        before, is_at_end = tail.position, len(data) < self._size
        records = self._read(tail, data, is_at_end) if data else []
        if tail.position > before:
            used = tail.position - before
            self._size = min(
                max(used + used // 8, _MIN_SIZE) * (1 if len(records) == self.settings.batch_size else 2), _MAX_SIZE
            )
            self._store(tail)
        elif not is_at_end:
            if self._size > self.settings.max_record_bytes:
                raise ConnectError(f"{self._where(tail.position, 0)}: the record is longer than max.record.bytes")
            self._size *= 2
        elif tail.is_finished:
            tail.move_on()
        waits = data and is_at_end and tail.position == before and tail.quiet_for() >= _QUIET
        self.status_note = _WAITS.format(self._where(tail.position, 0)) if waits else ""
        if not records and (tail.position > before or not is_at_end or tail.changes != self._changes):
            self.context.wake()
        return records

    def _read(self, tail: Tail | StandardInput, data: bytes, is_at_end: bool) -> list[SourceRecord]:
        is_all = is_at_end and (tail.is_finished or tail.quiet_for() >= self._timeout_seconds())
        if self._reader is None or tail.position == 0:
            try:
                self._reader = self._reader_for(tail.head(_HEAD), is_all)
            except DataError as error:
                raise DataError(f"{self._name}, {error}") from None
        if self._reader is None:
            return []
        text, format = self._reader
        lines, rest = text.lines(data)
        whole = len(lines)
        if rest and is_all and (tail.is_finished or self._counts_without_end(rest)):
            lines.append(rest)
        elif rest:
            is_all = False
        if isinstance(format, Table) and tail.position == 0 and format.preamble:
            values, used = list[Any](), format.preamble if format.preamble <= len(lines) else 0
        else:
            values, used = self._values(tail, format, lines, whole if not tail.is_finished else len(lines), is_all)
        tail.advance(text.bytes_of(lines[:used], data))
        if self._line is not None:
            self._line += used
        topic, schema = self.settings.topic, format.schema
        return [SourceRecord(topic, value, None, schema) for value in values]

    def _values(
        self, tail: Tail | StandardInput, format: Format, lines: Sequence[str], whole: int, is_all: bool
    ) -> tuple[list[Any], int]:
        """The values of these lines, and how many lines they use. Only the first `whole` are sure to be complete."""
        values: list[Any] = []
        used, most = 0, self.settings.batch_size
        if is_all and self.context.tolerant and self.settings.last_line_wait_ms is None:
            is_all = tail.is_finished or tail.quiet_for() >= _QUOTE_TIMEOUT
        for end, value in format.read(lines, is_all=is_all):
            if type(value) is DataError:
                if values and not self.context.tolerant:
                    break  # the records before it arrive, and then it fails the task
                if end > whole and end == used + 1:
                    self._warn_of_waiting(tail.position, value)
                    break
                self.context.report(DataError(f"{self._where(tail.position, used)}: {value}"))
            elif value is not NOTHING:
                values.append(value)
            used = end
            if len(values) == most:
                break
        return values, used

    def _reader_for(self, head: bytes, is_all: bool) -> tuple[Text, Format] | None:
        """`None` while the file has too little to show its header."""
        settings, text = self.settings, Text(head, self.settings.file_encoding)
        if settings.format == "lines":
            return text, PlainLines(replaces=settings.file_encoding_errors == "replace")
        if settings.format == "jsonl":
            return text, JsonLines()
        lines, rest = text.lines(head)
        lines += [rest] if rest and is_all else []
        table = Table(lines, settings.delimiter, settings.csv_skip_lines, settings.csv_columns)
        has_rows = settings.csv_columns or any(line.strip() for line in lines[table.preamble :])
        if table.doubt and (has_rows or is_all):
            raise DataError(table.doubt)
        if not (table.columns and has_rows):
            return None
        _log.info("a table is read", file=settings.file, columns=table.columns, lines_above_rows=table.preamble)
        return text, table

    def _counts_without_end(self, line: str) -> bool:
        """No pause shows that 125 is not the start of 1250000, but a closing bracket does."""
        is_closed = self.settings.format == "jsonl" and line.rstrip(PADDING).endswith(("}", "]", '"'))
        return is_closed or line.endswith("\r") or self.settings.last_line_wait_ms is not None

    def _timeout_seconds(self) -> float:
        wait = self.settings.last_line_wait_ms
        if wait is None:
            return inf if self.settings.format == "lines" else _QUIET
        return inf if wait < 0 else wait / 1000

    def _store(self, tail: Tail | StandardInput) -> None:
        if self.settings.file:
            self.context.advance(self._partition, {"position": tail.position})
            self.context.advance(self._private, {"position": tail.position, "crc32": tail.checksum, "line": self._line})

    def _warn_of_waiting(self, position: int, error: DataError) -> None:
        if self._waits_at != position:
            self._waits_at = position
            _log.warning("a file's last line waits for its rest", file=self.settings.file, reason=str(error))

    @property
    def _name(self) -> str:
        return self.settings.file or "the standard input"

    def _where(self, position: int, lines: int) -> str:
        return (
            f"{self._name}, line {lines + 1} after byte {position}"
            if self._line is None
            else f"{self._name}, line {self._line + lines + 1}"
        )

    def check_offsets(self, offsets: Offsets) -> None:
        for partition, offset in offsets:
            if offset is not None:
                _check(partition, offset)


def _check(partition: Json, offset: Json) -> None:
    if "filename" not in partition:
        raise ValueError("Partition objects should contain the key 'filename'")
    if "position" not in offset:
        raise ValueError("Offset objects should either be null or contain the key 'position'")
    if type(offset["position"]) is not int or not 0 <= offset["position"] < 2**62:
        raise ValueError("The value for the 'position' key in the offset should be a non-negative whole number")
