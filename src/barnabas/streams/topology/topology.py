"""A finished graph, split into the parts that tasks run.

Nodes are in one sub-topology if records pass between them without a topic, or if they use the same store. A global
table's store is the exception: every process has all of it. A node that uses a store must meet each key in one task, so
all topics that feed the store's users must have the same number of partitions.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterable, Mapping
from typing import Final, TypeVar

import msgspec

from barnabas.streams.errors import TopologyError
from barnabas.streams.topology.graph import Graph, changelog_topic
from barnabas.streams.topology.nodes import Node, Source, StoreSpec

T = TypeVar("T", bound=Hashable)


class SubTopology(msgspec.Struct, frozen=True, eq=False):
    """The nodes that one task runs for one partition."""

    name: str
    """The first of its input topics, in alphabetical order."""
    nodes: tuple[Node, ...]
    """Parents come before their children."""
    sources: dict[str, Source]
    """By topic."""
    stores: dict[str, StoreSpec]
    """By name. Without the stores of global tables that it only reads."""
    is_global: bool
    """Whether it fills a global table. Every process runs it for all partitions. Its store has no changelog."""
    closings: tuple[Callable[[int], int], ...] = ()
    """The `closing` of each node that it feeds through one repartition topic."""
    paced: tuple[Node, ...] = ()
    """Its nodes that have windows and get records from a repartition topic."""
    stages: tuple[tuple[str, ...], ...] = ()
    """The topics on the way to those nodes. Each stage feeds the next, and the last has its own repartition topics."""
    watched: frozenset[str] = frozenset()
    """The topics that it writes on the way to any paced node. Its tasks commit the newest timestamp sent to each."""

    def is_fed_by_many(self, partitions: Mapping[str, int]) -> bool:
        """Whether records can overtake each other on the way to its paced nodes."""
        writers = [sum(partitions[topic] for topic in stage) for stage in self.stages[:-1]]
        return bool(writers) and max(*writers, len(self.sources)) > 1

    def task_count(self, partitions: Mapping[str, int]) -> int:
        """The number of its tasks, which is also that of its changelogs' partitions."""
        return max(partitions[topic] for topic in self.sources)


class Topology:
    """All that the runtime needs to know about an application's steps."""

    def __init__(self, graph: Graph) -> None:
        self.application: Final = graph.application
        self.nodes: Final = tuple(graph.nodes.values())
        self.stores: Final = dict(graph.stores)
        self.repartitions: Final = dict(graph.repartitions)
        """The internal topics between sub-topologies, with their number of partitions if the user has chosen it."""
        if not self.nodes:
            raise TopologyError(f"the application {self.application} reads nothing: begin with stream() or table()")
        self._feeding: Final = _topics_feeding(self.nodes)
        global_topics = {node.source.topic for node in self.nodes if node.source and node.source.is_global}
        self.global_stores: Final = frozenset(
            store for node in self.nodes if self._feeding[node] <= global_topics for store in node.writes
        )
        self._paced: Final = [
            it for it in self.nodes if it.has_windows and self._feeding[it] & self.repartitions.keys()
        ]
        for spec in [self.stores[store] for node in self._paced for store in node.writes]:
            self.stores[spec.name] = msgspec.structs.replace(spec, is_paced=spec.retention is not None)
        parts = self._split()
        self.sub_topologies: Final = tuple(part for part in parts if not part.is_global)
        self.global_tables: Final = tuple(part for part in parts if part.is_global)
        self.copartition_groups: Final = self._copartition_groups()

    @property
    def inputs(self) -> list[str]:
        """The user's topics that are read, also those of global tables."""
        return sorted({node.source.topic for node in self.nodes if node.source} - self.repartitions.keys())

    @property
    def outputs(self) -> list[str]:
        """The user's topics that are written."""
        return sorted({node.sink.topic for node in self.nodes if node.sink} - self.repartitions.keys())

    def changelog(self, store: str) -> str:
        """The topic that backs a store."""
        return changelog_topic(self.application, store)

    def topics_filling(self, store: str) -> tuple[str, ...]:
        """The topics whose records change a store without passing through another topic."""
        return tuple(sorted({topic for node in self.nodes if store in node.writes for topic in self._feeding[node]}))

    def repartitions_after(self, topic: str) -> set[str]:
        """The repartition topics that this topic's records reach without passing through another."""
        written = {node.sink.topic for node in self.nodes if node.sink and topic in self._feeding[node]}
        return written & self.repartitions.keys()

    def partition_counts(self, inputs: Mapping[str, int]) -> dict[str, int]:
        """The number of partitions of each input, repartition topic and changelog, given those of the `inputs`.

        A repartition topic gets as many as the topics that it is joined with, or else as many as its writer has tasks.
        Raises TopologyError if topics that must be co-partitioned are not.
        """
        counts = {topic: inputs[topic] for topic in self.inputs}
        counts |= {topic: count for topic, count in self.repartitions.items() if count is not None}
        for group in self.copartition_groups:
            known = {topic: counts[topic] for topic in group if topic in counts}
            if len(set(known.values())) > 1:
                found = ", ".join(f"{topic} has {count}" for topic, count in known.items())
                raise TopologyError(
                    f"topics whose keys meet in one step need the same number of partitions, but {found}: "
                    "add partitions, or put repartition() before that step"
                )
            if known:
                counts |= dict.fromkeys(group, max(known.values()))
        for topic in self.repartitions:  # in the order of the graph, so its writers' inputs are known
            if topic not in counts:
                group = next((group for group in self.copartition_groups if topic in group), (topic,))
                writers = [node for node in self.nodes if node.sink and node.sink.topic in group]
                count = max(counts.get(feeding, 1) for node in writers for feeding in self._feeding[node])
                counts |= dict.fromkeys(group, count)
        for part in self.sub_topologies:
            counts |= {self.changelog(store): part.task_count(counts) for store in part.stores}
        return counts

    def _users_of_stores(self) -> list[list[Node]]:
        local = [store for store in self.stores if store not in self.global_stores]
        return [[node for node in self.nodes if store in node.stores] for store in local]

    def _split(self) -> list[SubTopology]:
        parts = []
        on_the_way = frozenset(topic for stage in self._stages(self._paced) for topic in stage)
        for members in _connected([[node, *node.parents] for node in self.nodes] + self._users_of_stores()):
            nodes = tuple(node for node in self.nodes if node in members)
            sources = {node.source.topic: node.source for node in nodes if node.source}
            is_global = any(source.is_global for source in sources.values())
            used = [store for node in nodes for store in node.stores if is_global or store not in self.global_stores]
            written = {node.sink.topic for node in nodes if node.sink} & self.repartitions.keys()
            closings = tuple(node.closing for node in self.nodes if node.closing and self._feeding[node] & written)
            stores = {name: self.stores[name] for name in used}
            paced = tuple(node for node in self._paced if node in members)
            stages, watched = self._stages(paced), on_the_way & written
            parts.append(SubTopology(min(sources), nodes, sources, stores, is_global, closings, paced, stages, watched))
        return sorted(parts, key=lambda part: part.name)

    def _stages(self, nodes: Iterable[Node]) -> tuple[tuple[str, ...], ...]:
        stages: list[tuple[str, ...]] = []
        topics = {topic for node in nodes for topic in self._feeding[node] if topic in self.repartitions}
        while topics:
            stages.insert(0, tuple(sorted(topics)))
            internal = topics & self.repartitions.keys()
            writers = [node for node in self.nodes if node.sink and node.sink.topic in internal]
            topics = {topic for node in writers for topic in self._feeding[node]}
        return tuple(stages)

    def _copartition_groups(self) -> list[tuple[str, ...]]:
        meeting = [[topic for node in users for topic in self._feeding[node]] for users in self._users_of_stores()]
        return sorted(tuple(sorted(group)) for group in _connected(meeting) if len(group) > 1)


def _topics_feeding(nodes: Iterable[Node]) -> dict[Node, frozenset[str]]:
    """For each node, the topics whose records reach it without passing through another topic."""
    feeding: dict[Node, frozenset[str]] = {}
    for node in nodes:
        own = frozenset([node.source.topic] if node.source else [])
        feeding[node] = own.union(*(feeding[parent] for parent in node.parents))
    return feeding


def _connected(groups: Iterable[Iterable[T]]) -> list[set[T]]:
    """Unite the groups that share a member."""
    united: list[set[T]] = []
    for group in filter(None, map(set, groups)):
        touched = [other for other in united if other & group]
        united = [other for other in united if not other & group] + [group.union(*touched)]
    return united
