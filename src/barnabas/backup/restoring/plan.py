"""Decides which point a restore takes, and what it does with each topic and group. Pure."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from typing import Final, Literal

import xxhash

from barnabas.backup.format import Group, Offset, Point, PointSummary, Quota, Topic
from barnabas.backup.restoring.services import Pair, describes_its_cluster, is_sql_command_topic
from barnabas.backup.restoring.settings import longer_retention, restored_settings
from barnabas.client.service_topics import WAITING_PREFIX
from barnabas.metadata.topic_configs import KAFKA_DEFAULTS, BrokerConfigs
from barnabas.operations.backup_status import LINK_PREFIX
from barnabas.operations.errors import InvalidInput
from barnabas.operations.wording import listed
from barnabas.protocol.acls import Acl
from barnabas.server.mirror_selection import is_of_forwarders

_SCHEMAS: Final = "_schemas"

Action = Literal["create", "replace", "resume", "skip", "refuse", "fail"]


@dataclass(frozen=True, slots=True, kw_only=True)
class Wanted:
    """What the user asks for. `topics` maps names in the backup to names in the cluster. Empty means everything."""

    topics: Mapping[str, str] = field(default_factory=dict)
    at_ms: int | None = None
    point: int | None = None
    replication_factor: int | None = None
    settings: Mapping[str, str] = field(default_factory=dict)
    skip_existing: bool = False


@dataclass(frozen=True, slots=True)
class Existing:
    """A topic of the cluster. `link` names the mirror link that it belongs to, if any."""

    has_records: bool
    link: str = ""
    id: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class Target:
    """The cluster, as far as a plan depends on it."""

    brokers: int
    defaults: BrokerConfigs
    has_bucket: bool = False
    has_authorizer: bool = True
    topics: Mapping[str, Existing] = field(default_factory=dict)
    active_groups: Collection[str] = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class TopicPlan:
    """`name` is the topic's name in the cluster. `replace` first deletes a topic that has no records.
    `refuse` stops the whole restore, and `fail` means that only this topic's chunks cannot be read.

    `amendments` are records that follow the saved ones. `remarks` say how the topic differs from the original.
    """

    source: Topic
    name: str
    action: Action
    replication_factor: int
    settings: Mapping[str, str] = field(default_factory=dict)
    remarks: Sequence[str] = ()
    reason: str = ""
    oldest_ms: int | None = None
    amendments: Sequence[Pair] = field(default=(), repr=False)
    paused_connectors: Sequence[str] = ()

    @property
    def is_restored(self) -> bool:
        return self.action in ("create", "replace", "resume")

    @property
    def starts_work(self) -> bool:
        """Whether a service that reads it starts connectors or queries, which need all other topics and the groups."""
        return bool(self.paused_connectors) or is_sql_command_topic(self.source.name)

    @property
    def size(self) -> int:
        return sum(partition.size for partition in self.source.partitions)

    def end(self, partition: int) -> int:
        """The offset at which the brokers' copy is complete."""
        return self.source.partitions[partition].end + len(self.amendments)


@dataclass(frozen=True, slots=True, kw_only=True)
class Plan:
    """`groups` have their offsets under the topics' new names. `link` is the temporary mirror link.

    `abandoned_links` have no topic. The same command has left them, when another point was the newest.
    """

    point: Point
    link: str
    wanted: Wanted
    target: Target
    topics: Sequence[TopicPlan]
    groups: Sequence[Group] = ()
    acls: Sequence[Acl] = ()
    quotas: Sequence[Quota] = ()
    remarks: Sequence[str] = ()
    abandoned_links: Sequence[str] = ()

    @property
    def refusals(self) -> list[str]:
        """Each reason, with the topics that have it."""
        refused = [topic for topic in self.topics if topic.action == "refuse"]
        reasons = dict.fromkeys(topic.reason for topic in refused)
        return [f"{listed(it.name for it in refused if it.reason == reason)}: {reason}" for reason in reasons]

    def retention(self, topic: TopicPlan, now_ms: int) -> dict[str, tuple[int, int]]:
        """See `longer_retention`. A limit that the user has given stands."""
        # A broker of 0.6 names no such setting, and counts by the timestamps too.
        counts_from_append = self.target.defaults.static.get(KAFKA_DEFAULTS) == "false"
        age = 0 if topic.oldest_ms is None or counts_from_append else max(now_ms - topic.oldest_ms, 0)
        size = max((each.size for each in topic.source.partitions if each.start < each.end), default=0)
        raised = longer_retention(topic.settings, self.target.defaults, age_ms=age, size=size)
        return {name: limits for name, limits in raised.items() if name not in self.wanted.settings}


def link_name(point: PointSummary | Point, wanted: Wanted) -> str:
    """The same command finds its link again, and restores of other topics do not disturb it."""
    key = repr((point.cluster_id, point.started_ms, sorted(wanted.topics.items())))
    return f"{LINK_PREFIX}{point.number}-{xxhash.xxh32_hexdigest(key.encode())}"


def choose_point(points: Sequence[PointSummary], wanted: Wanted, unfinished_links: Collection[str]) -> PointSummary:
    """`points` are oldest first. An interrupted restore keeps its point, even if the backup has a newer one now."""
    if not points:
        raise InvalidInput("the backup has no point yet: its first run has not finished")
    if wanted.point is not None:
        points = [each for each in points if each.number == wanted.point]
        if not points:
            raise InvalidInput(f"the backup has no point {wanted.point}; `barnabas backup list` shows its points")
    if wanted.at_ms is not None:
        oldest = datetime.fromtimestamp(points[0].finished_ms // 1000, UTC)
        points = [each for each in points if each.finished_ms // 1000 <= wanted.at_ms // 1000]
        if not points:
            raise InvalidInput(f"the backup has no point before that time; its oldest is of {oldest:%F %T} UTC")
        return points[-1]
    return next((each for each in points if link_name(each, wanted) in unfinished_links), points[-1])


def chosen_names(point: Point, wanted: Wanted) -> dict[str, str]:
    """The name in the cluster of each chosen topic. A waiting topic of delayed records follows its target."""
    saved = {topic.name for topic in point.topics}
    if absent := sorted(wanted.topics.keys() - saved):
        reasons = [str(each) for each in point.missing if each.kind == "topic" and each.name in absent]
        advice = listed(reasons) or "no point has it"
        raise InvalidInput(f"point {point.number} has no topic {listed(absent)}: {advice}")
    names = dict(wanted.topics) or {name: name for name in sorted(saved) if not describes_its_cluster(name)}
    names |= {WAITING_PREFIX + old: WAITING_PREFIX + new for old, new in names.items() if WAITING_PREFIX + old in saved}
    if twice := sorted(name for name, count in Counter(names.values()).items() if count > 1):
        raise InvalidInput(f"several topics would be called {listed(twice)}")
    return names


def _groups(point: Point, wanted: Wanted, target: Target, topics: list[TopicPlan]) -> list[Group]:
    renamed = {topic.source.name: topic.name for topic in topics if topic.is_restored}
    same = {old: new for old, new in renamed.items() if old == new}  # a running group does not read a renamed copy
    groups = [_group(each, same if each.name in target.active_groups else renamed) for each in point.groups]
    groups = [each for each in groups if not is_of_forwarders(each.name)]
    return [each for each in groups if each.offsets or (each.configs and not wanted.topics)]


def make_plan(point: Point, wanted: Wanted, target: Target) -> Plan:
    """All but what only the records tell: the topics' `oldest_ms` and their amendments."""
    names, link = chosen_names(point, wanted), link_name(point, wanted)
    topics = [_topic(each, names[each.name], link, wanted, target) for each in point.topics if each.name in names]
    restored = {topic.name for topic in topics if topic.is_restored}
    topics = [_with_its_target(topic, restored, target) for topic in topics]
    groups = _groups(point, wanted, target, topics)
    remarks = [
        f"group {each.name} has members, so it is not moved. To move it, stop them before the restore"
        for each in groups
        if each.offsets and each.name in target.active_groups
    ]
    plan = Plan(point=point, link=link, wanted=wanted, target=target, topics=topics, groups=groups)
    if wanted.topics:  # a running cluster has its own, and may have revoked those of the backup
        return replace(plan, remarks=remarks)
    remarks += (f"the backup lacks {each}" for each in point.missing)
    if any(name.endswith("-changelog") for name in restored):
        remarks.append(
            "streams applications and SQL queries that ran during the backup may process the records of those moments "
            "twice, so their counts and sums may be too high. `barnabas streams reset` computes them again"
        )
    if point.acls and not target.has_authorizer:
        remarks.append("the ACLs are left out, because the cluster has no authorizer. Every client may do everything")
    return replace(plan, acls=point.acls if target.has_authorizer else (), quotas=point.quotas, remarks=remarks)


def _topic(source: Topic, name: str, link: str, wanted: Wanted, target: Target) -> TopicPlan:
    replicas = wanted.replication_factor or max(min(source.replication_factor, target.brokers), 1)
    settings, remarks = restored_settings(
        source, replicas, target.defaults, wanted.settings, has_bucket=target.has_bucket
    )
    if wanted.replication_factor is None and replicas < source.replication_factor:
        remarks.insert(
            0, f"the replication factor is {replicas} instead of {source.replication_factor}, for lack of brokers"
        )
    action, reason = _action(name, target.topics.get(name), link)
    if action == "refuse" and name == _SCHEMAS and not (here := target.topics[name]).link and here.id != source.id:
        reason = (
            "this cluster's registry has given out its own schema ids, so restored records would be read with wrong "
            f"schemas. Stop the registry, and run `barnabas topic delete {_SCHEMAS}`. If it has the backup's schemas "
            "already, choose the other topics with --topics"
        )
    elif action == "refuse" and wanted.skip_existing:
        action = "skip"
    elif action == "replace" and wanted.skip_existing and not any(each.end for each in source.partitions):
        action, reason = "skip", "it is empty here and in the backup"
    plan = TopicPlan(source=source, name=name, action=action, replication_factor=replicas, reason=reason)
    return replace(plan, settings=settings, remarks=remarks) if plan.is_restored else plan


def _action(name: str, existing: Existing | None, link: str) -> tuple[Action, str]:
    if existing is None:
        return "create", ""
    if existing.link == link:
        return "resume", ""
    if existing.link.startswith(LINK_PREFIX):
        return "refuse", (
            f"another restore has not finished it. Run that command again, or give it up with `barnabas topic delete "
            f"{name}` and `barnabas mirror delete {existing.link}`"
        )
    if existing.link:
        return "refuse", f"it is a copy of mirror link {existing.link}"
    if existing.has_records:
        return "refuse", "the cluster has this topic, with records. Restore it under another name, or delete it first"
    return "replace", ""


def _with_its_target(topic: TopicPlan, restored: Collection[str], target: Target) -> TopicPlan:
    """Waiting records would be delivered to a topic that has received them already. And those of a target that was
    deleted may still wait in the cluster.
    """
    if not topic.name.startswith(WAITING_PREFIX) or topic.action == "resume":
        return topic
    served = topic.name.removeprefix(WAITING_PREFIX)
    if served in target.topics and served not in restored:
        return replace(topic, action="skip", reason=f"it follows {served}, which is not restored")
    if topic.action == "refuse" and not target.topics[topic.name].link:
        return replace(topic, action="skip", reason="the cluster still has this waiting topic, with records")
    return topic


def _group(group: Group, renamed: Mapping[str, str]) -> Group:
    offsets = tuple(
        Offset(renamed[each.topic], each.partition, each.offset, each.metadata)
        for each in group.offsets
        if each.topic in renamed and each.offset >= 0
    )
    return Group(name=group.name, type=group.type, offsets=offsets, configs=group.configs)
