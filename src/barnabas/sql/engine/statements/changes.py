"""The statements that go to the command topic.

A statement is planned on the catalog after the command n - 1, and is written only as the command n. If another server
was first, it is planned again. The steps have this order:

1. Plan, and check the user's permissions on exactly the plan's topics.
2. Create the topic and register the schemas. After a crash they are unused, and the same statement finds them again.
3. Write the command. From here on the statement has happened, on all servers.
4. Delete the topic, when its query has stopped everywhere. After a crash it stays.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

import trio
from msgspec.structs import replace

from barnabas.client.admin_types import NewTopic
from barnabas.client.config_kinds import TOPIC
from barnabas.client.errors import BrokerError, ClientError, unless_missing
from barnabas.client.offsets import required_offsets
from barnabas.java import regexes
from barnabas.protocol.acls import AclOperation
from barnabas.protocol.errors import ErrorCode
from barnabas.service.access.owners import Owner
from barnabas.sql.catalog import Catalog, Change, QueryPlan, Source
from barnabas.sql.engine.cautions import about_bare_bytes, about_formats, about_limits, about_units, cautions
from barnabas.sql.engine.commands.records import VERSION, Command, Launch, Remedy
from barnabas.sql.engine.commands.state import needs_of_owner
from barnabas.sql.engine.context import Request
from barnabas.sql.engine.facts import check_open, check_registry, check_writable, partitions_of, registry_of
from barnabas.sql.engine.newer_tables import about_newer_tables
from barnabas.sql.engine.persistent.applications import application_name, application_of
from barnabas.sql.engine.refusals import Refused, forbidden, too_many
from barnabas.sql.engine.results import Entity, add_warnings, entity, warning
from barnabas.sql.engine.settings import Properties
from barnabas.sql.engine.statements.remedies import remedy_of
from barnabas.sql.engine.visibility import controlled_plans, is_administrator, plan_for, visible_plans
from barnabas.sql.errors import SqlError, not_found
from barnabas.sql.execution.guesses import about_guesses
from barnabas.sql.formats.schemas import register, subject_of
from barnabas.sql.language import statements as tree
from barnabas.sql.language.printing import quote
from barnabas.sql.planning.upgrades import warnings_about
from barnabas.streams.topology.description import describe, objections
from barnabas.streams.topology.topology import Topology

_CLEANUP_TIMEOUT: Final = 30.0
_KEPT_OVERRIDES: Final = (
    "ksql.streams.",
    "ksql.fail.",
    "barnabas.sql.input.keys",
    "barnabas.sql.max.ahead.ms",
    "barnabas.sql.quiet.after.ms",
    "barnabas.sql.wait.for.backlog",
)
"""The properties of a session that matter after planning."""
_FUTURE: Final = "message.timestamp.after.max.ms"
_LIMIT: Final = "ksql.query.persistent.active.limit"


async def change(request: Request, statement: tree.Statement) -> Entity:
    """CREATE, INSERT INTO, ALTER, DROP, TERMINATE, PAUSE and RESUME."""
    commands = request.context.commands
    async with commands.planning:
        while True:
            await commands.catch_up()
            commands.check_intact()
            catalog, number = request.catalog, commands.state.next_number
            running = {id: query.launch for id, query in commands.state.queries.items()}
            command = await _decide(request, statement, catalog, running, number)
            if command.change.is_warning and isinstance(statement, tree.CreateSource | tree.CreateAsSelect):
                return warning(f"Cannot add it again. {command.change.message}")  # Java's client needs "Cannot add"
            if command.change.is_warning:
                return _status(command, -1)
            newer = []
            if (query := command.change.query) and query.id not in running:
                newer = await about_newer_tables(request.link, query, begins_at_end(request, query))
            if await commands.append(command):
                break
    result = _status(command, number)
    add_warnings(result, (*newer, *warnings_about(command.change, catalog)))
    begun = command.launch or next((running[id] for id in command.remedies), None)
    await _finish(request, [running[id] for id in command.change.terminated], result, begun)
    if command.change.delete_topic and command.change.dropped_source:
        await _delete_topic(request, catalog.sources[command.change.dropped_source])
    if query is not None:
        add_warnings(result, (*cautions(commands.state, query), *about_limits(query), *about_guesses(query)))
        add_warnings(result, _about_misfits(request, query))
    if written := command.change.source or (query and query.target):
        add_warnings(result, (*about_bare_bytes(written), *about_units(written)))
        add_warnings(
            result,
            ()
            if written.is_read_only
            else about_formats(written, query.dialect if query else request.properties.dialect),
        )
    if command.launch and not request.context.settings.is_server:
        add_warnings(result, ["Without a server, this query runs only until the shell ends."])
    return result


def _about_misfits(request: Request, query: QueryPlan) -> list[str]:
    """Where the user finds the records that a guess has not foreseen."""
    context, topics = request.context, sorted({each.topic for each in query.sources if each.is_guessed})
    if not topics or query.target is None or query.dialect.stops_at_failures:
        return []
    where = "The shell warns of such records at its next prompt, and when it ends."
    if context.settings.is_server:
        log = f"the topic {context.processing_log.topic}" if context.processing_log.has_topic else "the server's log"
        where = f"DESCRIBE {quote(query.target.name)} EXTENDED counts such records, and {log} has fields and offsets."
    return [f"The columns of {' and '.join(topics)} are a guess, and a record that does not fit is skipped. {where}"]


async def clear(request: Request, patterns: Sequence[str]) -> Entity:
    """Terminate all queries and empty the catalog. Delete those topics of AS SELECT that match a pattern."""
    commands = request.context.commands
    await request.link.require(AclOperation.DELETE, [commands.topic])
    try:
        matchers = [regexes.compiled(pattern).fullmatch for pattern in patterns]
    except ValueError as error:
        raise SqlError(f"deleteTopicList has a wrong regular expression: {error}.") from None
    async with commands.planning:
        while True:
            await commands.catch_up()
            launches = [query.launch for query in commands.state.queries.values()]
            doomed = [
                source
                for source in request.catalog.sources.values()
                if source.is_derived and any(matches(source.topic) for matches in matchers)
            ]
            change = Change("The queries were terminated.", terminated=tuple(request.catalog.queries))
            command = _command(request, "cluster/terminate/execute", commands.state.next_number, change, clears=True)
            topics = {source.topic for source in doomed}
            if topics - await request.link.allowed(AclOperation.DELETE, topics):
                raise forbidden("deleteTopicList matches a topic that you may not delete.")
            if await commands.append(command):
                break
    result = _status(command, command.number)
    await _finish(request, launches, result)
    for source in doomed:
        await _delete_topic(request, source)
    return result


def topology_of(request: Request, query: QueryPlan, application: str = "query") -> Topology:
    """It is only looked at."""
    context = request.context
    return application_of(
        application, query, request.properties, request.link.registry, context.processing_log
    ).topology()


async def _decide(
    request: Request, statement: tree.Statement, catalog: Catalog, running: dict[str, Launch], number: int
) -> Command:
    id = _command_id(statement)
    if isinstance(statement, tree.Pause | tree.Resume):
        queries = await _chosen(request, statement.query_id, catalog)
        await _require_control(request, queries)
        ids, is_pause = tuple(query.id for query in queries), isinstance(statement, tree.Pause)
        change = Change("Query paused." if is_pause else "Query resumed.", is_warning=not ids)
        return _command(request, id, number, change, paused=ids if is_pause else (), resumed=() if is_pause else ids)
    if isinstance(statement, tree.AlterQuery):
        owners = await _new_owner(request, statement, catalog)
        return replace(_command(request, id, number, Change("Owner changed.")), owners=owners)
    if isinstance(statement, tree.MendQuery):
        remedies = await _new_remedy(request, statement, catalog)
        return replace(_command(request, id, number, Change("Query changed.")), version=VERSION, remedies=remedies)
    planned = await plan_for(request, statement, catalog, number)
    assert isinstance(planned, Change)
    await _authorise(request, planned, catalog)
    launch = None
    if planned.query is not None:
        before = running.get(planned.query.id)
        owner = await _owner(request, planned.query, before.remedy if before else Remedy())
        launch = replace(await _launch(request, planned, catalog, running, number), owner=owner)
    await _prepare_topic(request, planned, launch.topic_configs if launch else {})
    return _command(request, id, number, planned, launch=launch)


def _command(
    request: Request,
    id: str,
    number: int,
    change: Change,
    *,
    launch: Launch | None = None,
    paused: tuple[str, ...] = (),
    resumed: tuple[str, ...] = (),
    clears: bool = False,
) -> Command:
    user = request.session.user
    return Command(
        version=1,
        number=number,
        id=id,
        token=request.context.environment.rng.randbytes(8).hex(),
        sql=request.sql,
        user=user.name if user else None,
        change=change,
        launch=launch,
        paused=paused,
        resumed=resumed,
        clears=clears,
    )


async def _chosen(request: Request, query_id: str | None, catalog: Catalog) -> list[QueryPlan]:
    if query_id is None:
        return list((await controlled_plans(request, catalog.queries.values())).values())
    visible = await visible_plans(request.link, catalog.queries.values())
    if query_id.upper() not in visible:
        raise not_found("query", query_id, visible)
    return [visible[query_id.upper()]]


async def _authorise(request: Request, change: Change, catalog: Catalog) -> None:
    link, source, query = request.link, change.source, change.query
    reads = [] if query is None else [each.topic for each in query.sources]
    writes = [query.target.topic] if query is not None and query.target is not None else []
    if source is not None and not writes:
        reads.append(source.topic)
    deletes = [change.delete_topic] if change.delete_topic else []
    for topic in (*writes, *deletes, *([change.create_topic.name] if change.create_topic else [])):
        await check_writable(request, topic)
    await check_open(link, reads)
    await link.require(AclOperation.READ, reads)
    await link.require(AclOperation.WRITE, writes)
    await link.require(AclOperation.DELETE, deletes)
    ended = [*change.terminated, *([query.id] if query is not None and query.id in catalog.queries else [])]
    await _require_control(request, [catalog.queries[id] for id in ended])
    if before := catalog.sources.get(change.dropped_source or (source.name if source else "")):
        await _require_ownership(request, before)
    if change.dropped_type is not None and not await is_administrator(link):
        user = request.session.user
        if user is None or request.context.commands.state.type_creators.get(change.dropped_type) != user.name:
            raise forbidden(f"Only its creator or an administrator may drop the type {change.dropped_type}.")


async def _owner(request: Request, query: QueryPlan, remedy: Remedy) -> Owner | None:
    link, needs = request.link, needs_of_owner(query, remedy)
    if link.user is None or await is_administrator(link):
        return None
    assert link.user.name is not None
    return await request.context.supervisor.owners.owner(link.user.name, needs)


async def _new_owner(request: Request, statement: tree.AlterQuery, catalog: Catalog) -> dict[str, Owner | None]:
    if not await is_administrator(request.link):
        raise forbidden("Only an administrator may change the owner of a query.")
    running = dict(request.context.commands.state.queries)
    [query] = await _chosen(request, statement.query_id, catalog)
    needs = needs_of_owner(query, running[query.id].launch.remedy)
    try:
        return {query.id: await request.context.supervisor.owners.named(statement.owner, "server", needs)}
    except ValueError as error:
        raise SqlError(f"The owner is invalid: {error}.", statement.position) from None


async def _new_remedy(request: Request, statement: tree.MendQuery, catalog: Catalog) -> dict[str, Remedy]:
    running = dict(request.context.commands.state.queries)
    [plan] = await _chosen(request, statement.query_id, catalog)
    await _require_control(request, [plan])
    query = running[plan.id]
    properties = Properties(query.launch.properties, request.context.settings.properties)
    topology = topology_of(replace(request, properties=properties), plan, query.launch.application)
    return {plan.id: await remedy_of(request, statement, query, [*topology.inputs, *topology.repartitions])}


async def _require_control(request: Request, queries: Sequence[QueryPlan]) -> None:
    if queries and len(await controlled_plans(request, queries)) < len({query.id for query in queries}):
        raise forbidden("The statement affects a query that only its owner or an administrator may change.")


async def _require_ownership(request: Request, source: Source) -> None:
    """Every reader of a topic may declare a stream on it, but may not change the declarations of others."""
    user = request.session.user
    if user is not None and request.context.commands.state.creators.get(source.name) != user.name:
        await request.link.require(AclOperation.WRITE, [source.topic])


async def _launch(
    request: Request, change: Change, catalog: Catalog, running: dict[str, Launch], number: int
) -> Launch:
    """Refuses a query that could not start."""
    query = change.query
    assert query is not None
    check_registry(request.link, filter(None, (*query.sources, query.target)))
    overrides = {name: text for name, text in request.properties.given.items() if name.startswith(_KEPT_OVERRIDES)}
    topology = topology_of(request, query)
    if (before := running.get(query.id)) is not None:
        if found := objections(describe(topology_of(request, catalog.queries[query.id])), describe(topology)):
            raise SqlError(f"The new query cannot go on with the state of {query.id}: {found[0].partition('. ')[0]}.")
        return replace(before, properties=before.properties | overrides)
    if len(running) >= request.properties[_LIMIT]:
        raise too_many(f"{len(running)} persistent queries are running. Terminate one, or raise {_LIMIT}.")
    created = change.create_topic and change.create_topic.name
    partitions = {topic: await partitions_of(request.link, topic) for topic in topology.inputs if topic != created}
    if len(partitions) == len(topology.inputs):
        topology.partition_counts({topic: len(each) for topic, each in partitions.items()})
    skipped = [tp for topic in begins_at_end(request, query) for tp in partitions.get(topic, ())]
    ends = required_offsets(await request.link.admin.list_offsets(dict.fromkeys(skipped, "latest")))
    starts = [(*tp, end) for tp, end in ends.items()]
    application = application_name(request.context.commands.prefix, number, query.id)
    return Launch(application, overrides, tuple(sorted(starts)), await _for_any_time(request, [*partitions]))


async def _for_any_time(request: Request, inputs: list[str]) -> dict[str, str]:
    """The setting with which a topic takes rows from the future. One such row would otherwise stop a query for good.

    Kafka 4 allows an hour by default. Brokers before 3.6 allow any time, and refuse the setting.
    """
    context = request.context
    topics = [context.commands.topic] if context.settings.is_server else inputs
    described = (await context.own.admin.describe_configs(TOPIC, topics)).values() if topics else ()
    is_known = any(it.name == _FUTURE for found in described if not isinstance(found, BrokerError) for it in found)
    return {_FUTURE: str(2**63 - 1)} if is_known else {}


def begins_at_end(request: Request, query: QueryPlan, *, is_push: bool = False) -> list[str]:
    """The topics of which a new query skips all that they have by now. A table that it keeps or joins is read whole."""
    reset = request.properties["ksql.streams.auto.offset.reset"]
    if reset == "earliest" or (not reset and not is_push and query.dialect.starts_at_earliest):
        return []
    skips_tables = reset == "latest" and len(query.sources) == 1 and query.store is None
    return [source.topic for source in query.sources if source.kind == "STREAM" or skips_tables]


async def _prepare_topic(request: Request, change: Change, configs: dict[str, str]) -> None:
    link, source, new = request.link, change.source, change.create_topic
    if source is not None:
        check_registry(link, [source])
    if new is not None:
        wanted = NewTopic(new.name, new.partitions, new.replicas or -1, {**configs, **new.configs})
        outcome = (await link.admin.create_topics([wanted]))[new.name]
        if isinstance(outcome, BrokerError) and outcome.code != ErrorCode.TOPIC_ALREADY_EXISTS:
            raise outcome.again()
        if (count := len(await partitions_of(link, new.name))) != new.partitions:
            raise SqlError(f"The topic {new.name} has {count} partitions, not {new.partitions}.")
    if source is not None and link.registry is not None and await link.allowed(AclOperation.WRITE, [source.topic]):
        sides = (source.key_format, source.key_columns, True), (source.value_format, source.value_columns, False)
        for format, columns, is_key in sides:
            await register(link.registry, format, columns, source.topic, is_key=is_key, is_sink=source.is_derived)


async def _finish(request: Request, ended: Sequence[Launch], result: Entity, begun: Launch | None = None) -> None:
    supervisor = request.context.supervisor
    supervisor.reconcile()
    with trio.move_on_after(_CLEANUP_TIMEOUT) as waiting:
        await supervisor.cleaned_up([launch.application for launch in ended])
        if begun is not None:
            await supervisor.replaced(begun.application)
    if waiting.cancelled_caught:
        add_warnings(result, ["A server has not stopped the query yet. The clean-up goes on."])


async def _delete_topic(request: Request, source: Source) -> None:
    link, topic = request.link, source.topic
    try:
        error = (await link.admin.delete_topics([topic]))[topic]
        if error is not None and error.code != ErrorCode.UNKNOWN_TOPIC_OR_PARTITION:
            raise error.again()
        for format, is_key in ((source.key_format, True), (source.value_format, False)):
            if format.needs_registry:
                await _delete_subject(request, subject_of(topic, is_key))
    except ClientError as error:
        raise Refused(500, 50000, f"The {source} was dropped, but its topic or schema stays: {error}") from error


async def _delete_subject(request: Request, subject: str) -> None:
    with unless_missing():
        await registry_of(request.link).delete_subject(subject)


def _command_id(statement: tree.Statement) -> str:
    match statement:
        case tree.CreateSource() | tree.CreateAsSelect():
            return f"{statement.kind.lower()}/`{statement.name}`/create"
        case tree.AlterSource():
            return f"{statement.kind.lower()}/`{statement.name}`/alter"
        case tree.DropSource():
            return f"{statement.kind.lower()}/`{statement.name}`/drop"
        case tree.InsertInto():
            return f"stream/`{statement.target}`/create"
        case tree.CreateType() | tree.DropType():
            return f"type/{statement.name}/{'create' if isinstance(statement, tree.CreateType) else 'drop'}"
        case tree.Terminate() | tree.Pause() | tree.Resume():
            return f"{type(statement).__name__.lower()}/{(statement.query_id or 'all').upper()}/execute"
        case tree.AlterQuery() | tree.MendQuery():
            return f"query/{statement.query_id.upper()}/alter"
        case _:
            raise AssertionError(statement)


def _status(command: Command, number: int) -> Entity:
    query = command.change.query
    return status_entity(command.id, command.change.message, number, query.id if query else None)


def status_entity(id: str, message: str, number: int = -1, query_id: str | None = None) -> Entity:
    """`number` is -1 if nothing was written to the command topic."""
    status = {"status": "SUCCESS", "message": message, "queryId": query_id}
    return entity("currentStatus", commandId=id, commandStatus=status, commandSequenceNumber=number)
