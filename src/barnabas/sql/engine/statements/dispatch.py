"""Chooses the function for a statement, and has those that are only a line or two."""

from __future__ import annotations

from functools import partial

from barnabas.runtime.environment import in_thread
from barnabas.sql.engine.context import Request
from barnabas.sql.engine.facts import planning_properties
from barnabas.sql.engine.refusals import Refused
from barnabas.sql.engine.results import Entity, entity
from barnabas.sql.engine.settings import DEFAULTS, SETTINGS, full_name
from barnabas.sql.engine.statements import asserts, changes, connectors, functions, queries, sources
from barnabas.sql.engine.statements.columns import type_json
from barnabas.sql.engine.statements.inserts import RawProducer, Target, open_target
from barnabas.sql.errors import SqlError
from barnabas.sql.language import statements as tree
from barnabas.sql.planning import Facts, NewRow, plan


class Script:
    """The statements of one request. They share a producer, and look at the command topic once."""

    def __init__(self, producer: RawProducer) -> None:
        self._producer = producer
        self._target: Target | None = None
        self._has_caught_up = False

    async def run(self, request: Request, statement: tree.Statement) -> Entity | None:
        """INSERT VALUES, and the statements that change the session, have no result."""
        if isinstance(statement, tree.SetProperty | tree.UnsetProperty | tree.Define | tree.Undefine):
            _change_session(request, statement)
            return None
        if not self._has_caught_up:
            await request.context.commands.catch_up()
            self._has_caught_up = True
        if isinstance(statement, tree.InsertValues):
            await self._insert(request, statement)
            return None
        return await _run(request, statement)

    async def _insert(self, request: Request, statement: tree.InsertValues) -> None:
        while self._target is None or self._target.source is not request.catalog.sources.get(statement.target):
            self._target = await open_target(request, f"`{statement.target}`", self._producer)
        facts = Facts(properties=planning_properties(request.properties))
        row = await in_thread(partial(plan, statement, request.catalog, facts))  # a function may take seconds
        assert isinstance(row, NewRow)
        await (await self._target.send(row)).wait()


async def _run(request: Request, statement: tree.Statement) -> Entity:
    match statement:
        case tree.Query() | tree.Print():
            raise Refused(400, 40002, "Send SELECT and PRINT to /query or /query-stream.")
        case tree.RunScript() | tree.Spool():
            raise SqlError("Only the shell runs this statement, because it names a file.", statement.position)
        case tree.AlterSystem():
            raise SqlError("ALTER SYSTEM is not supported. Change the servers' settings, or use SET.")
        case tree.Terminate(query_id=str(id)) if request.context.open_queries.close(request.session.user, id):
            return changes.status_entity(f"terminate/{id.upper()}/execute", "Query terminated.")
        case tree.Show():
            return await _show(request, statement)
        case tree.Describe():
            return await sources.describe_source(request, statement.name, extended=statement.extended)
        case tree.DescribeAll():
            return await sources.show_sources(request, statement.kind, described=True, extended=statement.extended)
        case tree.DescribeFunction():
            return functions.describe(statement.name, request.properties.dialect)
        case tree.Explain():
            return await queries.explain_statement(request, statement)
        case tree.AssertTopic():
            return await asserts.assert_topic(request, statement)
        case tree.AssertSchema():
            return await asserts.assert_schema(request, statement)
        case tree.CreateConnector():
            return await connectors.create(request, statement)
        case tree.DropConnector():
            return await connectors.drop(request, statement)
        case tree.DescribeConnector():
            return await connectors.describe(request, statement.name)
        case _:
            return await changes.change(request, statement)


async def _show(request: Request, show: tree.Show) -> Entity:
    match show.what:
        case "STREAMS" | "TABLES":
            return await sources.show_sources(request, show.what[:-1], described=show.extended, extended=show.extended)
        case "TOPICS":
            return await sources.show_topics(request, with_hidden=show.all, extended=show.extended)
        case "QUERIES":
            return await queries.show_queries(request, extended=show.extended)
        case "FUNCTIONS":
            return functions.show()
        case "TYPES":
            return entity(
                "type_list", types={name: type_json(it) for name, it in sorted(request.catalog.types.items())}
            )
        case "PROPERTIES":
            return _show_properties(request)
        case "VARIABLES":
            variables = sorted(request.session.variables.items())
            return entity("variables", variables=[{"name": name, "value": value} for name, value in variables])
        case "CONNECTORS":
            return await connectors.show(request, show.connector_type)
        case "CONNECTOR PLUGINS":
            return await connectors.show_plugins(request)


def _show_properties(request: Request) -> Entity:
    texts = dict(sorted(request.properties.texts.items()))
    listed = [
        {"name": name, "scope": "KSQL", "value": text, "level": "QUERY" if SETTINGS[name].in_session else "SERVER"}
        for name, text in texts.items()
    ]
    return entity(
        "properties",
        properties=listed,
        overwrittenProperties=sorted(request.properties.given),
        defaultProperties=[name for name, text in texts.items() if text == DEFAULTS[name]],
    )


def _change_session(
    request: Request, statement: tree.SetProperty | tree.UnsetProperty | tree.Define | tree.Undefine
) -> None:
    session, name = request.session, statement.name
    if isinstance(statement, tree.Define | tree.Undefine):
        for spelling in [each for each in session.variables if each.upper() == name.upper()]:
            del session.variables[spelling]
        if isinstance(statement, tree.Define):
            session.variables[name] = statement.value
        return
    own = {name: statement.value} if isinstance(statement, tree.SetProperty) else {}
    request.context.settings.properties.check_override(name)
    request.context.settings.properties.overridden(own)
    for spelling in [each for each in session.properties if full_name(each) == full_name(name)]:
        del session.properties[spelling]
    session.properties.update(own)
