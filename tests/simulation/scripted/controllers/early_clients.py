"""Clients that are there before their cluster: what brokers tell them, and how soon they are served.

Drawn from a seed: when each node starts, the controllers perhaps long after the brokers. Somebody asks each broker for
brokers again and again from the moment at which it listens, as clients do when they start. A producer that was there
first has so many seconds, once all nodes are ready, until its first record is acknowledged by all of them.
"""

from __future__ import annotations

import random
from contextlib import suppress
from typing import Final

import trio

from barnabas.client.network.connection import ConnectionLost, connect
from barnabas.protocol.messages.metadata import MetadataRequest, MetadataResponse
from tests.simulation.scripted.script import Sends, play, until
from tests.simulation.world.cluster import BROKER_PORT, Cluster, Node, Violation

SERVED_SECONDS: Final = 3.0
_READY_SECONDS: Final = 30.0
_APART: Final = 1.5
"""Seconds between the starts of brokers, at most; more, and a topic that needs all of them is refused by right."""
_LATE: Final = 12.0


def run_seed(seed: int) -> None:
    """Violation when a broker tells of no broker, or when clients are served late."""
    rng = random.Random(f"{seed}/early clients")
    late = rng.choice([0.0, _APART, _LATE])

    async def start(node: Node, delay: float) -> None:
        await trio.sleep(delay)
        node.start()

    async def script(cluster: Cluster) -> None:
        sends = Sends("t", 3, len(cluster.brokers))
        cluster.nursery.start_soon(sends.run, cluster)
        for node in cluster.nodes:
            longest = late if node.is_controller else _APART
            cluster.nursery.start_soon(start, node, rng.uniform(longest / 2, longest))
        for node in cluster.brokers:
            cluster.nursery.start_soon(_ask, cluster, node)
        await until(cluster.is_ready, _READY_SECONDS, "not ready")
        await until(lambda: sends.all_arrived, SERVED_SECONDS, "an early client is not served")

    play(seed, script, controllers=rng.choice([1, 3]), brokers=3, settings={})


async def _ask(cluster: Cluster, node: Node) -> None:
    """Each answer names brokers, and one of them as the controller."""
    network = cluster.network.at("client-1")
    async with trio.open_nursery() as nursery:
        while True:
            with suppress(ConnectionLost):
                connection = await connect(network, node.host, BROKER_PORT, "early", nursery=nursery)
                answer = await connection.request(MetadataRequest(topics=[]))
                connection.close()
                assert isinstance(answer, MetadataResponse)
                if answer.controller_id not in {each.node_id for each in answer.brokers}:
                    raise Violation(f"{node} tells of brokers {answer.brokers}, and controller {answer.controller_id}")
            await trio.sleep(0.1)
