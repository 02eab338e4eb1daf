"""Plans GROUP BY and HAVING.

The arguments of the aggregate functions are computed before the records move to their groups, so only they travel.
After the aggregate, a row holds the functions' results, the key, and the window's bounds. The expressions of SELECT and
HAVING are rewritten to use those.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from msgspec.structs import replace

from barnabas.sql.catalog.plans import (
    Aggregate,
    Computed,
    Expose,
    Filter,
    Keep,
    Regroup,
    Rekey,
    Repartition,
    Select,
)
from barnabas.sql.errors import SqlError
from barnabas.sql.expressions import compile_aggregates, function_kind
from barnabas.sql.language.expressions import (
    Call,
    Case,
    ColumnReference,
    Expression,
    Literal,
    When,
    map_children,
    rewrite,
)
from barnabas.sql.language.statements import Query
from barnabas.sql.planning.joins import check_key_type, refuse_kafka_values
from barnabas.sql.planning.pipeline import KeyPart, Pipeline
from barnabas.sql.planning.scope import Scope, calls_in
from barnabas.sql.planning.windows import windows_of

STORE: Final = "aggregate"


class Grouping:
    """`keys` are the resolved expressions of GROUP BY, and `bounds` the names of the window's start and end."""

    def __init__(self, scope: Scope, keys: Sequence[Expression], bounds: tuple[str, str] | None) -> None:
        self._scope: Final = scope
        self._bounds: Final = bounds
        self._keys: Final[dict[Expression, ColumnReference]] = {}
        self._arguments: Final[dict[Expression, ColumnReference]] = {}
        self._calls: Final[dict[Expression, ColumnReference]] = {}
        refuse_kafka_values(scope, "GROUP BY")
        for key in keys:
            if key in self._keys:
                raise SqlError(f"GROUP BY has {scope.text(key)} twice.", key.position)
            check_key_type(scope.type_of(key), scope.text(key))
            self._column_for(key, self._keys, "key")

    def _column_for(self, node: Expression, known: dict[Expression, ColumnReference], stem: str) -> ColumnReference:
        if node not in known:
            known[node] = self._scope.add(f"{stem}_{len(known)}", self._scope.type_of(node))
        return known[node]

    def after(self, expression: Expression, clause: str) -> Expression:
        """The expression in terms of the aggregate's row."""

        def replaced(node: Expression) -> Expression | None:
            if node in self._keys:
                return self._keys[node]
            if isinstance(node, Call) and function_kind(node.name) == "aggregate":
                if node.is_distinct:
                    raise SqlError("To count different values, use COUNT_DISTINCT(x).")
                guarded = replace(node, arguments=tuple(_only_if(node.where, it) for it in node.arguments))
                call = map_children(guarded, lambda argument: self._argument(argument, node))
                return self._column_for(call, self._calls, "result")
            if isinstance(node, ColumnReference) and node.name not in (self._bounds or ()):
                raise SqlError(
                    f"{clause} uses {self._scope.text(node)}, which is neither in GROUP BY "
                    "nor inside an aggregate function.",
                    node.position,
                )
            return None

        return rewrite(expression, replaced)

    def _argument(self, argument: Expression, call: Call) -> Expression:
        if inner := next(calls_in(argument, "aggregate"), None):
            raise SqlError(f"The aggregate function {inner.name} cannot be inside {call.name}.", inner.position)

        def refuse_bounds(node: Expression) -> None:
            if isinstance(node, ColumnReference) and node.name in (self._bounds or ()):
                raise SqlError(f"A window's bound cannot be inside the aggregate function {call.name}.", node.position)

        rewrite(argument, refuse_bounds)
        return argument if isinstance(argument, Literal) else self._column_for(argument, self._arguments, "argument")

    def add_steps(self, pipeline: Pipeline, query: Query, having: Expression | None, silence: int | None) -> None:
        """Call it after `after` has seen the whole SELECT list."""
        having = None if having is None else self.after(having, "HAVING")
        if not self._calls:
            raise SqlError("GROUP BY needs an aggregate function in SELECT or HAVING.")
        keys, arguments, calls = map(self._computed, (self._keys, self._arguments, self._calls))
        is_final = query.emit == "FINAL"
        windows = windows_of(query.window, silence, is_final=is_final) if query.window else None
        if pipeline.is_table:
            inputs = self._regroup(pipeline, keys, arguments, calls)
        else:
            inputs = self._group(pipeline, keys, arguments)
        key = tuple(column.field for column in keys)
        is_total = len(calls) == 1 and not pipeline.is_table and _is_total(calls[0])
        pipeline.steps += [
            Aggregate(STORE, key, tuple(column.field for column in inputs), calls, windows, is_final, is_total),
            Expose(tuple(field.name for field in key), self._bounds),
            *([] if having is None else [Filter(having)]),
        ]
        pipeline.key = tuple(
            KeyPart(field, (reference,), f"{self._scope.text(expression)}, by which it groups")
            for field, (expression, reference) in zip(key, self._keys.items(), strict=True)
        )
        pipeline.is_table, pipeline.window = True, windows.in_keys if windows else None

    def _computed(self, known: dict[Expression, ColumnReference]) -> tuple[Computed, ...]:
        return tuple(Computed(column.name, self._scope.types[column.name], node) for node, column in known.items())

    def _group(
        self, pipeline: Pipeline, keys: tuple[Computed, ...], arguments: tuple[Computed, ...]
    ) -> tuple[Computed, ...]:
        stays = pipeline.is_keyed_by(*self._keys) and not pipeline.window
        if not stays or len(keys) > 1 or self._scope.is_join:
            pipeline.steps.append(Rekey(keys, is_grouping=True))
        pipeline.steps.append(Select(arguments))
        if not stays:
            pipeline.steps.append(Repartition("groups"))
        return arguments

    def _regroup(
        self,
        pipeline: Pipeline,
        keys: tuple[Computed, ...],
        arguments: tuple[Computed, ...],
        calls: tuple[Computed, ...],
    ) -> tuple[Computed, ...]:
        inputs = (*arguments, *keys)
        fields = tuple(column.field for column in inputs)
        expressions = [call.expression for call in calls if isinstance(call.expression, Call)]
        if names := compile_aggregates(expressions, fields, _never_called).cannot_undo:
            raise SqlError(f"{', '.join(names)} cannot take a changed row out again, so it cannot aggregate a table.")
        pipeline.steps += [
            Select(inputs),
            Keep("rows", pipeline.key_fields, fields),
            Regroup("groups", tuple(key.name for key in keys)),
        ]
        return inputs


def _only_if(condition: Expression | None, argument: Expression) -> Expression:
    """An argument must not fail for a row that FILTER leaves out."""
    if condition is None or isinstance(argument, Literal | ColumnReference):
        return argument
    return Case((When(condition, argument),), at=argument.at)


def _never_called(*_: object) -> None:
    raise AssertionError("planning evaluates no row")


def _is_total(call: Computed) -> bool:
    match call.expression:
        case Call("COUNT", is_distinct=False, where=None):
            return True
        case Call("SUM", is_distinct=False, where=None):
            return call.type.kind in ("INTEGER", "BIGINT", "DOUBLE")
        case _:
            return False
