"""Three nodes of a schema registry beside a cluster in which brokers die and the network breaks, while clients register
and delete schemas at whichever node.

No id stands for two schemas, ids grow, and each client finds its own subjects as it was told that they are.
"""

from __future__ import annotations

import random
from collections.abc import Callable
from functools import partial
from types import SimpleNamespace
from typing import Final, TypeVar
from unittest import mock

import trio

from barnabas.client.cluster import Cluster as ClientCluster
from barnabas.client.errors import ClientError
from barnabas.registry.decisions.decision import Decision
from barnabas.registry.decisions.deletion import delete_subject
from barnabas.registry.decisions.registration import Registration, register
from barnabas.registry.errors import RegistryError
from barnabas.registry.formats.library import Library
from barnabas.registry.log.reader import LogReader
from barnabas.registry.log.writer import LogWriter
from barnabas.registry.process import ensure_topic
from barnabas.registry.records import Record, Schema, SchemaVersion
from barnabas.registry.settings import RegistrySettings
from barnabas.registry.state import State
from barnabas.registry.subjects import Subject
from tests.simulation.faults.schedule import Nemesis, Plan
from tests.simulation.scripted.script import play, until
from tests.simulation.workloads.transactions import now_ms
from tests.simulation.world.cluster import Cluster, Violation

T = TypeVar("T")
NODES: Final = 3
CLIENTS: Final = 5
_SETTINGS: Final[dict[str, object]] = {
    "broker.session.timeout.ms": 2000,
    "broker.heartbeat.interval.ms": 500,
    "transaction.state.log.num.partitions": 1,
}
_KINDS: Final = ("process crash", "partition", "one-way partition", "lost connections", "isolated node")
_PATIENCE: Final = 60.0
_TIMEOUT: Final = 6.0
_SECONDS: Final = 25.0
_UNKNOWN: Final = (50001, 50002)
"""Errors after which a change may have happened or not."""
_SHARED: Final = 4
"""Schemas that all clients register now and then."""


class Node:
    """One node of the registry, which is killed and started again."""

    def __init__(self, cluster: Cluster, number: int) -> None:
        self._writer: LogWriter | None = None
        self._cluster = cluster
        self._number = number
        self._rng = random.Random(f"{cluster.seed}/registry/{number}")
        self._calls: set[trio.CancelScope] = set()
        self.may_die = True

    async def run(self) -> None:
        """One life after another."""
        life = 0
        while True:
            life += 1
            network = self._cluster.network.at(f"client-{self._number % 2}")
            client = ClientCluster(
                self._cluster.bootstrap,
                client_id=f"registry-{self._number}.{life}",
                request_timeout=10.0,
                network=network,
                rng=random.Random(f"{self._cluster.seed}/registry/{self._number}/{life}"),
            )
            length = self._rng.expovariate(1 / 8)
            with trio.move_on_after(length if self.may_die else float("inf")) as scope:
                try:
                    async with client, trio.open_nursery() as nursery:
                        await self._live(client, nursery)
                        await trio.sleep_forever()
                except* ClientError:
                    pass  # it could not start, and tries again
            self._writer = None
            for call in self._calls:
                call.cancel()
            if scope.cancelled_caught:
                network.die()
            await trio.sleep(self._rng.uniform(0.01, 1.0))

    async def _live(self, client: ClientCluster, nursery: trio.Nursery) -> None:
        settings = RegistrySettings(self._cluster.bootstrap, timeout=_TIMEOUT)
        await ensure_topic(client, settings)
        reader = LogReader(client, settings.topic, State("NONE"))
        await nursery.start(reader.run)
        self._writer = LogWriter(reader, settings.timeout)

    async def write(self, decide: Callable[[State], Decision[T]]) -> T:
        """Raises RegistryError."""
        if self._writer is None:
            raise RegistryError(50001, "this node does not run")
        with trio.CancelScope() as call:
            self._calls.add(call)
            try:
                return await self._writer.write(decide)
            finally:
                self._calls.remove(call)
        raise RegistryError(50002, "this node has died")


class Client:
    """Has subjects of its own, so it knows what there must be."""

    def __init__(self, nodes: list[Node], seed: int, number: int, told: dict[int, str]) -> None:
        self._nodes = nodes
        self._number = number
        self._told = told
        """What all clients were told: the schema of each id."""
        self._rng = random.Random(f"{seed}/registry/client/{number}")
        self._library = Library()
        self._count = 0
        self.subject = Subject(".", f"s{number}")
        self.versions: dict[int, str] = {}
        self.changes = 0
        """How many were answered."""
        self.stopping = False

    async def run(self) -> None:
        """Until it is to stop, after an answer."""
        while not self.stopping or not self.versions:
            await trio.sleep(self._rng.expovariate(8))
            node = self._rng.choice(self._nodes)
            change = self._delete if self.versions and self._rng.random() < 0.15 else self._register
            try:
                await change(node)
                self.changes += 1
            except RegistryError as error:
                if error.code not in _UNKNOWN:
                    raise Violation(f"{self.subject} has {self.versions}, and then: {error}") from None
                if change == self._register or self.versions:
                    self._begin_anew()

    def _begin_anew(self) -> None:
        """Nobody knows what the last change has done, and a late one may still come."""
        self._count += 1
        self.subject = Subject(".", f"s{self._number}.{self._count}")
        self.versions = {}

    async def _register(self, node: Node) -> None:
        self._count += 1
        is_shared = self._rng.random() < 0.4
        name = f"Shared{self._rng.randrange(_SHARED)}" if is_shared else f"E{self._number}_{self._count}"
        wanted = Registration(Schema(f'{{"type":"enum","name":"{name}","symbols":["A"]}}'))
        found = await node.write(partial(register, library=self._library, subject=self.subject, wanted=wanted))
        if self._told.setdefault(found.id, name) != name:
            raise Violation(f"id {found.id} was given out for {self._told[found.id]}, and again for {name}")
        known = next((version for version, text in self.versions.items() if text == name), None)
        expected = known or max(self.versions, default=0) + 1
        if found.version != expected:
            raise Violation(f"{self.subject} has {self.versions}, and {name} became version {found.version}")
        self.versions[found.version] = name

    async def _delete(self, node: Node) -> None:
        for permanent in (False, True):
            numbers = await node.write(partial(delete_subject, subject=self.subject, permanent=permanent))
            if numbers != sorted(self.versions):
                raise Violation(f"{self.subject} had {self.versions}, and {numbers} were deleted")
        self.versions = {}


@mock.patch("barnabas.client.producer.producer.time", SimpleNamespace(time_ns=lambda: now_ms() * 1_000_000))
def run_seed(seed: int, seconds: float = _SECONDS) -> None:
    """Violation if an id stands for two schemas, ids do not grow, or a change is lost or happens twice. `seconds`: how
    long things go wrong.
    """

    async def script(cluster: Cluster) -> None:
        cluster.start()
        await until(cluster.is_ready, _PATIENCE, "the cluster is not ready")
        nodes = [Node(cluster, number) for number in range(NODES)]
        told: dict[int, str] = {}
        clients = [Client(nodes, seed, number, told) for number in range(CLIENTS)]
        nemesis = Nemesis(cluster, Plan(_KINDS, pause=1.5, length=1.5, synced=False))
        async with trio.open_nursery() as nursery:
            for node in nodes:
                nursery.start_soon(node.run)
            async with trio.open_nursery() as working:
                for client in clients:
                    working.start_soon(client.run)
                nursery.start_soon(nemesis.run)
                await trio.sleep(seconds)
                await nemesis.heal()
                await nemesis.repair()
                for node in nodes:
                    node.may_die = False
                for client in clients:
                    client.stopping = True
                working.cancel_scope.deadline = trio.current_time() + _PATIENCE
            if working.cancel_scope.cancelled_caught:
                raise Violation(f"clients get no answer in {_PATIENCE:g} s after everything was healed")
            await _check(cluster, clients, told)
            nursery.cancel_scope.cancel()

    play(seed, script, controllers=3, brokers=3, settings=_SETTINGS)


async def _check(cluster: Cluster, clients: list[Client], told: dict[int, str]) -> None:
    """Read everything as a node does that starts now."""
    async with cluster.client("client-0") as client, trio.open_nursery() as nursery:
        state = _Watched("NONE")
        await nursery.start(LogReader(client, "_schemas", state).run)
        for id, name in told.items():
            if state.names.get(id, name) != name:
                raise Violation(f"id {id} was told to be {name}, and is {state.names[id]}")
        for each in clients:
            found = {version.version: _name(version) for version in state.versions(each.subject)}
            if found != each.versions:
                raise Violation(f"{each.subject} should have {each.versions}, and has {found}")
        nursery.cancel_scope.cancel()


class _Watched(State):
    """Sees that ids are right in the order of the log."""

    def __init__(self, level: str) -> None:
        super().__init__(level)
        self.names: dict[int, str] = {}

    def replay(self, record: Record) -> None:
        if isinstance(record, SchemaVersion):
            name, last = _name(record), max(self.names, default=0)
            if record.id not in self.names and record.id <= last:
                raise Violation(f"id {record.id} comes after {last}")
            if self.names.setdefault(record.id, name) != name:
                raise Violation(f"id {record.id} is {self.names[record.id]}, and then {name}")
        super().replay(record)


def _name(version: SchemaVersion) -> str:
    return version.schema.text.split('"')[7]
