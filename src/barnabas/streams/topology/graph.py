"""The graph while it is being built, and the names in it.

Stores and internal topics outlive the code, so their names never depend on a position in the program: a name is given,
or derived from a topic's name and the kind of operator. If two would be equal, the user must give one. The names of
steps only appear in errors and metrics, so those may be numbered.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable
from typing import Any, Final, TypeVar

from msgspec.structs import replace

from barnabas.streams.errors import TopologyError
from barnabas.streams.serdes import Serde
from barnabas.streams.shapes.ledger import Ledger, Migrations
from barnabas.streams.steps.step import Context, Step
from barnabas.streams.topology.nodes import Node, Sink, Source, StoreSpec

End = TypeVar("End", Source, Sink)

_LEGAL_NAME: Final = re.compile(r"[a-zA-Z0-9._-]{1,249}")


def check_name(name: object, what: str) -> str:
    """The name, if it can be a topic's or a part of one."""
    if not isinstance(name, str) or not _LEGAL_NAME.fullmatch(name) or name in (".", ".."):
        raise TopologyError(f"{what} must be 1 to 249 letters, digits, dots, dashes or underscores, not {name!r}")
    return name


class Graph:
    """Nodes in the order in which they were added, so parents come before their children."""

    def __init__(self, application: str, migrations: Migrations | None = None, *, groups_none: bool = False) -> None:
        self.application: Final = check_name(application, "the application's name")
        self.groups_none: Final = groups_none
        """Whether the key None is a group. Otherwise a policy takes its records."""
        self.nodes: Final[dict[str, Node]] = {}
        self.stores: Final[dict[str, StoreSpec]] = {}
        self.ledger: Final = Ledger(migrations or {})
        self.formats_read: Final[list[Serde[Any]]] = []
        """A flow that has one of these has the values of a user's topic."""
        self._declared: Final[dict[str, StoreSpec]] = {}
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
        node.source = self._in_ledger(source)
        return node

    def add_sink(self, parent: Node, sink: Sink) -> Node:
        """Add a node that writes a topic."""
        node = self.add("sink", [parent], name="to-" + check_name(sink.topic, "a topic's name"))
        node.sink = self._in_ledger(sink)
        return node

    def add_store(self, spec: StoreSpec, *, is_shared: bool = False, takes_raw: bool = False) -> str:
        """Declare a store, and return its name. One that `is_shared` may be declared again."""
        if is_shared and self._declared.get(spec.name) is spec:
            return spec.name
        check_name(spec.name, "a store's name")
        check_name(changelog_topic(self.application, spec.name), "the name of a store's changelog")
        if spec.name in self.stores:
            raise TopologyError(f"two stores would have the name {spec.name}: give one of them another with name=")
        self._declared[spec.name] = spec
        value = self.ledger.values(spec.name, spec.value, takes_raw=takes_raw)
        self.stores[spec.name] = replace(spec, key=self.ledger.keys(spec.name, spec.key), value=value)
        return spec.name

    def add_table(self, spec: StoreSpec, read_as: Serde[Any] | None, *, is_whole: bool = False) -> None:
        """Declare the store of a table whose flow has this format. `is_whole`: it gets the records' own bytes."""
        self.add_store(spec, takes_raw=is_whole)
        if read_as is not None and read_as in self.formats_read:
            self.ledger.record_type(spec.name, "whole record" if is_whole else "part of a record", read_as)

    def add_repartition_topic(self, name: str, partitions: int | None = None) -> str:
        """Declare an internal topic, and return its full name. The caller adds its sinks and its source."""
        topic = check_name(f"{self.application}-{name}-repartition", "the name of a repartition topic")
        if topic in self.repartitions:
            raise TopologyError(f"two topics would have the name {topic}: give one of the steps another with name=")
        self.repartitions[topic] = partitions
        return topic

    def gather_none(self, node: Node) -> None:
        """The node keeps state for the key None, so the repartition topics before it must not spread that key."""
        topics, waiting, seen = set[str](), [node], {node}
        while waiting:
            before = waiting.pop()
            topics.update([before.source.topic] if before.source else [])
            waiting += set(before.parents) - seen
            seen.update(before.parents)
        node.none_keys = "gathered" if topics <= self.repartitions.keys() else "spread"
        self.stores.update({name: replace(self.stores[name], has_none=True) for name in node.writes})
        for writer in self.nodes.values():
            if writer.sink and writer.sink.topic in topics & self.repartitions.keys():
                writer.sink = replace(writer.sink, gathers_none=True)

    def _in_ledger(self, end: End) -> End:
        if end.topic not in self.repartitions:
            return end
        holder = end.topic.removeprefix(f"{self.application}-")
        return replace(end, key=self.ledger.keys_in_topic(holder, end.key), value=self.ledger.values(holder, end.value))

    def _free(self, name: str) -> str:
        candidate, number = name, 1
        while candidate in self.nodes:
            number += 1
            candidate = f"{name}-{number}"
        return candidate


def changelog_topic(application: str, store: str) -> str:
    """The topic that backs a store."""
    return f"{application}-{store}-changelog"
