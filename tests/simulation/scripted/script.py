"""One cluster, to which few things happen, in an order that a script says: for what whole runs show too seldom."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping, Sequence

import trio

from barnabas.client.admin import Admin
from barnabas.client.admin_types import NewTopic
from barnabas.client.producer import Producer
from tests.simulation.trace import Trace
from tests.simulation.world import scheduler
from tests.simulation.world.cluster import Cluster, Violation
from tests.simulation.world.releases import Release

PAUSE = 0.25
"""Seconds between two records of a partition."""


def play(
    seed: int,
    script: Callable[[Cluster], Awaitable[None]],
    *,
    controllers: int,
    brokers: int,
    settings: Mapping[str, object],
    directories: int = 1,
    spares: int = 0,
    both_roles: bool = False,
    releases: Sequence[Release] = (Release(),),
    trace: Trace | None = None,
) -> None:
    """The script gets the nodes before they are started. Raises the first Violation, by itself."""

    async def main() -> None:
        async with trio.open_nursery() as nursery:
            cluster = Cluster(
                seed,
                nursery,
                trace or Trace(),
                controllers=controllers,
                brokers=brokers,
                clients=2,
                settings={"http.listener": "none", **settings},
                directories=directories,
                spares=spares,
                both_roles=both_roles,
                releases=releases,
            )
            await script(cluster)
            nursery.cancel_scope.cancel()

    with (trace or Trace()).takes_logs():
        scheduler.run(seed, main)


async def until(condition: Callable[[], bool], seconds: float, what: str) -> None:
    """Wait until it is so; a Violation when that takes longer."""
    limit = trio.current_time() + seconds
    while not condition():
        if trio.current_time() > limit:
            raise Violation(f"{what} after {seconds:g} s")
        await trio.sleep(0.01)


class Sends:
    """Records with acks=all, one after another to each partition of a topic, and when each was acknowledged last."""

    def __init__(self, topic: str, partitions: int, replicas: int) -> None:
        self.topic = topic
        self.last = dict.fromkeys(range(partitions), float("-inf"))
        self.count = dict.fromkeys(range(partitions), 0)
        """How many records of each partition were acknowledged."""
        self._replicas = replicas

    async def run(self, cluster: Cluster) -> None:
        """Create the topic, and send for ever."""
        async with (
            cluster.client("client-0") as client,
            Producer(client, acks="all") as producer,
            trio.open_nursery() as nursery,
        ):
            (outcome,) = (
                await Admin(client).create_topics([NewTopic(self.topic, len(self.last), self._replicas)])
            ).values()
            if isinstance(outcome, Exception):
                raise Violation(f"topic {self.topic} cannot be created: {outcome}")
            for index in self.last:
                nursery.start_soon(self._send, producer, index)

    async def _send(self, producer: Producer[bytes, bytes], index: int) -> None:
        while True:
            await producer.send(self.topic, b"x", partition=index, timestamp=1)
            self.last[index] = trio.current_time()
            self.count[index] += 1
            await trio.sleep(PAUSE)

    @property
    def all_arrived(self) -> bool:
        """Whether each partition has acknowledged something."""
        return min(self.last.values()) >= 0
