"""The statements that only edit the catalog: CREATE over a topic, ALTER, DROP, types and TERMINATE."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from typing import Any, Final

from msgspec.structs import replace

from barnabas.sql.catalog import Catalog, Change, Column, QueryPlan, Source
from barnabas.sql.catalog.plans import Keep, Read
from barnabas.sql.catalog.sources import HEADERS_TYPE, RESERVED_NAMES
from barnabas.sql.errors import SqlError, did_you_mean, not_found
from barnabas.sql.formats import Format, formats_of
from barnabas.sql.formats.layouts import Units, innermost, types_in
from barnabas.sql.language import statements as tree
from barnabas.sql.planning import properties
from barnabas.sql.planning.facts import Facts, SchemaWanted
from barnabas.sql.planning.names import find_source, type_named
from barnabas.sql.planning.pipeline import with_keys_placed
from barnabas.sql.planning.upgrades import check_source_upgrade
from barnabas.sql.types import BYTES, PRIMITIVES, Field

TABLE_STORE: Final = "table"
_SOURCE_NAME: Final = re.compile(r"[a-zA-Z0-9_-]{1,160}")
_BUILT_IN_TYPES: Final = frozenset({*PRIMITIVES, "DECIMAL", "ARRAY", "MAP", "STRUCT"})


def needs(statement: tree.CreateSource, session: Mapping[str, object]) -> tuple[str, tuple[SchemaWanted, ...]]:
    """The topic, and the schemas from which columns or their units come."""
    topic, *formats = _topic_and_formats(statement, session)
    has = {True: False, False: False}
    for column in statement.columns:
        if column.role not in ("HEADERS", "HEADER"):
            has[column.role != "VALUE"] = True
    wanted = []
    for format, is_key in zip(formats, (True, False), strict=True):
        if format.schema_id is not None and has[is_key]:
            part = "KEY" if is_key else "VALUE"
            raise SqlError(f"The {part.lower()} columns come from {part}_SCHEMA_ID, so the statement cannot list them.")
        if format.infers_columns:
            wanted.append(SchemaWanted(format, topic, is_key))
    return topic, tuple(wanted)


def _topic_and_formats(statement: tree.CreateSource, session: Mapping[str, object]) -> tuple[str, Format, Format]:
    properties.check_names(statement.properties, properties.OF_SOURCES)
    topic = properties.text_of(statement.properties, "KAFKA_TOPIC")
    if topic is None:
        raise SqlError("The WITH clause needs KAFKA_TOPIC.")
    key, value = (properties.default_format(session, part) for part in ("key", "value"))
    return properties.checked_topic(topic), *formats_of(statement.properties, key=key, value=value)


def already_there(statement: tree.CreateSource | tree.CreateAsSelect, catalog: Catalog) -> Change | None:
    """The response to IF NOT EXISTS, if the name is taken. Without that clause or OR REPLACE, a taken name is
    refused.
    """
    if not _SOURCE_NAME.fullmatch(statement.name):
        raise SqlError(f"A {statement.kind.lower()}'s name has up to 160 letters, digits, dashes or underscores.")
    existing = catalog.sources.get(statement.name)
    if existing and statement.if_not_exists:
        return Change(f"The {existing} already exists.", is_warning=True)
    if existing and not statement.or_replace:
        raise SqlError(f"The {existing} already exists.")
    return None


def create_source(statement: tree.CreateSource, catalog: Catalog, facts: Facts) -> Change:
    if statement.read_only and statement.or_replace:
        raise SqlError(f"OR REPLACE cannot make a SOURCE {statement.kind}. Drop the old one first.")
    if warning := already_there(statement, catalog):
        return warning
    topic, key_format, value_format = _topic_and_formats(statement, facts.properties)
    columns = [_column(definition, statement.kind, catalog) for definition in statement.columns]
    schemas, declared = needs(statement, facts.properties)[1], {column.role for column in columns}
    for wanted in schemas:
        inferred = [] if ("KEY" if wanted.is_key else "VALUE") in declared else _inferred(wanted, facts)
        columns = [*inferred, *columns] if wanted.is_key else [*columns, *inferred]
    _check_columns(columns)
    source = Source(
        statement.name,
        statement.kind,
        topic,
        tuple(columns),
        key_format,
        value_format,
        properties.key_window_of(statement.properties),
        properties.event_time_of(statement.properties, columns),
        is_read_only=statement.read_only,
        sql=facts.sql,
    )
    if not source.key_columns and source.kind == "TABLE":
        raise SqlError("A table needs a PRIMARY KEY column.")
    if not source.key_columns and source.window:
        raise SqlError("A stream with a WINDOW_TYPE needs a KEY column.")
    source = properties.with_checked_formats(source, facts.properties)
    units = {path: unit for wanted in schemas for path, unit in _units(source, wanted, facts)}
    existing = catalog.sources.get(source.name)
    source = replace(source, units=tuple((units | dict(existing.units if existing else ())).items()))
    for wanted in schemas:
        source = _with_bare_bytes(source, wanted, catalog, facts)
    if existing:
        check_source_upgrade(existing, source)
        if query := catalog.own_query(source.name):
            raise SqlError(f"The query {query.id} fills the {existing}. Replace it with AS SELECT, or terminate it.")
    return Change(
        f"{source.kind.capitalize()} created",
        source=source,
        query=_serving(source, facts) if source.is_read_only and source.kind == "TABLE" else None,
        create_topic=properties.topic_for(source, statement.properties, facts),
    )


def _serving(table: Source, facts: Facts) -> QueryPlan:
    """The query that keeps a source table's rows for pull queries."""
    if table.window:
        raise SqlError("A SOURCE TABLE cannot have a WINDOW_TYPE.")
    columns = tuple(column.field for column in table.columns if column.role != "KEY")
    read = Read(table, tuple((column.name, column.name) for column in columns))
    steps = with_keys_placed((read, Keep(TABLE_STORE, table.key_columns, columns)), facts)
    return facts.new_plan(f"CST_{table.name}_{facts.number}".upper(), steps, TABLE_STORE)


def _column(definition: tree.ColumnDefinition, kind: str, catalog: Catalog) -> Column:
    name, role, type = definition.name, definition.role, type_named(definition.type, catalog)
    if role in ("KEY", "PRIMARY KEY") and role != (right := "KEY" if kind == "STREAM" else "PRIMARY KEY"):
        raise SqlError(f"In a {kind.lower()}, write {right} after {name}, not {role}.", definition.position)
    if role in ("HEADERS", "HEADER") and type != (needed := HEADERS_TYPE if role == "HEADERS" else BYTES):
        raise SqlError(f"The {role} column {name} must be {needed}, not {type}.", definition.position)
    return Column(name, type, "KEY" if role == "PRIMARY KEY" else role, definition.header)


def _inferred(wanted: SchemaWanted, facts: Facts) -> list[Column]:
    from barnabas.sql.formats.schemas import columns_of  # noqa: PLC0415 - it loads the registry's parsers

    fields = columns_of(wanted.format, schema_for(wanted, facts), is_key=wanted.is_key)
    return [Column(field.name, field.type, "KEY" if wanted.is_key else "VALUE") for field in fields]


def _with_bare_bytes(source: Source, wanted: SchemaWanted, catalog: Catalog, facts: Facts) -> Source:
    """Unless the statement chooses, a topic is read as its other sources read it."""
    from barnabas.sql.formats.avro import with_doubt  # noqa: PLC0415 - it loads the registry's parsers

    side = "key_format" if wanted.is_key else "value_format"
    format, written = getattr(source, side), facts.schemas.get(wanted)
    if format.name != "AVRO" or format.bare_bytes or written is None:
        return source
    for other in catalog.sources.get(source.name), *catalog.sources.values():
        if other and other.topic == source.topic and (its := getattr(other, side)).name == "AVRO":
            return replace(source, **{side: replace(format, bare_bytes=its.bare_bytes)})
    return replace(source, **{side: with_doubt(format, written)})


def _units(source: Source, wanted: SchemaWanted, facts: Facts) -> Units:
    from barnabas.sql.formats.schemas import layout_of  # noqa: PLC0415 - it loads the registry's parsers

    columns, written = source.key_columns if wanted.is_key else source.value_columns, facts.schemas.get(wanted)
    layout = (written and layout_of(wanted.format, columns, written, is_key=wanted.is_key)) or {}
    integers = (path for path, type in types_in(columns) if innermost(type).kind in ("INTEGER", "BIGINT"))
    return tuple((path, layout[path]) for path in integers if layout.get(path))


def schema_for(wanted: SchemaWanted, facts: Facts) -> Any:
    if (schema := facts.schemas.get(wanted)) is not None:
        return schema
    if wanted.format.schema_id is not None:
        raise SqlError(f"The registry has no schema with the id {wanted.format.schema_id}.")
    part = "key" if wanted.is_key else "value"
    raise SqlError(f"The registry has no subject {wanted.topic}-{part}. Register a schema, or list the {part} columns.")


def _check_columns(columns: Sequence[Column]) -> None:
    if not columns:
        raise SqlError("The statement needs columns. Only a format with a registered schema can supply them.")
    names, headers = set[str](), set[str | None]()
    for column in columns:
        if column.name in RESERVED_NAMES:
            raise SqlError(f"{column.name} is a reserved name, so no column can have it.")
        if column.name in names:
            raise SqlError(f"Two columns have the name {column.name}.")
        names.add(column.name)
        if column.role in ("HEADERS", "HEADER"):
            if headers and (column.header in headers or None in {column.header, *headers}):
                raise SqlError(f"The column {column.name} reads a header that another column already reads.")
            headers.add(column.header)


def _find(name: str, kind: str, catalog: Catalog) -> Source:
    source = find_source(name, catalog)
    if source.kind != kind:
        raise SqlError(f"{name} is a {source.kind.lower()}, not a {kind.lower()}.")
    return source


def alter_source(statement: tree.AlterSource, catalog: Catalog) -> Change:
    source = _find(statement.name, statement.kind, catalog)
    if source.is_read_only:
        raise SqlError(f"The {source} is read-only, so ALTER cannot change it.")
    if source.is_derived:
        raise SqlError(f"A query defines the {source}. Change it with CREATE OR REPLACE ... AS SELECT.")
    added = [_column(definition, source.kind, catalog) for definition in statement.added]
    if any(column.role != "VALUE" for column in added):
        raise SqlError("ALTER can add only value columns.")
    source = replace(source, columns=(*source.columns, *added))
    _check_columns(source.columns)
    return Change(f"{source.kind.capitalize()} {source.name} altered.", properties.with_checked_formats(source, {}))


def drop_source(statement: tree.DropSource, catalog: Catalog) -> Change:
    if statement.if_exists and statement.name not in catalog.sources:
        return Change(f"Source {statement.name} does not exist, or you may not see it.", is_warning=True)
    source = _find(statement.name, statement.kind, catalog)
    own = catalog.own_query(source.name)
    users = {query.id for query in (*catalog.readers(source.name), *catalog.writers(source.name)) if query is not own}
    if users:
        raise SqlError(f"These queries use the {source}: {', '.join(sorted(users))}. Terminate them first.")
    if statement.delete_topic:
        if source.is_read_only:
            raise SqlError(f"The {source} is read-only, so its topic cannot be deleted.")
        for other in catalog.sources.values():
            if other.topic == source.topic and other is not source:
                raise SqlError(f"The {other} also uses the topic {source.topic}, so that cannot be deleted.")
    return Change(
        f"Source `{source.name}` (topic: {source.topic}) was dropped.",
        dropped_source=source.name,
        terminated=(own.id,) if own else (),
        delete_topic=source.topic if statement.delete_topic else None,
    )


def create_type(statement: tree.CreateType, catalog: Catalog) -> Change:
    name = statement.name
    if name.upper() in _BUILT_IN_TYPES:
        raise SqlError(f"{name} is a built-in type.")
    if name in catalog.types:
        if statement.if_not_exists:
            return Change(f"The type {name} already exists.", is_warning=True)
        raise SqlError(f"The type {name} already exists.")
    return Change(f"Type {name} created", type=Field(name, type_named(statement.type, catalog)))


def drop_type(statement: tree.DropType, catalog: Catalog) -> Change:
    name = statement.name
    if name in catalog.types:
        return Change(f"Type {name} dropped", dropped_type=name)
    if statement.if_exists:
        return Change(f"There is no type {name}.", is_warning=True)
    raise SqlError(f"There is no type {name}.{did_you_mean(name, catalog.types)}")


def terminate(statement: tree.Terminate, catalog: Catalog) -> Change:
    if statement.query_id is None:
        ids = tuple(id for id, one in catalog.queries.items() if one.target)
        return Change("Queries terminated.", terminated=ids, is_warning=not ids)
    query = catalog.queries.get(statement.query_id.upper())
    if query is None:
        raise not_found("query", statement.query_id, catalog.queries)
    if query.target is None:
        raise SqlError(f"The query {query.id} serves a source table. It ends when you drop {query.sources[0].name}.")
    return Change("Query terminated.", terminated=(query.id,))
