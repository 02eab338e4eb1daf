"""What streams and tables have in common: a place in the graph, and what is known about the records there."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from functools import partial
from inspect import iscoroutinefunction
from typing import Any, Final

import msgspec

from barnabas.client.partitioner import partition_for_key
from barnabas.streams.errors import TopologyError
from barnabas.streams.serdes import JSON, PYTHON_KEY, TEXT, TEXT_OR_JSON, Declared, Serde, Windowed, json_of, serde_of
from barnabas.streams.serdes.none_keys import or_none
from barnabas.streams.serdes.windowed import size_of_times
from barnabas.streams.steps.origins import AddOrigin, DropOrigin
from barnabas.streams.steps.stateless import Function
from barnabas.streams.steps.step import Context, Step
from barnabas.streams.topology.graph import Graph, check_name
from barnabas.streams.topology.nodes import Node, Routing, Sink, Source

_KEEP_TEXT: Final = {TEXT.name, TEXT_OR_JSON.name, PYTHON_KEY.name}
"""These formats give a text the same bytes."""


class WindowedKeys(Serde[Windowed[Any]]):
    """`{"key": ..., "start": ..., "end": ...}`. As in Java, only the inner key chooses the partition."""

    def __init__(self, inner: Serde[Any]) -> None:
        super().__init__("windowed json", TEXT_OR_JSON.encode, json_of(Windowed).decode)
        self._inner: Final = inner

    def for_store(self, *, is_key: bool) -> Serde[Any]:
        return PYTHON_KEY

    def partition(self, key: Windowed[Any], value: object, count: int) -> int:
        """The partition of a record, among `count`."""
        return partition_for_key(self._inner.encode(key.key), count)


class Flow(msgspec.Struct, frozen=True):
    """The records that leave a node."""

    graph: Graph
    node: Node
    origin: str
    """The topic or the store that they come from. Names that the user leaves out are derived from it."""
    key: Serde[Any] | None
    """The keys' format. None once a function has made them."""
    value: Serde[Any] | None
    is_rekeyed: bool = False
    """Whether a key may now be in the wrong partition."""
    is_grouped: bool = False
    """Whether None is a key like any other."""

    @property
    def stored_key(self) -> Serde[Any]:
        """The keys' format in stores and internal topics."""
        stored = serde_of(self.key, is_key=True).for_store(is_key=True)
        return or_none(stored) if self.is_grouped else stored

    @property
    def stored_value(self) -> Serde[Any]:
        """The values' format in stores and internal topics."""
        return serde_of(self.value).for_store(is_key=False)

    def but(self, **changes: Any) -> Flow:
        """A copy with other fields."""
        return msgspec.structs.replace(self, **changes)

    def grouped(self) -> Flow:
        """The same records, on their way to an aggregate."""
        return self.but(is_grouped=self.graph.groups_none)

    def keeping_none(self) -> Flow:
        """Call it for a step that has a store by key."""
        if self.is_grouped:
            self.graph.gather_none(self.node)
        return self

    def named(self, name: str | None, kind: str) -> str:
        """The given name, or one such as `orders-count`."""
        return f"{self.origin}-{kind}" if name is None else check_name(name, "name")

    def then(
        self,
        kind: str,
        make: Callable[[Context], Step] | None,
        name: str | None = None,
        *,
        outlet: str = "",
        writes: Iterable[str] = (),
        reads: Iterable[str] = (),
    ) -> Flow:
        """The records after one more step."""
        node = self.graph.add(
            kind, [self.node], make, name=self.named(name, kind), outlet=outlet, writes=writes, reads=reads
        )
        return self.but(node=node)

    def merged(self, others: Iterable[Flow], name: str | None = None) -> Flow:
        """These records and the others'. A format stays known if all of them have it.

        Keys in different formats count as rekeyed, because equal keys may be in different partitions.
        """
        flows = [self, *others]
        first = min(flows, key=lambda flow: flow.origin)
        return Flow(
            self.graph,
            self.graph.add("merge", [flow.node for flow in flows], name=first.named(name, "merge")),
            first.origin,
            _common([flow.key for flow in flows], by_name=True),
            _common([flow.value for flow in flows], by_name=False),
            not all(flow.is_beside(first) for flow in flows),
            any(flow.is_grouped for flow in flows),
        )

    def repartitioned(self, name: str, *, key: Serde[Any] | None = None, partitions: int | None = None) -> Flow:
        """The same records after an internal topic. Give `key` if they must meet the keys of a topic in that format."""
        topic = self.graph.add_repartition_topic(name, partitions)
        known = key or self.key
        partition = known.partition if isinstance(known, WindowedKeys) else None
        in_topic = self.but(key=known).stored_key if key is None or partition else key.for_topic(topic, is_key=True)
        self.graph.add_sink(self.node, Sink(topic, in_topic, self.stored_value, partition, is_rekeyed=self.is_rekeyed))
        node = self.graph.add_source(Source(topic, in_topic, self.stored_value))
        return self.but(node=node, key=known, is_rekeyed=False)

    def gathered(self, name: str) -> Flow:
        """A table's records, with each key in its partition wherever producers have put it."""
        moved = self.then("add_origin", AddOrigin).repartitioned(name, key=self.key)
        assert moved.node.source is not None
        moved.node.source = msgspec.structs.replace(moved.node.source, is_table=True, is_gathered=True)
        return moved.then("drop_origin", DropOrigin)

    def by_key(self, name: str) -> Flow:
        """The same records, with each key in its partition."""
        return self.repartitioned(name, key=self.key) if self.is_rekeyed else self

    def is_beside(self, other: Flow) -> bool:
        """Whether each key is in the partition that has it in `other`. That needs equal keys to have equal bytes."""
        formats = {(flow.key or PYTHON_KEY).name for flow in (self, other)}
        return not self.is_rekeyed and (len(formats) == 1 or (TEXT.name in formats and formats <= _KEEP_TEXT))

    def beside(self, other: Flow, name: str) -> Flow:
        """The same records, with each key in the partition that has it in `other`."""
        return self if self.is_beside(other) else self.but(key=None).repartitioned(name, key=other.key)

    def write(self, topic: str | Function, key: Declared[Any] | None, value: Declared[Any] | None) -> None:
        """Add a sink for a topic of the user's, or for those that a function chooses."""
        of_keys = (self.key or TEXT_OR_JSON) if key is None else serde_of(key, is_key=True)
        of_values = (self.value or JSON) if value is None else serde_of(value)
        partition = self.key.partition if isinstance(self.key, WindowedKeys) else None
        if isinstance(topic, Function):
            if partition:
                raise TopologyError("a function cannot choose the topics for keys with windows: rekey() them first")
            choose = partial(_chosen_topic, self.graph.application, topic)
            self.then("route", None).node.routing = Routing(choose, of_keys, of_values)
            return
        sink = Sink(topic, of_keys.for_topic(topic, is_key=True), of_values.for_topic(topic, is_key=False), partition)
        if partition and (times := size_of_times(of_keys)):
            sink = msgspec.structs.replace(sink, partition=partial(_by_inner_key, times), partitions_bytes=True)
        gathers_none = self.is_grouped and not self.is_rekeyed
        sink = msgspec.structs.replace(sink, is_rekeyed=self.is_rekeyed, gathers_none=gathers_none)
        self.graph.add_sink(self.node, sink)


def _by_inner_key(times: int, key: bytes, value: object, count: int) -> int:
    return partition_for_key(key[:-times], count)


def _chosen_topic(application: str, function: Function, key: Any, value: Any) -> str:
    """A record's contents must not be able to direct it into the application's state."""
    topic = str.__str__(check_name(function.of(key, value), "a topic's name"))
    is_state = topic.startswith(f"{application}-") and topic.endswith(("-changelog", "-repartition"))
    if is_state or topic == f"{application}-status" or topic.startswith("__"):
        raise ValueError(f"{topic} is the name of an internal topic")
    return topic


def _common(formats: list[Serde[Any] | None], *, by_name: bool) -> Serde[Any] | None:
    first = formats[0]
    if first is None or None in formats:
        return None
    return first if all(one is first or (by_name and one and one.name == first.name) for one in formats) else None


def plain(function: Any, what: str) -> Any:
    """The user's function, if a step can call it."""
    if not callable(function):
        raise TopologyError(f"{what} takes a function, not {function!r}")
    if iscoroutinefunction(function):
        raise TopologyError(f"{what} cannot await {function.__name__}: only map_async takes an async function")
    return function


def of_value(function: Any, what: str) -> Function:
    """The user's function of a value."""
    return Function(plain(function, what))


def of_key_and_value(function: Any, what: str) -> Function:
    """The user's function of a key and a value."""
    return Function(plain(function, what), takes_key=True)
