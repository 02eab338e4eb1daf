"""The graph while it is being built, and the names in it.

Stores and internal topics outlive the code, so their names never depend on a position in the program: a name is given,
or derived from a topic's name and the kind of operator. If two would be equal, the user must give one. The names of
steps only appear in errors and metrics, so those may be numbered.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable
from typing import Final

from barnabas.streams.errors import TopologyError
from barnabas.streams.steps.step import Context, Step
from barnabas.streams.topology.nodes import Node, Sink, Source, StoreSpec

_LEGAL_NAME: Final = re.compile(r"[a-zA-Z0-9._-]{1,249}")


def check_name(name: object, what: str) -> str:
    """The name, if it can be a topic's or a part of one."""
    if not isinstance(name, str) or not _LEGAL_NAME.fullmatch(name) or name in (".", ".."):
        raise TopologyError(f"{what} must be 1 to 249 letters, digits, dots, dashes or underscores, not {name!r}")
    return name


class Graph:
    """Nodes in the order in which they were added, so parents come before their children."""

    def __init__(self, application: str) -> None:
        self.application: Final = check_name(application, "the application's name")
        self.nodes: Final[dict[str, Node]] = {}
        self.stores: Final[dict[str, StoreSpec]] = {}
        self.repartitions: Final[dict[str, int | None]] = {}
        """The internal topics between sub-topologies, with their number of partitions if the user has chosen it."""

    def add(
        self,
        kind: str,
        parents: Iterable[Node],
        make: Callable[[Context], Step] | None = None,
        *,
        name: str,
        outlet: str = "",
        writes: Iterable[str] = (),
        reads: Iterable[str] = (),
        follows_stream_time: bool = False,
    ) -> Node:
        """Add a step. Its name gets a number if it is taken."""
        node = Node(self._free(name), kind, tuple(parents), outlet, make, writes=tuple(writes), reads=tuple(reads))
        node.follows_stream_time = follows_stream_time
        if any(self.nodes.get(parent.name) is not parent for parent in node.parents):
            raise TopologyError(f"{kind} cannot combine the streams or tables of two applications")
        self.nodes[node.name] = node
        return node

    def add_source(self, source: Source) -> Node:
        """Add a node that reads a topic."""
        check_name(source.topic, "a topic's name")
        if any(node.source and node.source.topic == source.topic for node in self.nodes.values()):
            raise TopologyError(f"the application already reads {source.topic}: use that stream or table again")
        node = self.add("source", (), name=source.topic)
        node.source = source
        return node

    def add_sink(self, parent: Node, sink: Sink) -> Node:
        """Add a node that writes a topic."""
        node = self.add("sink", [parent], name="to-" + check_name(sink.topic, "a topic's name"))
        node.sink = sink
        return node

    def add_store(self, spec: StoreSpec) -> str:
        """Declare a store, and return its name."""
        check_name(spec.name, "a store's name")
        check_name(changelog_topic(self.application, spec.name), "the name of a store's changelog")
        if spec.name in self.stores:
            raise TopologyError(f"two stores would have the name {spec.name}: give one of them another with name=")
        self.stores[spec.name] = spec
        return spec.name

    def add_repartition_topic(self, name: str, partitions: int | None = None) -> str:
        """Declare an internal topic, and return its full name. The caller adds its sinks and its source."""
        topic = check_name(f"{self.application}-{name}-repartition", "the name of a repartition topic")
        if topic in self.repartitions:
            raise TopologyError(f"two topics would have the name {topic}: give one of the steps another with name=")
        self.repartitions[topic] = partitions
        return topic

    def _free(self, name: str) -> str:
        candidate, number = name, 1
        while candidate in self.nodes:
            number += 1
            candidate = f"{name}-{number}"
        return candidate


def changelog_topic(application: str, store: str) -> str:
    """The topic that backs a store."""
    return f"{application}-{store}-changelog"
