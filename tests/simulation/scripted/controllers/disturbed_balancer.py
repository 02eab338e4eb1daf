"""A broker is drained, and the balancer moves its partitions slowly to others. Meanwhile

1. two brokers cannot reach each other, so that replicas are out of sync: nothing may move;
2. the active controller dies during a move: its successor may begin no other one beside it;
3. the broker dies to which a partition moves, and does not come back: the partition must go elsewhere.
"""

from __future__ import annotations

import random
from types import SimpleNamespace
from typing import Any, Final

import trio

from barnabas.client.admin import BROKER, Admin
from barnabas.client.admin_types import NewTopic
from barnabas.client.cluster import Cluster as ClientCluster
from barnabas.client.producer import Producer
from barnabas.controller.partitions.balancer import BALANCED
from tests.simulation.invariants.balancer import BalancerInvariants
from tests.simulation.scripted.script import play, until
from tests.simulation.workloads.balancer import CORDONED, BalancerLoad
from tests.simulation.world.anatomy import balancer_of
from tests.simulation.world.cluster import Cluster

TOPIC: Final = "t"
_ASSIGNMENTS: Final = ((1, 2), (2, 3), (3, 4), (4, 1))
_RECORDS: Final = 10
"""Of 1 kB in each partition. So a move takes ten seconds."""
_LOAD: Final = BalancerLoad(at_once=1, absent_ms=2000, rate=1000)
_SETTINGS: Final[dict[str, object]] = {
    **_LOAD.settings,
    "broker.session.timeout.ms": 2000,
    "broker.heartbeat.interval.ms": 500,
    "replica.lag.time.max.ms": 1000,
}
_TIMEOUT: Final = 60.0
_OUT_OF_SYNC: Final = 4.0
"""Seconds in which the balancer looks several times."""


def run(seed: int) -> None:
    """Violation where a move begins that should not, or the broker does not become empty."""
    rng = random.Random(f"{seed}/disturbed balancer")

    async def script(cluster: Cluster) -> None:
        cluster.start()
        await until(cluster.is_ready, _TIMEOUT, "the cluster is not ready")
        async with trio.open_nursery() as nursery:
            nursery.start_soon(_watch, cluster)
            async with cluster.client("client-0") as client:
                await Admin(client).create_topics([NewTopic(TOPIC, assignments=list(_ASSIGNMENTS))])
                await _write(client, _RECORDS)
                await until(lambda: _rests(cluster), _TIMEOUT, "the balancer does not come to rest")
                await _drain(cluster, client, rng)
            nursery.cancel_scope.cancel()

    play(seed, script, controllers=3, brokers=4, settings=_SETTINGS)


async def _watch(cluster: Cluster) -> None:
    """The rules that hold for every move."""
    history: Any = SimpleNamespace(cancelled={})
    invariants, before = BalancerInvariants(_LOAD, history), None
    while True:
        image = cluster.newest_image
        if image is not before:
            invariants.check(before, image)
        before = image
        await trio.sleep(0.01)


async def _write(client: ClientCluster, records: int) -> None:
    """So many to each partition."""
    async with Producer(client) as producer:
        for number in range(records * len(_ASSIGNMENTS)):
            await producer.send(TOPIC, bytes(1000), partition=number % len(_ASSIGNMENTS), timestamp=1)


async def _drain(cluster: Cluster, client: ClientCluster, rng: random.Random) -> None:
    drained, *others = rng.sample(cluster.brokers, len(cluster.brokers))
    partners = next(set(state.replicas) for state in _partitions(cluster) if drained.id in state.replicas)
    (cut_off,) = (node for node in others if node.id in partners)
    routes = cluster.routes([drained.host], [cut_off.host])
    for route in routes:
        route.cut()
    await _write(client, 1)  # a replica that lacks nothing stays in sync
    await until(lambda: any(len(state.isr) < 2 for state in _partitions(cluster)), _TIMEOUT, "all stay in sync")
    await Admin(client).alter_configs(BROKER, {str(drained.id): {CORDONED: "*"}})
    await trio.sleep(_OUT_OF_SYNC)
    for route in routes:
        route.heal()

    first = await _next_move(cluster)
    controller = cluster.active_controller()
    assert controller is not None
    await controller.kill()
    await until(lambda: not _state(cluster, first.index).is_reassigning, _TIMEOUT, f"{first} does not end")
    controller.start()

    second = await _next_move(cluster)
    (target,) = (node for node in others if node.id in second.adding_replicas)
    await target.kill()
    gone = {drained.id, target.id}
    await until(
        lambda: all(gone.isdisjoint(state.replicas) for state in _partitions(cluster)),
        _TIMEOUT * 2,
        f"a partition stays on {drained}, which is drained, or on {target}, which is gone",
    )


async def _next_move(cluster: Cluster) -> Any:
    """The partition that the balancer moves next."""
    await until(lambda: any(state.is_reassigning for state in _partitions(cluster)), _TIMEOUT, "no partition moves")
    return next(state for state in _partitions(cluster) if state.is_reassigning)


def _rests(cluster: Cluster) -> bool:
    controller = cluster.active_controller()
    return controller is not None and balancer_of(controller).waits_for == BALANCED


def _partitions(cluster: Cluster) -> list[Any]:
    return list(cluster.newest_image.topics.by_name(TOPIC))


def _state(cluster: Cluster, index: int) -> Any:
    return cluster.newest_image.topics.by_name(TOPIC).partitions[index]
