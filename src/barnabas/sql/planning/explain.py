"""A plan as text: a line for each step, in the order in which records pass them."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from barnabas.sql.catalog import QueryPlan, plans
from barnabas.sql.language.expressions import ColumnReference
from barnabas.sql.language.printing import to_sql
from barnabas.sql.planning.differences import differences
from barnabas.sql.planning.outcomes import PullQuery


def explain(plan: QueryPlan | PullQuery) -> str:
    if isinstance(plan, QueryPlan):
        found = [f"    {it}" for it in differences(plan)]
        dialect = f"Dialect: {plan.dialect_name}{'. Its results may differ from standard SQL:' if found else ''}"
        return "\n".join([*_lines(plan.steps), dialect, *found])
    count = None if plan.keys is None else len(plan.keys)
    search = "Scan" if count is None else f"Look up {count} key{'' if count == 1 else 's'} in"
    times = "".join(f" {word} {ms}" for word, ms in (("from", plan.since), ("until", plan.until)) if ms is not None)
    first = f"{search} the store {plan.store} of {plan.query_id}{times and ', windows' + times}"
    return "\n".join([first, *_lines(plan.steps[1:])])


def _lines(steps: Iterable[plans.Step]) -> Iterator[str]:
    for step in steps:
        yield _line(step)
        if isinstance(step, plans.Join):
            yield from (f"    {line}" for line in _lines(step.right))


def _line(step: plans.Step) -> str:
    match step:
        case plans.Read(source, columns):
            names = ", ".join(name for _, name in columns) or "no column"
            return f"Read the {source} from the topic {source.topic}: {names}"
        case plans.Filter(condition):
            return f"Filter by {to_sql(condition)}"
        case plans.Select(columns, True):
            return f"End the subquery with {_listed(columns) or 'no column'}"
        case plans.Select(columns):
            return f"Select {_listed(columns) or 'no column'}"
        case plans.Explode(calls):
            return f"Make a row for each result of {_listed(calls)}"
        case plans.Expose(key, bounds, timestamp):
            return f"Add the columns {', '.join([*key, *(bounds or ()), *filter(None, [timestamp])])}"
        case plans.Rekey(key, is_grouping):
            return f"{'Group' if is_grouping else 'Key'} by {_listed(key) or 'NULL'}"
        case plans.Repartition(name):
            return f"Repartition through the internal topic {name}"
        case plans.Keep(store):
            return f"Keep each key's row in the store {store}"
        case plans.Regroup(name, key):
            return f"Group by {', '.join(key)} through the internal topic {name}"
        case plans.Aggregate(is_distinct=True):
            return f"Pass only the first of equal rows, with the store {step.store}{_windows(step.windows)}"
        case plans.Aggregate():
            final = ", and emit final results" if step.is_final else ""
            return f"Aggregate {_listed(step.calls)} in the store {step.store}{_windows(step.windows)}{final}"
        case plans.Join():
            return f"{step.kind.capitalize()} join{_partners(step)} with:"
        case plans.Stamp(time):
            return f"Take the timestamp from {time.column}"
        case plans.Write(target):
            return f"Write the {target} to the topic {target.topic}"


def _listed(columns: Iterable[plans.Computed]) -> str:
    return ", ".join(
        one.name if one.expression == ColumnReference(one.name) else f"{to_sql(one.expression)} AS {one.name}"
        for one in columns
    )


def _windows(windows: plans.Windows | None) -> str:
    if windows is None:
        return ""
    advance = f" every {_duration(windows.advance_ms)}" if windows.kind == "HOPPING" else ""
    return (
        f", in {windows.kind.lower()} windows of {_duration(windows.size_ms)}{advance}"
        f" with a grace of {_duration(windows.grace_ms)}, kept for {_duration(windows.retention_ms)}"
    )


def _partners(join: plans.Join) -> str:
    if join.foreign_key is not None:
        return f" by the foreign key {to_sql(join.foreign_key)}"
    if join.within is None:
        return " by key"
    before, after, grace = map(_duration, (join.within.before_ms, join.within.after_ms, join.within.grace_ms))
    return f" by key, from {before} before to {after} after, and a grace of {grace},"


def _duration(ms: int) -> str:
    for unit, size in ("d", 86_400_000), ("h", 3_600_000), ("min", 60_000), ("s", 1000):
        if ms and not ms % size:
            return f"{ms // size} {unit}"
    return f"{ms} ms"
