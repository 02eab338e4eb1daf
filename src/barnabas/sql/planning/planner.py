"""The planner's two entry points: one lists the metadata that a statement needs, and one plans it."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from barnabas.sql.catalog import Catalog, Change
from barnabas.sql.errors import SqlError
from barnabas.sql.language import statements as tree
from barnabas.sql.planning import definitions, persistent, transient
from barnabas.sql.planning.facts import Facts, Needs, SchemaWanted
from barnabas.sql.planning.outcomes import NewRow, PullQuery, PushQuery
from barnabas.sql.planning.values import insert_values

PLANNED: Final = (
    tree.Query,
    tree.CreateSource,
    tree.CreateAsSelect,
    tree.InsertInto,
    tree.InsertValues,
    tree.AlterSource,
    tree.DropSource,
    tree.CreateType,
    tree.DropType,
    tree.Terminate,
)
"""The statements that `plan` takes."""


def needs(statement: tree.Statement, catalog: Catalog, properties: Mapping[str, object] | None = None) -> Needs:
    """What to look up before `plan`. It may already refuse the statement."""
    properties = properties or {}
    match statement:
        case tree.CreateSource():
            topic, schemas = definitions.needs(statement, properties)
            return Needs((topic,), schemas)
        case tree.CreateAsSelect():
            topic, schemas = persistent.needs(statement, catalog, properties)
            return _needs_of_query(statement.query, catalog, (topic,), schemas)
        case tree.InsertInto():
            return _needs_of_query(statement.query, catalog)
        case tree.Query():
            wanted = _needs_of_query(statement, catalog)
            return wanted if len(statement.sources) > 1 else Needs(samples=wanted.samples)
        case _:
            return Needs()


def _needs_of_query(
    query: tree.Query, catalog: Catalog, topics: tuple[str, ...] = (), schemas: tuple[SchemaWanted, ...] = ()
) -> Needs:
    relations = query.sources
    read = [catalog.sources[one.name].topic for one in relations if one.name in catalog.sources]
    undeclared = [one.written or one.name for one in relations if one.name not in catalog.sources]
    return Needs(tuple(dict.fromkeys([*read, *topics])), schemas, tuple(undeclared))


def plan(statement: tree.Statement, catalog: Catalog, facts: Facts) -> Change | NewRow | PushQuery | PullQuery:
    """Raises SqlError if the statement is refused."""
    try:
        return _plan(statement, catalog, facts)
    except SqlError as error:
        error.position = error.position or statement.position
        raise


def _plan(statement: tree.Statement, catalog: Catalog, facts: Facts) -> Change | NewRow | PushQuery | PullQuery:
    match statement:
        case tree.Query():
            return transient.select(statement, catalog, facts)
        case tree.CreateSource():
            return definitions.create_source(statement, catalog, facts)
        case tree.CreateAsSelect():
            return persistent.create_as_select(statement, catalog, facts)
        case tree.InsertInto():
            return persistent.insert_into(statement, catalog, facts)
        case tree.InsertValues():
            return insert_values(statement, catalog, facts.dialect)
        case tree.AlterSource():
            return definitions.alter_source(statement, catalog)
        case tree.DropSource():
            return definitions.drop_source(statement, catalog)
        case tree.CreateType():
            return definitions.create_type(statement, catalog)
        case tree.DropType():
            return definitions.drop_type(statement, catalog)
        case tree.Terminate():
            return definitions.terminate(statement, catalog)
        case _:
            raise SqlError("This statement has no plan.")
