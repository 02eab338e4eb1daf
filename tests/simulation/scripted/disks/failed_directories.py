"""One of a broker's two log directories fails while the broker runs. Others lead the partitions in it at once, and the
broker goes on with the rest. Restarted with a disk that works, it takes part in everything again.
"""

from __future__ import annotations

import errno
import random
from typing import Any, Final

import trio

from tests.simulation.scripted.script import Sends, play, until
from tests.simulation.world.cluster import Cluster, Node

TOPIC: Final = "t"
PARTITIONS: Final = 12

_TIMEOUT: Final = 30.0
_FAILOVER: Final = 10.0
"""Seconds; less than `replica.lag.time.max.ms`, after which a follower that is silent is waited for no longer."""
_SETTINGS: Final[dict[str, object]] = {"broker.session.timeout.ms": 3000}


def run(seed: int) -> None:
    """Violation where a partition takes no more records, or the broker does not use the directory that works."""
    rng = random.Random(f"{seed}/failed directories")

    async def script(cluster: Cluster) -> None:
        cluster.start()
        await until(cluster.is_ready, _TIMEOUT, "the cluster is not ready")
        sends = Sends(TOPIC, PARTITIONS, 3)
        async with trio.open_nursery() as nursery:
            nursery.start_soon(sends.run, cluster)
            await until(lambda: sends.all_arrived, _TIMEOUT, "not every partition takes records")
            await _fail(cluster, sends, rng.choice(cluster.brokers))
            nursery.cancel_scope.cancel()

    play(seed, script, controllers=rng.choice([1, 3]), brokers=3, settings=_SETTINGS, directories=2)


async def _fail(cluster: Cluster, sends: Sends, node: Node) -> None:
    _, platter = node.platters.values()  # the metadata log is in the first one
    lost = {index for index in range(PARTITIONS) if f"{TOPIC}-{index}" in platter.root.names}
    assert {node.id} < {state.leader for index, state in _partitions(cluster).items() if index in lost}
    platter.failing, began = errno.EIO, trio.current_time()

    def is_written() -> bool:
        return min(sends.last.values()) > began + 1.0

    def is_led_by_others() -> bool:
        return all((node.id in state.isr) == (index not in lost) for index, state in _partitions(cluster).items())

    await until(is_written, _FAILOVER, "a partition takes no records though only one directory failed")
    await until(is_led_by_others, _TIMEOUT, f"{node} is not in sync with just what is in its other directory")
    platter.failing = None
    await node.kill()
    node.start()
    await until(
        lambda: all(len(state.isr) == 3 for state in _partitions(cluster).values()), _TIMEOUT, "not all in sync again"
    )


def _partitions(cluster: Cluster) -> dict[int, Any]:
    partitions: dict[int, Any] = cluster.newest_image.topics.by_name(TOPIC).partitions
    return partitions
