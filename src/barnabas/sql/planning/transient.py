"""Plans the queries whose rows go to a client: push queries, and pull queries on streams and tables."""

from __future__ import annotations

from functools import reduce

from msgspec.structs import replace

from barnabas.sql.catalog import Catalog, QueryPlan, Source
from barnabas.sql.catalog.plans import Aggregate, Expose, Filter, Keep, Select, Step, Write
from barnabas.sql.catalog.sources import WINDOW_BOUNDS
from barnabas.sql.errors import AD_HOC, SqlError
from barnabas.sql.language.expressions import Logical, columns_in
from barnabas.sql.language.statements import AllFields, Query, SelectColumn
from barnabas.sql.planning.definitions import TABLE_STORE
from barnabas.sql.planning.facts import Facts, flag_property
from barnabas.sql.planning.lookups import conjuncts, keys_in, window_range
from barnabas.sql.planning.outcomes import PullQuery, PushQuery
from barnabas.sql.planning.pipeline import with_keys_placed, without_unused_columns
from barnabas.sql.planning.projection import Projection
from barnabas.sql.planning.queries import plan_query
from barnabas.sql.planning.scope import Scope, calls_in
from barnabas.sql.planning.subqueries import scope_of


def select(query: Query, catalog: Catalog, facts: Facts) -> PushQuery | PullQuery:
    if query.limit is not None and query.limit < 0:
        raise SqlError("LIMIT cannot be negative.")
    if query.emit is not None:
        return _push(query, scope_of(query, catalog, facts), facts)
    selected = [it.expression for it in query.select if isinstance(it, SelectColumn)]
    selected += [it.base for it in query.select if isinstance(it, AllFields)]
    for what, is_there in (
        ("have a subquery or WITH", query.source.query),
        ("have DISTINCT", query.is_distinct),
        ("have JOIN", query.joins),
        ("have WINDOW", query.window),
        ("have GROUP BY", query.group_by),
        ("have PARTITION BY", query.partition_by),
        ("have HAVING", query.having),
        ("aggregate", [call for it in selected for call in calls_in(it, "aggregate")]),
    ):
        if is_there:
            raise SqlError(f"A pull query cannot {what}. Add EMIT CHANGES to make it a push query.{AD_HOC}")
    scope = scope_of(query, catalog, facts)
    (source,) = scope.reads
    if source.kind == "TABLE":
        return _pull(query, source, scope, catalog, facts)
    return replace(_push(query, scope, facts), stops_at_end=True)


def _push(query: Query, scope: Scope, facts: Facts) -> PushQuery:
    pipeline, columns = plan_query(query, scope, facts, is_persistent=False)
    steps, fields = [*pipeline.steps, Select(tuple(columns))], tuple(column.field for column in columns)
    if pipeline.is_table and not pipeline.has_state and any(isinstance(step, Filter) for step in steps):
        steps.append(Keep(TABLE_STORE, pipeline.key_fields, fields, drops_absent=True))
    places = {one: number for number, part in enumerate(pipeline.key) for one in part.equals}
    places |= {one: number for number, equals in enumerate(pipeline.details, len(pipeline.key)) for one in equals}
    positions = tuple(places.get(column.expression) for column in columns)
    has_key = all(part.is_made_up or number in positions for number, part in enumerate(pipeline.key))
    shown = [number in positions for number, _ in enumerate(pipeline.details, len(pipeline.key))]
    has_details = any(shown) if pipeline.window and pipeline.window.kind != "SESSION" else all(shown)
    identity = tuple(number for number, position in enumerate(positions) if position is not None)
    return PushQuery(
        facts.new_plan(f"TRANSIENT_{facts.number}", with_keys_placed(without_unused_columns(steps), facts)),
        fields,
        query.limit,
        is_table=pipeline.is_table,
        key_positions=positions,
        identity=identity if pipeline.is_table and has_key and has_details else None,
        has_row_in_key=pipeline.has_row_in_key,
    )


def _pull(query: Query, table: Source, scope: Scope, catalog: Catalog, facts: Facts) -> PullQuery:
    serving = catalog.own_query(table.name)
    if serving is None or serving.store is None:
        raise SqlError(
            f"No query keeps the rows of the {table}, so a pull query cannot read it. "
            f"Add EMIT CHANGES, or make a table with CREATE SOURCE TABLE or with AS SELECT.{AD_HOC}"
        )
    columns = Projection(scope, None, (), is_persistent=False).columns(query.select)
    if call := next((call for column in columns for call in calls_in(column.expression, "table")), None):
        raise SqlError(f"A pull query on a table cannot use the table function {call.name}.{AD_HOC}", call.position)
    conditions = []
    if query.where is not None:
        where = scope.resolve(query.where, "WHERE")
        scope.check_condition(where, "WHERE")
        conditions = conjuncts(where)
    expressions = [*conditions, *(column.expression for column in columns)]
    if any(name in ("ROWPARTITION", "ROWOFFSET") for one in expressions for name in columns_in(one)):
        raise SqlError("A pull query on a table cannot use ROWPARTITION or ROWOFFSET.")
    keys, conditions = keys_in(conditions, table.key_columns, facts.dialect)
    if keys is None and flag_property(facts.properties, "ksql.query.pull.table.scan.enabled") is False:
        raise SqlError("The query would scan the table, but ksql.query.pull.table.scan.enabled is false. Name a key.")
    steps: tuple[Step, ...] = (
        *_from_store(serving),
        Expose(tuple(key.name for key in table.key_columns), WINDOW_BOUNDS if table.window else None, "ROWTIME"),
        *([Filter(reduce(lambda left, right: Logical("AND", left, right), conditions))] if conditions else []),
        Select(tuple(columns)),
    )
    since, until = window_range(conditions, table.window) if table.window else (None, None)
    fields = tuple(column.field for column in columns)
    dialects = facts.dialect, serving.dialect
    return PullQuery(table, serving.id, serving.store, steps, fields, *dialects, keys, since, until, query.limit)


def _from_store(plan: QueryPlan) -> list[Step]:
    """The step that has the store, and those that make the table's rows of its entries."""
    first = next(
        number
        for number, step in enumerate(plan.steps)
        if isinstance(step, Aggregate | Keep) and step.store == plan.store
    )
    return [step for step in plan.steps[first:] if not isinstance(step, Write)]
