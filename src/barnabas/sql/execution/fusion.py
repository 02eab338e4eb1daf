"""Compiles a run of stateless steps into one Python function over a batch.

Between steps, a column is only a piece of Python text such as `row[2]` or `key[0]`, so no row is built until the last
step. Names and literals of the statement never become text: `Source` passes them as constants.

A record without a row is a table's deletion, or an empty record of a stream. It takes a short way of its own,
unless the dialect reads it as a row of NULLs.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from typing import Any, Final, NoReturn

import msgspec

from barnabas.sql.catalog.plans import (
    COUNT_BITS,
    Aggregate,
    Computed,
    Explode,
    Expose,
    Filter,
    Read,
    Rekey,
    Select,
    Stamp,
)
from barnabas.sql.dialect import Dialect
from barnabas.sql.errors import EvaluationError, OutOfTime, Remark, SqlError
from barnabas.sql.execution.codecs import time_reader
from barnabas.sql.execution.keys import canonical
from barnabas.sql.expressions import Aggregates, Source, Variable, compile_aggregates, compile_table_functions
from barnabas.sql.language.expressions import Call, ColumnReference, Expression, walk
from barnabas.sql.types import BIGINT, Field
from barnabas.sql.types.casts import fit_bigint, fit_integer
from barnabas.streams.serdes import Windowed
from barnabas.streams.steps.batch import Headers


class Check(msgspec.Struct, frozen=True):
    """Leaves out a row if the function for one of its columns raises EvaluationError. No plan stores this step."""

    of_column: Callable[[Field], Callable[[Any], object] | None]


Stateless = Read | Aggregate | Filter | Select | Explode | Expose | Rekey | Stamp | Check
"""`Read` and `Aggregate` can only come first. They say how to find the columns in what a source or a store gives."""
Failures = list[tuple[int, Exception]]

_OF_RECORD: Final = {
    "ROWTIME": "timestamps[index]",
    "ROWPARTITION": "partition",
    "ROWOFFSET": "offsets[index]",
    "WINDOWSTART": "window.start",
    "WINDOWEND": "window.end",
}
_MAX_TIMEOUTS: Final = 2
"""In one batch, during which the server does nothing else."""
_PLACE: Final = "(failures, index)"
_NO_WINDOW: Final[Any] = Windowed(None, None, None)  # type: ignore[arg-type]  # a null key has null bounds


class NullKey(Exception):
    """Among a program's failures, it stands for a row that was left out."""


def _skipping(source: Source, condition: str, why: str) -> list[str]:
    return [f"if {condition}:", f"    failures.append((index, {source.constant(NullKey(why))}))", "    continue"]


class Shape(msgspec.Struct, frozen=True):
    """What is known about records."""

    columns: tuple[Field, ...]
    key: tuple[Field, ...]
    is_windowed: bool = False
    is_table: bool = False


class Program(msgspec.Struct, frozen=True):
    """`run(keys, values, timestamps, headers, offsets, partition, failures)` returns four lists.

    They hold each result's index in the input, its row, its key and its timestamp. The last two stay empty if no step
    changes them. An expression that fails adds its record's index and the error to `failures`, and gives NULL. With
    `drops_failed`, the caller must leave that record's results out.
    """

    run: Callable[..., tuple[list[Any], ...]]
    shape: Shape
    drops_absent: bool
    repeats: bool
    drops_failed: bool


def fuse(steps: Sequence[Stateless], shape: Shape, dialect: Dialect, *, drops_empty: bool) -> Program:
    source, first = Source(_add_failure, dialect, _PLACE), steps[0]
    full, empty = (_Path(source, shape, steps, dialect, has_row=it) for it in (True, False))
    nulls = None
    if isinstance(first, Read) and not shape.is_table and dialect.reads_null_values:
        nulls = source.constant((None,) * len(first.source.value_columns))
        full.stays_empty = not drops_empty
    repeats = any(isinstance(step, Explode) for step in steps)
    filters = any(isinstance(step, Filter) for step in steps)
    for step in steps:
        full.add(step)
    full.emit()
    if not (nulls or drops_empty or repeats or (filters and not shape.is_table)):
        for step in steps:
            if isinstance(step, Read | Rekey):
                empty.add(step)
            elif isinstance(step, Select) and step.ends_subquery:
                empty.rename(step)
        empty.emit()
    needs_key = shape.is_table and isinstance(first, Read)
    lines = [
        "def run(keys, values, timestamps, headers, offsets, partition, failures):",
        "    kept, rows, new_keys, new_times = [], [], [], []",
        "    for index, row in enumerate(values):",
        *_indented(_skipping(source, "keys[index] is None", "the primary key is NULL") if needs_key else [], 2),
        "        if row is None:",
        *_indented([f"row = {nulls}"] if nulls else [*empty.lines(), "continue"], 3),
        *_indented(full.lines(), 2),
        "    return kept, rows, new_keys, new_times",
    ]
    drops_absent = filters and not any(isinstance(step, Filter) and step.has_changed for step in steps)
    return Program(source.build(lines, "run"), full.shape(), drops_absent, repeats, dialect.stops_at_failures)


class _Path:
    """The lines for one record. Without a row, only the columns that come from elsewhere are known."""

    def __init__(
        self, source: Source, shape: Shape, steps: Sequence[Stateless], dialect: Dialect, *, has_row: bool
    ) -> None:
        self.stays_empty = False
        """Whether a record without a value is written as one if all results are NULL, so that deletions pass."""
        self._dialect: Final = dialect
        self._source: Final = source
        self._input: Final = shape
        self._has_row: Final = has_row
        self._lines: Final[list[str]] = []
        self._depth = 0
        self._variables = _items("row", shape.columns) if has_row else {}
        self._key_fields = shape.key
        self._key_parts = [f"key[{number}]" for number in range(len(shape.key))]
        self._is_windowed = shape.is_windowed
        self._reads_key = False
        self._new_key = "keys[index]"
        self._new_time = "timestamps[index]"
        self._changes_keys: Final = any(isinstance(step, Rekey) for step in steps)
        self._changes_times: Final = any(isinstance(step, Stamp) for step in steps)
        self._count = 0

    def shape(self) -> Shape:
        columns = tuple(Field(name, variable.type) for name, variable in self._variables.items())
        return Shape(columns, self._key_fields, self._is_windowed, self._input.is_table)

    def lines(self) -> list[str]:
        if not self._reads_key:
            return self._lines
        nulls = self._source.constant((None,) * len(self._input.key))
        if not self._input.is_windowed:
            return [f"key = keys[index] or {nulls}", *self._lines]
        window = f"window = keys[index] or {self._source.constant(_NO_WINDOW)}"
        return [window, f"key = window.key or {nulls}", *self._lines]

    def _write(self, *lines: str) -> None:
        self._lines.extend(_indented(lines, self._depth))

    def _local(self) -> str:
        self._count += 1
        return f"column{self._count}"

    def _value_of(self, expression: Expression) -> str:
        if isinstance(expression, ColumnReference):
            return self._variables[expression.name].text
        local = self._local()
        self._write(*self._source.assign(local, expression, self._variables))
        return local

    def add(self, step: Stateless) -> None:
        match step:
            case Read():
                self._read(step)
            case Aggregate():
                self._results(step)
            case Filter():
                self._filter(step)
            case Select():
                self._variables = {one.name: Variable(self._value_of(one.expression), one.type) for one in step.columns}
            case Explode():
                self._explode(step)
            case Expose():
                self._expose(step)
            case Rekey():
                self._rekey(step)
            case Stamp():
                self._stamp(step)
            case Check():
                for name, variable in self._variables.items():
                    if check := step.of_column(Field(name, variable.type)):
                        self._attempt(f"{self._source.constant(check)}({variable.text})", otherwise="continue")

    def rename(self, step: Select) -> None:
        """Of a subquery's columns, a record without a row has only the copies of those that it had."""
        copies = {it.name: it.expression.name for it in step.columns if isinstance(it.expression, ColumnReference)}
        self._variables = {new: self._variables[old] for new, old in copies.items() if old in self._variables}

    def _read(self, step: Read) -> None:
        source, constant = step.source, self._source.constant
        types = source.types()
        places = {name: one.text for name, one in _items("row", source.value_columns).items()} if self._has_row else {}
        in_key = {name: one.text for name, one in _items("key", source.key_columns).items()}
        for column in source.columns:
            if column.role == "HEADERS":
                places[column.name] = f"{constant(_all_headers)}(headers[index])"
            elif column.role == "HEADER":
                places[column.name] = f"dict(headers[index]).get({constant(column.header)})"
        places |= in_key | _OF_RECORD
        self._reads_key = any(name in in_key or name.startswith("WINDOW") for _, name in step.columns)
        self._variables = {
            in_row: Variable(places[name], types[name]) for in_row, name in step.columns if name in places
        }

    def _results(self, step: Aggregate) -> None:
        if not step.is_total:
            with_nulls = compile_aggregates(_calls(step.calls), step.inputs, lambda *_: None, self._dialect)
            self._attempt(
                f"results = {self._source.constant(aggregates_of(step, self._dialect).results)}(row)",
                otherwise=f"results = {self._source.constant(with_nulls.results)}(row)",
            )
            for at, name, limit in with_nulls.limits:
                full = Remark(f"{name} has reached its limit of {limit:,} values for a group, and ignores further ones")
                self._write(f"if len(row[{at}]) >= {limit}: failures.append((index, {self._source.constant(full)}))")
            self._variables = _items("results", [call.field for call in step.calls])
            return
        (total,) = step.calls
        is_shifted = self._dialect.has_standard_functions and _calls(step.calls)[0].name == "SUM"
        if is_shifted:
            self._write(f"row = row >> {COUNT_BITS} if row else None")
        if half := {"INTEGER": 1 << 31, "BIGINT": 1 << 63}.get(total.type.kind):  # the store's total never overflows
            fit = self._source.constant(fit_bigint if total.type == BIGINT else fit_integer)
            lines = self._source.out.attempted(f"row = {fit}(row)", total.expression, "row = None")
            self._write(f"if row and not {-half} <= row < {half}:", *_indented(lines, 1))
        self._variables = {total.name: Variable("row", total.type)}

    def _filter(self, step: Filter) -> None:
        self._write(*self._source.condition("passes", step.condition, self._variables), "if not passes:")
        if self._input.is_table:
            self._write(*_indented(self._result("None"), 1))
        self._write("    continue")

    def _explode(self, step: Explode) -> None:
        arguments = {name: self._variables[name] for call in step.calls for name in _columns_in(call.expression)}
        fields = [Field(name, variable.type) for name, variable in arguments.items()]
        functions = compile_table_functions(_calls(step.calls), fields, _add_failure_of_row, self._dialect)
        row = _tuple([*(variable.text for variable in arguments.values()), _PLACE])
        self._write(f"for items in {self._source.constant(functions.rows)}({row}):")
        self._depth += 1
        self._variables = self._variables | _items("items", [call.field for call in step.calls])

    def _expose(self, step: Expose) -> None:
        self._reads_key = True
        parts = zip(step.key, self._key_parts, self._key_fields, strict=True)
        added = {name: Variable(text, field.type) for name, text, field in parts}
        if step.bounds:
            added[step.bounds[0]], added[step.bounds[1]] = (
                Variable("window.start", BIGINT),
                Variable("window.end", BIGINT),
            )
        if step.timestamp:
            added[step.timestamp] = Variable(self._new_time, BIGINT)
        self._variables = self._variables | added

    def _rekey(self, step: Rekey) -> None:
        parts = [
            self._value_of(part.expression) if self._variables.keys() >= _columns_in(part.expression).keys() else "None"
            for part in step.key
        ]
        for number, part in enumerate(step.key):
            if self._dialect.has_standard_keys and (change := canonical(part.type)):
                text, parts[number] = parts[number], self._local()
                self._write(f"{parts[number]} = {self._source.constant(change)}({text})")
        self._key_parts, self._key_fields = parts, tuple(part.field for part in step.key)
        self._is_windowed = False
        self._new_key = _tuple(parts) if parts else "None"
        if step.is_grouping and not self._dialect.has_standard_keys:
            self._write(f"group = {self._new_key}", *_skipping(self._source, "None in group", "GROUP BY gives NULL"))
            self._new_key = "group"
        elif len(parts) == 1 and not step.is_grouping:
            self._write(f"part = {parts[0]}")
            self._new_key = "None if part is None else (part,)"

    def _stamp(self, step: Stamp) -> None:
        if step.key_position is None:
            value = self._variables[step.time.column].text
        else:
            value, self._reads_key = self._key_parts[step.key_position], True
        stamp = f"{self._source.constant(time_reader(step.time))}({value})"
        if self.stays_empty:
            stamp = f"timestamps[index] if values[index] is None and {value} is None else {stamp}"
        self._attempt(f"stamp = {stamp}", otherwise="continue")
        self._new_time = "stamp"

    def _attempt(self, line: str, *, otherwise: str) -> None:
        self._write(
            "try:",
            f"    {line}",
            f"except {self._source.constant(EvaluationError)} as error:",
            "    failures.append((index, error.with_traceback(None)))",
            f"    {otherwise}",
        )

    def emit(self) -> None:
        row = _tuple(variable.text for variable in self._variables.values()) if self._has_row else "None"
        if self.stays_empty:
            nulls = self._source.constant((None,) * len(self._variables))
            row = f"None if values[index] is None and {row} == {nulls} else {row}"
        self._write(*self._result(row))

    def _result(self, row: str) -> list[str]:
        return [
            "kept.append(index)",
            f"rows.append({row})",
            *([f"new_keys.append({self._new_key})"] if self._changes_keys else []),
            *([f"new_times.append({self._new_time})"] if self._changes_times else []),
        ]


def aggregates_of(step: Aggregate, dialect: Dialect) -> Aggregates:
    """Their arguments are plain columns, so only a function itself can fail. That skips the whole record."""
    merges = step.windows is not None and step.windows.kind == "SESSION"
    return compile_aggregates(_calls(step.calls), step.inputs, raise_error, dialect, merges=merges)


def raise_error(error: Exception, text: str, row: object) -> NoReturn:
    raise _in_expression(error, text)


def _add_failure(error: Exception, text: str, place: tuple[Failures, int]) -> None:
    failures, index = place
    failures.append((index, _in_expression(error, text)))
    if isinstance(error, OutOfTime) and sum(isinstance(each, OutOfTime) for _, each in failures) > _MAX_TIMEOUTS:
        raise SqlError(f"The query is too slow for one row after another. {text}: {error}.")


def _add_failure_of_row(error: Exception, text: str, row: Sequence[Any]) -> None:
    _add_failure(error, text, row[-1])


def _in_expression(error: Exception, text: str) -> EvaluationError:
    return (OutOfTime if isinstance(error, OutOfTime) else EvaluationError)(f"{text}: {error}")


def _all_headers(headers: Headers) -> list[dict[str, Any]]:
    return [{"KEY": key, "VALUE": value} for key, value in headers]


def _calls(columns: Iterable[Computed]) -> list[Call]:
    return [column.expression for column in columns if isinstance(column.expression, Call)]


def _columns_in(expression: Expression) -> dict[str, None]:
    return dict.fromkeys(node.name for node in walk(expression) if isinstance(node, ColumnReference))


def _items(sequence: str, fields: Sequence[Field]) -> dict[str, Variable]:
    return {field.name: Variable(f"{sequence}[{number}]", field.type) for number, field in enumerate(fields)}


def _tuple(items: Iterable[str]) -> str:
    return f"({''.join(f'{item}, ' for item in items)})"


def _indented(lines: Iterable[str], depth: int) -> list[str]:
    return ["    " * depth + line for line in lines]
