"""Builds an aggregate from the folds of streams."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial
from typing import Any, Final

from barnabas.sql.catalog.plans import COUNT_BITS, Aggregate, Regroup, Windows
from barnabas.sql.dialect import Dialect
from barnabas.sql.execution.codecs import stored_keys
from barnabas.sql.execution.distinct import FirstAndLast, count_values, distinct_calls, over_marked_rows
from barnabas.sql.execution.fusion import aggregates_of
from barnabas.sql.execution.keys import parts_of
from barnabas.sql.expressions import Aggregates, constant_value
from barnabas.sql.language.expressions import Call, ColumnReference, NullLiteral
from barnabas.sql.types import BYTES, DOUBLE, STRING, Field
from barnabas.streams import windows as kinds
from barnabas.streams.dsl.flow import Flow
from barnabas.streams.dsl.grouped import Grouped, GroupedTable, InWindows
from barnabas.streams.serdes import Serde
from barnabas.streams.steps import tables
from barnabas.streams.steps.aggregates.fold import Fold, summing
from barnabas.streams.steps.aggregates.windowed import FINAL, PER_COMMIT
from barnabas.streams.steps.stateless import Function

_IN_ANY_ORDER: Final = frozenset(
    {"ATTR", "AVG", "CORRELATION", "COUNT", "COUNT_DISTINCT", "HISTOGRAM", "MAX", "MIN"}
    | {"STDDEV_SAMP", "STDDEV_SAMPLE", "SUM", "SUM_LIST", "TOPK", "TOPKDISTINCT"}
)
"""Rows need not wait for the watermark if their aggregates are all among these."""
_OF_FIXED_SIZE: Final = frozenset({"AVG", "COUNT", "MAX", "MIN", "STDDEV_SAMP", "STDDEV_SAMPLE", "SUM", "SUM_LIST"})
_BYTES_OF_A_CALL: Final = 100


class _States(Serde[Any]):
    _is_frozen = True


def regrouped(flow: Flow, step: Regroup, columns: Sequence[Field], dialect: Dialect) -> Flow:
    """Pairs of the row that joins a group and the row that leaves it, in the group's partition."""
    names = [column.name for column in columns]
    positions = [names.index(name) for name in step.key]
    key_of = parts_of(columns, positions, dialect)

    def unless_null(row: Sequence[Any]) -> tuple[Any, ...] | None:
        return None if None in (key := key_of(row)) else key

    group_of = key_of if dialect.has_standard_keys else unless_null
    pairs = flow.then("regroup", lambda context: tables.Regroup(context, Function(group_of)), step.name)
    pairs.node.retracts = True
    key = stored_keys([columns[position] for position in positions], None)
    return pairs.but(key=key, value=tables.pairs_of(flow.stored_value)).repartitioned(step.name)


def aggregated(flow: Flow, step: Aggregate, dialect: Dialect, *, of_table: bool) -> Flow:
    """The updates of the store. Their values are states, which the next fused step turns into results."""
    functions = aggregates_of(over_marked_rows(step), dialect)
    updates = _updates(flow, step, functions, dialect, of_table=of_table)
    if distinct_calls(step):
        fold = Fold("aggregate", functions.initial, functions.add, _undo(step, functions))
        count_values(updates, step, fold, dialect, of_table=of_table)
    if step.is_distinct:
        updates.node.needs_order = "" if of_table else "key"  # the oldest of equal rows is the one that passes
        return updates.then("filter", FirstAndLast, f"{step.store}-changes")
    if all(isinstance(it.expression, Call) and it.expression.name in _IN_ANY_ORDER for it in step.calls):
        updates.node.needs_order = ""
    return updates.then("final", None, outlet=FINAL) if step.windows and step.is_final else updates


def _updates(flow: Flow, step: Aggregate, functions: Aggregates, dialect: Dialect, *, of_table: bool) -> Flow:
    state = _States("sql aggregates", functions.encode, functions.decode)
    flow = flow.but(key=stored_keys(step.key, None))
    if of_table:
        table = GroupedTable[Any, Any](flow, None)
        return table.aggregate(
            functions.initial, functions.add, _undo(step, functions), name=step.store, value=state
        )._flow
    if step.windows is None:
        groups = Grouped[Any, Any](flow)
        if step.is_total:
            return groups.sum(_amount(step, dialect), name=step.store)._flow
        return groups.aggregate(functions.initial, functions.add, name=step.store, value=state)._flow
    silence = None if step.windows.silence_ms is None else step.windows.silence_ms / 1000
    windows = InWindows.checked(_windows(step.windows), step.windows.retention_ms / 1000, silence)
    if step.is_total:
        fold = summing(_amount(step, dialect), adds_integers=step.calls[0].type != DOUBLE)
        return windows.aggregate(flow, fold, step.store)._flow
    fold = Fold("aggregate", functions.initial, functions.add, merge=functions.merge, result_bytes=_state_bytes(step))
    return windows.aggregate(flow, fold, step.store, state)._flow


def _state_bytes(step: Aggregate) -> int | None:
    """None if the state can grow."""
    is_fixed = all(
        isinstance(it.expression, Call) and it.expression.name in _OF_FIXED_SIZE and it.type not in (STRING, BYTES)
        for it in step.calls
    )
    return _BYTES_OF_A_CALL * len(step.calls) if is_fixed else None


def _undo(step: Aggregate, functions: Aggregates) -> Callable[[Any, Any], Any]:
    """None deletes the group."""
    counter, undo = 0 if step.is_distinct else step.counter, functions.undo
    return undo if counter is None else lambda state, row: undo(state, row) if state[counter] > 1 else None


def latest_per_commit(updates: Flow, step: Aggregate) -> Flow:
    if step.windows is None:
        return updates.then("per_commit", partial(tables.PerCommit, identify=updates.stored_key.encode))
    return updates.then("per_commit", None, outlet=PER_COMMIT)


def _windows(windows: Windows) -> kinds.Windows:
    if windows.kind == "SESSION":
        return kinds.SessionWindows(windows.size_ms, windows.grace_ms)
    return kinds.TimeWindows(windows.size_ms, windows.advance_ms, windows.grace_ms)


def _amount(step: Aggregate, dialect: Dialect) -> Callable[[Sequence[Any]], Any]:
    """What a row adds to a COUNT or a SUM. Its only column, if it has one, is the call's argument."""
    (total,) = step.calls
    call = total.expression
    assert isinstance(call, Call)
    if call.name == "SUM" and dialect.has_standard_functions:
        return lambda row: 0 if row[0] is None else (row[0] << COUNT_BITS) + 1
    zero = 0.0 if total.type == DOUBLE else 0
    if call.arguments and isinstance(call.arguments[0], ColumnReference):
        return (lambda row: row[0] or zero) if call.name == "SUM" else (lambda row: 0 if row[0] is None else 1)
    if call.name == "SUM":
        amount = constant_value(call.arguments[0], total.type, dialect) or zero
    else:
        amount = 0 if NullLiteral() in call.arguments else 1
    return lambda _: amount
