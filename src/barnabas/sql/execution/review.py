"""The first step of a query. It corrects, reports or refuses rows with CDC placeholders or unexpected time units."""

from __future__ import annotations

from base64 import b64encode
from collections.abc import Callable
from functools import lru_cache
from itertools import chain
from typing import Any, Final, NamedTuple
from zlib import crc32

from barnabas.schemas import change_headers
from barnabas.schemas.logical import LAST_COUNT, named
from barnabas.schemas.times import DAY, MICRO, MILLI, NANO
from barnabas.sql.catalog import Source
from barnabas.sql.dialect import Dialect
from barnabas.sql.errors import EvaluationError, Remark
from barnabas.sql.execution.uses import PLACEHOLDER, Uses
from barnabas.sql.formats import layouts
from barnabas.sql.formats.codecs import Codec
from barnabas.sql.formats.conversions import LAST_MILLIS, converter, matching
from barnabas.sql.formats.format import Row
from barnabas.sql.formats.layouts import Path
from barnabas.sql.formats.resolved import UNITS
from barnabas.sql.types import BYTES, DOUBLE, STRING, TIMESTAMP, Field, SqlType
from barnabas.streams.steps.batch import Batch, RawColumns
from barnabas.streams.steps.step import Context, Step

TRUNCATED_MARK: Final = "truncated"
TRUNCATED: Final = (
    "The captured table was truncated, but SQL keeps its earlier rows. "
    "Empty the topic, run `barnabas connector snapshot`, and create the table again."
)
_BYTES: Final = PLACEHOLDER.encode()
_PLACEHOLDERS: Final = (PLACEHOLDER, _BYTES, [PLACEHOLDER], [_BYTES], {PLACEHOLDER: PLACEHOLDER})
_UNAVAILABLE: Final = "is a large value that the update has left out. Give the table REPLICA IDENTITY FULL"
_FOR_KEYS: Final = "Capture the keys as AVRO"
_PLACES_OF_ROWS: Final = (("PAYLOAD", "AFTER"), ("AFTER",), ("PAYLOAD",), ())
_MARKED_UNITS: Final = (DAY, MILLI, MICRO, NANO)
_MAX_MARKS: Final = 64
"""A broker limits the metadata of an offset."""


class _Table(NamedTuple):
    """What a change source says of the columns that the query uses."""

    paths: dict[str, Path]
    remarks: dict[Path, str]
    steps: dict[Path, tuple[int, int]]
    refusals: list[str]


class Review(Step):
    def __init__(
        self,
        context: Context,
        *,
        source: Source,
        uses: Uses,
        codec: Codec,
        seals: change_headers.Seals,
        first_units: layouts.Layout,
        dialect: Dialect,
    ) -> None:
        """The `codec` has decoded the values. The tasks of a process share `first_units`."""
        super().__init__(context)
        self._dialect: Final = dialect
        self._columns: Final = source.value_columns
        self._names: Final = [column.name for column in self._columns]
        self._has_schemas: Final = source.value_format.needs_registry
        self._types: Final = dict(layouts.types_in(self._columns))
        self._is_table: Final = source.kind == "TABLE"
        self._codec: Final = codec
        self._plain_keys: Final = {} if source.key_format.needs_registry else dict(layouts.types_in(source.key_columns))
        self._event_time: Final = source.timestamp and (source.timestamp.column,)
        self._used: Final = [path for path in self._types if uses.uses(path) or path == self._event_time]
        self._uses: Final = uses
        self._remarks: Final = codec.remarks
        self._table: Final = lru_cache(64)(self._read_table)
        self._topic: Final = source.topic
        self._seals: Final = seals
        self._was_locked = False
        has_bytes = any(layouts.innermost(self._types[path]) == BYTES for path in self._used)
        self._signs: Final = [_BYTES, b64encode(_BYTES)] if has_bytes else [_BYTES]
        self._first_units: Final = first_units
        for path in (*self._used, *self._plain_keys):
            if (number := context.marks.get(self._mark(path))) is not None:
                first_units.setdefault(path, _MARKED_UNITS[number])
        is_strict = dialect.reads_exactly and not self._has_schemas
        self._instants: Final = [path for path in self._used if is_strict and self._types[path] == TIMESTAMP]
        self._said: Final[set[tuple[Path, str]]] = set()
        self._raw: RawColumns | None = None
        self._values: dict[int, bytes | None] = {}
        self._doubtful: dict[int, int] = {}

    def process(self, batch: Batch) -> None:
        if (raw := batch.source) is not self._raw:
            self._raw = raw
            self._doubtful = {it: at for at, it in enumerate(raw.offsets)} if raw and self._has_doubts(raw) else {}
            self._values = {}
        if raw is not None and self._is_table and None in batch.keys:
            self._values = self._values or dict(zip(raw.offsets, raw.values, strict=True))
            batch = batch.where([not self._reports_truncation(batch, index) for index in range(len(batch))])
        if raw is None or not self._doubtful:
            self.forward(self._in_range(batch))
            return
        rows, kept = list(batch.values), [True] * len(batch)
        for index, row in enumerate(rows):
            at, reports = self._doubtful[batch.offsets[index]], list[EvaluationError]()
            try:
                rows[index] = row and self._reviewed(row, raw.keys[at], raw.values[at], dict(raw.headers[at]), reports)
            except ValueError as error:
                kept[index] = False
                reports.append(EvaluationError(f"the row is left out: {error}"))
            if self._dialect.stops_at_failures and (grave := [it for it in reports if not isinstance(it, Remark)]):
                kept[index], reports = False, grave[:1]
            for report in reports:
                self.context.failed(batch, index, report)
        self.forward(self._in_range(batch.with_values(rows, batch.olds).where(kept)))

    def _in_range(self, batch: Batch) -> Batch:
        """Without the rows whose microseconds have passed for milliseconds. Only now are the known units applied."""
        for path in self._instants:
            at = self._names.index(path[0])
            times = [(row and _inside(row[at], path)) or 0 for row in batch.values]
            if max(times, default=0) > LAST_MILLIS:
                kept = [not LAST_MILLIS < it < LAST_COUNT for it in times]
                for index in (index for index, is_kept in enumerate(kept) if not is_kept):
                    why = f"{'->'.join(path)}: {times[index]} is after the year 9999. For microseconds, declare BIGINT"
                    self.context.failed(batch, index, EvaluationError(why))
                batch = batch.where(kept)
        return batch

    def _reports_truncation(self, batch: Batch, index: int) -> bool:
        """The event is in only one partition, so the other tasks could not follow it."""
        data = self._values[batch.offsets[index]]
        if batch.keys[index] is not None or not data or not self._codec.is_truncation(data):
            return False
        self.context.marks[TRUNCATED_MARK] = 1
        self.context.null(batch, index, TRUNCATED)
        return True

    def _has_doubts(self, raw: RawColumns) -> bool:
        if self._remarks or self._has_sign(b"".join(filter(None, raw.values))):
            return True
        return any(
            name == change_headers.ROW or (name == change_headers.COLUMNS and self._has_news(self._table(data)))
            for name, data in chain.from_iterable(raw.headers)
        )

    def _has_news(self, table: _Table) -> bool:
        return bool(table.steps or table.refusals) or not self._said.issuperset(table.remarks.items())

    def _reviewed(
        self,
        row: Row,
        key: bytes | None,
        data: bytes | None,
        headers: dict[str, bytes | None],
        reports: list[EvaluationError],
    ) -> Row:
        assert data is not None
        remarks = [it for head, found in [*self._remarks.items()] if data.startswith(head) for it in found.items()]
        missing = [path for path in self._used if self._at(row, path) in _PLACEHOLDERS] if self._has_sign(data) else []
        table = self._table(headers.get(change_headers.COLUMNS))
        has_news = self._has_news(table) or change_headers.ROW in headers
        if has_news and (values := self._opened(headers, key, data, reports)):
            if table.refusals:
                raise ValueError(table.refusals[0])
            remarks += table.remarks.items()
            missing += filter(None, map(table.paths.get, change_headers.missing_in(headers.get(change_headers.ROW))))
            row = layouts.rescaled(row, self._columns, table.steps, cuts=True) if table.steps else row
            for name, text in values.texts.items():
                if (path := table.paths.get(name)) is None:
                    continue
                if text is not None and self._at(row, path) is not None:
                    remarks.append((path, "has only a part of the source's value, such as an interval without months"))
                elif text is None or self._types[path] in (STRING, DOUBLE):
                    row = self._with(row, path, converter(self._types[path], dialect=self._dialect)(text))
                else:
                    why = "is NULL for a value such as NaN. Declare it as DOUBLE or STRING"
                    reports.append(EvaluationError(f"{'->'.join(path)} {why}"))
        for path in missing:
            if self._uses.computes_on(path) or self._at(row, path) not in _PLACEHOLDERS:
                raise ValueError(f"{'->'.join(path)} {_UNAVAILABLE}")
            remarks.append((path, f"keeps the placeholder {PLACEHOLDER}: it {_UNAVAILABLE}"))
        self._report_once(remarks, reports)
        return row

    def _report_once(self, remarks: list[tuple[Path, str]], reports: list[EvaluationError]) -> None:
        for remark in remarks:
            if remark not in self._said and (remark[0] in self._used or remark[0] in self._plain_keys):
                self._said.add(remark)
                reports.append(Remark(f"{'->'.join(remark[0])} {remark[1]}"))

    def _has_sign(self, data: bytes) -> bool:
        return any(sign in data for sign in self._signs)

    def _opened(
        self, headers: dict[str, bytes | None], key: bytes | None, data: bytes, reports: list[EvaluationError]
    ) -> change_headers.Values | None:
        try:
            return self._seals.open(headers.items(), key, data)
        except change_headers.Locked as error:
            if change_headers.ROW in headers or not self._was_locked:
                is_harmless = self._dialect.stops_at_failures and change_headers.ROW not in headers
                kind = Remark if is_harmless else EvaluationError
                reports.append(kind(f"the row's headers are not checked, and a value such as NaN may be lost: {error}"))
            self._was_locked = True
            return change_headers.Values()

    def _read_table(self, header: bytes | None) -> _Table:
        table, columns = _Table({}, {}, {}, []), change_headers.columns_in(header)
        parents = {path: tuple(map(str.upper, path[:-1])) for path in self._types}
        known = {path: name for path in self._types if (name := matching(path[-1], columns))}
        field_path = next((it for it in _PLACES_OF_ROWS if it in map(parents.get, known)), ())
        for path in self._used:
            if path not in known or parents[path] not in (field_path, (*field_path[:-1], "BEFORE")):
                continue
            column = columns[known[path]]
            if parents[path] == field_path:
                table.paths[known[path]] = path
            if column.role == "dropped":
                table.remarks[path] = layouts.VANISHED
            elif not self._has_schemas:
                self._check_unit(table, path, self._types[path], column)
        for path, type in self._plain_keys.items():
            if type.kind != "STRUCT" and (name := matching(path[-1], columns)):
                self._check_unit(table, path, type, columns[name])
        return table

    def _check_unit(self, table: _Table, path: Path, type: SqlType, column: change_headers.Column) -> None:
        """A key has chosen its partition, and a row's time is taken before this step, so neither can be mended."""
        form = column.form and (column.form.values or column.form)
        if not form or not (unit := layouts.unit_of(named(form.name, form.type))):
            return
        wanted = UNITS.get(layouts.innermost(type).kind)
        counts = f"{'->'.join(path)} counts {layouts.UNIT_NAMES[unit]}"
        if path == self._event_time and unit != MILLI:
            table.refusals.append(f"{counts}. Declare it as TIMESTAMP, and take ROWTIME from it in a derived stream")
        elif wanted is None:
            self._remark_on_count(table, path, unit)
        elif wanted != unit and path not in self._plain_keys:
            table.steps[path] = unit, wanted
            if unit < wanted:
                table.remarks[path] = f"is cut to {layouts.UNIT_NAMES[wanted]}"
        elif wanted != unit:
            table.refusals.append(f"{counts}. {_FOR_KEYS}, or declare it as BIGINT")

    def _remark_on_count(self, table: _Table, path: Path, unit: int) -> None:
        """Another server may have the rows in another unit, so even the first unit is named."""
        marks, mark = self.context.marks, self._mark(path)
        cure = _FOR_KEYS if path in self._plain_keys else layouts.AS_TIME
        firsts = [self._first_units.setdefault(path, unit)]
        if mark in marks or len(marks) < _MAX_MARKS:
            firsts.append(_MARKED_UNITS[marks.setdefault(mark, _MARKED_UNITS.index(unit))])
        if first := next((it for it in firsts if it != unit), None):
            table.remarks[path] = layouts.mixed(unit, first, cure)
        elif unit != DAY:
            table.remarks[path] = f"counts {layouts.UNIT_NAMES[unit]}, but ALTER TABLE can change that unit. {cure}"

    def _mark(self, path: Path) -> str:
        """Under this name, the task commits the first unit that it has seen."""
        return f"u{crc32('/'.join((self._topic, *path)).encode()):x}"

    def _at(self, row: Row, path: Path) -> Any:
        return _inside(row[self._names.index(path[0])], path)

    def _with(self, row: Row, path: Path, value: Any) -> Row:
        return tuple(_replaced(dict(zip(self._names, row, strict=True)), path, value).values())


def placeholder_check(uses: Uses, column: Field) -> Callable[[Any], None] | None:
    """For a column of stored rows. The function raises EvaluationError."""
    types = layouts.types_in([column])
    paths = [path for path, type in types if uses.computes_on(path) and layouts.innermost(type) in (STRING, BYTES)]

    def check(value: Any) -> None:
        for path in paths:
            if _inside(value, path) in _PLACEHOLDERS:
                raise EvaluationError(f"the row is left out: {'->'.join(path)} {_UNAVAILABLE}")

    return check if paths else None


def _inside(value: Any, path: Path) -> Any:
    for name in path[1:]:
        value = value.get(name) if isinstance(value, dict) else None
    return value


def _replaced(old: Any, path: Path, new: Any) -> Any:
    if not path:
        return new
    return old | {path[0]: _replaced(old.get(path[0]), path[1:], new)} if isinstance(old, dict) else old
