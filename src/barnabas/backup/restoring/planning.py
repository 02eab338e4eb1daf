"""Reads the backup and the cluster, and plans a restore. Nothing is changed."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import replace
from typing import Final

from barnabas.backup.format import Point, PointSummary
from barnabas.backup.restoring import reading, services
from barnabas.backup.restoring.plan import Existing, Plan, Target, TopicPlan, Wanted, chosen_names, link_name, make_plan
from barnabas.backup.restoring.schemas import Comparison, registry_of
from barnabas.backup.restoring.users import plan_users, saved_users
from barnabas.backup.store import Store
from barnabas.client.admin import BROKER, Admin, NewTopic, TopicDescription
from barnabas.client.admin.concurrency import batches
from barnabas.client.errors import BrokerError
from barnabas.client.metadata import NO_LEADER
from barnabas.client.offsets import required_offsets
from barnabas.client.service_topics import is_service_topic
from barnabas.metadata.topic_configs import BrokerConfigs, validate_topic_configs
from barnabas.operations import backup_status
from barnabas.operations.backup_status import LINK_PREFIX, Origin
from barnabas.operations.errors import InvalidInput, OperationError
from barnabas.operations.mirror.status import LinkStatus, list_links
from barnabas.operations.tier.access import bucket_failures, for_all
from barnabas.operations.wording import listed
from barnabas.protocol.acls import Acl, AclOperation, AclResource
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.server.audit.log import TOPIC as AUDIT_TOPIC
from barnabas.server.mirror_selection import SCHEMAS_TOPIC
from barnabas.server.settings.remote_storage import URL
from barnabas.service.access.brokers import granted_to
from barnabas.service.access.permissions import Permission
from barnabas.service.topic_log import Cursor

_FIRST_START_OFFSETS: Final = 100
"""A service's topic with more offsets than this is in use."""
_VALIDATED_AT_ONCE: Final = 20
_SEARCHED_AT_ONCE: Final = 4


async def plan_restore(admin: Admin, store: Store, wanted: Wanted) -> Plan:
    """Raises OperationError and ClientError. A topic that cannot be restored is among the plan's `refusals`."""
    if not await granted_to(admin.cluster, [Permission(AclOperation.ALTER, AclResource.CLUSTER, "kafka-cluster")]):
        raise OperationError("only an administrator may restore: your user needs ALTER on the cluster")
    links, points = await list_links(admin.cluster), await store.points()
    manifests = reading.Manifests(store, points)
    filling = await manifests.chosen(wanted, [link.name for link in links if link.topics])
    target = await _target(admin, filling.point, wanted, links)
    try:
        validate_topic_configs(wanted.settings, target.defaults)
    except WireError as error:
        raise InvalidInput(str(error.message)) from None
    plan = await _with_schemas(admin, store, make_plan(filling.point, wanted, target, filling.borrowed))
    if not wanted.topics:
        plan = await _with_users(admin, store, plan, points)
        if wanted.with_acls or not target.is_in_use:
            plan = replace(plan, origin=Origin(points[-1].cluster_id, points[-1].number))
    with bucket_failures():
        topics = await for_all(plan.topics, lambda topic: reading.with_its_records(store, topic))
    earlier = {link_name(each, wanted) for each in points} - {plan.link}
    abandoned = [link.name for link in links if link.name in earlier and not link.topics]
    remarks = [*plan.remarks, *manifests.remarks.values()]
    return replace(plan, topics=await _validated(admin, topics), abandoned_links=abandoned, remarks=remarks)


async def _with_users(admin: Admin, store: Store, plan: Plan, points: Sequence[PointSummary]) -> Plan:
    saved, corrupt = await saved_users(store, plan.point, points)
    may_add = plan.wanted.with_users or plan.is_first_into_new
    users = plan_users(plan.point, saved, await admin.describe_users(), may_add=may_add)
    remarks = [*plan.remarks, *corrupt, *users.remarks]
    return replace(plan, users=users, remarks=remarks, inexact=[*plan.inexact, *users.inexact])


async def _target(admin: Admin, point: Point, wanted: Wanted, links: Sequence[LinkStatus]) -> Target:
    cluster = await admin.describe_cluster()
    running = [str(each.node.id) for each in cluster.brokers if not each.fenced]
    values = (await admin.describe_configs(BROKER, running[:1]))[running[0]]
    if isinstance(values, BrokerError):
        raise values
    settings = {each.name: each.value for each in values if each.value is not None}
    owners = {
        topic.name: link.name
        for link in links
        for topic in link.topics
        if topic.is_read_only or link.name.startswith(LINK_PREFIX)
    }
    names, topics = set(chosen_names(point, wanted).values()), await admin.list_topics()
    filled = await with_records(admin, [each for each in topics if each.name in names and each.name not in owners])
    is_own = cluster.cluster_id == point.cluster_id
    is_in_use = is_own or bool(wanted.topics)
    if not is_in_use:
        own = {name for name, link in owners.items() if link == link_name(point, wanted)}
        is_in_use = await _has_had_clients(admin, topics, {*own, backup_status.TOPIC, settings.get(AUDIT_TOPIC, "")})
    acls, groups = await _acls(admin), await admin.list_groups()
    quotas = await admin.describe_quotas() if point.quotas and not wanted.topics else {}
    return Target(
        brokers=len(cluster.brokers),
        brokers_down=len(cluster.brokers) - len(running),
        defaults=BrokerConfigs({}, {}, settings),
        is_in_use=is_in_use,
        is_own=is_own,
        has_bucket=bool(settings.get(URL)),
        has_authorizer=acls is not None,
        topics={each.name: Existing(each.name in filled, owners.get(each.name, ""), each.topic_id) for each in topics},
        groups={each.group for each in groups},
        active_groups={each.group for each in groups if each.state not in ("Empty", "Dead")},
        acls=acls or (),
        quotas={(each.user, each.client_id, each.ip) for each in quotas},
    )


async def _has_had_clients(admin: Admin, topics: Sequence[TopicDescription], ignored: Collection[str]) -> bool:
    """Whether one has written to a topic. A topic that cannot be asked counts."""
    topics = [it for it in topics if not (it.internal or it.name in ignored or services.describes_its_cluster(it.name))]
    is_offline = any(each.leader == NO_LEADER for topic in topics for each in topic.partitions.values())
    return is_offline or bool(await with_records(admin, topics, ever=True))


async def with_records(admin: Admin, topics: Sequence[TopicDescription], *, ever: bool = False) -> set[str]:
    """The topics that have records, or `ever` had some. What a service writes at its first start does not count."""
    partitions = [(topic.name, number) for topic in topics for number in topic.partitions]
    starts = {} if ever else required_offsets(await admin.list_offsets(dict.fromkeys(partitions, "earliest")))
    ends = required_offsets(await admin.list_offsets(dict.fromkeys(partitions, "latest")))
    found: set[str] = set()
    for topic in topics:
        count = sum(ends[topic.name, number] - starts.get((topic.name, number), 0) for number in topic.partitions)
        if count and not (count < _FIRST_START_OFFSETS and await _is_unused(admin, topic.name)):
            found.add(topic.name)
    return found


async def _is_unused(admin: Admin, topic: str) -> bool:
    return is_service_topic(topic) and services.is_unused(await _records(admin, topic))


async def _records(admin: Admin, topic: str) -> list[tuple[bytes | None, bytes | None]]:
    records: list[tuple[bytes | None, bytes | None]] = []
    await Cursor(topic).read_to_end(admin.cluster, lambda key, value: records.append((key, value)), anew=True)
    return records


async def _acls(admin: Admin) -> list[Acl] | None:
    """None if the cluster has no authorizer."""
    try:
        return await admin.describe_acls()
    except BrokerError as error:
        if error.code != ErrorCode.SECURITY_DISABLED:
            raise
        return None


async def _with_schemas(admin: Admin, store: Store, plan: Plan) -> Plan:
    """Unless the records stay with their own registry, their ids are compared with those of the cluster's."""
    saved = next((topic for topic in plan.point.topics if topic.name == SCHEMAS_TOPIC), None)
    present = plan.target.topics.get(SCHEMAS_TOPIC)
    is_restored = any(it.is_restored and it.name == it.source.name == SCHEMAS_TOPIC for it in plan.topics)
    if saved is None or is_restored or (present is not None and present.id == saved.id):
        return plan
    here = registry_of(() if present is None else await _records(admin, SCHEMAS_TOPIC))
    comparison = Comparison(await reading.saved_registry(store, saved), here)
    if not here.schema_count:
        names = [it.name for it in plan.topics if it.is_restored and comparison.of_subjects(it.source.name)]
        remark = f"the cluster has no schemas, so nobody can read {listed(names)}. Add {SCHEMAS_TOPIC} to --topics"
        return replace(plan, remarks=[*plan.remarks, remark]) if names else plan
    if not comparison.conflicts:
        return plan
    topics = await for_all(
        plan.topics, lambda topic: reading.with_its_schemas(store, topic, comparison), at_once=_SEARCHED_AT_ONCE
    )
    return replace(plan, topics=topics)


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
