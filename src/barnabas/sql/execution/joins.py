"""Builds a join. The plan has already brought equal keys into equal partitions."""

from __future__ import annotations

import operator
from collections.abc import Callable
from typing import Any, Final

import msgspec

from barnabas.sql.catalog.plans import Join
from barnabas.sql.dialect import Dialect
from barnabas.sql.errors import EvaluationError
from barnabas.sql.execution.codecs import stored_rows
from barnabas.sql.execution.fusion import raise_error
from barnabas.sql.execution.keys import canonical
from barnabas.sql.expressions import compile_value, type_of
from barnabas.sql.types import Field
from barnabas.streams.dsl import joins
from barnabas.streams.dsl.flow import Flow
from barnabas.streams.serdes import Serde
from barnabas.streams.steps.joins.joiner import Joiner, Kind
from barnabas.streams.steps.joins.windowed import JoinWindow
from barnabas.streams.steps.tables import View

_KINDS: Final[dict[str, Kind]] = {"INNER": "inner", "LEFT": "left", "RIGHT": "left", "OUTER": "outer"}


class Side(msgspec.Struct, frozen=True):
    """A stream has no view."""

    flow: Flow
    view: View | None
    columns: tuple[Field, ...]


def joined(left: Side, right: Side, step: Join, right_keys: Serde[Any], dialect: Dialect) -> Side:
    """`right_keys` gives the bytes by which a foreign key finds its partition."""
    columns, is_swapped = left.columns + right.columns, step.kind == "RIGHT"
    pair = _concatenation(len(left.columns), len(right.columns), step.kind)
    if step.right_key is not None:
        pair = _refusing_two_nulls(pair, compile_value(step.right_key, right.columns, raise_error, dialect))
    joiner = Joiner(pair, _KINDS[step.kind])
    # With the same serde on both sides, streams adds no repartition topic of its own.
    beside = right.flow.but(key=left.flow.key)
    view = None
    if step.within is not None:
        within = step.within
        reach = (within.after_ms, within.before_ms) if is_swapped else (within.before_ms, within.after_ms)
        grace = within.grace_ms if any(reach) else max(within.grace_ms, 1)  # or a record would expire as it comes
        first, second = (beside, left.flow) if is_swapped else (left.flow, beside)
        window = JoinWindow(
            *reach, grace, within.silence_ms, within.is_eager, is_strict=dialect.has_standard_outer_joins
        )
        flow = joins.streams(first, second, joiner, window, step.name)
    elif left.view is None:
        assert right.view is not None
        flow = joins.stream_with_table(left.flow, (beside, right.view), joiner, None, step.name)
    elif step.foreign_key is not None:
        assert right.view is not None
        value_of = compile_value(step.foreign_key, left.columns, raise_error, dialect)
        same = dialect.has_standard_keys and canonical(type_of(step.foreign_key, left.columns, dialect))
        flow, view = joins.tables_by_foreign_key(
            (left.flow, left.view),
            (right.flow.but(key=right_keys), right.view),
            joiner,
            lambda row: None if (key := value_of(row)) is None else (same(key) if same else key,),
            step.name,
        )
    else:
        assert right.view is not None
        tables = (left.flow, left.view), (beside, right.view)
        flow, view = joins.tables(tables[is_swapped], tables[not is_swapped], joiner, step.name)
    return Side(flow.but(value=stored_rows(columns)), view, columns)


def _refusing_two_nulls(pair: Callable[[Any, Any], Any], key_of: Callable[[Any], Any]) -> Callable[[Any, Any], Any]:
    def checked(left: Any, right: Any) -> Any:
        if left is not None and right is not None and key_of(right) is None:
            raise EvaluationError(
                "both tables of the FULL join have a row whose key is NULL, and the result can hold only one: "
                "group by COALESCE, or leave one out with IS NOT NULL in a subquery"
            )
        return pair(left, right)

    return checked


def _concatenation(left_size: int, right_size: int, kind: str) -> Callable[[Any, Any], Any]:
    """Rows are tuples. In a RIGHT join, the sides have changed places."""
    no_left, no_right = (None,) * left_size, (None,) * right_size
    if kind == "INNER":
        return operator.add
    if kind == "RIGHT":
        return lambda right, left: (left or no_left) + right
    return lambda left, right: (left or no_left) + (right or no_right)
