"""Reads the backup and the cluster, and plans a restore. Nothing is changed."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import Final

import trio

from barnabas.backup.format import Point, PointSummary, Topic, chunk_name
from barnabas.backup.restoring import services
from barnabas.backup.restoring.plan import (
    Existing,
    Plan,
    Target,
    TopicPlan,
    Wanted,
    choose_point,
    chosen_names,
    link_name,
    make_plan,
)
from barnabas.backup.store import Store
from barnabas.client.admin import BROKER, Admin, NewTopic, TopicDescription
from barnabas.client.admin.concurrency import batches
from barnabas.client.errors import BrokerError
from barnabas.client.offsets import required_offsets
from barnabas.client.service_topics import is_service_topic
from barnabas.metadata.topic_configs import BrokerConfigs, validate_topic_configs
from barnabas.operations.backup_status import LINK_PREFIX
from barnabas.operations.errors import InvalidInput, OperationError
from barnabas.operations.mirror.status import LinkStatus, list_links
from barnabas.operations.tier.access import BucketFailed, bucket_failures, for_all
from barnabas.protocol.acls import AclFilter, AclOperation, AclResource
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.protocol.records.batch import BATCH_OVERHEAD, MAX_TIMESTAMP_OFFSET, iter_batches
from barnabas.server.settings.remote_storage import URL
from barnabas.service.access.brokers import granted_to
from barnabas.service.access.permissions import Permission
from barnabas.service.own_topics import has_service_records
from barnabas.service.topic_log import Cursor
from barnabas.storage.bucket.errors import Missing

_FIRST_START_OFFSETS: Final = 100
"""A service's topic with more offsets than this is in use."""
_VALIDATED_AT_ONCE: Final = 20


async def plan_restore(admin: Admin, store: Store, wanted: Wanted) -> Plan:
    """Raises OperationError and ClientError. A topic that cannot be restored is among the plan's `refusals`."""
    if not await granted_to(admin.cluster, [Permission(AclOperation.ALTER, AclResource.CLUSTER, "kafka-cluster")]):
        raise OperationError("only an administrator may restore: your user needs ALTER on the cluster")
    links, points = await list_links(admin.cluster), await store.points()
    summary = choose_point(points, wanted, [link.name for link in links if link.topics])
    point = await store.point(summary.number)
    await _refuse_with_a_better_point(store, points, point, wanted)
    target = await _target(admin, set(chosen_names(point, wanted).values()), links)
    try:
        validate_topic_configs(wanted.settings, target.defaults)
    except WireError as error:
        raise InvalidInput(str(error.message)) from None
    plan = make_plan(point, wanted, target)
    with bucket_failures():
        topics = await for_all(plan.topics, lambda topic: _with_its_records(store, topic))
    earlier = {link_name(each, wanted) for each in points} - {plan.link}
    abandoned = [link.name for link in links if link.name in earlier and not link.topics]
    return replace(plan, topics=await _validated(admin, topics), abandoned_links=abandoned)


async def _refuse_with_a_better_point(
    store: Store, points: Sequence[PointSummary], point: Point, wanted: Wanted
) -> None:
    """A run after a topic's deletion makes a point without it."""
    absent = wanted.topics.keys() - {topic.name for topic in point.topics}
    for summary in reversed(points) if absent else ():
        if had := sorted(absent & {topic.name for topic in (await store.point(summary.number)).topics}):
            raise InvalidInput(
                f"point {point.number} has no topic {had[0]}. The newest that has it is --point {summary.number}"
            )


async def _target(admin: Admin, names: Collection[str], links: Sequence[LinkStatus]) -> Target:
    brokers = [str(each.node.id) for each in (await admin.describe_cluster()).brokers if not each.fenced]
    values = (await admin.describe_configs(BROKER, brokers[:1]))[brokers[0]]
    if isinstance(values, BrokerError):
        raise values
    settings = {each.name: each.value for each in values if each.value is not None}
    owners = {
        topic.name: link.name
        for link in links
        for topic in link.topics
        if topic.is_read_only or link.name.startswith(LINK_PREFIX)
    }
    listed = await admin.list_topics()
    filled = await with_records(admin, [each for each in listed if each.name in names and each.name not in owners])
    return Target(
        brokers=len(brokers),
        defaults=BrokerConfigs({}, {}, settings),
        has_bucket=bool(settings.get(URL)),
        has_authorizer=await _has_authorizer(admin),
        topics={each.name: Existing(each.name in filled, owners.get(each.name, ""), each.topic_id) for each in listed},
        active_groups={each.group for each in await admin.list_groups() if each.state not in ("Empty", "Dead")},
    )


async def with_records(admin: Admin, topics: Sequence[TopicDescription]) -> set[str]:
    """The topics that have records. What a service writes at its first start does not count."""
    partitions = [(topic.name, number) for topic in topics for number in topic.partitions]
    starts = required_offsets(await admin.list_offsets(dict.fromkeys(partitions, "earliest")))
    ends = required_offsets(await admin.list_offsets(dict.fromkeys(partitions, "latest")))
    found: set[str] = set()
    for topic in topics:
        count = sum(ends[topic.name, number] - starts[topic.name, number] for number in topic.partitions)
        if count and not (count < _FIRST_START_OFFSETS and await _is_unused(admin, topic.name)):
            found.add(topic.name)
    return found


async def _is_unused(admin: Admin, topic: str) -> bool:
    if not is_service_topic(topic):
        return False
    records: list[tuple[bytes | None, bytes | None]] = []
    await Cursor(topic).read_to_end(admin.cluster, lambda key, value: records.append((key, value)), anew=True)
    return services.is_unused(records)


async def _has_authorizer(admin: Admin) -> bool:
    try:
        await admin.describe_acls(AclFilter(resource=AclResource.CLUSTER))
    except BrokerError as error:
        if error.code != ErrorCode.SECURITY_DISABLED:
            raise
        return False
    return True


async def _with_its_records(store: Store, topic: TopicPlan) -> TopicPlan:
    if not topic.is_restored:
        return topic
    times = await for_all(range(len(topic.source.partitions)), lambda n: _first_timestamp(store, topic.source, n))
    topic = replace(topic, oldest_ms=min((each for each in times if each >= 0), default=None))
    if not services.may_need_amending(topic.source):
        return topic
    try:
        values = await _latest_values(store, topic.source)
    except BucketFailed as error:
        return replace(topic, action="fail", reason=str(error))
    connectors = services.running_connectors(values)
    amendments = [*services.pauses(connectors), *services.without_topic_ids(values)]
    return replace(topic, amendments=amendments, paused_connectors=connectors)


async def _first_timestamp(store: Store, topic: Topic, number: int) -> int:
    """-1 if there is none. Retention deletes from the front, so no record expires before the first batch."""
    for chunk in topic.partitions[number].chunks[:1]:
        with suppress(Missing):  # the copy reports a missing chunk, and only this topic fails
            header = await store.bucket.get_range(chunk_name(topic.name, number, chunk), 0, BATCH_OVERHEAD)
            return int.from_bytes(header[MAX_TIMESTAMP_OFFSET : MAX_TIMESTAMP_OFFSET + 8], signed=True)
    return -1


async def _latest_values(store: Store, topic: Topic) -> dict[bytes, bytes]:
    """Connect's config topic may have any name, so the first records tell whether the rest is worth reading."""
    [partition] = topic.partitions
    latest = services.LatestValues(partition.start)
    is_known = services.is_status_topic(topic.name) or (is_service_topic(topic.name) and "config" in topic.name)
    for chunk in partition.chunks:
        for batch in iter_batches(await store.chunk(topic.name, 0, chunk)):
            if not is_known and batch.records_count and not batch.is_control:
                first = next(batch.columns())
                if not (is_known := has_service_records(first[2], first[3], offsets=False)):
                    return {}
            latest.add(batch)
        await trio.lowlevel.checkpoint()
    return latest.values


async def _validated(admin: Admin, topics: Sequence[TopicPlan]) -> list[TopicPlan]:
    """The cluster may refuse a name, a setting or the user, or have a policy."""
    new = [
        NewTopic(each.name, len(each.source.partitions), each.replication_factor, each.settings)
        for each in topics
        if each.action in ("create", "replace")
    ]
    reasons: dict[str, str] = {}
    for batch in batches(new, _VALIDATED_AT_ONCE):
        for name, outcome in (await admin.create_topics(batch, validate_only=True)).items():
            if isinstance(outcome, BrokerError) and outcome.code != ErrorCode.TOPIC_ALREADY_EXISTS:
                reasons[name] = str(outcome)
    return [
        replace(each, action="refuse", reason=reasons[each.name]) if each.name in reasons else each for each in topics
    ]
