"""Plans the queries that write to a topic: CREATE ... AS SELECT, and INSERT INTO."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from decimal import Decimal
from typing import Final

from msgspec.structs import replace

from barnabas.sql.catalog import Catalog, Change, Column, Source
from barnabas.sql.catalog.plans import Aggregate, Computed, Filter, Join, Keep, Rekey, Select, Stamp, Step, Write
from barnabas.sql.errors import SqlError
from barnabas.sql.formats import Format, formats_of
from barnabas.sql.language import statements as tree
from barnabas.sql.language.expressions import Cast, DecimalLiteral, DoubleLiteral, IntegerLiteral
from barnabas.sql.planning import properties
from barnabas.sql.planning.definitions import TABLE_STORE, already_there, schema_for
from barnabas.sql.planning.facts import Facts, SchemaWanted, Topic, text_property
from barnabas.sql.planning.grouping import STORE
from barnabas.sql.planning.names import Names, find_source, name_of_type
from barnabas.sql.planning.pipeline import Pipeline, with_keys_placed, without_unused_columns
from barnabas.sql.planning.queries import plan_query
from barnabas.sql.planning.scope import Scope
from barnabas.sql.planning.subqueries import scope_of
from barnabas.sql.planning.upgrades import check_source_upgrade, in_dialect_of, upgraded
from barnabas.sql.planning.windows import with_max_retention
from barnabas.sql.types import BYTES, DecimalType, Field

_QUERY_ID: Final = re.compile(r"[A-Z0-9_]{1,160}")
_GENERATED_ID: Final = re.compile(r"(CSAS|CTAS|CST|INSERTQUERY|TRANSIENT)_.*")


def needs(
    statement: tree.CreateAsSelect, catalog: Catalog, session: Mapping[str, object]
) -> tuple[str, tuple[SchemaWanted, ...]]:
    """The topic that the query writes, and the schemas that the WITH clause names by id."""
    topic = _topic_of(statement, catalog, session)
    if not statement.properties.keys() & {"KEY_SCHEMA_ID", "VALUE_SCHEMA_ID"}:
        return topic, ()
    names = [relation.name for relation in statement.query.sources]
    formats = _formats(statement, [find_source(name, catalog) for name in names], session, has_key=True)
    return topic, _schemas_by_id(topic, *formats)


def _schemas_by_id(topic: str, key: Format, value: Format) -> tuple[SchemaWanted, ...]:
    both = SchemaWanted(key, topic, True), SchemaWanted(value, topic, False)
    return tuple(wanted for wanted in both if wanted.format.schema_id is not None)


def _topic_of(statement: tree.CreateAsSelect, catalog: Catalog, session: Mapping[str, object]) -> str:
    properties.check_names(statement.properties, properties.OF_RESULTS)
    replaced = catalog.sources.get(statement.name)
    default = replaced.topic if replaced else text_property(session, "ksql.output.topic.name.prefix") + statement.name
    return properties.checked_topic(properties.text_of(statement.properties, "KAFKA_TOPIC") or default)


def _formats(
    statement: tree.CreateAsSelect,
    sources: Sequence[Source],
    session: Mapping[str, object],
    *,
    has_key: bool,
    has_row_in_key: bool = False,
) -> tuple[Format, Format]:
    """Those of the WITH clause, or else those of the leftmost source."""
    inherited: Format | None = sources[0].key_format
    removes_key = not has_key and bool(statement.query.partition_by)
    if removes_key:
        inherited = Format("NONE")
    elif has_row_in_key and sources[0].key_format.name in ("NONE", "KAFKA", "DELIMITED"):
        inherited = Format("JSON")
    elif has_key and sources[0].key_format.name == "NONE":
        inherited = properties.default_format(session, "key")
    key, value = formats_of(statement.properties, key=inherited, value=sources[0].value_format)
    if removes_key and key.name != "NONE":
        raise SqlError("PARTITION BY NULL removes the key, so its format can only be 'NONE'. Set VALUE_FORMAT alone.")
    return key, value


def _result(
    query: tree.Query, name: str, scope: Scope, facts: Facts
) -> tuple[Pipeline, tuple[Field, ...], tuple[Computed, ...]]:
    """The steps before the projection, the key's columns, and the value's."""
    if query.limit is not None:
        raise SqlError("A persistent query never ends, so it can have no LIMIT.")
    for source in scope.reads:
        if source.kind == "TABLE" and source.window:
            raise SqlError(
                f"A persistent query cannot read the windowed {source}. Declare a stream over its topic instead."
            )
    pipeline, columns = plan_query(query, scope, facts, is_persistent=True)
    keys = []
    for part in pipeline.key:
        choices = ([column for column in columns if column.expression == one] for one in part.equals)
        chosen = next(filter(None, choices), None)
        if part.is_made_up:
            keys.append(Field(Names(it.name for it in columns).near("ROWKEY"), part.field.type))
            continue
        if chosen is None:
            raise SqlError(f"The SELECT list of {name} must include {part.text}.")
        if len(chosen) > 1:
            raise SqlError(
                f"{chosen[0].name} and {chosen[1].name} are the same key column. "
                "To copy a key into the value, use AS_VALUE."
            )
        keys.append(chosen[0].field)
    values = tuple(column for column in columns if column.field not in keys)
    if not values:
        raise SqlError(f"The SELECT list of {name} needs a column that is not part of the key.")
    return pipeline, tuple(keys), values


def create_as_select(statement: tree.CreateAsSelect, catalog: Catalog, facts: Facts) -> Change:
    if warning := already_there(statement, catalog):
        return warning
    name, topic = statement.name, _topic_of(statement, catalog, facts.properties)
    if running := catalog.own_query(name):
        facts = in_dialect_of(running, facts)
    scope = scope_of(statement.query, catalog, facts)
    sources = scope.reads
    pipeline, keys, values = _result(statement.query, name, scope, facts)
    if statement.kind != (kind := "TABLE" if pipeline.is_table else "STREAM"):
        raise SqlError(f"The query gives a {kind.lower()}, so write CREATE {kind}.")
    if any(source.topic == topic for source in sources):
        raise SqlError(f"The query reads the topic {topic}, so it cannot write there. Choose another KAFKA_TOPIC.")
    columns = (*(Column(key.name, key.type, "KEY") for key in keys), *(Column(one.name, one.type) for one in values))
    target = Source(
        name,
        statement.kind,
        topic,
        columns,
        *_formats(statement, sources, facts.properties, has_key=bool(keys), has_row_in_key=pipeline.has_row_in_key),
        pipeline.window,
        properties.event_time_of(statement.properties, columns),
        is_derived=True,
    )
    if facts.dialect.has_standard_keys and any(isinstance(step, Rekey | Aggregate) for step in pipeline.steps):
        target = replace(target, key_format=_for_null_keys(target, statement))
    if facts.dialect.keeps_nulls_in_protobuf:
        target = replace(target, value_format=_with_optional_fields(target.value_format))
    target = properties.with_checked_formats(target, facts.properties)
    _check_schemas(target, facts)
    steps, store = _writing(pipeline, values, target)
    steps = _within_retention(steps, statement)
    wants_all = text_property(facts.properties, "barnabas.sql.aggregate.updates").lower() == "all"
    if wants_all and any(isinstance(step, Aggregate) for step in steps):
        steps = (*steps[:-1], Write(target, keeps_versions=True))
    query = facts.new_plan(f"C{kind[0]}AS_{name}_{facts.number}".upper(), with_keys_placed(steps, facts), store)
    if replaced := catalog.sources.get(name):
        check_source_upgrade(replaced, target)
        if running:
            query = upgraded(running, query, statement.query.window, facts)
    windows = next((it.windows for it in query.steps if isinstance(it, Aggregate) and it.store == store), None)
    like = _model_topic(sources, facts)
    new_topic = properties.topic_for(
        target, statement.properties, facts, like, windows.retention_ms if windows else None
    )
    source = replace(target, sql=facts.sql)
    return Change(f"Created query with ID {query.id}", source=source, query=query, create_topic=new_topic)


def _with_optional_fields(format: Format) -> Format:
    is_open = format.name.startswith("PROTOBUF") and format.nullable is None and format.schema_id is None
    return replace(format, nullable="OPTIONAL") if is_open else format


def _for_null_keys(target: Source, statement: tree.CreateAsSelect) -> Format:
    """The key's format, changed so that it can hold NULL, as far as the statement leaves that open."""
    format = _with_optional_fields(target.key_format)
    is_raw = format.name == "KAFKA" and [it.type for it in target.key_columns] == [BYTES]
    is_chosen = statement.properties.keys() & {"FORMAT", "KEY_FORMAT"}
    return Format("JSON") if is_raw and target.kind == "TABLE" and not is_chosen else format


def _within_retention(steps: tuple[Step, ...], statement: tree.CreateAsSelect) -> tuple[Step, ...]:
    """RETENTION_MS lowers the windows' default retention."""
    limit, window = properties.retention_of(statement.properties), statement.query.window
    if limit is None or limit < 0 or window is None or window.retention_ms is not None:
        return steps
    return tuple(
        replace(it, windows=with_max_retention(it.windows, limit))
        if isinstance(it, Aggregate) and it.windows and it.store == STORE
        else it
        for it in steps
    )


def _model_topic(sources: Sequence[Source], facts: Facts) -> Topic:
    """That of the leftmost source, with the longest retention among the streams."""
    first, *others = (facts.topics.get(it.topic, Topic(1)) for it in sources if it is sources[0] or it.kind == "STREAM")
    known = [it.retention_ms for it in (first, *others) if it.retention_ms is not None]
    return replace(first, retention_ms=-1 if -1 in known else max(known, default=None))


def _check_schemas(target: Source, facts: Facts) -> None:
    for wanted in _schemas_by_id(target.topic, target.key_format, target.value_format):
        from barnabas.sql.formats.schemas import check_schema  # noqa: PLC0415 - it loads the registry's parsers

        columns = target.key_columns if wanted.is_key else target.value_columns
        check_schema(wanted.format, columns, schema_for(wanted, facts), is_key=wanted.is_key)


def _writing(pipeline: Pipeline, values: tuple[Computed, ...], target: Source) -> tuple[tuple[Step, ...], str | None]:
    """All steps, and the store for pull queries."""
    steps = [*pipeline.steps, Select(values)]
    if time := target.timestamp:
        keys = [key.name for key in target.key_columns]
        steps.append(Stamp(time, keys.index(time.column) if time.column in keys else None))
    last = next((step for step in reversed(steps) if isinstance(step, Aggregate | Join)), None)
    store = last.store if isinstance(last, Aggregate) and pipeline.is_table else None
    if pipeline.is_table and store is None:
        store, is_filtered = TABLE_STORE, any(isinstance(step, Filter) for step in steps)
        steps.append(Keep(store, target.key_columns, target.value_columns, drops_absent=is_filtered))
    return without_unused_columns([*steps, Write(target)]), store


def check_writable(target: Source) -> None:
    if target.is_read_only:
        raise SqlError(f"The {target} is read-only, so nothing can be inserted into it.")


def insert_into(statement: tree.InsertInto, catalog: Catalog, facts: Facts) -> Change:
    target = find_source(statement.target, catalog)
    if target.kind == "TABLE":
        raise SqlError(f"INSERT INTO ... SELECT needs a stream, but {target.name} is a table.")
    check_writable(target)
    if any(column.role in ("HEADERS", "HEADER") for column in target.columns):
        raise SqlError(f"The {target} has header columns, so no query can insert into it.")
    id = _id_of_insert(statement, catalog, facts)
    pipeline, keys, values = _result(statement.query, target.name, scope_of(statement.query, catalog, facts), facts)
    if pipeline.is_table:
        raise SqlError(f"The query gives a table, so it cannot insert into the {target}.")
    types = {column.name: column.type for column in target.value_columns}
    values = tuple(
        _widened(one, wanted) if isinstance(wanted := types.get(one.name), DecimalType) else one for one in values
    )
    fields = tuple(column.field for column in values)
    if (keys, fields) != (target.key_columns, target.value_columns):
        raise SqlError(
            f"The query gives ({_listed(keys, fields)}), "
            f"but the {target} has ({_listed(target.key_columns, target.value_columns)})."
        )
    if pipeline.window != target.window:
        raise SqlError(f"The keys of the query and of the {target} have different windows.")
    steps, _ = _writing(pipeline, values, replace(target, sql="", timestamp=None))
    steps = with_keys_placed(steps, facts)
    return Change(f"Created query with ID {id}", query=facts.new_plan(id, steps, is_insert=True))


def _id_of_insert(statement: tree.InsertInto, catalog: Catalog, facts: Facts) -> str:
    properties.check_names(statement.properties, frozenset({"QUERY_ID"}))
    chosen = properties.text_of(statement.properties, "QUERY_ID")
    if chosen is None:
        return f"INSERTQUERY_{facts.number}"
    id = chosen.upper()
    if not _QUERY_ID.fullmatch(id):
        raise SqlError("QUERY_ID has up to 160 letters, digits or underscores.")
    if generated := _GENERATED_ID.fullmatch(id):
        raise SqlError(f"QUERY_ID cannot begin with {generated[1]}_, as generated ids do.")
    if id in catalog.queries:
        raise SqlError(f"The query {id} already exists.")
    return id


def _widened(column: Computed, target: DecimalType) -> Computed:
    """The column as a decimal of the target's type, if that loses nothing."""
    exact = column.expression
    match column.expression, column.type:
        case (IntegerLiteral(number) | DoubleLiteral(number) | DecimalLiteral(number), _):
            exact = DecimalLiteral(format(Decimal(str(number)), "f"))
            whole, _, fraction = exact.text.lstrip("-").partition(".")
            before, after = len(whole.lstrip("0")), len(fraction.rstrip("0"))
        case (_, DecimalType(precision, scale)):
            before, after = precision - scale, scale
        case _:
            return column
    if column.type == target or after > target.scale or before > target.precision - target.scale:
        return column
    return Computed(column.name, target, Cast(exact, name_of_type(target)))


def _listed(keys: Sequence[Field], values: Sequence[Field]) -> str:
    return ", ".join([*(f"{key} KEY" for key in keys), *map(str, values)])
