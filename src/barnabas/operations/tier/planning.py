"""Decides what a restore does with each topic, and what its user should know first. Nothing is changed."""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Final, Literal

from barnabas.client.admin import BROKER, TOPIC, Admin, NewTopic, TopicDescription
from barnabas.client.arguments.nouns import setting_text, texts
from barnabas.client.arguments.rules import instance_of, mapping, optional, text, whole
from barnabas.client.errors import BrokerError
from barnabas.metadata.restored_topics import (
    RESTORE_EPOCH_MARGIN,
    RESTORE_LEADER_EPOCH,
    RESTORE_SETTINGS,
    RESTORE_SOURCE,
)
from barnabas.metadata.topic_configs import BrokerConfigs, effective_value
from barnabas.operations.errors import InvalidInput
from barnabas.operations.snapshot import is_gone
from barnabas.operations.tier.access import bucket_failures, for_all, read_head
from barnabas.operations.tier.contents import StoredTopic, bucket_contents
from barnabas.operations.tier.edges import Edges, read_edges
from barnabas.operations.wording import counted, listed
from barnabas.protocol.errors import WireError
from barnabas.runtime.async_bucket import AsyncBucket
from barnabas.storage.remote.names import cluster_folder

_NOT_RESTORED: Final = frozenset(
    {*RESTORE_SETTINGS, "leader.replication.throttled.replicas", "follower.replication.throttled.replicas"}
)


@dataclass(frozen=True, slots=True)
class TopicRestore:
    """What happens to one topic of the bucket. `name` is its name in the cluster.

    `action` is `create`; `resume` after an interrupted run; `done` if it was restored; or `refuse`, with a `reason`.
    """

    source: StoredTopic
    name: str
    action: Literal["create", "resume", "done", "refuse"] = "create"
    replication_factor: int = -1
    settings: Mapping[str, str] = field(default_factory=dict)
    """The settings of a topic that is created."""
    notes: Sequence[str] = ()
    """How the restored topic differs from the original."""
    reason: str | None = None

    @property
    def new_topic(self) -> NewTopic:
        """The topic as it is created: held back until the restore is finished."""
        epoch = max(each.leader_epoch for each in self.source.partitions) + RESTORE_EPOCH_MARGIN
        held_back = {RESTORE_SOURCE: self.source.folder, RESTORE_LEADER_EPOCH: str(epoch)}
        return NewTopic(self.name, len(self.source.partitions), self.replication_factor, {**self.settings, **held_back})


async def plan_restore(
    admin: Admin,
    bucket: AsyncBucket,
    topics: Mapping[str, str] | Iterable[str] = (),
    *,
    cluster_id: str | None = None,
    target: AsyncBucket | None = None,
    replication_factor: int | None = None,
    settings: Mapping[str, str] | None = None,
    now_ms: int | None = None,
) -> list[TopicRestore]:
    """Plan to bring topics from `bucket` into the cluster of `admin`. `execute_restore` carries the plan out.

    Args:
        topics: names or topic ids, or a mapping from these to new names. By default, all topics of the old cluster.
        cluster_id: the old cluster, if the bucket holds several.
        target: the bucket of the new cluster, if it is another one.
        replication_factor: by default that of the original, or the number of brokers if that is lower.
        settings: they replace those of the originals.
        now_ms: the time by which retention is judged, if not the present.
    """
    given = topics if isinstance(topics, Mapping) else dict.fromkeys(texts(topics, "topics"), "")
    names: dict[str, str] = mapping(text, instance_of(str), '{"orders": "orders-copy"}')(given, "topics")
    settings = mapping(text, setting_text, '{"retention.ms": -1}')(settings or {}, "settings")
    replication_factor = optional(whole(1, (1 << 15) - 1))(replication_factor, "replication_factor")
    cluster = await admin.describe_cluster()
    brokers = [each.node.id for each in cluster.brokers if not each.fenced]
    existing = {each.name: each for each in await admin.list_topics()}
    stored = await bucket_contents(bucket, list(names), cluster_id=cluster_id)
    own_folder = cluster_folder(cluster.cluster_id)
    sources = _sources(stored, names, own_folder, {each.topic_id for each in existing.values()})
    planner = _Planner(
        admin,
        bucket,
        target or bucket,
        own_folder,
        await _defaults(admin, brokers[0]),
        len(brokers),
        replication_factor,
        settings or {},
        time.time_ns() // 1_000_000 if now_ms is None else now_ms,
    )
    plans = [
        TopicRestore(each, names.get(each.topic_id) or names.get(each.name or "") or each.name or "")
        for each in sources
    ]
    _check_distinct(plans)
    with bucket_failures():
        return [await planner.plan(each, existing.get(each.name)) for each in plans]


def _sources(
    stored: Sequence[StoredTopic], names: Mapping[str, str], own_cluster: str, own_topics: set[str]
) -> list[StoredTopic]:
    """The bucket may also hold the new cluster, with the copies that an earlier run has made."""
    kept = [each for each in stored if not each.is_deleted and (each.name or each.error or each.bytes)]
    foreign = {
        each.folder: each.name for each in kept if each.cluster_id != own_cluster or each.topic_id not in own_topics
    }
    only_here = set(names).difference(foreign.values())
    found = [
        each
        for each in stored
        if each.folder in foreign or each.topic_id in names or (each.name in only_here and not each.is_deleted)
    ]
    if gone := set(names) - {key for each in found for key in (each.name, each.topic_id)}:
        raise InvalidInput(f"topic {listed(sorted(gone))} was deleted, and its records with it")
    if len(clusters := sorted({each.cluster_id for each in found})) > 1:
        raise InvalidInput(f"the bucket holds several clusters, so give the id of one: {listed(clusters)}")
    if not found:
        raise InvalidInput("the bucket holds no topic that this cluster lacks")
    return found


def _check_distinct(plans: Sequence[TopicRestore]) -> None:
    for name, count in Counter(each.name for each in plans if each.name).items():
        if count > 1:
            ids = [each.source.topic_id for each in plans if each.name == name]
            raise InvalidInput(f"several topics would be called {name}, so choose by topic id: {listed(ids)}")


async def _defaults(admin: Admin, broker: int) -> BrokerConfigs:
    values = (await admin.describe_configs(BROKER, [str(broker)]))[str(broker)]
    if isinstance(values, BrokerError):
        raise values
    return BrokerConfigs({}, {}, {each.name: each.value for each in values if each.value is not None})


async def restore_source_of(admin: Admin, topic: str) -> str | None:
    """The folder from which this topic is being restored. None if it is in use, or does not exist."""
    values = (await admin.describe_configs(TOPIC, [topic]))[topic]
    if isinstance(values, BrokerError):
        if is_gone(values):
            return None
        raise values
    return next((each.value for each in values if each.name == RESTORE_SOURCE), None)


@dataclass(frozen=True, slots=True)
class _Planner:
    admin: Admin
    source: AsyncBucket
    target: AsyncBucket
    cluster_id: str
    defaults: BrokerConfigs
    brokers: int
    replication_factor: int | None
    settings: Mapping[str, str]
    now_ms: int

    async def plan(self, plan: TopicRestore, existing: TopicDescription | None) -> TopicRestore:
        if existing is not None:
            plan = await self._continued(plan, existing)
            if plan.action != "resume":
                return plan
        if (reason := _obstacle(plan.source)) is not None:
            return replace(plan, action="refuse", reason=reason)
        folders = [f"{plan.source.folder}/{each.partition}" for each in plan.source.partitions]
        edges = await for_all(folders, lambda folder: read_edges(self.source, folder))
        if cut := sum(each.cut_transactions for each in edges):
            note = (
                f"{counted(cut, 'committed transaction')} went on after the last uploaded record, and may be incomplete"
            )
            plan = replace(plan, notes=[note])
        return plan if existing is not None else await self._created(plan, edges)

    async def _continued(self, plan: TopicRestore, existing: TopicDescription) -> TopicRestore:
        plan = replace(plan, replication_factor=existing.replication_factor)
        if await restore_source_of(self.admin, plan.name) == plan.source.folder:
            return replace(plan, action="resume")
        head = await read_head(self.target, f"{self.cluster_id}/{existing.topic_id}/0")
        if head is not None and head.restored_from == plan.source.folder:
            return replace(plan, action="done")
        reason = f"the cluster has a topic {plan.name} already; restore under another name, or delete that topic"
        return replace(plan, action="refuse", reason=reason)

    async def _created(self, plan: TopicRestore, edges: Sequence[Edges]) -> TopicRestore:
        original, notes = plan.source.replication_factor, list(plan.notes)
        factor = self.replication_factor or min(original, self.brokers) or -1
        if self.replication_factor is None and 0 < factor < original:
            notes.append(f"its replication factor is {factor} instead of {original}, for lack of brokers")
        settings = {name: value for name, value in plan.source.settings.items() if name not in _NOT_RESTORED}
        settings |= {**self.settings, "remote.storage.enable": "true"}
        try:
            notes += self._suspend_retention(settings, plan.source, edges)
        except WireError as error:
            return replace(plan, action="refuse", reason=error.message)
        plan = replace(plan, replication_factor=factor, settings=settings, notes=notes)
        response = (await self.admin.create_topics([plan.new_topic], validate_only=True))[plan.name]
        return replace(plan, action="refuse", reason=str(response)) if isinstance(response, BrokerError) else plan

    def _suspend_retention(self, settings: dict[str, str], source: StoredTopic, edges: Sequence[Edges]) -> list[str]:
        """Lift the limits that would delete restored records at once, unless the caller has set them."""
        oldest = min((each.first_timestamp for each in edges if each.first_timestamp is not None), default=self.now_ms)
        most = max(each.bytes - edge.first_bytes for each, edge in zip(source.partitions, edges, strict=True))
        notes = []
        for unit, reached in (("ms", self.now_ms - oldest), ("bytes", most)):
            total, local = f"retention.{unit}", f"local.retention.{unit}"
            limit = effective_value(total, settings, self.defaults)
            if not isinstance(limit, int) or not 0 <= limit <= reached or not reached:
                continue
            if total in self.settings:
                notes.append(f"{total}={limit} deletes some of its records at once")
                continue
            if effective_value("remote.log.copy.disable", settings, self.defaults):
                settings[local] = "-2"
            elif effective_value(local, settings, self.defaults) == -2:
                settings[local] = str(limit)
            settings[total] = "-1"
            notes.append(f"it gets {total}=-1, because {limit} would delete restored records at once")
        return notes


def _obstacle(source: StoredTopic) -> str | None:
    if source.is_deleted:
        return "it was deleted, and its records with it"
    if source.name is None:
        return source.error or "it has no description in the bucket"
    if [each.partition for each in source.partitions] != list(range(max(len(source.partitions), 1))):
        return "the bucket does not describe all of its partitions"
    return next((each.error for each in source.partitions if each.error), None)
