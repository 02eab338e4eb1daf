"""A group whose coordinator stands still for longer than a session. One member lives all the while, and one dies."""

from __future__ import annotations

import random
from typing import Any, Final

import trio

from barnabas.client.admin import Admin
from barnabas.client.admin_types import NewTopic
from barnabas.client.cluster import Cluster as ClientCluster
from barnabas.client.consumer import Consumer
from barnabas.replicated.stall_grace import CONTACT_SECONDS
from tests.simulation.trace import Trace
from tests.simulation.world import scheduler
from tests.simulation.world.cluster import Cluster
from tests.simulation.world.pauses import HOST

PARTITIONS: Final = 4
SESSION: Final = 3.0
PAUSE: Final = 6.0
"""Seconds; the broker's own session is longer."""
FENCED: Final = 20.0
"""Seconds after which the broker comes back fenced, and leads again."""
_SETTINGS: Final[dict[str, object]] = {
    "http.listener": "none",
    "offsets.topic.replication.factor": 1,
    "offsets.topic.num.partitions": 1,
    "group.consumer.min.session.timeout.ms": 1000,
    "group.consumer.session.timeout.ms": int(SESSION * 1000),
    "group.consumer.min.heartbeat.interval.ms": 100,
    "group.consumer.heartbeat.interval.ms": 1000,
}
_START_SECONDS: Final = 5.0
_SLACK: Final = 10.0
"""Seconds for clients to find the coordinator, and to be told of their partitions."""


class _Member:
    """A consumer on a host of its own."""

    def __init__(self, cluster: Cluster, number: int) -> None:
        self.host: Final = f"client-{number}"
        self.network: Final = cluster.network.at(self.host)
        self.owned: frozenset[Any] = frozenset()
        self.given_up = 0
        self.scope: Final = trio.CancelScope()
        self._changed = trio.Event()
        self._cluster = cluster

    async def run(self) -> None:
        HOST.set(self.host)
        rng = random.Random(f"{self._cluster.seed}/{self.host}")
        with self.scope:
            async with (
                ClientCluster(self._cluster.bootstrap, client_id=self.host, network=self.network, rng=rng) as client,
                Consumer(
                    client,
                    topics=["t"],
                    group="g",
                    group_protocol="consumer",
                    on_assigned=self._assigned,
                    on_revoked=self._released,
                ) as consumer,
            ):
                async for _ in consumer:
                    pass

    async def _assigned(self, places: frozenset[Any]) -> None:
        self._now_owns(self.owned | places)

    async def _released(self, places: frozenset[Any]) -> None:
        self._now_owns(self.owned - places)
        self.given_up += len(places)

    def _now_owns(self, places: frozenset[Any]) -> None:
        self.owned = places
        self._changed.set()
        self._changed = trio.Event()

    async def owns(self, count: int) -> None:
        while len(self.owned) != count:
            await self._changed.wait()


def outlast(seed: int, pause: float = PAUSE) -> None:
    """AssertionError where the member that lives loses anything, or waits for the other one for too long."""

    failures: list[str] = []

    async def main() -> None:
        async with trio.open_nursery() as nursery:
            cluster = Cluster(seed, nursery, Trace(), controllers=1, brokers=1, clients=3, settings=_SETTINGS)
            cluster.start()
            await trio.sleep(_START_SECONDS)
            assert cluster.is_ready()
            network = cluster.network.at("client-2")
            async with ClientCluster(cluster.bootstrap, network=network, rng=random.Random(seed)) as client:
                await Admin(client).create_topics([NewTopic("t", PARTITIONS, 1)])
            alive, gone = _Member(cluster, 0), _Member(cluster, 1)
            for member in (alive, gone):
                nursery.start_soon(member.run)
            await alive.owns(PARTITIONS // 2)
            await gone.owns(PARTITIONS // 2)
            alive.given_up = 0
            broker = cluster.brokers[0].host
            cluster.pauses.pause(broker)
            await trio.sleep(pause / 2)
            gone.network.die()
            gone.scope.cancel()
            await trio.sleep(pause / 2)
            cluster.pauses.resume(broker)
            with trio.move_on_after(CONTACT_SECONDS + _SLACK) as patience:
                await alive.owns(PARTITIONS)
            if alive.given_up:
                failures.append(f"a member that lives lost {alive.given_up} partitions")
            if patience.cancelled_caught:
                failures.append("a member that is gone holds up the other one")
            nursery.cancel_scope.cancel()

    with Trace().takes_logs():
        scheduler.run(seed, main)
    assert not failures, failures[0]
