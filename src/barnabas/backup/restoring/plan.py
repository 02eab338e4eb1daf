"""Decides which point a restore takes, and what it does with each topic and group. Pure."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from shlex import quote
from typing import Literal

import xxhash
from msgspec import structs

from barnabas.backup.format import Group, Missing, Point, PointSummary, Quota, Topic
from barnabas.backup.restoring.borrowing import OF_GROUPS, RIGHTS, Borrowed, utc_text
from barnabas.backup.restoring.services import Pair, describes_its_cluster, is_sql_command_topic
from barnabas.backup.restoring.settings import longer_retention, restored_settings
from barnabas.backup.restoring.users import UsersPlan
from barnabas.client.service_topics import WAITING_PREFIX, is_service_topic
from barnabas.metadata.topic_configs import KAFKA_DEFAULTS, BrokerConfigs
from barnabas.operations.backup_status import LINK_PREFIX, Origin
from barnabas.operations.errors import InvalidInput
from barnabas.operations.wording import counted, listed
from barnabas.protocol.acls import Acl
from barnabas.server.mirror_selection import is_of_forwarders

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
    with_acls: bool = False
    with_users: bool = False


@dataclass(frozen=True, slots=True)
class Existing:
    """A topic of the cluster. `link` names the mirror link that it belongs to, if any."""

    has_records: bool
    link: str = ""
    id: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class Target:
    """The cluster, as far as a plan depends on it. `brokers` also counts those that are down.

    `is_own`: the point is of this cluster. `is_in_use`: that, or clients have written to a topic that is not of this
    restore.
    """

    brokers: int
    defaults: BrokerConfigs
    brokers_down: int = 0
    is_in_use: bool = False
    is_own: bool = False
    has_bucket: bool = False
    has_authorizer: bool = True
    topics: Mapping[str, Existing] = field(default_factory=dict)
    groups: Collection[str] = ()
    active_groups: Collection[str] = ()
    acls: Collection[Acl] = ()
    quotas: Collection[tuple[str | None, str | None, str | None]] = ()
    """The user, client id and address of each."""


@dataclass(frozen=True, slots=True, kw_only=True)
class TopicPlan:
    """`name` is the topic's name in the cluster. `replace` first deletes a topic that has no records.
    `refuse` stops the whole restore, and `fail` means that only this topic's chunks cannot be read.

    `amendments` are records that follow the saved ones. `remarks` say how the topic differs from the original.
    """

    source: Topic
    point: int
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
    `inexact` says why the result will not be one moment. `lost` are the topics that existed, and that no point has.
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
    inexact: Sequence[str] = ()
    lost: Sequence[Missing] = ()
    users: UsersPlan = field(default_factory=UsersPlan)
    origin: Origin | None = None
    """With this, the cluster takes the place of the backup's, and its timer continues the backup."""

    @property
    def is_first_into_new(self) -> bool:
        """Nothing tells a missing ACL or user from a removed one. They come before the first topic, so only once."""
        has_begun = any(each.link == self.link for each in self.target.topics.values())
        return _is_all_into_new(self.wanted, self.target) and not has_begun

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
        oldest = utc_text(points[0].finished_ms)
        points = [each for each in points if each.finished_ms // 1000 <= wanted.at_ms // 1000]
        if not points:
            raise InvalidInput(f"the backup has no point before that time; its oldest is of {oldest}")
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
    if _is_all_into_new(wanted, target):
        return [each for each in groups if each.offsets or each.configs]
    return [structs.replace(it, configs={}) if it.name in target.groups else it for it in groups if it.offsets]


def _is_all_into_new(wanted: Wanted, target: Target) -> bool:
    return not wanted.topics and not target.is_in_use


def make_plan(point: Point, wanted: Wanted, target: Target, borrowed: Sequence[Borrowed] = ()) -> Plan:
    """All but what only the records tell. `borrowed` says what `point` has from earlier points."""
    names, link = chosen_names(point, wanted), link_name(point, wanted)
    numbers = {each.gap.name: each.number for each in borrowed if each.gap.kind == "topic"}
    topics = [
        _topic(each, numbers.get(each.name, point.number), names[each.name], link, wanted, target)
        for each in point.topics
        if each.name in names
    ]
    restored = {topic.name for topic in topics if topic.is_restored}
    topics = [_with_its_target(topic, restored, target) for topic in topics]
    groups = _groups(point, wanted, target, topics)
    remarks = [
        f"group {each.name} has members, so it is not moved. To move it, stop them before the restore"
        for each in groups
        if each.offsets and each.name in target.active_groups
    ]
    plan = Plan(point=point, link=link, wanted=wanted, target=target, topics=topics, groups=groups, remarks=remarks)
    return _with_its_gaps(_with_rights(plan), borrowed)


def _takes_rights(plan: Plan) -> bool:
    return plan.wanted.with_acls or plan.is_first_into_new


def _with_rights(plan: Plan) -> Plan:
    point, target, remarks = plan.point, plan.target, list(plan.remarks)
    if plan.wanted.topics:
        return plan
    acls = point.acls if target.has_authorizer else ()
    if point.acls and not acls:
        remarks.append("the ACLs are left out, because the cluster has no authorizer. Every client may do everything")
    if _takes_rights(plan):
        return replace(plan, acls=acls, quotas=point.quotas, remarks=remarks)
    lacking = len(set(acls).difference(target.acls))
    quotas = sum((each.user, each.client_id, each.ip) not in target.quotas for each in point.quotas)
    if lacking or quotas:
        remarks.append(
            f"{counted(lacking, 'ACL')} and {counted(quotas, 'quota')} of the backup are left out, because this "
            "cluster is in use, and somebody may have removed them. --with-acls adds them"
        )
    return replace(plan, remarks=remarks)


def _with_its_gaps(plan: Plan, borrowed: Sequence[Borrowed]) -> Plan:
    """A gap makes the restore inexact only if it concerns what is restored."""
    point, is_all = plan.point, not plan.wanted.topics
    restored = {topic.source.name for topic in plan.topics if topic.is_restored}
    needed = {WAITING_PREFIX + name for name in restored}

    def matters(gap: Missing) -> bool:
        if gap.kind == "topic":
            return gap.name in restored
        if gap.kind == "group":
            return any(each.name == gap.name for each in plan.groups)
        return _takes_rights(plan) if gap.name in RIGHTS else gap.name in OF_GROUPS and bool(restored)

    lost = [
        each
        for each in point.missing
        if each.kind == "topic" and each.name not in plan.target.topics and not describes_its_cluster(each.name)
        if is_all or each.name in needed
    ]
    lacking = [it for it in point.missing if it in lost or matters(it) or (it.kind == "group" and is_all and restored)]
    inexact = [point.inexact] if point.inexact and restored else []
    inexact += [str(each) for each in borrowed if matters(each.gap)]
    inexact += [f"the backup lacks {each}" for each in lacking]
    inexact += _rewound_groups(plan)
    others = [it for it in point.missing if it not in lacking and it.kind != "topic" and (is_all or it.kind == "group")]
    remarks = [*plan.remarks, *(f"the backup lacks {each}" for each in others)]
    return replace(plan, inexact=inexact, lost=lost, remarks=remarks)


def _rewound_groups(plan: Plan) -> Iterator[str]:
    """A group that has run on after the point goes back, while its results stay. Its later offsets were deleted."""
    topics = {it.name: it.source.partitions for it in plan.topics if it.is_restored and it.name == it.source.name}
    for group in plan.groups if plan.target.is_own else ():
        if group.type == "share" or group.name in plan.target.active_groups:
            continue
        behind = Counter[str]()
        for each in (it for it in group.offsets if it.topic in topics):
            behind[each.topic] += topics[each.topic][each.partition].end - each.offset
        for topic, count in sorted((+behind).items()):
            yield (
                f"group {group.name} may have processed up to {counted(count, 'record')} of {topic} after the point, "
                "and would do so again. If it had caught up, skip them before you start it: `barnabas group "
                f"reset-offsets {quote(group.name)} --topic {topic} --to-latest --execute`"
            )


def _topic(source: Topic, point: int, name: str, link: str, wanted: Wanted, target: Target) -> TopicPlan:
    replicas = wanted.replication_factor or max(min(source.replication_factor, target.brokers), 1)
    settings, remarks = restored_settings(
        source, replicas, target.defaults, wanted.settings, has_bucket=target.has_bucket
    )
    if wanted.replication_factor is None and replicas < source.replication_factor:
        remarks.insert(
            0, f"the replication factor is {replicas} instead of {source.replication_factor}, for lack of brokers"
        )
    action, reason = _action(name, target.topics.get(name), link)
    if action == "replace":
        action, reason = _for_an_empty_topic(source, name, wanted, target)
    if action == "refuse" and wanted.skip_existing:
        action, reason = "skip", "the cluster has it"
    plan = TopicPlan(source=source, point=point, name=name, action=action, replication_factor=replicas, reason=reason)
    return replace(plan, settings=settings, remarks=remarks) if plan.is_restored else plan


def _action(name: str, existing: Existing | None, link: str) -> tuple[Action, str]:
    if existing is None:
        return "create", ""
    if existing.link == link:
        return "resume", ""
    if existing.link.startswith(LINK_PREFIX):
        number = existing.link.removeprefix(LINK_PREFIX).partition("-")[0]
        return "refuse", (
            f"another restore has not finished it. Run that command again with --point {number}, or give it up with "
            f"`barnabas topic delete {name}` and `barnabas mirror delete {existing.link}`"
        )
    if existing.link:
        return "refuse", f"it is a copy of mirror link {existing.link}"
    if existing.has_records:
        return "refuse", "the cluster has this topic, with records. Restore it under another name, or delete it first"
    return "replace", ""


def _for_an_empty_topic(source: Topic, name: str, wanted: Wanted, target: Target) -> tuple[Action, str]:
    """In a cluster that is in use, somebody may have emptied it or chosen its settings."""
    is_first_start = is_service_topic(name) and target.topics[name].id != source.id
    is_kept = target.is_in_use and not (wanted.topics or is_first_start or name.startswith(WAITING_PREFIX))
    if (is_kept or wanted.skip_existing) and not any(each.end for each in source.partitions):
        return "skip", "it is empty here and in the backup"
    if is_kept:
        return "refuse", "the cluster is in use, and has this topic without records. Delete it, or name it in --topics"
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
        structs.replace(each, topic=renamed[each.topic])
        for each in group.offsets
        if each.topic in renamed and each.offset >= 0
    )
    return Group(name=group.name, type=group.type, offsets=offsets, configs=group.configs)
