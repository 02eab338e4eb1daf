"""The statements about connectors, which go to a Connect worker.

A worker that applies no ACLs lends its own rights. A user then needs a permission on the whole cluster: ALTER to change
connectors, and DESCRIBE to see them.
"""

from __future__ import annotations

from barnabas.connect.client import ConnectClient, WorkerError
from barnabas.protocol.acls import AclOperation
from barnabas.service.access.permissions import on_cluster
from barnabas.sql.engine.context import Request
from barnabas.sql.engine.results import Entity, entity, warning
from barnabas.sql.engine.statements.sources import describe_sources
from barnabas.sql.errors import SqlError
from barnabas.sql.language.statements import CreateConnector, DropConnector


async def create(request: Request, statement: CreateConnector) -> Entity:
    client, name = await _client(request, AclOperation.ALTER), statement.name
    config = {
        key: str(value).lower() if isinstance(value, bool) else str(value)
        for key, value in statement.properties.items()
        if value is not None
    }
    try:
        info = await client.create(name, {**config, "name": name})
    except WorkerError as error:
        if error.status == 409 and statement.if_not_exists and name in await client.connectors():
            return warning(f"The connector {name} already exists.")
        raise
    return entity("connector_info", info=info)


async def drop(request: Request, statement: DropConnector) -> Entity:
    client = await _client(request, AclOperation.ALTER)
    try:
        await client.delete(statement.name)
    except WorkerError as error:
        if error.status == 404 and statement.if_exists:
            return warning(f"The connector {statement.name} does not exist, or you may not see it.")
        raise
    return entity("drop_connector", connectorName=statement.name)


async def show(request: Request, type: str | None) -> Entity:
    """`type` is SOURCE or SINK, or None for both."""
    listed = []
    for name, each in sorted((await (await _client(request, AclOperation.DESCRIBE)).connectors()).items()):
        status = each["status"]
        if type is None or status.get("type") == type.lower():
            running = sum(task["state"] == "RUNNING" for task in status["tasks"])
            state = status["connector"]["state"]
            if state == "RUNNING" and any(task["state"] == "FAILED" for task in status["tasks"]):
                state = "WARNING"
            state += f" ({running}/{len(status['tasks'])} tasks RUNNING)"
            class_name = each["info"]["config"].get("connector.class")
            listed.append({"name": name, "type": status.get("type"), "className": class_name, "state": state})
    return entity("connector_list", connectors=listed)


async def show_plugins(request: Request) -> Entity:
    plugins = await (await _client(request, AclOperation.DESCRIBE)).plugins()
    listed = [
        {"className": each["class"], "type": each.get("type"), "version": each.get("version")} for each in plugins
    ]
    return entity("connector_plugins_list", connectorsPlugins=listed)


async def describe(request: Request, name: str) -> Entity:
    client = await _client(request, AclOperation.DESCRIBE)
    status, info = await client.status(name), await client.info(name)
    try:
        topics = sorted(await client.topics(name))
    except WorkerError as error:
        if error.status != 403:  # the worker does not track topics
            raise
        topics = []
    sources = [source for source in request.catalog.sources.values() if source.topic in topics]
    return entity(
        "connector_description",
        connectorClass=info["config"].get("connector.class"),
        status=status,
        sources=await describe_sources(request, sources, extended=False),
        topics=topics,
    )


async def _client(request: Request, needed: AclOperation) -> ConnectClient:
    """If the worker has a login, it gets the user's."""
    given, user = request.context.settings.connections.connect, request.session.user
    if given is not None and user and user.credentials and (given.get("login") or "@" in given["url"]):
        given = {**given, "url": ConnectClient(**given).url, **user.credentials.for_api()}
        if not await user.granted([on_cluster(needed)]) and "applies_acls" in await ConnectClient(**given).ask("GET"):
            return ConnectClient(**given)
    await request.link.require_on_cluster(needed)
    if given is None:
        raise SqlError("This needs a Connect worker. Set ksql.connect.url.")
    return ConnectClient(**given)
