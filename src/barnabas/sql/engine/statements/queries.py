"""SHOW QUERIES and EXPLAIN. A user sees a persistent query if the user may describe all its topics."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Sequence
from typing import Any

import trio

from barnabas.client.errors import ClientError
from barnabas.protocol.acls import AclOperation
from barnabas.sql.catalog import Change, QueryPlan
from barnabas.sql.engine.commands.state import Persistent
from barnabas.sql.engine.context import Context, Request
from barnabas.sql.engine.open_queries import Listed
from barnabas.sql.engine.results import Entity, entity
from barnabas.sql.engine.statements.changes import topology_of
from barnabas.sql.engine.statements.columns import column_json
from barnabas.sql.engine.stops import topic_for_late_rows
from barnabas.sql.engine.visibility import plan_for, visible_plans
from barnabas.sql.errors import SqlError, not_found
from barnabas.sql.language import statements as tree
from barnabas.sql.planning import PullQuery, PushQuery, explain
from barnabas.sql.types import Field
from barnabas.streams.errors import StreamsError
from barnabas.streams.losses import losses_of
from barnabas.streams.status import InstanceStatus, read_status, time_text
from barnabas.streams.topology.description import describe

Json = dict[str, Any]


async def visible_queries(request: Request) -> list[Persistent]:
    queries = list(request.context.commands.state.queries.values())
    visible = await visible_plans(request.link, (query.plan for query in queries))
    return [query for query in queries if query.plan.id in visible]


async def show_queries(request: Request, *, extended: bool) -> Entity:
    queries = await visible_queries(request)
    pushes = [each for each in request.context.open_queries.listed.values() if each.belongs_to(request.session.user)]
    if not extended:
        listed = await summaries(request, queries)
        for summary, query in zip(listed, queries, strict=True):
            if request.link.user is not None or query.launch.owner:
                summary["owner"] = query.launch.owner and query.launch.owner.name
        return entity("queries", queries=[*listed, *map(_push_summary, pushes)])
    described = [await _running(request, query) for query in queries]
    return entity("query_descriptions", queryDescriptions=[*described, *map(_push_description, pushes)])


async def summaries(request: Request, queries: Sequence[Persistent]) -> list[Json]:
    """In the order of the queries."""
    context = request.context
    states: dict[str, list[str]] = {}
    troubles: dict[str, Json] = {}
    stops = {query.plan.id: await stop_of(request, query) for query in queries}

    async def ask(query: Persistent) -> None:
        others = await _other_instances(context, query)
        states[query.plan.id] = list(_states(context, query, others).values())
        live = _live_among(context, query, others)
        troubles[query.plan.id] = {
            "losses": [loss.problem for loss in losses_of(it.steps for it in live)],
            "warnings": sorted({it.warning for it in live if it.warning}),
            "stop": stops[query.plan.id],
        }

    async with trio.open_nursery() as nursery:
        for query in queries:
            nursery.start_soon(ask, query)
    return [
        {
            "id": each.id,
            "queryString": each.sql,
            "sinks": [(each.target or each.sources[0]).name],
            "sinkKafkaTopics": [(each.target or each.sources[0]).topic],
            "queryType": "PERSISTENT",
            "statusCount": dict(Counter(states[each.id])),
            "state": _overall(states[each.id]),
        }
        | {name: texts for name, texts in troubles[each.id].items() if texts}
        for each in (query.plan for query in queries)
    ]


async def explain_statement(request: Request, statement: tree.Explain) -> Entity:
    if statement.statement is None:
        return entity("queryDescription", queryDescription=await _explain_id(request, statement.query_id or ""))
    inner, catalog = statement.statement, request.catalog
    if not isinstance(inner, tree.Query | tree.CreateAsSelect | tree.InsertInto):
        raise SqlError("EXPLAIN takes a query's id, or a statement with a SELECT.", inner.position)
    match await plan_for(request, inner, catalog, request.context.commands.state.next_number):
        case Change(query=QueryPlan() as planned):
            described = _persistent(request, planned)
        case PushQuery() as push:
            described = _description(push.plan.id, request.sql, "PUSH", push.columns)
            described |= {"sources": [each.name for each in push.plan.sources], "executionPlan": explain(push.plan)}
        case PullQuery() as pull:
            described = _description("", request.sql, "PULL", pull.columns)
            described |= {"sources": [pull.source.name], "executionPlan": explain(pull)}
        case _:
            raise SqlError("The statement would start no query.")
    return entity("queryDescription", queryDescription=described)


async def _explain_id(request: Request, id: str) -> Json:
    push = request.context.open_queries.listed.get(id.upper())
    if push is not None and push.belongs_to(request.session.user):
        return _push_description(push)
    queries = {query.plan.id: query for query in await visible_queries(request)}
    if id.upper() not in queries:
        raise not_found("query", id, queries)
    return await _running(request, queries[id.upper()])


async def _running(request: Request, query: Persistent) -> Json:
    context = request.context
    others, run = await _other_instances(context, query), context.supervisor.runs.get(query.launch.application)
    states = _states(context, query, others)
    failures = [*(run.failures if run else ()), *((each.reported_at, each.error) for each in others if each.error)]
    return _persistent(request, query.plan, query.launch.application) | {
        "overriddenProperties": query.launch.properties,
        "consumerGroupId": query.launch.application,
        "ksqlHostQueryStatus": states,
        "watermarks": await watermarks_of(request, query),
        "skippedRows": await skipped_by(context, query),
        "queryWarnings": await warnings_of(context, query),
        "state": _overall(list(states.values())),
        "queryErrors": [{"timestamp": int(at * 1000), "errorMessage": why, "type": "UNKNOWN"} for at, why in failures],
        "stop": await stop_of(request, query),
        "deadLetterTopic": topic_for_late_rows(query.plan, query.launch.application, query.launch.remedy.dead_letters),
        "skippedRecords": [":".join(map(str, it)) for it in query.launch.remedy.skipped],
    }


async def stop_of(request: Request, query: Persistent) -> Json | None:
    """Each server meets the record when it takes over the task. An administrator sees a query, but not its values."""
    run = request.context.supervisor.runs.get(query.launch.application)
    if run is None or (stop := run.stop) is None:
        return None
    topics = {source.topic for source in query.plan.sources}
    return stop.json(with_values=topics == await request.link.allowed(AclOperation.READ, topics))


async def watermarks_of(request: Request, query: Persistent) -> list[Json]:
    """One for each task. What holds it back may be any earlier query, so only a user who sees all is told which."""
    context = request.context
    sees_all = len(await visible_queries(request)) == len(context.commands.state.queries)
    instances = await _live_instances(context, query)
    return [
        {
            "task": f"{task.sub_topology}-{task.partition}",
            "watermark": time_text(task.watermark),
            "heldBy": task.held_by if sees_all else task.held_by and "an earlier task",
        }
        for instance in instances
        for task in instance.tasks
        if task.watermark >= 0 or task.held_by
    ]


async def skipped_by(context: Context, query: Persistent) -> list[Json]:
    """The steps that have given up rows, on all servers, since each has started the query."""
    steps = defaultdict[str, Counter[str]](Counter)
    for instance in await _live_instances(context, query):
        for name, it in instance.steps.items():
            steps[name].update(
                late=it.late,
                unreadable=it.undecodable,
                failed=it.failed,
                null=it.null,
                outOfOrder=it.out_of_order,
                missed=it.missed,
                unmatched=it.unmatched,
            )
    return [{"query": query.plan.id, "step": name, **it} for name, it in sorted(steps.items()) if it.total()]


async def warnings_of(context: Context, query: Persistent) -> list[str]:
    """Why its results may be wrong."""
    instances = await _live_instances(context, query)
    warnings = {it.warning for it in instances if it.warning}
    again = "DROP the result with DELETE TOPIC, and CREATE it again from 'earliest' (CREATE OR REPLACE mends no row)"
    warnings |= {loss.for_sql(again) for loss in losses_of(it.steps for it in instances)}
    return sorted(f"{query.plan.id}: {it}" for it in warnings)


async def errors_of(context: Context, query: Persistent) -> list[Json]:
    """Why it is in the state ERROR now."""
    causes = {it.error for it in await _other_instances(context, query) if it.error}
    if (run := context.supervisor.runs.get(query.launch.application)) and run.is_failing:
        causes.add(run.failures[-1].message)
    return [{"errorMessage": f"{query.plan.id}: {cause}"} for cause in sorted(causes)]


async def _live_instances(context: Context, query: Persistent) -> list[InstanceStatus]:
    return _live_among(context, query, await _other_instances(context, query))


def _live_among(context: Context, query: Persistent, others: Sequence[InstanceStatus]) -> list[InstanceStatus]:
    instances = [it for it in others if not it.is_silent(context.environment.clock())]
    run = context.supervisor.runs.get(query.launch.application)
    return instances if run is None or run.instance is None else [*instances, run.instance.status()]


def _persistent(request: Request, query: QueryPlan, application: str = "query") -> Json:
    filled = query.target or query.sources[0]
    return _description(query.id, query.sql, "PERSISTENT", ()) | {
        "fields": [column_json(column) for column in filled.columns],
        "windowType": filled.window.kind if filled.window else None,
        "sources": [source.name for source in query.sources],
        "sinks": [filled.name],
        "executionPlan": explain(query),
        "topology": str(describe(topology_of(request, query, application))),
    }


def _description(id: str, sql: str, type: str, columns: Sequence[Field]) -> Json:
    return {
        "id": id,
        "statementText": sql,
        "queryType": type,
        "windowType": None,
        "fields": [column_json(column) for column in columns],
        "sources": [],
        "sinks": [],
        "topology": "",
        "executionPlan": "",
        "overriddenProperties": {},
        "ksqlHostQueryStatus": {},
        "queryErrors": [],
        "state": None,
    }


def _push_description(push: Listed) -> Json:
    columns = [Field(name, type) for name, type in push.rows.columns]
    watermarks = [
        {"task": task, "watermark": time_text(time), "heldBy": "an earlier task"}
        for task, time in push.rows.held.items()
    ]
    return _description(push.rows.id, push.sql, "PUSH", columns) | {"state": "RUNNING", "watermarks": watermarks}


def _push_summary(push: Listed) -> Json:
    return {
        "id": push.rows.id,
        "queryString": push.sql,
        "sinks": [],
        "sinkKafkaTopics": [],
        "queryType": "PUSH",
        "statusCount": {"RUNNING": 1},
        "state": "RUNNING",
    }


async def _other_instances(context: Context, query: Persistent) -> list[InstanceStatus]:
    """What the other servers have last reported. Nothing, if that cannot be read."""
    if not context.settings.is_server:
        return []
    try:
        status = await read_status(context.own.cluster, query.launch.application)
    except (ClientError, StreamsError):
        return []
    instances = [] if status is None else status.instances.values()
    return [each for each in instances if each.address != context.supervisor.address]


def _states(context: Context, query: Persistent, others: Sequence[InstanceStatus]) -> dict[str, str]:
    """By each server's address for the other servers."""
    healthy, now = "PAUSED" if query.is_paused else "RUNNING", context.environment.clock()
    states = {
        server_name(each.address): "ERROR" if each.error else "UNRESPONSIVE" if each.is_silent(now) else healthy
        for each in others
    }
    run = context.supervisor.runs.get(query.launch.application)
    return states | {server_name(context.supervisor.address): "ERROR" if run and run.is_failing else healthy}


def server_name(address: str | None) -> str:
    return (address or "local").rpartition("/")[2]


def _overall(states: Sequence[str]) -> str:
    return next(state for state in ("ERROR", "PAUSED", "RUNNING") if state in states)
