"""What CREATE OR REPLACE may change. The new query goes on with the old one's offsets, stores and internal topics."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from msgspec.structs import replace

from barnabas.sql.catalog import Catalog, Change, QueryPlan, Source
from barnabas.sql.catalog.plans import (
    Aggregate,
    Explode,
    Filter,
    Join,
    Keep,
    Read,
    Regroup,
    Rekey,
    Repartition,
    Select,
    Step,
    Write,
    all_steps,
)
from barnabas.sql.dialect import DIALECT
from barnabas.sql.errors import SqlError
from barnabas.sql.formats.guessed import name_of
from barnabas.sql.formats.layouts import Path
from barnabas.sql.language.expressions import ColumnReference, Expression, FieldAccess, rewrite
from barnabas.sql.language.statements import Window
from barnabas.sql.planning.facts import LOADS_FIRST, SILENCE, Facts, Sample
from barnabas.sql.planning.grouping import STORE
from barnabas.sql.planning.pipeline import expressions_of, last_select, repartitioned
from barnabas.sql.types import ArrayType, Field, MapType, SqlType, StructType

_ANEW: Final = "drop the table with DELETE TOPIC, and create it again with 'auto.offset.reset'='earliest'"
_STAYS: Final = ", though a new sample gives"


def check_source_upgrade(old: Source, new: Source) -> None:
    if old.is_read_only:
        raise SqlError(f"The {old} is read-only, so OR REPLACE cannot change it.")
    for what, before, after in (
        ("kind", old.kind, new.kind),
        ("topic", old.topic, new.topic),
        ("key columns", old.key_columns, new.key_columns),
        ("key format", replace(old.key_format, bare_bytes=None), replace(new.key_format, bare_bytes=None)),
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
        now = offered[number] if number < len(offered) else None
        if now is None or replace(now, type=column.type) != column or not _extends(column.type, now.type):
            raise SqlError(
                "OR REPLACE can only add columns at the end, and fields at the end of a struct, "
                f"but it removes, moves or changes {column}."
            )


def in_dialect_of(running: QueryPlan, facts: Facts) -> Facts:
    """A query's state and topic have the types of its dialect."""
    if facts.has_set(DIALECT) and facts.dialect_name != running.dialect_name:
        raise SqlError(
            f"The query {running.id} has the dialect '{running.dialect_name}', which OR REPLACE cannot change. "
            f"To keep it, run UNSET '{DIALECT}'. To change it, drop the result with DELETE TOPIC, and create it again."
        )
    return replace(facts, properties={**facts.properties, DIALECT: running.dialect_name})


def continued(sample: Sample, old: QueryPlan) -> Sample:
    """A replaced query keeps its guessed columns, because its state has them. A new guess only adds some."""
    for source in old.sources:
        if source.topic == sample.topic and not source.sql and source.value_format.name == "JSON":
            columns = _with_new_fields(StructType(source.value_columns), StructType(sample.value_columns))
            assert isinstance(columns, StructType)
            fields = columns.fields if source.value_format == sample.value_format else source.value_columns
            formats = source.key_format, source.key_columns, source.value_format, fields
            types, stops = (StructType(fields), StructType(sample.value_columns)), old.dialect.stops_at_failures
            kept = dict(_about_kept_types(source, (), *types, stops=stops))
            news = (it for it in sample.doubts if not any(it[0][: len(path)] == path for path in kept))
            doubts = (*(it for it in source.doubts if _STAYS not in it[1]), *news, *kept.items())
            return Sample(sample.topic, *formats, source.is_guessed, tuple(dict.fromkeys(doubts)))
    return sample


def _about_kept_types(
    source: Source, path: Path, old: SqlType, new: SqlType | None, *, stops: bool
) -> Iterator[tuple[Path, str]]:
    match old, new:
        case StructType(fields), StructType() as newer:
            for each in fields:
                yield from _about_kept_types(
                    source, (*path, each.name), each.type, newer.type_of(each.name), stops=stops
                )
        case (ArrayType(was), ArrayType(now)) | (MapType(_, was), MapType(_, now)):
            yield from _about_kept_types(source, path, was, now, stops=stops)
        case _ if new is not None and new != old and (old.kind, new.kind) != ("DOUBLE", "BIGINT"):
            effect = "skips the records that do not fit"
            if stops:
                effect = "stops at a record that does not fit"
            elif old.kind == "STRING":
                effect = "reads it as text, which sorts 999 after 1000"
            elif old.kind == "BIGINT" and not source.is_guessed:  # release 0.5 has made the plan
                effect = f"cuts fractions off, and {effect}"
            cure = "To change the type, drop the result with DELETE TOPIC, and create it again."
            yield path, f"The field {name_of(path)} stays {old.kind}{_STAYS} {new.kind}, so the query {effect}. {cure}"


def _with_new_fields(old: SqlType, new: SqlType | None) -> SqlType:
    match old, new:
        case StructType(before), StructType(after) as newer:
            kept = (Field(each.name, _with_new_fields(each.type, newer.type_of(each.name))) for each in before)
            known = {each.name.upper() for each in before}
            return StructType((*kept, *(each for each in after if each.name.upper() not in known)))
        case ArrayType(was), ArrayType(now):
            return ArrayType(_with_new_fields(was, now))
        case _:
            return old


def warnings_about(change: Change, before: Catalog) -> list[str]:
    """A replaced query does not write its table's rows again."""
    table, query = change.source, change.query
    if table is None or table.kind != "TABLE" or query is None or query.id not in before.queries:
        return []
    old, found = before.queries[query.id], []
    where = "in its topic " if any(isinstance(step, Aggregate) for step in query.steps) else ""
    if new := [column.name for column in table.columns if column not in before.sources[table.name].columns]:
        found.append(
            f"Old rows of the {table} {where}have NULL for what is new in {', '.join(new)}, until they change. "
            f"To fill them, {_ANEW}."
        )
    if any(it not in _selected(query) for it in _selected(old)):
        found.append(f"Old rows of the {table} {where}keep their values, until they change. To renew them, {_ANEW}.")
    if _conditions(old) != _conditions(query):
        found.append(
            f"Old rows of the {table} {where}follow the old condition, until they change. "
            f"To apply the new one to all, {_ANEW}."
        )
    return found


def _selected(plan: QueryPlan) -> list[object]:
    return [(it.field.name, it.expression) for step in plan.steps if isinstance(step, Select) for it in step.columns]


def _table_filters(plan: QueryPlan) -> Iterator[Filter]:
    is_table = plan.sources[0].kind == "TABLE"
    for step in plan.steps:
        if isinstance(step, Aggregate):
            is_table = is_table if step.is_distinct else not step.is_final
        elif isinstance(step, Filter) and is_table:
            yield step


def _conditions(plan: QueryPlan) -> list[Expression]:
    return [step.condition for step in _table_filters(plan)]


def _extends(old: SqlType, new: SqlType) -> bool:
    match old, new:
        case StructType(before), StructType(after):
            pairs = zip(before, after, strict=False)
            return len(before) <= len(after) and all(a.name == b.name and _extends(a.type, b.type) for a, b in pairs)
        case ArrayType(was), ArrayType(now):
            return _extends(was, now)
        case MapType(key, was), MapType(new_key, now):
            return key == new_key and _extends(was, now)
        case _:
            return old == new


def upgraded(old: QueryPlan, new: QueryPlan, window: Window | None, facts: Facts) -> QueryPlan:
    """The new plan, with the old one's id and the layout of its stored rows. `window` is the new statement's."""
    new = replace(new, steps=tuple(_with_defaults_of(old, step, window) for step in new.steps))
    if _moves_keys(old) and not _moves_keys(new):
        new = replace(new, steps=repartitioned(new.steps))
    if [source.topic for source in old.sources] != [source.topic for source in new.sources]:
        raise SqlError(f"OR REPLACE cannot change the sources of the query {old.id}.")
    if (old.has_subqueries or new.has_subqueries) and _before_state(old) != _before_state(new):
        raise SqlError(
            f"The query {old.id} has a subquery and state, so OR REPLACE can change only its last SELECT list, "
            "with the columns that it already uses. Drop the result, and create it again."
        )
    if _joins(old) != _joins(new):
        raise SqlError(f"OR REPLACE cannot change the kind, the WITHIN or the foreign key of a join in {old.id}.")
    if _windows(old) != _windows(new):
        raise SqlError(f"OR REPLACE cannot change the windows, the grace or the EMIT of the query {old.id}.")
    if _fixed(old) != _fixed(new):
        raise SqlError(
            f"OR REPLACE cannot change how the query {old.id} partitions, joins or groups, nor its aggregate functions."
        )
    has_changed = _conditions(old) != _conditions(new)
    if has_changed and (_windows(new) or any(isinstance(step, Join | Regroup) for step in new.steps)):
        raise SqlError(
            f"OR REPLACE cannot change this WHERE or HAVING of {old.id}, because its rows would follow the old one. "
            f"Instead, {_ANEW}."
        )
    has_changed |= any(step.has_changed for step in _table_filters(old))
    stored = {read.source.topic: read for read in _stored_reads(old.steps, is_stored=False)}
    kept = {step.store: step for step in all_steps(old.steps) if isinstance(step, Keep)}

    def fitted(step: Step) -> Step:
        match step:
            case Read() if was := stored.get(step.source.topic):
                _check_stored_columns(was, step, new)
                source = replace(was.source, doubts=step.source.doubts)
                return replace(was, source=source, is_loaded_first=step.is_loaded_first)
            case Filter() if step in _table_filters(new):
                return replace(step, has_changed=has_changed)
            case Write():
                return replace(step, keeps_versions=old.keeps_versions)
            case Keep() if step.store == new.store:
                before = kept[step.store]
                is_same = step.columns[: len(before.columns)] == before.columns
                return replace(step, has_grown=before.has_grown or not is_same)
            case Keep():
                return kept[step.store]
            case Join():
                return replace(step, right=tuple(map(fitted, step.right)))
            case _:
                return step

    return replace(new, id=old.id, steps=_with_options_of(old, tuple(map(fitted, new.steps)), facts))


def _with_options_of(old: QueryPlan, steps: Sequence[Step], facts: Facts) -> tuple[Step, ...]:
    """What a property has put into the old plan stays, unless this session has set the property."""
    before = list(all_steps(old.steps))
    loaded = {it.source.topic for it in before if isinstance(it, Read) and it.is_loaded_first}
    withins = {it.name: it.within for it in before if isinstance(it, Join)}
    stores = {it.store: it.windows for it in before if isinstance(it, Aggregate)}

    def kept(step: Step) -> Step:
        match step:
            case Read() if not facts.has_set(LOADS_FIRST):
                return replace(step, is_loaded_first=step.source.topic in loaded)
            case Aggregate() if step.windows and (windows := stores[step.store]) and not facts.has_set(SILENCE):
                return replace(step, windows=replace(step.windows, silence_ms=windows.silence_ms))
            case Join():
                within = step.within if facts.has_set(SILENCE) else withins[step.name]
                return replace(step, right=tuple(map(kept, step.right)), within=within)
            case _:
                return step

    return tuple(map(kept, steps))


def _with_defaults_of(old: QueryPlan, step: Step, window: Window | None) -> Step:
    """A grace or a retention that the statement leaves out stays as it is. Releases have had other defaults."""
    was = next((it.windows for it in old.steps if isinstance(it, Aggregate) and it.store == STORE), None)
    if not (isinstance(step, Aggregate) and step.store == STORE and step.windows and was and window):
        return step
    grace = was.grace_ms if window.grace_ms is None else step.windows.grace_ms
    retention = was.retention_ms if window.retention_ms is None else step.windows.retention_ms
    if retention < was.size_ms + was.grace_ms:
        raise SqlError("RETENTION must be at least the window's size plus its GRACE PERIOD.", window.position)
    return replace(step, windows=replace(step.windows, grace_ms=grace, retention_ms=retention))


def _before_state(plan: QueryPlan) -> Sequence[Step]:
    steps = plan.steps[: last_select(plan.steps)]
    return _without_doubts(steps) if any(isinstance(step, Keep | Aggregate | Join) for step in steps) else ()


def _without_doubts(steps: Sequence[Step]) -> tuple[Step, ...]:
    def plain(step: Step) -> Step:
        if isinstance(step, Read):
            return replace(step, source=replace(step.source, doubts=()))
        return replace(step, right=_without_doubts(step.right)) if isinstance(step, Join) else step

    return tuple(map(plain, steps))


def _moves_keys(plan: QueryPlan) -> bool:
    return any(isinstance(step, Repartition) and step.gathers for step in plan.steps)


def _joins(plan: QueryPlan) -> list[Join]:
    joins = [step for step in plan.steps if isinstance(step, Join)]
    return [replace(it, right=(), within=it.within and replace(it.within, silence_ms=None)) for it in joins]


def _windows(plan: QueryPlan) -> list[object]:
    aggregates = [step for step in plan.steps if isinstance(step, Aggregate)]
    return [
        (replace(step.windows, retention_ms=0, silence_ms=None), step.is_final) for step in aggregates if step.windows
    ]


def _fixed(plan: QueryPlan) -> list[object]:
    """What decides the keys, and the meaning of the state."""
    steps = [replace(step, windows=None) if isinstance(step, Aggregate) else step for step in all_steps(plan.steps)]
    last = next((number for number, step in enumerate(steps) if isinstance(step, Aggregate)), -1)
    return [
        step.store if isinstance(step, Keep) else step
        for number, step in enumerate(steps)
        if isinstance(step, Rekey | Repartition | Regroup | Aggregate | Keep)
        or (number < last and isinstance(step, Select | Explode))
    ]


def _stored_reads(steps: Sequence[Step], *, is_stored: bool) -> Iterator[Read]:
    """Those whose columns reach a store or an internal topic before a `Select` replaces them."""
    for step in reversed(steps):
        match step:
            case Select():
                is_stored = False
            case Keep() | Repartition():
                is_stored = True
            case Join():
                is_stored = is_stored or step.within is not None
                yield from _stored_reads(step.right, is_stored=is_stored)
            case Read() if is_stored:
                yield step


def _check_stored_columns(old: Read, new: Read, plan: QueryPlan) -> None:
    """The plan may use only those columns and fields that the stored rows have."""
    if old.source.name != new.source.name:
        raise SqlError(f"OR REPLACE cannot put {new.source.name} in the place of {old.source.name} in a join.")
    before, after = ({in_row: it.source.types()[name] for in_row, name in it.columns} for it in (old, new))

    def check(node: Expression) -> Expression | None:
        base, path = node, list[str]()
        while isinstance(base, FieldAccess):
            path.insert(0, base.name)
            base = base.base
        if not isinstance(base, ColumnReference) or base.name not in after:
            return None
        was = _type_at(before.get(base.name), path)
        if was != _type_at(after[base.name], path):
            what = ("the new fields of " if was else "") + "->".join([base.name, *path])
            raise SqlError(
                f"OR REPLACE cannot use {what}, which the rows that the join has stored lack. "
                "Keep the sources' aliases, or drop the query and create it again."
            )
        return node

    for step in all_steps(plan.steps):
        for expression in expressions_of(step):
            rewrite(expression, check)


def _type_at(type: SqlType | None, path: Sequence[str]) -> SqlType | None:
    for name in path:
        type = type.type_of(name) if isinstance(type, StructType) else None
    return type
