"""DISTINCT, in an aggregate call and after SELECT.

A call such as `COUNT(DISTINCT x)` keeps the state of `COUNT(x)`. A second store counts the rows of each group and
value, so a row costs one look-up however many values its group has. The row then gets one more column for each such
call, which says whether it is the first with its value, or the last to leave. The call skips all other rows.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial
from typing import Any, Final

from msgspec.structs import replace

from barnabas.sql.catalog import plans
from barnabas.sql.dialect import Dialect
from barnabas.sql.execution.codecs import stored_keys
from barnabas.sql.execution.keys import parts_of
from barnabas.sql.expressions import compile_value
from barnabas.sql.expressions.rows import never_called
from barnabas.sql.language.expressions import Call, ColumnReference
from barnabas.sql.types import BOOLEAN, Field
from barnabas.streams.dsl.flow import Flow
from barnabas.streams.serdes import BYTES, JSON, Windowed
from barnabas.streams.steps.aggregates.fold import Fold
from barnabas.streams.steps.aggregates.hopping import HoppingAggregate
from barnabas.streams.steps.aggregates.unwindowed import Aggregate, AggregateTable
from barnabas.streams.steps.aggregates.windowed import Windowing
from barnabas.streams.steps.batch import Batch, Results
from barnabas.streams.steps.step import Context, Step
from barnabas.streams.topology.nodes import StoreSpec
from barnabas.streams.windows import TimeWindows

Row = Sequence[Any]
Entries = Callable[[Row, Row], list[bytes | None]]
"""For a group's key and a row, the key of each call's counter. None if the call's FILTER leaves the row out."""


def distinct_calls(step: plans.Aggregate) -> dict[str, Call]:
    """By the names of their results."""
    return {
        it.name: it.expression for it in step.calls if isinstance(it.expression, Call) and it.expression.is_distinct
    }


def over_marked_rows(step: plans.Aggregate) -> plans.Aggregate:
    """The same aggregate, for rows with the added columns."""
    calls = distinct_calls(step)
    plain = {name: replace(it, is_distinct=False, where=ColumnReference(name)) for name, it in calls.items()}
    return replace(
        step,
        inputs=(*step.inputs, *(Field(name, BOOLEAN) for name in calls)),
        calls=tuple(replace(it, expression=plain.get(it.name, it.expression)) for it in step.calls),
    )


def count_values(updates: Flow, step: plans.Aggregate, fold: Fold, dialect: Dialect, *, of_table: bool) -> None:
    """Gives an aggregate of streams the second store, and the step that uses it."""
    store, entries, node = f"{step.store}-values", _entries(step, dialect), updates.node
    spec = StoreSpec(store, "key_value", BYTES, JSON, "rows of each value")
    if (it := step.windows) is None:
        node.make = partial(_OfTable if of_table else _OfStream, store=step.store, fold=fold, values=store, of=entries)
    else:
        spec = replace(spec, kind="window", retention=it.size_ms + it.grace_ms, window_size=it.size_ms, indexed=False)
        windowing, windows = (
            Windowing(step.store, fold, node.silence),
            TimeWindows(it.size_ms, it.advance_ms, it.grace_ms),
        )
        node.make = partial(_InWindows, windowing=windowing, windows=windows, values=store, of=entries)
    node.writes += (updates.graph.add_store(spec),)


def _entries(step: plans.Aggregate, dialect: Dialect) -> Entries:
    def of_call(number: int, call: Call) -> Callable[[Row, Row], bytes | None]:
        positions = [at for at, field in enumerate(step.inputs) if ColumnReference(field.name) in call.arguments]
        encode = stored_keys([*step.key, *(step.inputs[at] for at in positions)], None).encode
        passes = None if call.where is None else compile_value(call.where, step.inputs, never_called, dialect)
        prefix, values_of = number.to_bytes(4), parts_of(step.inputs, positions, dialect)
        return lambda key, row: prefix + encode((*key, *values_of(row))) if passes is None or passes(row) else None

    calls = [of_call(number, call) for number, call in enumerate(distinct_calls(step).values())]
    return lambda key, row: [call(key, row) for call in calls]


class _OfStream(Aggregate):
    _can_batch = False

    def __init__(self, context: Context, store: str, fold: Fold, values: str, of: Entries) -> None:
        super().__init__(context, store, fold)
        self._values: Final = context.store(values)
        self._entries: Final = of

    def _update(self, key: Any, value: Any, timestamp: int) -> tuple[Any, int, Any]:
        """A row for which a function fails leaves the counters as they were."""
        counts: dict[bytes, int] = {}
        update = super()._update(key, self._marked(key, value, counts), timestamp)
        for entry, count in counts.items():
            self._values.put(entry, count or None, timestamp)
        return update

    def _marked(self, key: Row, value: Any, counts: dict[bytes, int]) -> Any:
        """No row leaves a stream, so a counter stays at 1."""
        entries = self._entries(key, value)
        marks = [entry is not None and self._values.get(entry) is None for entry in entries]
        counts.update((entry, 1) for entry, is_new in zip(entries, marks, strict=True) if entry and is_new)
        return (*value, *marks)


class _OfTable(_OfStream, AggregateTable):
    def _marked(self, key: Row, value: Any, counts: dict[bytes, int]) -> Any:
        joins, leaves = value
        leaves = self._counted(key, leaves, -1, counts)
        return self._counted(key, joins, 1, counts), leaves

    def _counted(self, key: Row, row: Row | None, change: int, counts: dict[bytes, int]) -> Row | None:
        if row is None:
            return None
        marks = []
        for entry in self._entries(key, row):
            if entry is None:
                marks.append(False)
                continue
            before = counts[entry] if entry in counts else self._values.get(entry) or 0
            counts[entry] = max(before + change, 0)
            marks.append(bool(before) != bool(counts[entry]))
        return (*row, *marks)


class _InWindows(HoppingAggregate):
    """A window's values expire when it closes."""

    def __init__(self, context: Context, windowing: Windowing, windows: TimeWindows, values: str, of: Entries) -> None:
        super().__init__(context, windowing, windows)
        self._values: Final = context.store(values)
        self._entries: Final = of

    def _add(self, updates: Results, row: int, key: Any, value: Any, timestamp: int) -> bool:
        starts, entries = self._windows.starts_around(timestamp), self._entries(key, value)
        new_values = []
        for start in starts:
            if start >= self._first_open:
                marks = [entry is not None and self._values.get(entry, start) is None for entry in entries]
                old, newest = self._store.entry(key, start) or (None, timestamp)
                new, newest = self._fold.added(old, (*value, *marks)), max(newest, timestamp)
                self._store.put(key, start, new, newest)
                updates.add(row, Windowed(key, start, start + self._windows.size), new, newest, old)
                new_values += [(entry, start) for entry, is_new in zip(entries, marks, strict=True) if is_new]
        for entry, start in new_values:
            self._values.put(entry, start, 1, timestamp)
        return starts[0] >= self._first_open

    def _close(self) -> None:
        super()._close()
        self._values.expire_up_to(self._first_open + self._delay)


class FirstAndLast(Step):
    """For SELECT DISTINCT: of an aggregate's updates, only those with which a group appears or disappears."""

    def process(self, batch: Batch) -> None:
        changes = zip(batch.values, batch.olds or (), strict=True)
        self.forward(batch.where([(new is None) != (old is None) for new, old in changes]))
