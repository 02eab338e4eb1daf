"""Plans and changes many topics with few requests. One topic's failure does not affect the others."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from typing import Final

from barnabas.client.admin import Admin, NewTopic
from barnabas.client.admin.concurrency import batches
from barnabas.client.admin_types import ConfigValue
from barnabas.client.config_kinds import TOPIC
from barnabas.client.errors import BrokerError
from barnabas.operations.cordon import is_cordoned
from barnabas.operations.declared.results import Result
from barnabas.operations.declared.topic_plans import RealTopic, TopicPlan, WantedTopic, plan_found, reason_undeclarable
from barnabas.operations.mirror.status import NoMirrorLinks, list_links
from barnabas.operations.reassignment.placement import proposed
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.types import TopicPartition

_BATCH: Final = 100
MOVING: Final = "the topic's replicas are moving"


async def plan_topics(admin: Admin, wanted: Sequence[WantedTopic]) -> dict[str, TopicPlan]:
    """The plan for each topic, by name. Changes nothing. Raises ClientError."""
    real = await observe_topics(admin, [each.name for each in wanted if reason_undeclarable(each) is None])
    return {each.name: plan_found(each, real.get(each.name)) for each in wanted}


async def observe_topics(admin: Admin, names: Sequence[str]) -> dict[str, RealTopic | BrokerError]:
    real: dict[str, RealTopic | BrokerError] = {}
    for batch in batches(names, _BATCH):
        real |= await _observe(admin, batch)
    return real


async def check_topics(admin: Admin, plans: Sequence[TopicPlan]) -> dict[str, Result]:
    """What the cluster would say to the new topics, settings, partitions and replicas. Changes nothing."""
    results = {plan.wanted.name: Result() for plan in plans}
    for new in batches([plan.wanted for plan in plans if plan.creates], _BATCH):
        await _create(admin, new, results, validate_only=True)
    for configs in batches([(plan.wanted.name, plan.config) for plan in plans if plan.config], _BATCH):
        for name, error in (await admin.alter_configs(TOPIC, dict(configs), validate_only=True)).items():
            results[name].note(error)
    for totals in batches(
        [(plan.wanted.name, plan.partitions) for plan in plans if plan.real and plan.partitions], _BATCH
    ):
        for name, error in (await admin.create_partitions(dict(totals), validate_only=True)).items():
            results[name].note(error if _is_by_policy(error) else None)
    if resized := [plan for plan in plans if plan.replicas]:
        await _change_replicas(admin, resized, results, validate_only=True)
    return results


async def apply_topics(admin: Admin, plans: Sequence[TopicPlan]) -> dict[str, Result]:
    """Carry out fresh plans. A change of replicas only begins. Raises ClientError."""
    results = {plan.wanted.name: Result(list(plan.refusals)) for plan in plans}
    for new in batches([plan.wanted for plan in plans if plan.creates], _BATCH):
        await _create(admin, new, results)
    changed = {plan.wanted.name: plan for plan in plans if plan.real and any(plan.changes())}
    for name, link in (await mirror_copies(admin) if changed else {}).items():
        if changed.pop(name, None):
            results[name].refusals.append(f"the topic follows its source as long as the mirror link {link} copies it")
    for configs in batches([(name, plan.config) for name, plan in changed.items() if plan.config], _BATCH):
        for name, error in (await admin.alter_configs(TOPIC, dict(configs))).items():
            results[name].note(error)
    for totals in batches([(name, plan.partitions) for name, plan in changed.items() if plan.partitions], _BATCH):
        for name, error in (await admin.create_partitions(dict(totals))).items():
            results[name].note(error)
            if error is not None:
                changed[name] = replace(changed[name], partitions=None)
    if resized := [plan for plan in changed.values() if plan.replicas]:
        await _change_replicas(admin, resized, results)
    return results


def _set_minimum(values: Iterable[ConfigValue]) -> int:
    """A minimum that nobody has set follows the replicas, so it forbids no number of them."""
    given = (each for each in values if each.name == "min.insync.replicas" and each.source != "default")
    return next((int(each.value or 1) for each in given), 1)


async def _observe(admin: Admin, names: Sequence[str]) -> dict[str, RealTopic | BrokerError]:
    topics, configs = await admin.describe_topics(names), await admin.describe_configs(TOPIC, names)
    found: dict[str, RealTopic | BrokerError] = {}
    for name, topic in topics.items():
        if isinstance(topic, BrokerError):
            found[name] = topic
        elif isinstance(values := configs[name], BrokerError):
            found[name] = values
        else:
            found[name] = RealTopic(
                topic.topic_id,
                [topic.partitions[index].replicas for index in sorted(topic.partitions)],
                {each.name: each.value or "" for each in values if each.source == "topic"},
                _set_minimum(values),
            )
    return found


async def _create(
    admin: Admin, wanted: Sequence[WantedTopic], results: Mapping[str, Result], *, validate_only: bool = False
) -> None:
    new = [NewTopic(each.name, each.partitions or -1, each.replicas or -1, each.config) for each in wanted]
    responses = await admin.create_topics(new, validate_only=validate_only)
    for topic in wanted:
        if not isinstance(response := responses[topic.name], BrokerError):
            results[topic.name].topic_id = response.topic_id
        elif response.code == ErrorCode.POLICY_VIOLATION and len(wanted) > 1:
            # too many partitions in one request fail all of its topics
            await _create(admin, [topic], results, validate_only=validate_only)
        else:
            results[topic.name].note(response)


async def mirror_copies(admin: Admin) -> dict[str, str]:
    try:
        return {topic.name: link.name for link in await list_links(admin.cluster) for topic in link.copies}
    except NoMirrorLinks:
        return {}
    except BrokerError as error:
        if error.code != ErrorCode.CLUSTER_AUTHORIZATION_FAILED:
            raise
        return {}  # a team needs no rights on the cluster for its own topics


async def _change_replicas(
    admin: Admin, plans: Sequence[TopicPlan], results: Mapping[str, Result], *, validate_only: bool = False
) -> None:
    moves = await admin.list_partition_reassignments()
    live = {each.node.id: each for each in (await admin.describe_cluster()).brokers if not each.fenced}
    racks = {broker: each.node.rack for broker, each in live.items() if not await is_cordoned(admin, broker)}
    hosts = {broker: each.host_id for broker, each in live.items()}
    for plan in plans:
        result, current, factor = results[plan.wanted.name], _placed(plan), plan.replicas or 0
        if targets := {tp: moves[tp].target for tp in current if tp in moves}:
            is_under_way = set(map(len, (current | targets).values())) == {factor}
            result.waits.append(MOVING if is_under_way else "the replicas can change when their present move has ended")
        elif down := {broker for replicas in current.values() for broker in replicas} - live.keys():
            result.waits.append(f"the replicas change when broker {min(down)} is back")
        elif factor > len(racks):
            result.refusals.append(f"{factor} replicas need as many brokers, and the cluster can use {len(racks)}")
        elif not validate_only:
            errors = await admin.alter_partition_reassignments(proposed(current, racks, factor, hosts))
            result.note(next(filter(None, errors.values()), None))
            result.waits.append(MOVING)
        elif plan.real is not None and (await admin.describe_quorum()).policy is not None:
            result.note(await _policy_on_replicas(admin, plan, list(racks)[:factor]))


async def _policy_on_replicas(admin: Admin, plan: TopicPlan, brokers: Sequence[int]) -> BrokerError | None:
    """A reassignment has no `validate_only`. This one always fails, but the controller asks its policy first."""
    old = plan.real.replicas if plan.real else ()
    targets = {(plan.wanted.name, index): brokers for index, each in enumerate(old) if len(each) != len(brokers)}
    try:
        errors = await admin.alter_partition_reassignments(targets, allow_replication_factor_change=False)
    except BrokerError as error:
        if error.code != ErrorCode.CLUSTER_AUTHORIZATION_FAILED:
            raise
        return None  # a user who only plans needs no permission to move replicas
    return next(filter(_is_by_policy, errors.values()), None)


def _is_by_policy(error: BrokerError | None) -> bool:
    return error is not None and error.code == ErrorCode.POLICY_VIOLATION


def _placed(plan: TopicPlan) -> dict[TopicPartition, Sequence[int]]:
    """The partitions that the plan adds are empty, so it does not matter where they begin."""
    old = plan.real.replicas if plan.real else ()
    new = [()] * ((plan.partitions or len(old)) - len(old))
    return {(plan.wanted.name, index): replicas for index, replicas in enumerate([*old, *new])}
