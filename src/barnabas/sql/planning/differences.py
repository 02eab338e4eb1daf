"""For EXPLAIN: where a query's results may differ from those that the same statement gives in standard SQL."""

from __future__ import annotations

from barnabas.sql.catalog import QueryPlan, plans
from barnabas.sql.dialect import STANDARD
from barnabas.sql.functions import find_function
from barnabas.sql.language import expressions as tree
from barnabas.sql.planning.pipeline import expressions_of


def differences(plan: QueryPlan) -> list[str]:
    if plan.dialect == STANDARD:
        return []
    steps = list(plans.all_steps(plan.steps))
    aggregates = [it for it in steps if isinstance(it, plans.Aggregate) and not it.is_distinct]
    joins = [it for it in steps if isinstance(it, plans.Join) and it.kind != "INNER"]
    expressions = [it for step in steps for it in expressions_of(step)]
    expressions += [it.expression for step in aggregates for it in step.calls]
    nodes = [node for it in expressions for node in tree.walk(it)]
    called = {it.name for it in nodes if isinstance(it, tree.Call)}
    functions = sorted(it for it in called if find_function(it, plan.dialect) != find_function(it, STANDARD))
    tests = tree.Comparison | tree.In | tree.Between | tree.Like | tree.Not
    found = {
        "GROUP BY leaves out the rows whose key is NULL.": aggregates,
        "A group that has lost its last row stays.": any(isinstance(it, plans.Regroup) for it in steps),
        "An outer join reports a row as unmatched at once, even if its partner follows.": any(
            it.within and it.within.is_eager for it in joins
        ),
        "After an outer join, the key's column has a value even if its side is unmatched.": joins,
        f"These functions give ksqlDB's results: {', '.join(functions)}.": functions,
        "A test of NULL is false, so its negation is true.": any(isinstance(it, tests) for it in nodes),
        "Casts and operators work as in Java, and + writes a NULL string as 'null'.": any(
            isinstance(it, tree.Cast | tree.Arithmetic) for it in nodes
        ),
        "A bad record is skipped, a failed expression is NULL, and an integer column cuts fractions off.": True,
    }
    return [text for text, applies in found.items() if applies]
