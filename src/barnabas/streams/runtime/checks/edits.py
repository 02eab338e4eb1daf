"""Keeps the shapes of an application's state in its status topic, and checks them at each start.

A shape is written before the first commit that has such data, and deleted only when no such data can be read any more.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from typing import Final

import msgspec

from barnabas.client.admin import Admin
from barnabas.client.cluster import Cluster
from barnabas.client.consumer import Consumer
from barnabas.client.errors import BrokerError, ClientError
from barnabas.client.producer.producer import Producer
from barnabas.protocol.errors import ErrorCode
from barnabas.streams.errors import TopologyError
from barnabas.streams.runtime.checks.continuity import has_records, offsets_of
from barnabas.streams.runtime.logs import log_spans
from barnabas.streams.runtime.waiting import log
from barnabas.streams.serdes.python import classes_named
from barnabas.streams.shapes.changes import clash, conflicts, is_of_records, today
from barnabas.streams.shapes.ledger import Shape
from barnabas.streams.shapes.outline import Slot
from barnabas.streams.status import Status, read_status, status_topic
from barnabas.streams.topology.topology import Topology

_SURVEYED: Final = 100_000
"""Records at the end of each partition. A start must not wait for a huge changelog."""


def holders_of(topology: Topology) -> dict[str, str]:
    """The topic of each holder. A global table is none: it is read again after an edit."""
    stores = {name: topology.changelog(name) for name in topology.stores if name not in topology.global_stores}
    return stores | {topic.removeprefix(f"{topology.application}-"): topic for topic in topology.repartitions}


def _is_among(shape: Shape, shapes: Collection[Shape]) -> bool:
    return any(msgspec.structs.replace(it, module=shape.module) == shape for it in shapes)


class Shapes:
    """Call `objections`, then `start`, and `record` before each commit that `has_news`."""

    def __init__(self, cluster: Cluster, producer: Producer, topology: Topology) -> None:
        self._cluster: Final = cluster
        self._producer: Final = producer
        self._topology: Final = topology
        self._ledger: Final = topology.ledger
        self._holders: Final = holders_of(topology)
        self._kept: list[Shape] = []
        self._found: set[bytes] = set()
        self._recorded: Final[set[bytes]] = set()

    async def objections(self, status: Status, filled: Collection[str]) -> list[str]:
        """`filled` are the internal topics that had records before the status was read."""
        self._take(status, filled)
        if not (suspects := [shape for shape, _ in self._conflicts()]):
            return []
        harmless = [it for it in suspects if await self._is_gone(it)] if await self._is_stopped() else []
        # Another instance may just have found the same, deleted those shapes, and started.
        self._take(await read_status(self._cluster, self._topology.application) or Status(), filled)
        self._kept = [shape for shape in self._kept if shape not in harmless]
        return sorted({self._objection(shape, why) for shape, why in self._conflicts()})

    async def adopt(self, filled: Collection[str]) -> None:
        """An earlier release has recorded no classes. Take those that its data names as they are defined today."""
        for holder in sorted(holder for holder, topic in self._holders.items() if topic in filled):
            doubts = await self._survey(holder) if holder in self._ledger.undeclared else set()
            for shape in self._ledger.shapes.copy().values():
                if shape.holder == holder and (shape.name or any(slot.members for slot in shape.outline.values())):
                    doubts.add(shape.name or "the enums of its declared type")
            if doubts:
                log.warning(
                    "an earlier release wrote %s, so this start cannot check %s. If you have renumbered an enum or "
                    "renamed a field since then, the state is misread: stop, and add a migration",
                    holder,
                    ", ".join(sorted(doubts)),
                )
        await self._write({id: shape for id, shape in self._ledger.shapes.copy().items() if shape.name})

    async def _survey(self, holder: str) -> set[str]:
        """Returns what stays unrecorded."""
        cluster, topic = self._cluster, self._holders[holder]
        partitions = (await cluster.refresh([topic])).topics[topic].partitions
        spans = await log_spans(cluster, [(topic, number) for number in partitions])
        starts = {tp: max(start, end - _SURVEYED) for tp, (start, end) in spans.items()}
        named: set[tuple[str, str]] = set()
        async with Consumer(cluster, isolation_level="read_uncommitted", tracing=False) as consumer:
            await consumer.assign(starts, stop_at_end=True)
            async for columns in consumer.columns():
                named |= classes_named(b"".join(filter(None, [*columns.keys, *columns.values])))
        unknown = {"any class that only its older records have" for it in spans if starts[it] > spans[it][0]}
        for name, module in sorted(named):
            try:
                self._ledger.record_named(holder, name, module)
            except ValueError:
                unknown.add(f"{name} (no single class has that name)")
        return unknown

    async def start(self, *, is_topology_new: bool) -> None:
        """Shapes must follow the topology in the log, or earlier releases take the topic for somebody else's."""
        declared = self._declared()
        current = filter(None, [today(shape, declared) for shape in self._kept])
        shapes = {shape.id: shape for shape in (*self._kept, *current, *declared)}
        if not is_topology_new:
            self._recorded.update(self._found & shapes.keys())
        elif fields := self._ledger.omissible_in_keys:
            log.warning(
                "a key whose JSON lacks %s is another key than one that has its default: write it always or never",
                " or ".join(sorted(fields)),
            )
        await self._write(shapes)
        for id in sorted(self._found - shapes.keys()):
            await self._producer.send(status_topic(self._topology.application), None, key=id)

    @property
    def has_news(self) -> bool:
        """Whether a class has been stored that the status topic does not name."""
        return not self._recorded.issuperset(self._ledger.shapes.copy())

    async def record(self) -> None:
        """Raises ClientError, and TopologyError if other code has stored one of the classes since the start."""
        shapes = self._ledger.shapes.copy()
        await self._check_peers(shapes.values())  # a shape that clashes would keep the other code from starting too
        await self._write(shapes)
        await self._check_peers(shapes.values())  # of two that write at once, at least one sees the other

    async def _check_peers(self, own: Collection[Shape]) -> None:
        status = await read_status(self._cluster, self._topology.application) or Status()
        for id, theirs in status.shapes.items():
            is_news = theirs.name and id not in self._found and theirs not in own
            if is_news and (ours := today(theirs, ())) and _is_among(ours, own) and (why := clash(theirs, ours)):
                raise TopologyError(f"another instance runs other code, and {self._objection(theirs, why)}")

    async def _write(self, shapes: Mapping[bytes, Shape]) -> None:
        for id, shape in shapes.items():
            if id not in self._recorded and shape.holder in self._holders:
                await self._producer.send(status_topic(self._topology.application), msgspec.json.encode(shape), key=id)
            self._recorded.add(id)

    def _declared(self) -> list[Shape]:
        return [shape for shape in self._ledger.shapes.copy().values() if not shape.name]

    def _take(self, status: Status, filled: Collection[str]) -> None:
        """Values of an earlier version are the business of their migration."""
        self._found = set(status.shapes)
        self._kept = [
            shape
            for shape in (*self._unrecorded(status, filled), *status.shapes.values())
            if shape.holder in self._holders
            and (shape.side == "key" or shape.version >= self._ledger.versions.get(shape.holder, 0))
        ]

    def _unrecorded(self, status: Status, filled: Collection[str]) -> Iterator[Shape]:
        """An earlier release kept only the declared fields of a table's records, and at most listed their names."""
        stores = status.deployment.description.stores if status.deployment else {}
        recorded = {shape.holder for shape in status.shapes.values() if is_of_records(shape)}
        for shape in filter(is_of_records, self._declared()):
            if shape.holder not in recorded and self._holders.get(shape.holder) in filled:
                was = stores.get(shape.holder)
                outline = {path: Slot() for path in was.fields} if was and was.value == "json" else shape.outline
                yield Shape(shape.holder, "part of a record", outline)

    def _conflicts(self) -> Iterator[tuple[Shape, str]]:
        declared = self._declared()
        followed = {store for node in self._topology.nodes for parent in node.parents for store in parent.writes}
        for shape in self._kept:
            found = conflicts(shape, today(shape, declared), self._kept, is_followed=shape.holder in followed)
            if why := next(found, None):
                yield shape, why

    def _objection(self, shape: Shape, why: str) -> str:
        holder, application = shape.holder, self._topology.application
        ways = ["Undo the edit"]
        if holder not in self._topology.stores:
            ways.append("let the old code process all of that topic and stop it")
        if topic := self._can_refill(shape):
            command = f"barnabas group reset-offsets {application} --topic {topic} --to-earliest --execute"
            ways.append(f"stop all instances and have the topic read again with `{command}`")
        if shape.side == "key":
            return f"the keys in {holder} would change: {why}. {', '.join(ways)}, or give the step a new name="
        migrate = f'add a function to App(migrations={{"{holder}": [...]}})'
        return f"the values in {holder} no longer fit: {why}. {', '.join(ways)}, or {migrate}"

    def _can_refill(self, shape: Shape) -> str | None:
        """The topic, if reading it again replaces these rows. A table with a history would call its records late."""
        if shape.side != "part of a record" or (spec := self._topology.stores[shape.holder]).kind != "key_value":
            return None
        topic = self._topology.topics_filling(spec.name)[0]
        return topic if spec.holds == f"table of {topic}" else None

    async def _is_stopped(self) -> bool:
        application = self._topology.application
        group = (await Admin(self._cluster).describe_groups([application]))[application]
        if isinstance(group, BrokerError) and group.code == ErrorCode.GROUP_ID_NOT_FOUND:
            return True
        if isinstance(group, ClientError):
            raise group
        return not group.members

    async def _is_gone(self, shape: Shape) -> bool:
        """Whether its holder has nothing left to read, or is about to be filled again."""
        cluster, application = self._cluster, self._topology.application
        topic, source = self._holders[shape.holder], self._can_refill(shape)
        names = [topic, source] if source else [topic]
        views = (await cluster.refresh(names)).topics
        spans = await log_spans(cluster, [(name, number) for name in names for number in views[name].partitions])
        offsets = await offsets_of(cluster, application, spans)
        if source and all(offsets.get(it, end) <= start for it, (start, end) in spans.items() if it[0] == source):
            return True
        unread = {it: max(start, offsets.get(it, 0)) for it, (start, _) in spans.items() if it[0] == topic}
        return not unread or not await has_records(cluster, unread)
