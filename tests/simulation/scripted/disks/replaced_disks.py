"""Disks are replaced, one after another or several at once, and brokers and controllers die in between: what an in-sync
replica still holds is led again, and what no disk holds any more is led by nobody until somebody accepts the loss.

`run` plays one history, drawn from a seed, in a simulated cluster with three brokers. Its records are counted: whenever
all is quiet, each partition must be led and complete, or be gone with its disks and have no leader.
"""

from __future__ import annotations

import random
from collections.abc import Callable, Iterable
from functools import partial
from typing import Any, Final

import trio

from barnabas.client.admin import Admin
from barnabas.client.admin_types import NewTopic
from barnabas.client.producer import Producer
from tests.simulation.scripted.script import play, until
from tests.simulation.world.anatomy import replicas_of
from tests.simulation.world.cluster import Cluster, Node, Violation

SHARED: Final = "shared"
"""Its partitions have a replica on each broker."""
ALONE: Final = "alone"
"""Each of its partitions is on one broker only."""

_ROUNDS: Final = 3
_TIMEOUT: Final = 30.0
_QUIET: Final = 1.0
"""Seconds after which a partition without a leader is not about to get one."""
_SETTINGS: Final[dict[str, object]] = {"broker.session.timeout.ms": 3000, "barnabas.log.continue.after.loss": False}

Place = tuple[str, int]


def run(seed: int) -> None:
    """Violation where a partition is led that should not be, or the other way round, or lacks records."""
    rng = random.Random(f"{seed}/replaced disks")

    async def script(cluster: Cluster) -> None:
        cluster.start()
        await until(cluster.is_ready, _TIMEOUT, "the cluster is not ready")
        client = cluster.client("client-0")
        async with client, Producer(client) as producer:
            await _History(cluster, rng, Admin(client), producer).play()

    directories, controllers = rng.choice([1, 2, 2]), rng.choice([1, 3])
    play(seed, script, controllers=controllers, brokers=3, settings=_SETTINGS, directories=directories)


class _History:
    def __init__(self, cluster: Cluster, rng: random.Random, admin: Admin, producer: Producer[Any, Any]) -> None:
        self._cluster = cluster
        self._rng = rng
        self._admin = admin
        self._producer = producer
        self._records: dict[Place, int] = {}
        """How many each partition holds."""

    async def play(self) -> None:
        assignments = [(1, 2, 3), (2, 3, 1), (3, 1, 2)]
        await self._admin.create_topics(
            [
                NewTopic(SHARED, assignments=assignments, configs={"min.insync.replicas": "2"}),
                NewTopic(ALONE, assignments=[(1,), (2,), (3,), (1,), (2,), (3,)]),
            ]
        )
        self._records = {(SHARED, index): 0 for index in range(3)} | {(ALONE, index): 0 for index in range(6)}
        for _ in range(_ROUNDS):
            await self._write()
            await self._until_complete(self._records)
            gone = await self._replace_some()
            await self._restart_all()
            await self._check(gone)

    async def _write(self) -> None:
        for (topic, index), count in self._records.items():
            for number in range(self._rng.randint(1, 3)):
                await self._producer.send(topic, f"{count + number}".encode(), partition=index, timestamp=number)
                self._records[topic, index] += 1

    # What happens to disks

    async def _replace_some(self) -> set[Place]:
        """Of up to three brokers at once; the partitions that no disk holds any more."""
        nodes = self._rng.sample(self._cluster.brokers, self._rng.choice([1, 1, 2, 3]))
        async with trio.open_nursery() as nursery:
            for node in nodes:
                nursery.start_soon(node.stop if self._rng.random() < 0.3 else node.kill)
        for node in nodes:
            paths = list(node.platters)
            node.replace_disks(*(self._rng.sample(paths, 1) if self._rng.random() < 0.5 else paths))
        gone = {place for place in self._records if not any(map(_holder_of(place), self._cluster.brokers))}
        for node in nodes:
            await self._start(node)
        await until(self._cluster.is_ready, _TIMEOUT, "not ready though all disks are replaced")
        if len(nodes) == len(self._cluster.brokers):
            await self._decide(gone)
        return gone

    async def _decide(self, gone: set[Place]) -> None:
        """All brokers were down at once, and the last leader's log may be gone. Of the others nobody knows whether they
        had everything when they died; they had, so that an election of any of them loses nothing.
        """
        await trio.sleep(_QUIET)
        shared = {place for place in self._records if place[0] == SHARED} - gone
        undecided = sorted(place for place in shared if self._state(place).leader < 0)
        if undecided:
            await self._admin.elect_leaders(undecided, unclean=True)

    async def _start(self, node: Node) -> None:
        """It may die once more, before or after it has told the controller anything, and a controller with it."""
        node.start()
        if self._rng.random() < 0.5:
            await trio.sleep(self._rng.choice([0.05, 0.2, 0.3, 0.5, 1.0]))
            await node.kill()
            node.start()
        if self._rng.random() < 0.3:
            controller = self._rng.choice(self._cluster.controllers)
            await controller.kill()
            await trio.sleep(self._rng.choice([0.0, 0.3]))
            controller.start()

    async def _restart_all(self) -> None:
        """In order, one after another."""
        for node in self._rng.sample(self._cluster.brokers, 3):
            await self._until_complete(place for place in self._records if self._state(place).leader > 0)
            await node.stop()
            node.start()
            await until(self._cluster.is_ready, _TIMEOUT, f"not ready though {node} is started")

    # What must be

    async def _check(self, gone: set[Place]) -> None:
        await trio.sleep(_QUIET)
        for place in gone:
            state = self._state(place)
            if state.leader > 0:
                raise Violation(f"{place} is led by {state.leader}, and its records are gone: {state}")
        if gone:
            await self._admin.elect_leaders(sorted(gone), unclean=True)
            await trio.sleep(_QUIET)
        for place in gone:  # the new leader skips the offsets that it knew
            self._records[place] = max(_end_of(node, place) or 0 for node in self._cluster.brokers)
        await self._until_complete(self._records)

    async def _until_complete(self, places: Iterable[Place]) -> None:
        """Wait until these are led, and every replica has as many records as were written."""
        for place in list(places):
            await until(partial(self._is_complete, place), _TIMEOUT, f"{place} is not led and complete")

    def _is_complete(self, place: Place) -> bool:
        state = self._state(place)
        ends = [_end_of(node, place) for node in self._cluster.brokers if node.id in state.replicas]
        return state.leader > 0 and set(state.isr) == set(state.replicas) and set(ends) == {self._records[place]}

    def _state(self, place: Place) -> Any:
        topic, index = place
        return self._cluster.newest_image.topics.by_name(topic).partitions[index]


def _holder_of(place: Place) -> Callable[[Node], bool]:
    folder = f"{place[0]}-{place[1]}"
    return lambda node: any(folder in platter.root.names for platter in node.platters.values())


def _end_of(node: Node, place: Place) -> int | None:
    if node.handle is None:
        return None
    logs = (replica.log for replica in replicas_of(node) if (replica.topic, replica.index) == place)
    return next((log.log_end_offset for log in logs), None)
