"""The end of a run with the balancer, after everything has healed and nobody writes any more:

- it comes to rest, and then moves nothing to and fro;
- a broker that is drained becomes empty, and one that is gone for good is replaced, if there are brokers enough;
- a broker that comes back gets its share.
"""

from __future__ import annotations

import random
from collections.abc import Awaitable, Callable, Collection
from typing import TYPE_CHECKING, Any, Final

import trio

from barnabas.client.admin import BROKER, Admin
from barnabas.controller.partitions.balancer import BALANCED
from tests.simulation.invariants.metadata import NO_LEADER
from tests.simulation.workloads.balancer import CORDONED, INTERVAL, PAUSE
from tests.simulation.world.anatomy import balancer_of, deciding_image_of
from tests.simulation.world.cluster import Cluster, Node, Violation

if TYPE_CHECKING:
    from tests.simulation.workloads.clients import Workload

_REST_SECONDS: Final = 100.0
"""The longest time until nothing needs to move any more."""
_NOTICE_SECONDS: Final = 6.0
"""Until it has heard of the latest changes: brokers tell of them with heartbeats."""
_STILL_SECONDS: Final = 10 * INTERVAL
_POLL_SECONDS: Final = 0.1


async def check_balancer(world: Workload, ready: Callable[[], Awaitable[None]]) -> None:
    """See the module. In the end all brokers run, and take replicas. `ready` waits until they do."""
    cluster, rng = world.cluster, random.Random(f"{world.cluster.seed}/balancing")
    spare = len(cluster.brokers) - world.load.replicas
    leaving = dict(zip(rng.sample(cluster.brokers, min(spare, 2)), rng.sample(["drained", "gone"], 2), strict=False))
    async with world.client(0, "drainer") as client:
        admin = Admin(client)
        await _take_replicas(admin, cluster)
        await _rests(cluster, ())
        for node, state in leaving.items():
            world.note("drainer", f"{node} is {state}, for good")
            if state == "gone":
                await node.kill()
            else:
                await admin.alter_configs(BROKER, {str(node.id): {CORDONED: "*"}})
            await trio.sleep(rng.uniform(0, 2.0))
        await _rests(cluster, leaving)
        for node, state in leaving.items():
            if state == "gone":
                node.start()
        await ready()
        await _take_replicas(admin, cluster)
        await _rests(cluster, ())


async def _take_replicas(admin: Admin, cluster: Cluster) -> None:
    """No broker is drained any more."""
    for node in cluster.brokers:
        error = (await admin.alter_configs(BROKER, {str(node.id): {CORDONED: None}}))[str(node.id)]
        if error is not None:
            raise Violation(f"{node} cannot take replicas again: {error}")


async def _rests(cluster: Cluster, empty: Collection[Node]) -> None:
    """Wait until these brokers are empty and nothing needs to move. Then nothing may move."""
    await trio.sleep(max(PAUSE, _NOTICE_SECONDS))
    since = trio.current_time()
    while (why := _unrest(cluster, empty)) is not None:
        if trio.current_time() > since + _REST_SECONDS:
            raise Violation(f"the balancer has not come to rest after {_REST_SECONDS:g} s: {why}")
        await trio.sleep(_POLL_SECONDS)
    before = _places(cluster.newest_image)
    await trio.sleep(_STILL_SECONDS)
    after = _places(cluster.newest_image)
    for key, replicas in before.items():
        if after.get(key) != replicas:
            raise Violation(
                f"the balancer moves a partition from {replicas} to {after.get(key)}, though nothing changed"
            )


def _unrest(cluster: Cluster, empty: Collection[Node]) -> str | None:
    controller = cluster.active_controller()
    if controller is None:
        return "no controller is active"
    for state in _partitions(cluster):
        if len(state.replicas) > len(cluster.brokers) - len(empty) or state.leader == NO_LEADER:
            continue  # it has to stay
        for node in empty:
            if node.id in state.replicas:
                return f"{node} still has a replica of {state}"
    if _places(cluster.newest_image) != _places(deciding_image_of(controller)):
        return "partitions move"  # the balancer sees its decisions before they are committed
    waits_for = balancer_of(controller).waits_for
    return None if waits_for == BALANCED else waits_for or "partitions move"


def _partitions(cluster: Cluster) -> list[Any]:
    return [state for topic in cluster.newest_image.topics for state in topic]


def _places(image: Any) -> dict[Any, tuple[int, ...]]:
    return {state.key: state.replicas for topic in image.topics for state in topic}
