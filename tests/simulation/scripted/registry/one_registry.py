"""Nodes of a schema registry beside one broker, to which something particular happens."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from dataclasses import replace
from functools import partial
from typing import Any, TypeVar
from unittest import mock

import trio

from barnabas.client.cluster import Cluster as ClientCluster
from barnabas.client.consumer import Consumer
from barnabas.client.errors import TimedOut
from barnabas.client.producer import Producer
from barnabas.registry.decisions.decision import Decision
from barnabas.registry.decisions.deletion import delete_subject
from barnabas.registry.decisions.registration import Registration, register
from barnabas.registry.errors import RegistryError
from barnabas.registry.formats.library import Library
from barnabas.registry.log.reader import LogReader
from barnabas.registry.log.writer import LogWriter
from barnabas.registry.long_work import LONG
from barnabas.registry.process import ensure_topic
from barnabas.registry.records import Reference, Schema, SchemaVersion
from barnabas.registry.settings import RegistrySettings
from barnabas.registry.state import State
from barnabas.registry.subjects import Subject
from barnabas.registry.workers import Workers
from tests.simulation.scripted.script import play, until
from tests.simulation.scripted.setting_life import ONE_BROKER
from tests.simulation.world.cluster import Cluster, Violation

T = TypeVar("T")
TOPIC = "_schemas"


class Node:
    """A node of the registry that has just started."""

    async def start(
        self, client: ClientCluster, nursery: trio.Nursery, level: str = "NONE", workers: Workers | None = None
    ) -> None:
        self.reader = LogReader(client, TOPIC, State(level))
        await nursery.start(self.reader.run)
        self.writer = LogWriter(self.reader, 30.0, workers)

    async def register(self, name: str, subject: str = "s") -> int:
        """The id."""
        wanted = Registration(Schema(f'{{"type":"enum","name":"{name}","symbols":["A"]}}'))
        found = await self.writer.write(
            partial(register, library=Library(), subject=Subject(".", subject), wanted=wanted)
        )
        return found.id

    async def delete(self, subject: str = "s") -> list[int]:
        """The numbers of the deleted versions."""
        return await self.writer.write(partial(delete_subject, subject=Subject(".", subject), permanent=False))


def play_registry(script: Callable[[Cluster, ClientCluster, trio.Nursery], Awaitable[None]], seed: int = 1) -> None:
    """The script gets a cluster with a topic for the schemas."""

    async def main(cluster: Cluster) -> None:
        cluster.start()
        await until(cluster.is_ready, 30.0, "the cluster is not ready")
        async with cluster.client("client-0") as client:
            await ensure_topic(client, RegistrySettings(cluster.bootstrap))
            async with trio.open_nursery() as nursery:
                await script(cluster, client, nursery)
                nursery.cancel_scope.cancel()

    with mock.patch("time.time_ns", return_value=1_000_000):
        play(seed, main, controllers=1, brokers=1, settings=ONE_BROKER)


def read_after_a_change(seed: int) -> None:
    """Violation if the node that has answered a change does not show it yet."""

    async def script(cluster: Cluster, client: ClientCluster, nursery: trio.Nursery) -> None:
        node = Node()
        await node.start(client, nursery)
        given = await node.register("A")
        if not node.reader.state.with_id(".", given):
            raise Violation(f"the node gave out id {given}, and does not know it")

    play_registry(script, seed)


def lose_an_answer(seed: int) -> None:
    """Violation if a change happens twice because the answer to its commit was lost."""
    commit, lost = Producer.commit_transaction, list[int]()

    async def lose(producer: Producer[Any, Any]) -> None:
        await commit(producer)
        if not lost:
            lost.append(1)
            raise TimedOut("the answer was lost")

    async def script(cluster: Cluster, client: ClientCluster, nursery: trio.Nursery) -> None:
        node = Node()
        await node.start(client, nursery)
        await node.register("A")
        with mock.patch.object(Producer, "commit_transaction", lose):
            try:
                deleted = await node.delete()
            except RegistryError as error:
                raise Violation(f"a change that has happened is answered with: {error}") from None
        if deleted != [1]:
            raise Violation(f"version 1 was deleted, and the answer is {deleted}")

    play_registry(script, seed)


def write_while_a_node_catches_up(seed: int) -> None:
    """Violation if a request fails because the log grew while the node asked for its end."""
    offsets, delayed = Consumer.offsets, list[int]()

    async def script(cluster: Cluster, client: ClientCluster, nursery: trio.Nursery) -> None:
        one, other = Node(), Node()

        async def answer_late(consumer: Consumer[Any, Any], wanted: Any) -> Any:
            found = await offsets(consumer, wanted)
            if not delayed:
                delayed.append(1)
                await other.register("A")
                await one.reader.wait_for(0)
            return found

        for node in (one, other):
            await node.start(client, nursery)
        with mock.patch.object(Consumer, "offsets", answer_late):
            try:
                given = await one.register("B")
            except RegistryError as error:
                raise Violation(f"a healthy registry answers: {error}") from None
        if given != 2:
            raise Violation(f"the second schema has id {given}")

    play_registry(script, seed)


def write_before_a_long_schema(seed: int) -> None:
    """Violation if a long schema becomes a version though it does not fit to the one that was written while it was
    compared.
    """
    fields = ('"int"', '"long"', '"int","doc":"' + LONG * "x" + '"')
    first, second, long = (
        Registration(Schema(f'{{"type":"record","name":"R","fields":[{{"name":"a","type":{field}}}]}}'))
        for field in fields
    )
    library, subject = Library(), Subject(".", "s")

    async def script(cluster: Cluster, client: ClientCluster, nursery: trio.Nursery) -> None:
        node, decided, written = Node(), list[State](), trio.Event()

        def decide_on_second(state: State) -> Decision[SchemaVersion]:
            decided.append(state)
            if len(decided) == 2:  # in its turn, so what comes now is written after it
                written.set()
            return register(state, library, subject, second)

        async def in_no_thread(work: Callable[[], T]) -> T:
            if not decided:
                nursery.start_soon(node.writer.write, decide_on_second)
            await written.wait()
            return work()

        await node.start(client, nursery, "BACKWARD", Workers(threads=in_no_thread))
        await node.writer.write(partial(register, library=library, subject=subject, wanted=first))
        try:
            found = await node.writer.write(partial(register, library=library, subject=subject, wanted=long))
        except RegistryError as error:
            if error.code == 40901:
                return
            raise
        raise Violation(f"an incompatible schema became version {found.version}")

    play_registry(script, seed)


def change_what_another_node_knows(seed: int) -> None:
    """Violation if a node drops the rules that another node wrote, or judges a reference by what it used to contain."""
    rules = '{"domainRules":[{"name":"hide","type":"ENCRYPT"}]}'

    def record(name: str, type: str, *used: str) -> Schema:
        text = f'{{"type":"record","name":"{name}","fields":[{{"name":"a","type":"{type}"}}]}}'
        return Schema(text, references=tuple(Reference(type, each, 1) for each in used))

    async def script(cluster: Cluster, client: ClientCluster, nursery: trio.Nursery) -> None:
        one, other = Node(), Node()
        libraries = {one: Library(), other: Library()}

        async def add(node: Node, subject: str, schema: Schema) -> SchemaVersion:
            wanted, name = Registration(schema), Subject(".", subject)
            return await node.writer.write(partial(register, library=libraries[node], subject=name, wanted=wanted))

        for node in libraries:
            await node.start(client, nursery, "BACKWARD")
        await add(other, "label", record("L", "int"))
        await add(other, "tag", record("L", "long"))
        await add(other, "s", replace(record("R", "L", "label"), rule_set=rules))
        if (await add(one, "s", record("R", "L", "tag"))).schema.rule_set != rules:
            raise Violation("a new version has lost the rules of the one before")
        for subject in ("s", "tag"):
            for permanent in (False, True):
                await other.writer.write(partial(delete_subject, subject=Subject(".", subject), permanent=permanent))
        await add(other, "tag", record("L", "string"))
        await add(other, "s", record("R", "L", "label"))
        try:
            found = await add(one, "s", record("R", "L", "tag"))
        except RegistryError as error:
            if error.code == 40901:
                return
            raise
        raise Violation(f"an incompatible schema became version {found.version}")

    play_registry(script, seed)
