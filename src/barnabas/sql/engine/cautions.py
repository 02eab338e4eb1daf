"""Warnings for the user who creates a query or a source. They name no query, since the user may see none."""

from __future__ import annotations

from collections.abc import Iterator

from barnabas.sql.catalog import QueryPlan, Source, plans
from barnabas.sql.dialect import Dialect
from barnabas.sql.engine.commands.state import State
from barnabas.sql.formats.layouts import innermost, types_in
from barnabas.sql.functions.limits import LIMITS, MAX_COUNTED
from barnabas.sql.language.expressions import Call


def cautions(state: State, query: QueryPlan) -> Iterator[str]:
    before = {source.name: state.queries_before(source.topic) for source in query.sources}
    paused = {id for id, it in state.queries.items() if it.is_paused}
    if _looks_up_foreign_key_join(query):
        yield (
            "A stream joins a subquery that joins by a foreign key, so the results depend on speed, above all for a "
            "backlog. For exact ones, join one table after the other."
        )
    has_stream = any(source.kind == "STREAM" for source in query.sources)
    for source in query.sources:
        if any(it.id in paused for it in before[source.name]):
            yield f"A query before {source.name} is paused, so results may wait until RESUME. See SHOW QUERIES."
        if has_stream and source.kind == "TABLE":
            yield from _about_versions(source.name, before[source.name])


def _looks_up_foreign_key_join(query: QueryPlan) -> bool:
    joins = [it for it in query.steps if isinstance(it, plans.Join) and it.within is None]
    inner = [it for join in joins for it in plans.all_steps(join.right) if isinstance(it, plans.Join)]
    return query.sources[0].kind == "STREAM" and any(it.foreign_key is not None for it in inner)


def _about_versions(table: str, before: list[QueryPlan]) -> Iterator[str]:
    effect = "so its topic lacks some earlier rows. This join's results depend on speed, above all for a backlog."
    if any(isinstance(step, plans.Join) and step.foreign_key is not None for it in before for step in it.steps):
        yield f"{table} comes from a foreign-key join, {effect} For exact ones, join one table after the other."
    elif any(isinstance(step, plans.Aggregate) for it in before if not it.keeps_versions for step in it.steps):
        yield (
            f"{table} comes from an aggregate, {effect} For exact ones, drop the aggregate with DELETE TOPIC, "
            "run SET 'barnabas.sql.aggregate.updates'='all'; and create it again."
        )


def about_limits(query: QueryPlan) -> Iterator[str]:
    if query.dialect.has_standard_functions:
        return
    calls = [
        it.expression for step in plans.all_steps(query.steps) if isinstance(step, plans.Aggregate) for it in step.calls
    ]
    names = {it.name for it in calls if isinstance(it, Call)}
    for name, limit in ("COLLECT_LIST", LIMITS.collect_list), ("COLLECT_SET", LIMITS.collect_set):
        if name in names:
            yield (
                f"{name} keeps at most {limit or MAX_COUNTED:,} values for each group, and drops the rest. "
                f"The server's ksql.functions.{name.lower()}.limit sets that number."
            )
    counted = f"keeps at most {MAX_COUNTED:,} different values for each group"
    if "HISTOGRAM" in names:
        yield f"HISTOGRAM {counted}, and drops the rest. To count them all, group by the value too."
    if "ATTR" in names and all(source.kind == "TABLE" for source in query.sources):
        yield f"ATTR {counted}. If a group has had more, the result may be wrong after rows leave it."


def about_bare_bytes(source: Source) -> Iterator[str]:
    for side, format in ("KEY", source.key_format), ("VALUE", source.value_format):
        if format.bare_bytes == "unknown":
            yield (
                f"Some {side.lower()}s of this schema have two readings, and queries will refuse those. Declare "
                f"{side}_AVRO_BARE_BYTES='plain', or 'with_length' if Barnabas' client up to 0.3 has written them."
            )


def about_formats(source: Source, dialect: Dialect) -> Iterator[str]:
    """Which values would be read back as others. The defaults are ksqlDB's, whose consumers rely on them."""
    sides = ("KEY", source.key_format, source.key_columns), ("VALUE", source.value_format, source.value_columns)
    for side, format, columns in sides:
        losses = []
        if format.name == "DELIMITED" and not dialect.reads_exactly:
            losses.append(("STRING BYTES", "an empty value", "NULL. JSON keeps it"))
        if format.name.startswith("PROTOBUF"):
            if format.nullable is None:
                cure = f"{side}_PROTOBUF_NULLABLE_REPRESENTATION='OPTIONAL' keeps it"
                losses.append(("BOOLEAN INTEGER BIGINT DOUBLE STRING BYTES", "NULL", f"0, false or empty. {cure}"))
            losses.append(("ARRAY MAP", "NULL", "empty. AVRO keeps it"))
        for kinds, value, effect in losses:
            if names := ["->".join(path) for path, type in types_in(columns) if type.kind in kinds.split()]:
                yield f"If SQL writes {value} in {', '.join(names)} as {format}, it may be read back as {effect}."


def about_units(source: Source) -> Iterator[str]:
    """For a source with the columns of a captured table, in an envelope or unwrapped."""
    values = dict(types_in(source.value_columns))
    if not any(it.name.upper() in ("__DELETED", "__OP") for it in source.value_columns):
        values = {path: type for path, type in values.items() if {"BEFORE", "AFTER"} & set(map(str.upper, path[:-1]))}
    sides = (source.key_format, dict(types_in(source.key_columns))), (source.value_format, values)
    bare = {path: type for format, types in sides if not format.needs_registry for path, type in types.items()}
    names = ["->".join(path) for path, type in bare.items() if innermost(type).kind in ("BIGINT", "TIME", "TIMESTAMP")]
    if values and names and not source.is_derived:
        yield (
            f"The format has no unit for any captured times in {', '.join(names)}. Without the headers of Barnabas' "
            "source, microseconds look like milliseconds. AVRO keeps the unit."
        )
