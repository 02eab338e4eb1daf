"""One of a broker's two log directories fails and works again while the broker runs, but without some of the records
that were not on disk yet. Meanwhile the other replicas' broker dies, so that nobody leads.

What came back must not lead with fewer records than were acknowledged. In the end both brokers have everything, and the
one with the directory was not restarted.
"""

from __future__ import annotations

import errno
import random
from typing import Final

import trio

from tests.simulation.scripted.script import Sends, play, until
from tests.simulation.world.anatomy import replicas_of
from tests.simulation.world.cluster import CACHING, Cluster, Node, Violation

TOPIC: Final = "t"
PARTITIONS: Final = 8

_TIMEOUT: Final = 30.0
_SETTINGS: Final[dict[str, object]] = {
    **CACHING,
    "broker.session.timeout.ms": 3000,
    "min.insync.replicas": 2,
    "barnabas.log.dir.retry.ms": 200,
}


def run(seed: int) -> None:
    """Violation where a record is lost, or the directory is not used again."""
    rng = random.Random(f"{seed}/returned directories")

    async def script(cluster: Cluster) -> None:
        cluster.start()
        await until(cluster.is_ready, _TIMEOUT, "the cluster is not ready")
        sends = Sends(TOPIC, PARTITIONS, 2)
        async with trio.open_nursery() as nursery:
            nursery.start_soon(sends.run, cluster)
            await until(lambda: min(sends.count.values()) > 3, _TIMEOUT, "not every partition takes records")
            await _fail(cluster, sends, rng)
            nursery.cancel_scope.cancel()

    play(seed, script, controllers=rng.choice([1, 3]), brokers=2, settings=_SETTINGS, directories=2)


async def _fail(cluster: Cluster, sends: Sends, rng: random.Random) -> None:
    node, other = rng.sample(cluster.brokers, 2)
    path, platter = [*node.platters.items()][1]  # the metadata log is in the first one
    platter.failing = errno.EIO
    await until(lambda: not _uses(node, path), _TIMEOUT, f"{node} does not notice that {path} fails")
    await trio.sleep(rng.uniform(0.5, 1.5))
    await other.kill()
    await trio.sleep(rng.uniform(0.0, 1.0))
    platter.crash(rng)
    platter.failing = None
    await until(lambda: _uses(node, path), _TIMEOUT, f"{node} does not use {path} again")
    await trio.sleep(rng.uniform(0.0, 1.0))
    acknowledged = dict(sends.count)
    other.start()
    await until(lambda: _all_in_sync(cluster), _TIMEOUT, "not all in sync again")
    for each in cluster.brokers:
        for replica in replicas_of(each):
            if replica.topic == TOPIC and replica.log.log_end_offset < acknowledged[replica.index]:
                raise Violation(f"{each} lacks acknowledged records: {replica}, of {acknowledged[replica.index]}")
    if node.lives > 1:
        raise Violation(f"{node} was restarted")


def _uses(node: Node, path: str) -> bool:
    return node.handle is not None and path in [each.path for each in replicas_of(node).logs.online]


def _all_in_sync(cluster: Cluster) -> bool:
    partitions = cluster.newest_image.topics.by_name(TOPIC)
    return cluster.is_ready() and all(len(state.isr) == 2 and state.leader > 0 for state in partitions)
