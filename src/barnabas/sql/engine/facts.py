"""Looks up what the planner needs to know about the cluster, as the statement's user."""

from __future__ import annotations

from collections.abc import AsyncGenerator, Collection, Iterable
from contextlib import aclosing
from functools import partial
from typing import Final, NamedTuple

from barnabas.client.config_kinds import TOPIC
from barnabas.client.consumer import Consumer
from barnabas.client.errors import BrokerError
from barnabas.client.schemas.rest import SchemaRegistry
from barnabas.protocol.acls import AclOperation
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.types import TopicPartition
from barnabas.schemas.json.inference import SAMPLE
from barnabas.service.renamed_topics import belongs_to_service
from barnabas.sql.catalog import Catalog, Source
from barnabas.sql.engine.context import Request
from barnabas.sql.engine.refusals import forbidden
from barnabas.sql.engine.settings import Properties
from barnabas.sql.engine.users import Link
from barnabas.sql.errors import SqlError
from barnabas.sql.formats.samples import Placed, Wishes, infer
from barnabas.sql.formats.schemas import fetch_schema
from barnabas.sql.language.divisions import divided_names
from barnabas.sql.language.statements import CreateAsSelect, Query, Relation, Statement
from barnabas.sql.planning import PROPERTIES, Facts, Sample, Topic, needs
from barnabas.sql.planning.names import source_of
from barnabas.sql.planning.upgrades import continued

_ABSENT: Final = (ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, ErrorCode.INVALID_TOPIC_EXCEPTION)
_SAMPLED_PARTITIONS: Final = 8
_NEWEST: Final = 100
"""So many records at the end of each partition choose the formats."""
_ALL: Final = 2**63
_READ_AHEAD: Final = 2000
"""A query with a LIMIT has decoded at most so many more records when it ends."""
_SAMPLED_BYTES: Final = 4 << 20
"""For each of the three parts of a sample."""


def planning_properties(properties: Properties) -> dict[str, object]:
    return {name: properties.texts.get(name, default) for name, default in PROPERTIES.items()}


async def find_facts(request: Request, statement: Statement, catalog: Catalog, number: int) -> Facts:
    """Raises SqlError and ClientError."""
    link, properties = request.link, planning_properties(request.properties)
    wanted = needs(statement, catalog, properties)
    topics = await describe(link, wanted.topics, with_retention=not isinstance(statement, Query))
    schemas = {
        each: schema
        for each in wanted.schemas
        if (schema := await fetch_schema(registry_of(link), each.format, each.topic, is_key=each.is_key))
    }
    samples = {}
    replaced = catalog.own_query(statement.name) if isinstance(statement, CreateAsSelect) else None
    wishes = Wishes(request.properties.dialect, divided_names(statement) if wanted.samples else frozenset())
    for name in wanted.samples:
        for topic, found in (await _undeclared(link, name)).items():
            topics[topic], samples[name] = found, await _sample(link, topic, wishes, _reach(statement, wishes))
    if replaced:
        samples = {name: continued(sample, replaced) for name, sample in samples.items()}
    return Facts(
        topics=topics,
        schemas=schemas,
        samples=samples,
        properties=properties,
        defaulted=frozenset(properties.keys() - request.properties.given.keys()),
        number=number,
        sql=request.sql,
    )


def _reach(statement: Statement, wishes: Wishes) -> int:
    """How many records from the start of each partition a query that ends may read."""
    if not (isinstance(statement, Query) and statement.emit is None and wishes.dialect.guesses_safely):
        return 0
    takes_each = statement.where is None and not statement.is_distinct and statement.source.query is None
    return statement.limit + _READ_AHEAD if takes_each and statement.limit is not None else _ALL


async def guess_source(request: Request, name: str) -> Source | None:
    """The stream that a query would make of the topic with this name, if the user may read one."""
    link, wishes = request.link, Wishes(request.properties.dialect)
    if await link.allowed(AclOperation.READ, (name, name.lower())):
        for topic in await _undeclared(link, name):
            return source_of(Relation(name), Catalog(), Facts(samples={name: await _sample(link, topic, wishes, 0)}))
    return None


def registry_of(link: Link) -> SchemaRegistry:
    """Raises SqlError if there is none."""
    if link.registry is None:
        raise SqlError("This needs a schema registry. Set ksql.schema.registry.url.")
    return link.registry


def check_registry(link: Link, sources: Iterable[Source]) -> None:
    """Raises SqlError if one of the formats needs a registry, and there is none."""
    for source in sources:
        if source.value_format.needs_registry or (source.key_columns and source.key_format.needs_registry):
            registry_of(link)


async def describe(link: Link, names: Collection[str], *, with_retention: bool) -> dict[str, Topic]:
    """Those that exist."""
    existing = {}
    for name, found in (await link.admin.describe_topics(names) if names else {}).items():
        if not isinstance(found, BrokerError):
            existing[name] = len(found.partitions), found.replication_factor
        elif found.code not in _ABSENT:
            raise found.again()
    configs = await link.admin.describe_configs(TOPIC, existing) if with_retention and existing else {}
    retentions = {
        name: int(each.value)
        for name, found in configs.items()
        if not isinstance(found, BrokerError)  # a user need not be allowed to see them
        for each in found
        if each.name == "retention.ms" and each.value
    }
    return {name: Topic(count, replicas, retentions.get(name)) for name, (count, replicas) in existing.items()}


async def check_open(link: Link, topics: Iterable[str]) -> None:
    """Raises Refused for a topic of a service, whoever asks."""
    for topic in sorted(set(topics)):
        if await belongs_to_service(link.cluster, topic):
            raise forbidden(f"The topic {topic} belongs to a service, and no statement may use it.")


async def check_writable(request: Request, topic: str) -> None:
    """Raises SqlError for an internal topic."""
    if request.properties["ksql.readonly.topics"].fullmatch(topic) or topic.startswith(request.context.commands.prefix):
        raise SqlError(f"The topic {topic} is read-only (ksql.readonly.topics).")
    await check_open(request.link, [topic])


async def partitions_of(link: Link, topic: str) -> list[TopicPartition]:
    """Raises SqlError if the topic does not exist."""
    await link.cluster.refresh([topic])
    try:
        return [(topic, number) for number in sorted((await link.cluster.topic(topic)).partitions)]
    except BrokerError as error:
        if error.code in _ABSENT:
            raise SqlError(f"The topic {topic} does not exist.") from None
        raise


async def _undeclared(link: Link, name: str) -> dict[str, Topic]:
    """The topic with this name, or else with it in lower case. A user seldom has permissions on both."""
    spellings = list(dict.fromkeys((name, name.lower())))
    allowed = await link.allowed(AclOperation.DESCRIBE, spellings)
    for topic in spellings:
        if topic in allowed and (found := await describe(link, [topic], with_retention=False)):
            return found
    return {}


async def _sample(link: Link, topic: str, wishes: Wishes, reach: int) -> Sample:
    await check_open(link, [topic])
    newest, others = await _some_records(link, topic)
    voters = newest if any(each.value for each in newest) else others + newest
    sample = [(value, location) for location, value in {it.location: it.value for it in newest + others}.items()]
    keys, values = [it.key for it in voters], [it.value for it in voters]
    async with (
        Consumer(link.cluster, tracing=False) as consumer,
        aclosing(_parts(consumer, await partitions_of(link, topic), sample, reach)) as parts,
    ):
        key, value = await infer(link.registry, topic, keys, values, parts, wishes)
    is_guessed = value.format.name == "JSON"
    return Sample(topic, key.format, key.columns, value.format, value.columns, is_guessed, key.doubts + value.doubts)


async def _parts(
    consumer: Consumer[bytes | None, bytes | None], partitions: list[TopicPartition], sample: Placed, reach: int
) -> AsyncGenerator[Placed]:
    """The sample, and then the first `reach` values of each partition."""
    yield sample
    groups = [partitions] if reach == _ALL else [[tp] for tp in partitions] if reach else []
    for group in groups:
        await consumer.assign(dict.fromkeys(group, "earliest"), stop_at_end=True)
        left = reach
        async for part in consumer.columns(SAMPLE):
            locations = (f"{part.topic}-{part.partition}, offset {at}" for at in part.offsets)
            yield list(zip(part.values, locations, strict=True))
            if (left := left - len(part)) <= 0:
                break


class _Record(NamedTuple):
    location: str
    key: bytes | None
    value: bytes | None


async def _some_records(link: Link, topic: str) -> tuple[list[_Record], list[_Record]]:
    """The newest, and others from both ends of the partitions. Large records make the sample smaller."""
    partitions, newest, others = await partitions_of(link, topic), list[_Record](), list[_Record]()
    async with Consumer(link.cluster, tracing=False) as consumer:
        starts = await consumer.offsets(dict.fromkeys(partitions, "earliest"))
        ends = await consumer.offsets(dict.fromkeys(partitions, "latest"))
        filled = [tp for tp in partitions if starts[tp] < ends[tp]][:_SAMPLED_PARTITIONS]
        for tp in filled:
            offsets, share = range(starts[tp], ends[tp]), max(SAMPLE // (2 * len(filled)), 1)
            read, last = partial(_read, consumer, tp, _SAMPLED_BYTES // len(filled)), min(share, _NEWEST)
            newest += await read(offsets[-last:])
            others += await read(offsets[-share:-last]) + await read(offsets[:-share][:share])
    return newest, others


async def _read(
    consumer: Consumer[bytes | None, bytes | None], tp: TopicPartition, room: int, offsets: range
) -> list[_Record]:
    """As many records as there are offsets, from the first of them. Compaction and transactions leave gaps."""
    found = list[_Record]()
    if offsets:
        await consumer.assign({tp: offsets.start}, stop_at_end=True)
        async for part in consumer.columns(_NEWEST):
            records = zip(part.offsets, part.keys, part.values, strict=True)
            found += (_Record(f"{part.topic}-{part.partition}, offset {at}", key, value) for at, key, value in records)
            room -= sum(len(value) for value in part.values if value)
            if room < 0 or len(found) >= len(offsets):
                break
    return found[: len(offsets)]
