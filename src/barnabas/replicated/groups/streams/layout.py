"""Lays a topology over the cluster's topics: how many partitions each internal topic needs, and how many tasks follow.

For example, subtopology 0 reads `orders` (6 partitions) and writes the repartition topic `by-user`. Subtopology 1 joins
`by-user` with `users` (4 partitions), and keeps a store.

1. A repartition topic gets as many partitions as its writer's largest input, unless the application has fixed the
   number. So `by-user` gets 6.
2. Topics that are joined must have the same number (copartitioning). Repartition topics give way: `by-user` gets 4.
3. A subtopology has one task for each partition of its largest input, and its changelogs have one partition for each
   task. So there are 6 and 4 tasks, and the changelog has 4 partitions.

The group is ready once all topics exist with these numbers. Until then, no member gets a task.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Mapping
from hashlib import blake2b
from heapq import heappop, heappush
from typing import Final

import msgspec

from barnabas.metadata.image import MetadataImage
from barnabas.protocol.messages.create_topics import CreateTopicsRequest
from barnabas.replicated.groups.streams.status import StatusCode
from barnabas.replicated.groups.streams.topology import (
    Subtopology,
    TopicInfo,
    Topology,
    inputs_of,
    invalid_topology,
    summary,
)

_HASH_BYTES: Final = 8
_NOT_FIXED: Final = 0
_DEFAULT_REPLICATION: Final = -1
_COUNTS_SHOWN: Final = 20


class Layout(msgspec.Struct, frozen=True):
    """`problem` is None if the group is ready, and only then are `tasks` and `partitions` filled."""

    metadata_hash: int
    problem: tuple[StatusCode, str] | None = None
    tasks: Mapping[str, int] = msgspec.field(default_factory=dict)
    """The number of tasks of each subtopology."""
    partitions: Mapping[str, int] = msgspec.field(default_factory=dict)
    """The number of partitions of each topic."""
    to_create: tuple[CreateTopicsRequest.CreatableTopic, ...] = ()


class _WrongPartitions(Exception):
    """Topics that exist do not fit the topology."""


def metadata_hash(topology: Topology, image: MetadataImage) -> int:
    """A signed 64-bit hash of all that a layout depends on. It differs from Apache Kafka's."""
    found = (image.topics.by_name(name) for name in topology.topics)
    facts = [(topic.name, topic.id, len(topic)) for topic in found if topic is not None]
    if not facts:
        return 0
    return int.from_bytes(blake2b(repr(facts).encode(), digest_size=_HASH_BYTES).digest(), "big", signed=True)


def lay_out(topology: Topology, image: MetadataImage, max_tasks: int) -> Layout:
    """Raises `WireError` STREAMS_INVALID_TOPOLOGY if no topics could make the topology work, or it is too large."""
    topology.check()
    hashed, parts = metadata_hash(topology, image), list(topology.subtopologies.values())
    existing = {name: len(topic) for name in topology.topics if (topic := image.topics.by_name(name)) is not None}
    counts = _PartitionCounts(parts, existing)
    if absent := {name for part in parts for name in part.source_topics if name not in existing}:
        return Layout(hashed, (StatusCode.MISSING_SOURCE_TOPICS, f"Source topics {summary(absent)} are missing."))
    try:
        tasks = counts.settle()
        missing = counts.missing()
    except _WrongPartitions as wrong:
        return Layout(hashed, (StatusCode.INCORRECTLY_PARTITIONED_TOPICS, str(wrong)))
    if (total := sum(tasks.values())) > max_tasks:
        raise invalid_topology(f"The topology has {total} tasks, but barnabas.streams.max.tasks is {max_tasks}.")
    if missing:
        detail = f"Internal topics are missing: {summary([topic.name for topic in missing])}"
        return Layout(hashed, (StatusCode.MISSING_INTERNAL_TOPICS, detail), to_create=missing)
    return Layout(hashed, None, tasks, existing)


class _PartitionCounts:
    """The three steps of the module's text. The first runs at once, and does not need all source topics."""

    def __init__(self, parts: list[Subtopology], existing: Mapping[str, int]) -> None:
        self._parts = parts
        self._existing = existing
        self._repartition = {topic.name: topic for part in parts for topic in part.repartition_source_topics}
        self._fixed = {name: t.partitions for name, t in self._repartition.items() if t.partitions != _NOT_FIXED}
        self._wanted = dict(self._fixed)
        self._pass_downstream()

    def _pass_downstream(self) -> None:
        """Visit the subtopologies in order, round after round. Each gives its sinks a number as soon as one of its
        inputs has one, as in Apache Kafka. A heap finds the next one, so that long chains take no more than a sort.
        """
        readers: defaultdict[str, list[int]] = defaultdict(list)
        due: list[tuple[int, int]] = []
        for position, part in enumerate(self._parts):
            for topic in part.repartition_source_topics:
                readers[topic.name].append(position)
            if part.source_topics or any(topic.name in self._fixed for topic in part.repartition_source_topics):
                due.append((0, position))
        visited: set[int] = set()
        while due:
            round_, position = heappop(due)
            if position not in visited:
                visited.add(position)
                for sink in self._decide_sinks(self._parts[position]):
                    for reader in readers[sink]:
                        heappush(due, (round_ + (reader < position), reader))
        self._check_all_decided()

    def _decide_sinks(self, part: Subtopology) -> list[str]:
        sinks = [name for name in dict.fromkeys(part.repartition_sink_topics) if name not in self._wanted]
        sources = (self._existing.get(name, 0) for name in part.source_topics)
        upstream = (self._wanted.get(topic.name, 0) for topic in part.repartition_source_topics)
        self._wanted.update(dict.fromkeys(sinks, max(0, *sources, *upstream)))
        return sinks

    def _check_all_decided(self) -> None:
        failed = "Failed to compute number of partitions for all repartition topics"
        if any(name not in self._wanted for part in self._parts for name in part.repartition_sink_topics):
            raise invalid_topology(f"{failed}. There may be loops in the topology that cannot be resolved.")
        if any(name not in self._wanted for name in self._repartition):
            raise invalid_topology(f"{failed}, because a repartition source topic is never used as a sink topic.")

    def settle(self) -> dict[str, int]:
        """The second and third step. Returns the number of tasks of each subtopology."""
        for part in self._parts:
            for group in part.copartition_groups:
                sources = (part.source_topics[index] for index in group.source_topics)
                others = (part.repartition_source_topics[index].name for index in group.repartition_source_topics)
                self._copartition({*sources, *others})
        tasks = {part.subtopology_id: max(map(self._count, inputs_of(part))) for part in self._parts}
        for part in self._parts:
            self._wanted.update((topic.name, tasks[part.subtopology_id]) for topic in part.state_changelog_topics)
        return tasks

    def _count(self, name: str) -> int:
        return self._existing.get(name) or self._wanted[name]

    def _copartition(self, names: Collection[str]) -> None:
        counts = {name: self._count(name) for name in sorted(names)}
        sources = {name: count for name, count in counts.items() if name not in self._repartition}
        deciding = sources or {name: count for name, count in counts.items() if name in self._fixed}
        if len(set(deciding.values())) > 1:
            shown = ", ".join(f"{name}={count}" for name, count in [*(sources or counts).items()][:_COUNTS_SHOWN])
            raise _WrongPartitions(f"Following topics do not have the same number of partitions: [{{{shown}}}]")
        agreed = max((deciding or counts).values(), default=0)
        for name, count in counts.items():
            if name in self._fixed and count != agreed:
                raise _WrongPartitions(
                    f"Number of partitions [{count}] of repartition topic [{name}] doesn't match number of partitions "
                    f"[{agreed}] of the source topic."
                )
            if name in self._repartition:
                self._wanted[name] = agreed

    def missing(self) -> tuple[CreateTopicsRequest.CreatableTopic, ...]:
        """The internal topics that do not exist yet."""
        internal = self._repartition | {t.name: t for part in self._parts for t in part.state_changelog_topics}
        missing = []
        for name in sorted(internal):
            wanted, found = self._fixed.get(name, self._wanted[name]), self._existing.get(name)
            if found is None:
                missing.append(_creatable(internal[name], wanted))
            elif found != wanted:
                raise _WrongPartitions(
                    f"Existing topic {name} has different number of partitions: expected {wanted}, found {found}"
                )
        return tuple(missing)


def _creatable(topic: TopicInfo, partitions: int) -> CreateTopicsRequest.CreatableTopic:
    return CreateTopicsRequest.CreatableTopic(
        name=topic.name,
        num_partitions=partitions,
        replication_factor=topic.replication_factor or _DEFAULT_REPLICATION,
        configs=[CreateTopicsRequest.CreatableTopicConfig(name=c.key, value=c.value) for c in topic.topic_configs],
    )
