"""Disks that take seconds for each sync, as under full load, while nothing fails.

Alone in a run: then the leader of the quorum must stay, and no broker may count as dead.
"""

from __future__ import annotations

from typing import Final

import trio

from tests.simulation.faults.schedule import Fault, Nemesis
from tests.simulation.world.anatomy import quorum_of
from tests.simulation.world.cluster import Cluster, Violation

NAME: Final = "slow syncs"
_SECONDS: Final = (1.0, 4.0, 10.0)


async def slow_syncs(nemesis: Nemesis) -> None:
    """On one node, on all controllers, or everywhere."""
    cluster = nemesis.cluster
    everywhere: list[list[str]] = [
        [nemesis.rng.choice(cluster.nodes).host],
        [node.host for node in cluster.controllers],
        [node.host for node in cluster.nodes],
    ]
    hosts, seconds = nemesis.rng.choice(everywhere), nemesis.rng.choice(_SECONDS)
    before = _leadership(cluster)
    nemesis.note(f"syncs take up to {seconds:g} s on {', '.join(hosts)}")
    for host in hosts:
        cluster.weather.slow_syncs[host] = seconds
    await trio.sleep(nemesis.length())
    for host in hosts:
        cluster.weather.slow_syncs.pop(host, None)
    if nemesis.plan.kinds == (NAME,) and not nemesis.plan.more:
        if before != (now := _leadership(cluster)):
            raise Violation(f"disks were slow and nothing failed, and the quorum has another leader: {before}, {now}")
        if fenced := [each.id for each in cluster.newest_image.cluster.brokers.values() if each.fenced]:
            raise Violation(f"disks were slow and nothing failed, and brokers are fenced: {fenced}")


def _leadership(cluster: Cluster) -> tuple[int, int]:
    """The quorum's newest epoch, and who leads in it."""
    active = cluster.active_controller()
    epoch = max(quorum_of(node).epoch for node in cluster.controllers)
    return epoch, -1 if active is None else active.id


KINDS: dict[str, Fault] = {NAME: slow_syncs}
