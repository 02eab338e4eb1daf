"""A running cluster with a client, and the steps and checks that the scripts of this folder share."""

from __future__ import annotations

from collections import Counter
from collections.abc import Awaitable, Callable, Sequence
from typing import Any, Final

import trio

from barnabas.client.admin import BROKER, Admin
from barnabas.client.admin_types import NewTopic
from barnabas.client.producer import Producer
from tests.simulation.scripted.script import play, until
from tests.simulation.world.anatomy import replicas_of
from tests.simulation.world.cluster import Cluster, Node

TIMEOUT: Final = 30.0

Place = tuple[str, int]


class Stage:
    """See the module. `records` counts the acknowledged records of each partition."""

    def __init__(self, cluster: Cluster, admin: Admin, producer: Producer[bytes, bytes]) -> None:
        self.cluster = cluster
        self.admin = admin
        self.records: Counter[Place] = Counter()
        self._producer = producer

    async def create(self, topic: str, *assignments: Sequence[int]) -> None:
        await self._create(NewTopic(topic, assignments=assignments), len(assignments))

    async def create_anywhere(self, topic: str, partitions: int) -> None:
        """The controller places the partitions, each with one replica."""
        await self._create(NewTopic(topic, partitions, 1), partitions)

    async def _create(self, topic: NewTopic, partitions: int) -> None:
        (outcome,) = (await self.admin.create_topics([topic])).values()
        assert not isinstance(outcome, Exception), outcome
        self.records.update({(topic.name, index): 0 for index in range(partitions)})
        await until(lambda: self.cluster.newest_image.topics.by_name(topic.name) is not None, TIMEOUT, "no topic")

    async def cordon(self, *brokers: int) -> None:
        for broker in brokers:
            await self.admin.alter_configs(BROKER, {str(broker): {"cordoned.log.dirs": "*"}})
            await trio.sleep(3.0)  # until its next heartbeat

    async def write(self, *places: Place, size: int = 1) -> None:
        """One record to each of these partitions, or to all."""
        for topic, index in places or [*self.records]:
            await self._producer.send(topic, bytes(size), partition=index, timestamp=1)
            self.records[topic, index] += 1

    def state(self, place: Place) -> Any:
        """The partition's committed metadata."""
        return self.cluster.newest_image.topics.by_name(place[0]).partitions[place[1]]

    def log(self, node: Node, place: Place) -> Any:
        """The node's log of the partition, or None."""
        return None if node.handle is None else replicas_of(node).logs.get(*place)

    async def until_ready(self) -> None:
        await until(self.cluster.is_ready, TIMEOUT, "the cluster is not ready")

    async def until_whole(self, *places: Place) -> None:
        """Wait until these partitions, or all, are led, and each replica is in sync and has every record."""
        for place in places or self.records:
            await until(lambda: self._is_whole(place), TIMEOUT, f"{place} is not led and whole")  # noqa: B023

    def _is_whole(self, place: Place) -> bool:
        state = self.state(place)
        logs = [self.log(node, place) for node in self.cluster.brokers if node.id in state.replicas]
        ends = {None if log is None else log.log_end_offset for log in logs}
        return state.leader > 0 and set(state.isr) == set(state.replicas) and ends == {self.records[place]}


def perform(seed: int, script: Callable[[Stage], Awaitable[None]], **layout: Any) -> None:
    """Start a cluster and play the script. `layout` is for `play`."""

    async def main(cluster: Cluster) -> None:
        cluster.start()
        await until(cluster.is_ready, TIMEOUT, "the cluster is not ready")
        client = cluster.client("client-0")
        async with client, Producer(client) as producer:
            await script(Stage(cluster, Admin(client), producer))

    play(seed, main, **{"controllers": 1, "brokers": 3, "settings": {"broker.session.timeout.ms": 3000}, **layout})
