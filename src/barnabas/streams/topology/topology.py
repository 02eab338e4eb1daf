"""A finished graph, split into the parts that tasks run.

Nodes are in one sub-topology if records pass between them without a topic, or if they use the same store. A global
table's store is the exception: every process has all of it. A node that uses a store must meet each key in one task, so
all topics that feed the store's users must have the same number of partitions.
"""

from __future__ import annotations

from collections.abc import Hashable, Iterable, Mapping
from typing import Final, TypeVar

import msgspec

from barnabas.streams.errors import TopologyError
from barnabas.streams.serdes import BYTES
from barnabas.streams.topology.graph import Graph, changelog_topic
from barnabas.streams.topology.nodes import Node, Source, StoreSpec
from barnabas.streams.topology.timing import QUIET_AFTER, Timing, Timings, past_of

T = TypeVar("T", bound=Hashable)

_SHORTEST_QUIET: Final = 5.0
"""Seconds. A producer's batches reach the partitions at different moments."""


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
    timing: Timing
    dated: frozenset[str]
    """The inputs in which a timestamp from the future makes a record bad."""

    def task_count(self, partitions: Mapping[str, int]) -> int:
        """The number of its tasks, which is also that of its changelogs' partitions."""
        return max(partitions[topic] for topic in self.sources)


class Meeting(msgspec.Struct, frozen=True):
    """Topics in which equal keys must be in partitions with one number. At least one is the user's."""

    topics: tuple[str, ...]
    is_join: bool
    joins_repartitioned: bool
    """Whether they also meet a repartition topic in a join."""


class Topology:
    """All that the runtime needs to know about an application's steps."""

    def __init__(self, graph: Graph) -> None:
        self.application: Final = graph.application
        self.nodes: Final = tuple(graph.nodes.values())
        self.ledger: Final = graph.ledger
        self.stores: Final = dict(graph.stores)
        self.pasts: Final[set[str]] = set()
        """The stores that no step has declared. They come and go with edits."""
        self.repartitions: Final = dict(graph.repartitions)
        """The internal topics between sub-topologies, with their number of partitions if the user has chosen it."""
        if not self.nodes:
            raise TopologyError(f"the application {self.application} reads nothing: begin with stream() or table()")
        self._feeding: Final = _topics_feeding(self.nodes)
        global_topics = {node.source.topic for node in self.nodes if node.source and node.source.is_global}
        self.global_stores: Final = frozenset(
            store for node in self.nodes if self._feeding[node] <= global_topics for store in node.writes
        )
        groups = _connected([[node, *node.parents] for node in self.nodes] + self._users_of_stores())
        members = [tuple(node for node in self.nodes if node in group) for group in groups]
        self._timings: Final = Timings(graph, members, self._feeding)
        parts = sorted(map(self._part, members), key=lambda part: part.name)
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

    def meetings(self) -> list[Meeting]:
        """Processors do not count, because they may keep their state by partition."""
        users = [[node for node in nodes if node.kind != "process"] for nodes in self._users_of_stores()]
        joins = [node for nodes in users for node in nodes if node.kind.endswith(("join", "register"))]
        sinks = [node.sink for node in self.nodes if node.sink and node.sink.topic in self.repartitions]
        hashed, found = {sink.topic for sink in sinks if sink.partition is None}, []
        for group in _connected([topic for node in nodes for topic in self._feeding[node]] for nodes in users):
            if own := sorted(group - self.repartitions.keys()):
                is_join, internal = any(self._feeding[node] & group for node in joins), sorted(group & hashed)
                found.append(Meeting(tuple(own if is_join else own + internal), is_join, is_join and bool(internal)))
        return found

    def timing_of(
        self,
        part: SubTopology,
        partitions: Mapping[str, int],
        quiet_after: float = QUIET_AFTER,
        *,
        waits_for_backlog: bool = False,
    ) -> Timing:
        """The part's timing, without the waits that these numbers of partitions make needless."""
        silences = [max(node.silence, _SHORTEST_QUIET) for node in part.nodes if node.silence is not None]
        timing = msgspec.structs.replace(
            part.timing, quiet_after=min([quiet_after, *silences]), waits_for_backlog=waits_for_backlog
        )
        if len(part.sources) > 1 or not self._timings.is_single_file(part.name, partitions):
            return timing
        paced = {node: before for node, before in timing.paced.items() if before}
        reordered = timing.reordered if timing.following else frozenset()
        return msgspec.structs.replace(timing, gated=frozenset(), paced=paced, reordered=reordered)

    def partition_counts(self, inputs: Mapping[str, int], last: Mapping[str, int] | None = None) -> dict[str, int]:
        """The number of partitions of each input, repartition topic and changelog, given those of the `inputs`.

        A repartition topic gets as many as the topics that it is joined with, or else keeps its `last` number, or else
        gets as many as its writer has tasks. Raises TopologyError if topics are not co-partitioned as they must be.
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
                kept = [last[member] for member in group if last and member in last]
                counts |= dict.fromkeys(group, max(kept, default=count))
        for part in self.sub_topologies:
            counts |= {self.changelog(store): part.task_count(counts) for store in part.stores}
        return counts

    def _users_of_stores(self) -> list[list[Node]]:
        local = [store for store in self.stores if store not in self.global_stores]
        return [[node for node in self.nodes if store in node.stores] for store in local]

    def _part(self, nodes: tuple[Node, ...]) -> SubTopology:
        sources = {node.source.topic: node.source for node in nodes if node.source}
        is_global = any(source.is_global for source in sources.values())
        timing = self._timings.of(nodes)
        for spec in [self.stores[store] for node in nodes if node.has_windows for store in node.writes]:
            self.stores[spec.name] = msgspec.structs.replace(spec, is_paced=spec.retention is not None)
        used = [store for node in nodes for store in node.stores if is_global or store not in self.global_stores]
        for table in [self.stores[name] for name in timing.remembered if self.stores[name].kind == "key_value"]:
            name = past_of(table.name)
            self.stores[name] = StoreSpec(name, "window", BYTES, BYTES, "replaced rows", in_memory=table.in_memory)
            self.pasts.add(name)
            used.append(name)
        stores, dated = {name: self.stores[name] for name in used}, self._timings.dated().intersection(sources)
        return SubTopology(min(sources), nodes, sources, stores, is_global, timing, dated)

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
