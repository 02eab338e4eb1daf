"""A broker that loses its controllers, but not its clients: how soon these find whoever leads now.

Drawn from a seed: whether it reaches the other brokers, which of the ways are cut, how many controllers there are. From
the moment at which another broker leads a partition, a client that used the lost one has so many seconds until its next
acknowledgement, however long the cut lasts.
"""

from __future__ import annotations

import random
from typing import Final

import trio

from tests.simulation.scripted.script import Sends, play, until
from tests.simulation.world.cluster import Cluster, Violation

SESSION_SECONDS: Final = 3.0
SENT_ON_SECONDS: Final = 3.0
SENT_ON_BY_NOBODY_SECONDS: Final = 9.0
"""Where the lost broker reaches nobody that could tell it."""
_READY_SECONDS: Final = 30.0
_CUT_SECONDS: Final = 16.0
SETTINGS: Final = {"broker.session.timeout.ms": int(SESSION_SECONDS * 1000), "broker.heartbeat.interval.ms": 500}
_TOPIC: Final = "t"


def run_seed(seed: int) -> None:
    """Violation when clients wait for too long, or when all is not well after the cut."""
    rng = random.Random(f"{seed}/lost controllers")
    alone = rng.random() < 0.3
    direction = rng.choice(["both", "out", "in"])

    async def script(cluster: Cluster) -> None:
        cluster.start()
        await until(cluster.is_ready, _READY_SECONDS, "not ready")
        sends = Sends(_TOPIC, 3, 3)
        cluster.nursery.start_soon(sends.run, cluster)
        await until(lambda: sends.all_arrived, _READY_SECONDS, "nothing was acknowledged")
        await trio.sleep(rng.random())
        lost = rng.choice(cluster.brokers)
        others = [node.host for node in (cluster.nodes if alone else cluster.controllers) if node is not lost]
        ends = ([lost.host], others) if direction != "in" else (others, [lost.host])
        routes = cluster.routes(*ends, both_ways=direction == "both")
        for route in routes:
            route.cut()
        await _watch(cluster, sends, lost.id, SENT_ON_BY_NOBODY_SECONDS if alone else SENT_ON_SECONDS)
        for route in routes:
            route.heal()
        await until(cluster.is_ready, _READY_SECONDS, "not ready again")

    play(seed, script, controllers=rng.choice([1, 3]), brokers=3, settings=SETTINGS)


async def _watch(cluster: Cluster, sends: Sends, lost: int, limit: float) -> None:
    """Look at each partition that another one leads, for as long as the cut lasts."""
    since: dict[int, float] = {}
    end = trio.current_time() + _CUT_SECONDS
    while (now := trio.current_time()) < end:
        for partition in cluster.newest_image.topics.by_name(_TOPIC):
            led_since = since.setdefault(partition.index, now) if partition.leader not in (lost, -1) else now
            waits = now - max(led_since, sends.last[partition.index])
            if waits > limit:
                raise Violation(
                    f"broker {partition.leader} leads {_TOPIC}-{partition.index}, and for {waits:g} s nothing was"
                    f" acknowledged, while broker {lost} has lost its controllers"
                )
        await trio.sleep(0.05)
    if not since:
        raise Violation(f"nobody leads in the place of broker {lost}")
