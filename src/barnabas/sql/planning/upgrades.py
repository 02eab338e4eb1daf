"""What CREATE OR REPLACE may change. The new query goes on with the old one's offsets, stores and internal topics."""

from __future__ import annotations

from barnabas.sql.catalog import QueryPlan, Source
from barnabas.sql.catalog.plans import Aggregate, Explode, Join, Keep, Regroup, Rekey, Select, Step
from barnabas.sql.errors import SqlError


def check_source_upgrade(old: Source, new: Source) -> None:
    if old.is_read_only:
        raise SqlError(f"The {old} is read-only, so OR REPLACE cannot change it.")
    for what, before, after in (
        ("kind", old.kind, new.kind),
        ("topic", old.topic, new.topic),
        ("key columns", old.key_columns, new.key_columns),
        ("key format", old.key_format, new.key_format),
        ("value format", old.value_format.name, new.value_format.name),
        ("wrapping", old.value_format.wrap is False, new.value_format.wrap is False),
        ("delimiter", old.value_format.delimiter, new.value_format.delimiter),
        ("windows", old.window, new.window),
        ("TIMESTAMP column", old.timestamp, new.timestamp),
    ):
        if before != after:
            raise SqlError(f"OR REPLACE cannot change the {what} of the {old}.")
    kept, offered = ([column for column in one.columns if column.role != "KEY"] for one in (old, new))
    for number, column in enumerate(kept):
        if offered[number : number + 1] != [column]:
            raise SqlError(f"OR REPLACE can only add columns at the end, but it removes, moves or changes {column}.")


def check_query_upgrade(old: QueryPlan, new: QueryPlan) -> None:
    if old.steps == new.steps:
        return
    if [source.topic for source in old.sources] != [source.topic for source in new.sources]:
        raise SqlError(f"OR REPLACE cannot change the sources of the query {old.id}.")
    for step in (*old.steps, *new.steps):
        if isinstance(step, Join | Regroup) or (isinstance(step, Aggregate) and step.windows):
            raise SqlError(
                "OR REPLACE cannot change a query that joins, has windows, or aggregates a table. "
                "Drop it, and create it again."
            )
    if _fixed(old) != _fixed(new):
        raise SqlError(
            f"OR REPLACE cannot change how the query {old.id} partitions or groups, nor its aggregate functions."
        )


def _fixed(plan: QueryPlan) -> list[object]:
    """What decides the keys, and the meaning of the state."""
    steps: tuple[Step, ...] = plan.steps
    last = next((number for number, step in enumerate(steps) if isinstance(step, Aggregate)), -1)
    return [
        step.store if isinstance(step, Keep) else step
        for number, step in enumerate(steps)
        if isinstance(step, Rekey | Aggregate | Keep) or (number < last and isinstance(step, Select | Explode))
    ]
