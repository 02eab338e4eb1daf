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
    all_steps,
)
from barnabas.sql.dialect import Dialect
from barnabas.sql.errors import SqlError
from barnabas.sql.expressions import compile_aggregates, function_kind
from barnabas.sql.language.expressions import (
    Call,
    Case,
    ColumnReference,
    Expression,
    FieldAccess,
    IntegerLiteral,
    Literal,
    StructConstructor,
    When,
    columns_in,
    map_children,
    rewrite,
)
from barnabas.sql.language.statements import Query, Window
from barnabas.sql.planning.joins import check_key_type, refuse_kafka_values, refuse_open_windows
from barnabas.sql.planning.pipeline import KeyPart, Pipeline
from barnabas.sql.planning.scope import Scope, calls_in
from barnabas.sql.planning.windows import windows_of
from barnabas.sql.types import MapType, contains

STORE: Final = "aggregate"
_ROWS: Final = Call("COUNT", star=True)
_ABOUT_NUMBERS: Final = " A number in GROUP BY is a constant, as in ksqlDB. Write the column or its alias."


class Grouping:
    """`keys` are the resolved expressions of GROUP BY, and `bounds` the names of the window's start and end.

    Without keys, all rows are one group, whose key is the number 1.
    """

    def __init__(
        self, scope: Scope, keys: Sequence[Expression], bounds: tuple[str, str] | None, window: Window | None
    ) -> None:
        self._has_sessions: Final = window is not None and window.kind == "SESSION"
        self._scope: Final = scope
        self._bounds: Final = bounds
        self._keys: Final[dict[Expression, ColumnReference]] = {}
        self._arguments: Final[dict[Expression, ColumnReference]] = {}
        self._calls: Final[dict[Expression, ColumnReference]] = {}
        self._is_one_group: Final = not keys
        refuse_kafka_values(scope, "GROUP BY")
        refuse_open_windows(scope)
        for key in keys or [IntegerLiteral(1)]:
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
            if node in self._keys and not self._is_one_group:
                return self._keys[node]
            if isinstance(node, Call) and function_kind(node.name) == "aggregate":
                if node.name == "COUNT_DISTINCT" and self._can_count_values(node):
                    node = replace(node, name="COUNT", is_distinct=True)
                for argument in node.arguments if node.is_distinct else ():
                    _check_comparable(self._scope, argument)
                guarded = replace(node, arguments=tuple(_only_if(node.where, it) for it in node.arguments))
                call = map_children(guarded, lambda argument: self._argument(argument, node))
                return self._column_for(call, self._calls, "result")
            if isinstance(node, ColumnReference) and node.name not in (self._bounds or ()):
                has_number = not self._is_one_group and any(isinstance(it, IntegerLiteral) for it in self._keys)
                raise SqlError(
                    f"{clause} uses {self._scope.text(node)}, which is neither in GROUP BY "
                    "nor inside an aggregate function." + (_ABOUT_NUMBERS if has_number else ""),
                    node.position,
                )
            return None

        return rewrite(expression, replaced)

    def _can_count_values(self, call: Call) -> bool:
        """A store of the values needs no limit, unlike the function's own state."""
        is_possible = not self._has_sessions and not any(_has_map(self._scope, it) for it in call.arguments)
        return is_possible and self._scope.dialect.has_standard_functions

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
        dialect, counter = self._scope.dialect, None
        if pipeline.is_table and dialect.drops_empty_groups and not self._is_one_group:
            self.after(_ROWS, "SELECT")
            counter = list(self._calls).index(_ROWS)
        keys, arguments, calls = map(self._computed, (self._keys, self._arguments, self._calls))
        is_final = query.emit == "FINAL"
        windows = windows_of(query.window, silence, dialect, is_final=is_final) if query.window else None
        if self._has_sessions and any(isinstance(it, Call) and it.is_distinct for it in self._calls):
            raise SqlError("DISTINCT does not work in sessions. COUNT_DISTINCT(x) does.")
        if pipeline.is_table:
            inputs = self._regroup(pipeline, keys, arguments, calls)
        else:
            inputs = self._group(pipeline, keys, arguments)
        key = tuple(column.field for column in keys)
        is_total = len(calls) == 1 and not pipeline.is_table and _is_total(calls[0], inputs, dialect)
        pipeline.steps += [
            Aggregate(
                self._scope.named(STORE),
                key,
                tuple(column.field for column in inputs),
                calls,
                windows,
                is_final,
                is_total,
                query.is_distinct,
                counter,
            ),
            Expose(tuple(field.name for field in key), self._bounds),
            *([] if having is None else [Filter(having)]),
        ]
        pipeline.key = tuple(
            KeyPart(field, (reference,), f"{self._scope.text(expression)}, by which it groups", self._is_one_group)
            for field, (expression, reference) in zip(key, self._keys.items(), strict=True)
        )
        pipeline.is_table, pipeline.window = True, windows.in_keys if windows else None
        pipeline.details = tuple((ColumnReference(name),) for name in self._bounds or ())

    def _computed(self, known: dict[Expression, ColumnReference]) -> tuple[Computed, ...]:
        return tuple(Computed(column.name, self._scope.types[column.name], node) for node, column in known.items())

    def _group(
        self, pipeline: Pipeline, keys: tuple[Computed, ...], arguments: tuple[Computed, ...]
    ) -> tuple[Computed, ...]:
        is_keyed = pipeline.is_keyed_by(*self._keys) and not pipeline.window and pipeline.is_placed
        stays = is_keyed and not (pipeline.may_lack_keys and self._scope.dialect.has_standard_keys)
        if not stays or len(keys) > 1 or self._scope.is_join or self._scope.subqueries:
            pipeline.steps.append(Rekey(keys, is_grouping=True))
        pipeline.steps.append(Select(arguments))
        if not stays:
            keeps_keys = is_keyed and not any(isinstance(it, Repartition) for it in all_steps(tuple(pipeline.steps)))
            pipeline.steps.append(Repartition(self._scope.named("groups"), keeps_keys=keeps_keys))
            pipeline.placed_by, pipeline.is_placed = None, True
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
        if names := compile_aggregates(expressions, fields, _never_called, self._scope.dialect).cannot_undo:
            raise SqlError(f"{', '.join(names)} cannot take a changed row out again, so it cannot aggregate a table.")
        pipeline.steps += [
            Select(inputs),
            Keep(self._scope.named("rows"), pipeline.key_fields, fields),
            Regroup(self._scope.named("groups"), tuple(key.name for key in keys)),
        ]
        pipeline.placed_by = None
        return inputs


def distinct_rows(
    pipeline: Pipeline, scope: Scope, query: Query, columns: Sequence[Computed], bounds: tuple[str, str] | None
) -> list[Computed]:
    """Adds the steps of SELECT DISTINCT, and returns the columns in terms of their rows.

    It groups by one struct of all columns, because a key cannot be NULL but its fields can.
    """
    if query.emit == "FINAL" or (query.window and query.window.kind != "TUMBLING"):
        raise SqlError(
            "SELECT DISTINCT gives each row when it first comes. It takes only a TUMBLING window, without FINAL."
        )
    compared = {it.name: it.expression for it in columns if set(columns_in(it.expression)).isdisjoint(bounds or ())}
    for expression in compared.values():
        _check_comparable(scope, expression)
    row, is_table, old_key = StructConstructor(tuple(compared.items())), pipeline.is_table, pipeline.key
    grouping = Grouping(scope, [row], bounds, query.window)
    key = grouping.after(row, "SELECT")
    fields: dict[Expression, Expression] = {expression: FieldAccess(key, name) for name, expression in compared.items()}
    results = [
        replace(
            it, expression=FieldAccess(key, it.name) if it.name in compared else grouping.after(it.expression, "SELECT")
        )
        for it in columns
    ]
    grouping.after(_ROWS, "SELECT")
    grouping.add_steps(pipeline, query, None, None)
    if is_table:
        pipeline.key = (replace(pipeline.key[0], is_made_up=True),)
        pipeline.details = tuple((it.expression,) for it in results)
        return results
    kept = [next((fields[it] for it in part.equals if it in fields), None) for part in old_key]
    parts = [replace(part, equals=(it,)) for part, it in zip(old_key, kept, strict=True) if it is not None]
    pipeline.key = tuple(parts) if len(parts) == len(old_key) else ()
    pipeline.is_table = pipeline.is_placed = False
    pipeline.rekey()
    return results


def _has_map(scope: Scope, value: Expression) -> bool:
    return contains(scope.type_of(value), lambda type: isinstance(type, MapType))


def _check_comparable(scope: Scope, value: Expression) -> None:
    if _has_map(scope, value):
        raise SqlError(f"DISTINCT cannot compare maps, but {scope.text(value)} holds one.", value.position)


def _only_if(condition: Expression | None, argument: Expression) -> Expression:
    """An argument must not fail for a row that FILTER leaves out."""
    if condition is None or isinstance(argument, Literal | ColumnReference):
        return argument
    return Case((When(condition, argument),), at=argument.at)


def _never_called(*_: object) -> None:
    raise AssertionError("planning evaluates no row")


def _is_total(call: Computed, inputs: Sequence[Computed], dialect: Dialect) -> bool:
    match call.expression:
        case Call("COUNT", is_distinct=False, where=None):
            return True
        case Call("SUM", is_distinct=False, where=None) if dialect.has_standard_functions:
            return [it.type.kind for it in inputs] == ["INTEGER"]  # others must fail before an overflow is stored
        case Call("SUM", is_distinct=False, where=None):
            return call.type.kind in ("INTEGER", "BIGINT", "DOUBLE")
        case _:
            return False
