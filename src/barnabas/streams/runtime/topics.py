"""Checks at the start that an application fits its topics and its earlier state, and creates its internal topics."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Collection, Iterable, Mapping
from typing import Final

import msgspec
import trio

from barnabas.client.admin import Admin
from barnabas.client.admin_types import NewTopic
from barnabas.client.cluster import Cluster
from barnabas.client.config_kinds import TOPIC
from barnabas.client.errors import BrokerError, ClientError
from barnabas.client.metadata import TopicView
from barnabas.client.producer.producer import Producer
from barnabas.client.retries import next_round
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.types import TopicPartition
from barnabas.streams.assignment.protocol import Layout, Part
from barnabas.streams.errors import MisplacedKeys, RecordError, TopologyError
from barnabas.streams.policies import Policies, dead_letter_topic, topics_of
from barnabas.streams.runtime.checks.continuity import identify, is_replaced, losses, lost_repartition
from barnabas.streams.runtime.checks.edits import Shapes, holders_of
from barnabas.streams.runtime.logs import log_spans
from barnabas.streams.runtime.old_results import inherit_retention
from barnabas.streams.runtime.settings import Settings
from barnabas.streams.runtime.waiting import StartOver, is_passing, log
from barnabas.streams.runtime.watermarks import FindWriters
from barnabas.streams.state import changelog_settings
from barnabas.streams.status import TOPOLOGY_KEY, Deployment, Status, read_status, status_topic
from barnabas.streams.task.copartition_check import CopartitionCheck
from barnabas.streams.topology.description import describe, objections
from barnabas.streams.topology.filters import filters_by_result, keys_by_store, steps_before
from barnabas.streams.topology.timing import Timing
from barnabas.streams.topology.topology import SubTopology, Topology

_SEGMENT_BYTES: Final = str(50 << 20)
_KEEPS_TIMESTAMPS: Final = {"message.timestamp.type": "CreateTime"}
_REPARTITION: Final = {"cleanup.policy": "delete", "retention.ms": "-1", "segment.bytes": _SEGMENT_BYTES}
"""The instances delete its records when they have processed them."""
_STATUS: Final = {"cleanup.policy": "compact", "segment.bytes": str(1 << 20), "delete.retention.ms": "600000"}
_DEAD_LETTERS: Final = {"cleanup.policy": "delete", "retention.ms": "-1", "retention.bytes": "-1"}
_CHECK_INTERVAL: Final = 10.0


class Program(msgspec.Struct, frozen=True):
    """What the user's code has declared."""

    topology: Topology
    policies: Policies
    retired: Collection[str]
    settings: Settings
    first_offsets: Callable[[], Awaitable[Mapping[TopicPartition, int]]] | None = None
    """Asked when a task finds no committed offset. What it leaves out begins where `auto_offset_reset` says."""
    on_refused: Callable[[ClientError], None] | None = None
    """If given, a result that its topic refuses is left out and reported here. Internal topics never lose a record."""
    find_writers: FindWriters | None = None
    """For a service that knows its applications. By default, the sources name them."""
    cure: str = 'Give the App input_keys="repartition", and start afresh with `barnabas streams reset {}`'
    """For misplaced keys."""
    has_users_classes: bool = True
    on_missed: Callable[[RecordError], None] | None = None
    """Told of input that was deleted before it was read."""

    @property
    def dead_letters(self) -> list[str]:
        """The dead-letter topics, without its own if no step can have a record for that."""
        topology, policies = self.topology, self.policies
        own = dead_letter_topic(topology.application)
        is_needed = (
            topology.stores
            or any(part.dated for part in topology.sub_topologies)
            or own in (*topics_of(policies.on_undecodable), *topics_of(policies.on_error))
        )
        return [topic for topic in policies.topics if is_needed or topic != own]

    def timing_of(self, part: SubTopology, counts: Mapping[str, int]) -> Timing:
        """What waits for the watermark in this sub-topology."""
        if (settings := self.settings).max_task_idle is None:
            return Timing()
        return self.topology.timing_of(part, counts, settings.quiet_after, waits_for_backlog=settings.wait_for_backlog)


class Topics(msgspec.Struct, frozen=True):
    """The topics that an application uses, as they were at its start."""

    counts: dict[str, int]
    """The number of partitions of each."""
    ids: dict[str, str]
    """Those of inputs and internal topics."""
    layout: Layout
    shapes: Shapes
    first_counts: dict[str, int]
    copartition_check: CopartitionCheck | None
    edited: frozenset[str]
    without_none: frozenset[str]
    """For both, see `Task`."""
    warning: str
    """Why its state may be lost."""


async def prepare_topics(cluster: Cluster, program: Program, producer: Producer) -> tuple[Topics, Status]:
    """Also returns the status as it was before. Raises TopologyError with the way out, and ClientError."""
    topology = program.topology
    views = {name: await users_topic(cluster, name, create=False) for name in topology.inputs}
    filled = await _filled(cluster, holders_of(topology).values())
    status = await read_status(cluster, topology.application) or Status()
    before = status.deployment.description.topics if status.deployment else {}
    last = {name: topic.partitions for name, topic in before.items() if topic.partitions}
    counts = topology.partition_counts({name: len(view.partitions) for name, view in views.items()}, last)
    copartition_check = _copartition_check(program, counts, status)
    wanted = _internal_topics(program, counts)
    deployment = Deployment(
        description=describe(topology, counts),
        guarantee=program.settings.guarantee,
        filters=filters_by_result(topology.nodes) if program.has_users_classes else {},
        keys=keys_by_store(topology.nodes) if program.has_users_classes else {},
        dead_letters=tuple(program.dead_letters),
    )
    if status.deployment is not None:
        await _check_edit(cluster, program, status.deployment, deployment, filled)
    shapes = Shapes(cluster, producer, topology)
    _refuse(topology, await shapes.objections(status, filled))
    outputs = [*topology.outputs, *program.dead_letters]
    if (own := dead_letter_topic(topology.application)) in program.dead_letters:
        await _create_dead_letters(cluster, own, program.settings)
    known = (await cluster.refresh(outputs)).topics if topology.outputs else {}
    new = [name for name in topology.outputs if known[name].error == ErrorCode.UNKNOWN_TOPIC_OR_PARTITION]
    outputs_counts = {name: len((await users_topic(cluster, name, create=True)).partitions) for name in outputs}
    if new:
        await inherit_retention(Admin(cluster), topology.inputs, new)
    expiring = {topology.changelog(name) for name, spec in topology.stores.items() if spec.retention is not None}
    internal, warning = await _ensure(cluster, wanted, expiring)
    views |= internal
    edited = _edited(status.deployment, deployment)
    layout = _layout(topology, counts, edited)
    if status.deployment is not None:
        read = set[str]().union(*(part.inputs for part in layout.parts.values()))
        _refuse(topology, await losses(cluster, status.deployment, views, read, topology.repartitions))
        if program.has_users_classes and not status.deployment.first_counts:  # 0.3 did not write them
            await shapes.adopt(filled)
    ids = {name: identify(view, status.deployment, cluster.rng) for name, view in views.items() if name in counts}
    earliest = counts | last | (status.deployment.first_counts if status.deployment else {})
    first = {name: min(earliest[name], counts[name]) for name in topology.inputs}
    with_none, without_none = _by_group_none(topology, status.deployment)
    deployment = msgspec.structs.replace(
        deployment, topic_ids=ids, first_counts=first, edited=edited, with_none=tuple(sorted(with_none))
    )
    if deployment != status.deployment:
        await producer.send(status_topic(topology.application), msgspec.json.encode(deployment), key=TOPOLOGY_KEY)
    await shapes.start(is_topology_new=deployment != status.deployment)
    steps = steps_before(edited, topology.nodes)
    counts = outputs_counts | counts
    return Topics(counts, ids, layout, shapes, first, copartition_check, steps, without_none, warning), status


def _by_group_none(topology: Topology, last: Deployment | None) -> tuple[frozenset[str], frozenset[str]]:
    """The aggregates of tables that can have the group None, and those that began without it."""
    stores = {store for node in topology.nodes if node.none_keys for store in node.writes}
    of_tables = frozenset(name for name in stores if topology.stores[name].holds.endswith(" of a table"))
    without = of_tables & (last.description.stores.keys() - set(last.with_none) if last else set())
    return of_tables - without, frozenset(without)


def _copartition_check(program: Program, counts: Mapping[str, int], status: Status) -> CopartitionCheck | None:
    """A new check would not know the keys that have stopped the last one, so that verdict stands."""
    copartition_check = CopartitionCheck(program.topology, counts, program.cure.format(program.topology.application))
    if program.settings.input_keys == "trust" or not copartition_check.topics:
        return None
    if (found := status.misplaced) and any(it.topics == found.topics for it in program.topology.meetings()):
        raise MisplacedKeys(found.why, found.topics)
    return copartition_check


async def watch_topics(cluster: Cluster, topics: Topics) -> None:
    """Raises StartOver when an input or an internal topic is deleted, replaced or gets more partitions."""
    suspects: set[str] = set()
    while True:
        await trio.sleep_until(next_round(trio.current_time(), _CHECK_INTERVAL))
        try:
            view = await cluster.refresh(topics.ids)
        except ClientError as error:
            if not is_passing(error):
                raise
            continue  # the parts that need the cluster say so
        changed = {name for name in topics.ids if _has_changed(view.topics[name], topics)}
        if confirmed := changed & suspects:  # one broker's metadata may be behind
            raise StartOver(f"the topic {min(confirmed)} was deleted, or has more partitions")
        suspects = changed


def _has_changed(view: TopicView, topics: Topics) -> bool:
    if view.error:
        return view.error == ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    return is_replaced(view, topics.ids[view.name]) or len(view.partitions) != topics.counts[view.name]


def _layout(topology: Topology, counts: Mapping[str, int], edited: tuple[str, ...]) -> Layout:
    parts = {
        part.name: Part({topic: counts[topic] for topic in part.sources}, sorted(map(topology.changelog, part.stores)))
        for part in topology.sub_topologies
    }
    if gated := sorted(topic for part in topology.sub_topologies if part.timing.sorts for topic in part.timing.gated):
        # A part without tasks. An instance that does not sort these inputs then differs, and shares no work.
        parts["sorted inputs"] = Part(dict.fromkeys(gated, 0))
    if versions := topology.ledger.versions:  # nor may an instance with fewer migrations get a task
        parts[f"versions {versions}"] = Part({topology.inputs[0]: 0})
    if edited:  # nor one that still holds back deletions
        parts[f"edited {edited}"] = Part({topology.inputs[0]: 0})
    return Layout(parts)


async def _find(cluster: Cluster, name: str, *, create: bool = False) -> TopicView | None:
    """Brokers get a few seconds to learn of a new topic."""
    await cluster.refresh([name])
    try:
        return await cluster.topic(name, create=create)
    except BrokerError as error:
        if error.code != ErrorCode.UNKNOWN_TOPIC_OR_PARTITION:
            raise
        return None


async def users_topic(cluster: Cluster, name: str, *, create: bool) -> TopicView:
    """`create`: let the cluster create it, if it does that for any producer."""
    if (view := await _find(cluster, name, create=create)) is None:
        raise TopologyError(f"the topic {name} does not exist: create it with `barnabas topic create {name}`")
    return view


async def _filled(cluster: Cluster, names: Iterable[str]) -> set[str]:
    """The topics that exist and have records."""
    names = sorted(names)
    view = await cluster.refresh(names)
    spans = await log_spans(cluster, [(name, number) for name in names for number in view.topics[name].partitions])
    return {topic for (topic, _), (start, end) in spans.items() if start < end}


async def _check_edit(
    cluster: Cluster, program: Program, last: Deployment, new: Deployment, filled: Collection[str]
) -> None:
    found = objections(last.description, new.description, program.retired)
    for name, store in new.description.stores.items():
        before = last.description.stores.get(name)
        if store.changelog is None:
            continue
        if before is None and store.changelog in filled:
            found.append(
                f"the new store {name} would begin with an earlier store's state. "
                f"Give it another name=, or delete the topic {store.changelog}"
            )
        elif before is not None and before.changelog and await _find(cluster, store.changelog) is None:
            found.append(f"the store {name} has lost its changelog {store.changelog}. Reset the application")
    for name in sorted(last.topic_ids.keys() & set(program.topology.repartitions)):
        if await _find(cluster, name) is None:
            found.append(lost_repartition(name, program.topology.application))
    _refuse(program.topology, found)


def _edited(last: Deployment | None, new: Deployment) -> tuple[str, ...]:
    if last is None:
        return ()
    for store in sorted(store for store, now in new.keys.items() if last.keys.get(store, now) != now):
        log.warning(
            "the function that gives %s its keys has changed, or its data, or Python. If it groups by something else "
            "now, give the store a new name",
            store,
        )
    if not last.filters and any(new.filters.values()):
        log.warning(
            "release 0.3 has not noted the tables' functions. If you have just edited one, reset the application"
        )
    changed = sorted(result for result, now in new.filters.items() if last.filters.get(result, now) != now)
    for result in changed:
        log.warning(
            "a table's function before %s has changed, or its data, or Python. Each row follows at its next update. "
            "If its answers differ and an aggregate or a foreign-key join follows, reset the application",
            result,
        )
    return tuple(sorted({*last.edited, *changed}))


def _refuse(topology: Topology, reasons: Collection[str]) -> None:
    if reasons:
        raise TopologyError(f"{topology.application} cannot go on from its last start: " + "; ".join(reasons))


def _internal_topics(program: Program, counts: Mapping[str, int]) -> dict[str, NewTopic]:
    topology, settings = program.topology, program.settings
    own = dict.fromkeys(topology.repartitions, _REPARTITION | _KEEPS_TIMESTAMPS)
    for part in topology.sub_topologies:
        own |= {topology.changelog(name): changelog_settings() for name in part.stores}
    own[status_topic(topology.application)] = _STATUS
    return {
        name: NewTopic(
            name, counts.get(name, 1), settings.replication_factor or -1, {**configs, **settings.topic_configs}
        )
        for name, configs in own.items()
    }


async def _create_dead_letters(cluster: Cluster, name: str, settings: Settings) -> None:
    """If it exists, it stays as the user has made it."""
    topic = NewTopic(name, 1, settings.replication_factor or -1, {**settings.topic_configs, **_DEAD_LETTERS})
    if await _create(cluster, {name: topic}):
        await cluster.topic(name)


async def _create(cluster: Cluster, wanted: Mapping[str, NewTopic]) -> list[NewTopic]:
    """Returns those that were missing. Other instances may create the same topics at the same time."""
    admin, known = Admin(cluster), (await cluster.refresh(wanted)).topics
    missing = [topic for name, topic in wanted.items() if known[name].error == ErrorCode.UNKNOWN_TOPIC_OR_PARTITION]
    for name, outcome in (await admin.create_topics(missing) if missing else {}).items():
        if not isinstance(outcome, BrokerError):
            log.info("created the topic %s", name)
        elif outcome.code != ErrorCode.TOPIC_ALREADY_EXISTS:
            raise outcome
    return missing


async def _ensure(
    cluster: Cluster, wanted: Mapping[str, NewTopic], expiring: Collection[str]
) -> tuple[dict[str, TopicView], str]:
    """Also returns a warning, or "". `expiring` are the changelogs of windows."""
    missing = await _create(cluster, wanted)
    views = {name: await cluster.topic(name) for name in wanted}
    for name, view in views.items():
        if len(view.partitions) != wanted[name].partitions:
            raise TopologyError(
                f"the internal topic {name} has {len(view.partitions)} partitions, but needs {wanted[name].partitions}"
                ": reset the application"
            )
    found = [topic for topic in wanted.values() if topic not in missing]
    return views, await _check_cleanup(Admin(cluster), found, expiring)


async def _check_cleanup(admin: Admin, topics: Collection[NewTopic], expiring: Collection[str]) -> str:
    """A topic that somebody else has made may delete state, or compact records that were not processed.

    A changelog must keep tombstones as long as a copy on disk is trusted. Returns a warning, or "".
    """
    by_age = []
    described = await admin.describe_configs(TOPIC, [topic.name for topic in topics]) if topics else {}
    for topic in topics:
        configs = described[topic.name]
        if isinstance(configs, BrokerError):
            raise configs
        has = {config.name: config.value or "" for config in configs}
        policy, needed = has.get("cleanup.policy", ""), topic.configs["cleanup.policy"]
        if topic.name in expiring and "delete" in policy:
            by_age.append(topic.name)
        elif not set(policy.replace(" ", "").split(",")) <= set(needed.split(",")):
            raise TopologyError(f"the internal topic {topic.name} needs cleanup.policy={needed}, but has {policy}")
        name = "delete.retention.ms"
        if "compact" in needed and 0 <= int(has.get(name, -1)) < int(topic.configs.get(name, -1)):
            await _raise_config(admin, topic.name, name, topic.configs[name])
    return await _only_compact(admin, by_age) if by_age else ""


async def _only_compact(admin: Admin, topics: Collection[str]) -> str:
    """Without the permission the application still runs, because only a pause of its input puts state at risk."""
    outcomes = await admin.alter_configs(TOPIC, {topic: {"cleanup.policy": "compact"} for topic in topics})
    refused = {topic: error for topic, error in sorted(outcomes.items()) if error is not None}
    for topic in sorted(outcomes.keys() - refused.keys()):
        log.info("set cleanup.policy of %s to compact", topic)
    if not refused:
        return ""
    commands = ", ".join(f"`barnabas topic alter {topic} --set cleanup.policy=compact`" for topic in refused)
    warning = (
        "The brokers delete open windows from the changelogs if the input pauses for a day, and the application cannot "
        f"change that ({refused[min(refused)]}). Run {commands}, and restart it."
    )
    log.warning("%s", warning)
    return warning


async def _raise_config(admin: Admin, topic: str, name: str, value: str) -> None:
    if (error := (await admin.alter_configs(TOPIC, {topic: {name: value}}))[topic]) is not None:
        raise TopologyError(f"the internal topic {topic} needs {name}={value}: {error}")
    log.info("raised %s of %s to %s", name, topic, value)
