"""An application's topology, as far as the coordinator knows it: the topics that each subtopology reads and writes.

    source topics        belong to the user, and must exist
    repartition topics   connect subtopologies: one writes them as sinks, another reads them as sources
    changelog topics     hold the state of a subtopology's stores

The last two are the application's internal topics. A group keeps the topology of its first member.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable
from typing import Final, TypeAlias

import msgspec

from barnabas.metadata.topic_names import MAX_NAME_LENGTH
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.protocol.messages.streams_group_heartbeat import StreamsGroupHeartbeatRequest
from barnabas.protocol.messages.streams_group_topology_value import StreamsGroupTopologyValue
from barnabas.protocol.streams_topology import topics_of

Subtopology: TypeAlias = StreamsGroupTopologyValue.Subtopology
TopicInfo: TypeAlias = StreamsGroupTopologyValue.TopicInfo

_NAMES_SHOWN: Final = 3


class Topology:
    """A topology with its indexes. It never changes. Subtopologies are in the order of their numbers."""

    def __init__(self, value: StreamsGroupTopologyValue) -> None:
        self.value: Final = value
        self.epoch: Final = value.epoch
        ordered = sorted(value.subtopologies, key=lambda part: (len(part.subtopology_id), part.subtopology_id))
        self.subtopologies: Final = {part.subtopology_id: part for part in ordered}
        self.readers: Final = {topic: part.subtopology_id for part in ordered for topic in inputs_of(part)}
        """The subtopology that reads each topic."""
        self.topics: Final = topics_of(ordered)

    @classmethod
    def sent(cls, topology: StreamsGroupHeartbeatRequest.Topology) -> Topology:
        """The topology of a heartbeat. The record has the same fields."""
        return cls(msgspec.convert(topology, StreamsGroupTopologyValue, from_attributes=True))

    def is_same(self, other: Topology) -> bool:
        """Whether only the order of the subtopologies may differ."""
        return self.epoch == other.epoch and self.subtopologies == other.subtopologies

    def check(self) -> None:
        """Raises `WireError` STREAMS_INVALID_TOPOLOGY if the topology contradicts itself."""
        if self.epoch < 0:
            raise invalid_topology("Topology epoch must be non-negative.")
        _check_distinct("Subtopologies", (part.subtopology_id for part in self.value.subtopologies))
        for part in self.subtopologies.values():
            _check_subtopology(part)


def _check_subtopology(part: Subtopology) -> None:
    name = summary([part.subtopology_id])
    if not part.source_topics and not part.repartition_source_topics:
        raise invalid_topology(f"No source topics found for subtopology {name}")
    for topics in (part.repartition_source_topics, part.state_changelog_topics):
        _check_distinct("Internal topics", (topic.name for topic in topics))
        for topic in topics:
            _check_distinct("Topic configs", (config.key for config in topic.topic_configs))
            if topic.partitions < 0:
                raise invalid_topology(f"Topic {topic.name} has a negative number of partitions.")
    for group in part.copartition_groups:
        for indexes, count in (
            (group.source_topics, len(part.source_topics)),
            (group.repartition_source_topics, len(part.repartition_source_topics)),
        ):
            if not all(0 <= index < count for index in indexes):
                raise invalid_topology(f"A copartition group of subtopology {name} names a topic that it lacks.")


def _check_distinct(what: str, names: Iterable[str]) -> None:
    if repeated := [name for name, count in Counter(names).items() if count > 1]:
        raise invalid_topology(f"{what} {summary(repeated)} are named more than once.")


def inputs_of(part: Subtopology) -> list[str]:
    """The topics that a subtopology reads."""
    return [*part.source_topics, *(topic.name for topic in part.repartition_source_topics)]


def summary(names: Collection[str]) -> str:
    """The first few names, for a message."""
    shown = ", ".join(name[:MAX_NAME_LENGTH] for name in sorted(names)[:_NAMES_SHOWN])
    more = len(names) - _NAMES_SHOWN
    return f"{shown} and {more} additional topics" if more > 0 else shown


def invalid_topology(reason: str) -> WireError:
    """The error that ends an application."""
    return WireError(ErrorCode.STREAMS_INVALID_TOPOLOGY, reason)
