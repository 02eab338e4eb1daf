"""The list of queries, the page of one, and the actions on it."""

from __future__ import annotations

from typing import Any

import msgspec
from starlette.responses import Response

from barnabas.console.frame import AS_USER, Action, Field, Form, Plan, Problem, Visit, listing
from barnabas.console.sql.editor import run_changes
from barnabas.console.sql.server import server_of
from barnabas.sql.client import SqlClient
from barnabas.sql.language.printing import quote
from barnabas.sql.reports import blocks_of


class Query(msgspec.Struct, rename="camel"):
    id: str
    query_string: str
    query_type: str = "PERSISTENT"
    state: str | None = None
    sinks: list[str] = []
    sink_kafka_topics: list[str] = []


class _Listed(msgspec.Struct):
    queries: list[Query]


async def queries_of(server: SqlClient) -> list[Query]:
    try:
        return msgspec.convert(await server.execute("SHOW QUERIES;"), tuple[_Listed])[0].queries
    except msgspec.ValidationError as error:
        raise Problem(f"{server.url} does not answer as an SQL server does: {error}", 503) from None


async def _find(server: SqlClient, id: str) -> Query:
    found = next((query for query in await queries_of(server) if query.id == id), None)
    if found is None:
        raise Problem(f"There is no query {id}.", 404, "It may have ended. Check the id in the list.")
    return found


async def query_list(visit: Visit) -> Response:
    if visit.cluster.sql is None:
        return visit.render("sql/none.html")
    found = await queries_of(await server_of(visit))
    keys = {"id": lambda query: query.id, "state": lambda query: query.state or ""}
    rows = listing(visit, found, keys, lambda query: f"{query.id} {query.query_string}")
    return visit.render("sql/queries.html", rows=rows, has_any=bool(found))


async def query_page(visit: Visit, id: str) -> Response:
    """An error may quote a record, so none is shown while any records are hidden."""
    server = await server_of(visit)
    query = await _find(server, id)
    entities: list[Any] = await server.execute(f"EXPLAIN {quote(id)};")
    if visit.console.settings.withholds:
        for entity in entities:
            described = entity.get("queryDescription", {})
            described.pop("queryErrors", None)
            described["stop"] = described.get("stop") and described["stop"] | dict.fromkeys(("reason", "key", "value"))
    return visit.render("sql/query.html", query=query, blocks=[block for each in entities for block in blocks_of(each)])


def _action(title: str, effect: str, *, destroys: bool = False) -> Action:
    async def plan(visit: Visit, form: Form) -> Plan:
        server = await server_of(visit)
        id = (await _find(server, form.raw("query"))).id
        statement = f"{title.upper()} {quote(id)};"
        return Plan(
            f"{title} {id}",
            ["sql", "-e", statement],
            lambda: run_changes(server, statement),
            then=visit.url("sql", "queries", *([] if destroys else [id])),
            changes=[] if destroys else [effect],
            warnings=[effect] if destroys else [],
            confirm=id if destroys else None,
        )

    return Action(f"query-{title.lower()}", title, AS_USER, plan, [Field("query", kind="hidden")])


ACTIONS = (
    _action("Pause", "It reads no records until you resume it."),
    _action("Resume", "It goes on where it paused."),
    _action("Terminate", "It ends for good, and its state is lost. What it has written stays.", destroys=True),
)
