"""Plans a SELECT up to its projection: sources and joins, WHERE, table functions, and PARTITION BY or GROUP BY."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from msgspec.structs import replace

from barnabas.sql.catalog.plans import Computed, Explode, Filter, Rekey
from barnabas.sql.catalog.sources import WINDOW_BOUNDS
from barnabas.sql.errors import SqlError
from barnabas.sql.language.expressions import (
    Case,
    ColumnReference,
    Expression,
    NullLiteral,
    children,
    columns_in,
    rewrite,
    walk,
)
from barnabas.sql.language.statements import Query, SelectColumn
from barnabas.sql.planning.facts import Facts, silence_of
from barnabas.sql.planning.grouping import Grouping, distinct_rows
from barnabas.sql.planning.inputs import reading
from barnabas.sql.planning.joins import check_key_type, joined
from barnabas.sql.planning.pipeline import KeyPart, Pipeline
from barnabas.sql.planning.projection import Projection
from barnabas.sql.planning.scope import Scope, calls_in

_MAX_TERMS: Final = 10_000


def plan_query(query: Query, scope: Scope, facts: Facts, *, is_persistent: bool) -> tuple[Pipeline, list[Computed]]:
    """The steps before the projection, and the columns that the query selects from their rows."""
    if query.joins:
        pipeline, made_up_key = joined(query, scope, facts)
    else:
        pipeline, made_up_key = reading(next(iter(scope.sources)), scope), None
    _check_clauses(query, pipeline)
    if query.where is not None:
        pipeline.steps.append(Filter(_condition(query.where, scope, "WHERE")))
    partition_by = [scope.resolve(one, "PARTITION BY") for one in query.partition_by]
    group_by = [scope.resolve(one, "GROUP BY") for one in _without_aliases(query.group_by, query, scope)]
    bounds = scope.add_window_bounds() if query.window else None  # only SELECT and HAVING see them
    having = None
    if query.having is not None:
        having = _condition(_without_aliases([query.having], query, scope)[0], scope, "HAVING", ("aggregate",))
    columns = Projection(scope, made_up_key, partition_by, is_persistent=is_persistent).columns(query.select)

    exploded = _explode(pipeline, scope, columns)
    columns = [replace(column, expression=rewrite(column.expression, exploded.get)) for column in columns]
    results = [*(column.expression for column in columns), *filter(None, [having])]
    aggregate = next((call for result in results for call in calls_in(result, "aggregate")), None)
    if aggregate and partition_by:
        raise SqlError(f"The aggregate function {aggregate.name} needs GROUP BY, not PARTITION BY.", aggregate.position)
    if query.is_distinct:
        if any((aggregate, group_by, partition_by, having)):
            raise SqlError(
                "SELECT DISTINCT cannot also aggregate, group or partition. Put one of them into a subquery."
            )
        columns = distinct_rows(pipeline, scope, query, columns, bounds)
    elif group_by or aggregate:
        if exploded:
            raise SqlError("A query cannot both aggregate and call a table function. Call that in a subquery.")
        grouping = Grouping(scope, group_by, bounds, query.window)
        columns = [replace(column, expression=grouping.after(column.expression, "SELECT")) for column in columns]
        grouping.add_steps(pipeline, query, having, silence_of(facts.properties))
    elif query.window or having is not None:
        raise SqlError(f"{'WINDOW' if query.window else 'HAVING'} needs an aggregate function.")
    elif partition_by:
        _partition(pipeline, scope, partition_by)
    return pipeline, columns


def _check_clauses(query: Query, pipeline: Pipeline) -> None:
    if query.window and pipeline.is_table:
        raise SqlError("WINDOW needs a stream, not a table.", query.window.position)
    if query.window:
        for clause in filter(None, (query.where, *query.group_by)):
            if not set(columns_in(clause)).isdisjoint(WINDOW_BOUNDS):
                raise SqlError(
                    "In a query with WINDOW, only SELECT and HAVING can use the window's bounds.", clause.position
                )
    if query.partition_by and query.group_by:
        raise SqlError("A query can have GROUP BY or PARTITION BY, but not both.")
    if query.emit == "FINAL" and not query.window:
        raise SqlError("EMIT FINAL needs a WINDOW, because no other result is ever final.")


def _without_aliases(clause: Sequence[Expression], query: Query, scope: Scope) -> list[Expression]:
    """An alias of the SELECT list stands for its expression, unless a column has that name."""
    aliases: dict[Expression, Expression] = {
        ColumnReference(it.alias): it.expression
        for it in query.select
        if isinstance(it, SelectColumn) and it.alias and not scope.has(it.alias)
    }
    sizes = {alias: sum(1 for _ in walk(expression)) for alias, expression in aliases.items()}
    if sum(sizes.get(node, 0) for it in clause for node in walk(it) if isinstance(node, ColumnReference)) > _MAX_TERMS:
        raise SqlError(f"The aliases here stand for more than {_MAX_TERMS:,} terms.", clause[0].position)
    return [rewrite(it, lambda node: aliases.get(node) if isinstance(node, ColumnReference) else None) for it in clause]


def _condition(written: Expression, scope: Scope, clause: str, allows: tuple[str, ...] = ()) -> Expression:
    condition = scope.resolve(written, clause, allows=allows)
    scope.check_condition(condition, clause)
    return condition


def _explode(pipeline: Pipeline, scope: Scope, columns: Sequence[Computed]) -> dict[Expression, ColumnReference]:
    """Adds the step for the table functions in the SELECT list. Returns the column for each call."""
    results: dict[Expression, ColumnReference] = {}
    for column in columns:
        for node in walk(column.expression):
            if isinstance(node, Case) and (call := next(calls_in(node, "table"), None)):
                raise SqlError(f"The table function {call.name} cannot be inside CASE.", call.position)
        for call in calls_in(column.expression, "table"):
            if pipeline.is_table:
                raise SqlError(f"The table function {call.name} needs a stream, not a table.", call.position)
            for kind in ("table", "aggregate"):
                if inner := next((one for child in children(call) for one in calls_in(child, kind)), None):
                    raise SqlError(f"The {kind} function {inner.name} cannot be inside {call.name}.", inner.position)
            if call not in results:
                results[call] = scope.add(f"item_{len(results)}", scope.type_of(call))
    if results:
        calls = (Computed(result.name, scope.types[result.name], call) for call, result in results.items())
        pipeline.steps.append(Explode(tuple(calls)))
    return results


def _partition(pipeline: Pipeline, scope: Scope, expressions: list[Expression]) -> None:
    if pipeline.is_table or pipeline.window:
        if pipeline.is_keyed_by(*expressions):
            return
        if pipeline.is_table:
            raise SqlError("PARTITION BY needs a stream. A table's key changes only by GROUP BY.")
        raise SqlError("PARTITION BY cannot change keys that have windows.")
    if NullLiteral() in expressions:
        if len(expressions) > 1:
            raise SqlError("PARTITION BY NULL removes the key, so it can have no other expression.")
        pipeline.steps.append(Rekey(()))
        pipeline.key = ()
        return
    key = tuple(scope.computed(f"key_{number}", one) for number, one in enumerate(expressions))
    for number, part in enumerate(key):
        check_key_type(part.type, scope.text(part.expression))
        if part.expression in expressions[:number]:
            raise SqlError(f"PARTITION BY has {scope.text(part.expression)} twice.", part.expression.position)
    if scope.is_join or not pipeline.is_keyed_by(*expressions):
        pipeline.steps.append(Rekey(key))
        pipeline.is_placed = False
    pipeline.key = tuple(
        KeyPart(part.field, (part.expression,), f"{scope.text(part.expression)}, by which it partitions")
        for part in key
    )
