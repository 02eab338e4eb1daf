"""SHOW and DESCRIBE for streams, tables and topics. A user sees those whose topic the user may describe."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Sequence
from typing import Any

from barnabas.client.errors import ClientError
from barnabas.client.offsets import OffsetSpec
from barnabas.protocol.acls import AclOperation
from barnabas.protocol.types import TopicPartition
from barnabas.sql.catalog import Source
from barnabas.sql.engine.commands.state import Persistent
from barnabas.sql.engine.context import Request
from barnabas.sql.engine.facts import describe, guess_source
from barnabas.sql.engine.results import Entity, add_warnings, entity
from barnabas.sql.engine.statements.columns import column_json
from barnabas.sql.engine.statements.queries import (
    errors_of,
    skipped_by,
    summaries,
    visible_queries,
    warnings_of,
    watermarks_of,
)
from barnabas.sql.engine.visibility import visible_plans
from barnabas.sql.errors import not_found

Json = dict[str, Any]


async def show_sources(request: Request, kind: str, *, described: bool, extended: bool) -> Entity:
    sources = [source for source in request.catalog.sources.values() if source.kind == kind]
    if described:
        descriptions = await describe_sources(request, sources, extended=extended)
        return entity("source_descriptions", sourceDescriptions=descriptions)
    listed = [
        {
            "type": source.kind,
            "name": source.name,
            "topic": source.topic,
            "keyFormat": source.key_format.name,
            "valueFormat": source.value_format.name,
            "isWindowed": source.window is not None,
        }
        for source in await _visible(request, sources)
    ]
    plural = f"{kind.lower()}s"
    return entity(plural, **{plural: listed})


async def describe_source(request: Request, name: str, *, extended: bool) -> Entity:
    sources = request.catalog.sources
    source = sources.get(name) or await guess_source(request, name)
    described = await describe_sources(request, [source] if source else [], extended=extended)
    if not described:
        names = [source.name for source in await _visible(request, sources.values())]
        raise not_found("stream or table", name, names)
    result = entity("sourceDescription", sourceDescription=described[0])
    if source and name not in sources:
        texts = ["Nobody has declared this topic, so its columns are a guess.", *(text for _, text in source.doubts)]
        add_warnings(result, texts)
    return result


async def describe_sources(request: Request, sources: Sequence[Source], *, extended: bool) -> list[Json]:
    """Only those that the user may see."""
    known = request.context.commands.state.origins
    origins = {source.name: known[source.name] for source in sources if source.name in known}
    sources = await _visible(request, sources)
    names = {source.name for source in sources}
    queries = [query for query in await visible_queries(request) if names & (_read_by(query) | _written_by(query))]
    summary_of = dict(zip((query.plan.id for query in queries), await summaries(request, queries), strict=True))
    topics = await describe(request.link, {source.topic for source in sources if extended}, with_retention=False)
    seen = await visible_plans(request.link, origins.values())
    described = []
    for source in sources:
        readers = [query for query in queries if source.name in _read_by(query)]
        writers = [query for query in queries if source.name in _written_by(query)]
        topic = topics.get(source.topic)
        description = _description(source) | {
            "readQueries": [summary_of[query.plan.id] for query in readers],
            "writeQueries": [summary_of[query.plan.id] for query in writers],
            "sourceConstraints": sorted(set[str]().union(*map(_written_by, readers))),
            "extended": extended,
            "partitions": topic.partitions if topic else 0,
            "replication": (topic and topic.replicas) or 0,
        }
        if source.is_derived and source.name in origins and origins[source.name].id not in seen:
            description["statement"] = ""  # it is the text of the query
        described.append(description | await _runtime(request, source, readers, writers) if extended else description)
    return described


def _read_by(query: Persistent) -> set[str]:
    return {source.name for source in query.plan.sources}


def _written_by(query: Persistent) -> set[str]:
    return {query.plan.target.name} if query.plan.target else set()


async def _runtime(request: Request, source: Source, readers: list[Persistent], writers: list[Persistent]) -> Json:
    users = {query.plan.id: query for query in (*writers, *readers)}.values()
    return _statistics(request, source.topic, [*readers, *writers]) | {
        "queryOffsetSummaries": [await _offsets(request, query) for query in writers],
        "watermarks": [it for query in writers for it in await watermarks_of(request, query)],
        "skippedRows": [it for query in users for it in await skipped_by(request.context, query)],
        "queryWarnings": [it for query in users for it in await warnings_of(request.context, query)],
        "queryErrors": [it for query in users for it in await errors_of(request.context, query)],
    }


async def show_topics(request: Request, *, with_hidden: bool, extended: bool) -> Entity:
    admin, is_hidden = request.link.admin, request.properties["ksql.hidden.topics"].fullmatch
    topics = [topic for topic in await admin.list_topics() if with_hidden or not is_hidden(topic.name)]
    listed: list[Json] = [
        {"name": topic.name, "replicaInfo": [each.replication_factor for _, each in sorted(topic.partitions.items())]}
        for topic in topics
    ]
    if not extended:
        return entity("kafka_topics", topics=listed)
    consumers, groups = Counter[str](), Counter[str]()
    for group in (await admin.describe_groups([each.group for each in await admin.list_groups()])).values():
        members = [] if isinstance(group, ClientError) else group.members
        read = [{topic for topic, _ in member.assigned} for member in members]
        consumers.update(topic for each in read for topic in each)
        groups.update(set[str]().union(*read))
    for each in listed:
        each |= {"consumerCount": consumers[each["name"]], "consumerGroupCount": groups[each["name"]]}
    return entity("kafka_topics_extended", topics=listed)


async def _visible(request: Request, sources: Iterable[Source]) -> list[Source]:
    ordered = sorted(sources, key=lambda source: source.name)
    allowed = await request.link.allowed(AclOperation.DESCRIBE, (source.topic for source in ordered))
    return [source for source in ordered if source.topic in allowed]


def _description(source: Source) -> Json:
    return {
        "name": source.name,
        "type": source.kind,
        "windowType": source.window.kind if source.window else None,
        "fields": [column_json(column) for column in source.columns],
        "timestamp": source.timestamp.column if source.timestamp else "",
        "keyFormat": source.key_format.name,
        "valueFormat": source.value_format.name,
        "topic": source.topic,
        "statement": source.sql,
        "statistics": "",
        "errorStats": "",
        "queryOffsetSummaries": [],
    }


def _statistics(request: Request, topic: str, queries: Sequence[Persistent]) -> Json:
    """What this server's instances have done with the topic since they started."""
    totals = Counter[str]()
    for application in {query.launch.application for query in queries}:
        run = request.context.supervisor.runs.get(application)
        if run is None or run.instance is None or run.topology is None:
            continue
        steps = run.instance.counts.steps()
        for node in (node for node in run.topology.nodes if node.name in steps):
            counts = steps[node.name]
            if node.source is not None and node.source.topic == topic:
                totals.update(read=counts["received"], unreadable=counts["undecodable"])
            if node.sink is not None and node.sink.topic == topic:
                totals.update(written=counts["received"] - counts["failed"], unwritable=counts["failed"])
    return {
        "statistics": f"consumer-total-messages: {totals['read']} total-messages: {totals['written']}",
        "errorStats": f"consumer-failed-messages: {totals['unreadable']} failed-messages: {totals['unwritable']}",
    }


async def _offsets(request: Request, query: Persistent) -> Json:
    admin, group = request.context.own.admin, query.launch.application
    committed = await admin.group_offsets(group)

    async def listed(point: OffsetSpec) -> dict[TopicPartition, int]:
        found = await admin.list_offsets(dict.fromkeys(committed, point))
        return {tp: -1 if isinstance(each, ClientError) else each.offset for tp, each in found.items()}

    starts, ends = await listed("earliest"), await listed("latest")
    topics: dict[str, list[Json]] = {}
    for tp in sorted(committed):
        offsets = {"logStartOffset": starts[tp], "logEndOffset": ends[tp]}
        topics.setdefault(tp[0], []).append({"partition": tp[1], **offsets, "consumerOffset": committed[tp].offset})
    return {"groupId": group, "topicSummaries": [{"kafkaTopic": name, "offsets": it} for name, it in topics.items()]}
