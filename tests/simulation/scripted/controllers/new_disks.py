"""A controller gets a new disk, and nobody makes an administrative call. The cluster needs `SETTINGS`."""

from __future__ import annotations

import trio

from barnabas.client.admin import Admin
from barnabas.operations.voters import remove_voter
from tests.simulation.scripted.script import play, until
from tests.simulation.world.anatomy import quorum_of
from tests.simulation.world.cluster import Cluster, Node, Violation

SETTINGS = {"barnabas.auto.rejoin": True}
TIMEOUT = 60.0


def has_vote(cluster: Cluster, node: Node) -> bool:
    """Whether all controllers run, and count the node's present directory as a voter."""
    if any(each.handle is None for each in cluster.controllers):
        return False
    return all(quorum_of(node).identity.key in quorum_of(each).voters for each in cluster.controllers)


async def replace_controllers_disk(cluster: Cluster, node: Node) -> None:
    """Returns when it votes again. It needs two other voters. A node with both roles also loses its replicas."""
    await _restart_empty(cluster, node)
    await until(lambda: has_vote(cluster, node), TIMEOUT, f"{node} has not rejoined the quorum")


async def _restart_empty(cluster: Cluster, node: Node) -> None:
    await node.kill()
    node.replace_disks(*node.platters)
    node.start()
    await until(cluster.is_ready, TIMEOUT, f"the cluster is not ready though {node} has a new disk")


async def remove(cluster: Cluster, node: Node) -> None:
    async with cluster.client("client-1") as client:
        await remove_voter(Admin(client), node.id, TIMEOUT)


async def stays_out(cluster: Cluster, node: Node) -> None:
    await trio.sleep(6)
    if has_vote(cluster, node):
        raise Violation(f"{node} was removed, and is a voter again")


def run(seed: int) -> None:
    """Each controller loses its disk in turn. Then an administrator removes the last, which loses another disk."""

    async def script(cluster: Cluster) -> None:
        cluster.start()
        await until(cluster.is_ready, TIMEOUT, "the cluster is not ready")
        for node in cluster.controllers:
            await replace_controllers_disk(cluster, node)
        await remove(cluster, node)
        await stays_out(cluster, node)
        await _restart_empty(cluster, node)
        await stays_out(cluster, node)

    play(seed, script, controllers=3, brokers=3 if seed % 2 else 1, both_roles=bool(seed % 2), settings=SETTINGS)
