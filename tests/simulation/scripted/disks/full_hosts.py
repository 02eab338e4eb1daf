"""Another program fills the disk of one host, or of several. Producers go on while enough replicas have room.

Three nodes have both roles. Each leads a partition of `orders`, which gets records, and one of `idle`, which gets none.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import Any, Final

import trio

from barnabas.client.admin import TOPIC
from tests.simulation.scripted.disks.changes.stage import TIMEOUT, Place, Stage, perform
from tests.simulation.scripted.script import until
from tests.simulation.world.cluster import DIRECTORY, Node, Violation
from tests.simulation.world.disk import ROOM
from tests.simulation.world.doctor import alarms

LIMIT: Final = 1_000_000
ORDERS: Final = [("orders", index) for index in range(3)]

_SOON: Final = 8.0
"""Much less than `replica.lag.time.max.ms`, after which a leader would drop a full follower anyway."""
_SETTINGS: Final = {
    "barnabas.log.min.free.bytes": LIMIT,
    "min.insync.replicas": 2,
    "broker.session.timeout.ms": 3000,
    "broker.heartbeat.interval.ms": 1000,
    "leader.imbalance.check.interval.seconds": 2,
}

Script = Callable[[Stage], Awaitable[None]]


def run(script: Script, seed: int, settings: dict[str, object] | None = None, **layout: Any) -> None:
    async def prepared(stage: Stage) -> None:
        for topic in ("orders", "idle"):
            await stage.create(topic, [1, 2, 3], [2, 3, 1], [3, 1, 2])
        await stage.write()
        await stage.until_whole()
        await script(stage)

    perform(seed, prepared, controllers=3, both_roles=True, settings=_SETTINGS | (settings or {}), **layout)


def leave_free(node: Node, size: int) -> None:
    node.platters[DIRECTORY].free = size


async def takes_records(stage: Stage, *places: Place) -> None:
    with trio.move_on_after(_SOON):
        await stage.write(*places or ORDERS)
        return
    raise Violation("producers wait for a full disk, though enough replicas have room")


async def leaves(stage: Stage, node: Node, *places: Place) -> None:
    def is_out() -> bool:
        return not any(node.id in stage.state(each).isr for each in places or stage.records)

    await until(is_out, _SOON, f"{node} has no room, and is still in an ISR")


async def nothing_changes(stage: Stage) -> None:
    before = [stage.state(each).partition_epoch for each in stage.records]
    await trio.sleep(_SOON)
    if before != [stage.state(each).partition_epoch for each in stage.records]:
        raise Violation("a replica on a full disk flaps in and out of the ISR")


async def one_host(stage: Stage) -> None:
    """It stays out through a failover of the controller, a restart, and a little more room. Then it returns."""
    cluster = stage.cluster
    node = cluster.brokers[cluster.seed % 3]
    leave_free(node, 0)
    await trio.sleep(1.1)
    await takes_records(stage)
    await leaves(stage, node)
    await nothing_changes(stage)
    await _doctor_blames(stage, node)

    for each in (cluster.active_controller(), node):
        assert each is not None
        await each.stop()
        each.start()
        await stage.until_ready()
        await trio.sleep(_SOON)
    await leaves(stage, node)
    await takes_records(stage)

    leave_free(node, LIMIT * 5 // 4)
    await nothing_changes(stage)
    await takes_records(stage)
    await _doctor_blames(stage, node)

    leave_free(node, ROOM)
    await stage.until_whole()
    await until(lambda: all(stage.state(each).has_preferred_leader for each in ORDERS), TIMEOUT, "it does not lead")
    assert await _causes(stage) == []


async def _causes(stage: Stage) -> list[Any]:
    found = [each for each in await alarms(stage.cluster, "client-1") if not each.check.startswith("leader-")]
    ailing = frozenset().union(*(each.ails for each in found))
    return [each for each in found if not (each.due_to and each.due_to <= ailing)]


async def _doctor_blames(stage: Stage, node: Node) -> None:
    found = await _causes(stage)
    assert [(each.check, each.entity) for each in found] == [("full-log-directory", f"broker {node.id}")], found
    assert "refuses" not in found[0].why


async def trimmed_while_out(stage: Stage) -> None:
    """Trims and deletions reach a replica that is out of the ISR and cannot copy, because they give it room."""
    node = stage.cluster.brokers[2]
    leave_free(node, 0)
    await leaves(stage, node)
    await takes_records(stage)
    await takes_records(stage)
    for offset in (1, 3):  # within its log, and beyond it
        await stage.admin.delete_records(dict.fromkeys(ORDERS, offset))
        assert [stage.log(node, each).log_start_offset for each in ORDERS] == [offset] * 3
    await stage.admin.delete_topics(["idle"])
    names = node.platters[DIRECTORY].root.names
    await until(lambda: not any(name.startswith("idle") for name in names), TIMEOUT, "a deleted topic stays")


async def all_hosts(stage: Stage) -> None:
    """Disks that fill at the same moment take no partition below its minimum. Two with room are enough again."""
    first, second, third = nodes = stage.cluster.brokers
    for node in nodes:
        leave_free(node, LIMIT - 1)
    with trio.move_on_after(_SOON):
        await until(lambda: any(len(stage.state(each).isr) < 2 for each in stage.records), TIMEOUT, "")
        raise Violation("full replicas leave an ISR that needs them")
    await stage.until_whole()
    await nothing_changes(stage)
    await stage.admin.delete_records(dict.fromkeys(ORDERS, 1))
    leave_free(first, ROOM)
    leave_free(second, ROOM)
    await leaves(stage, third)
    await takes_records(stage)


async def another_host_fails(stage: Stage) -> None:
    """A full replica that can still copy fills the gap. It does not take the lead, and leaves again afterwards."""
    first, _, third = stage.cluster.brokers
    leave_free(third, LIMIT - 1)
    await leaves(stage, third)
    await first.kill()
    await until(lambda: all(3 in stage.state(each).isr for each in stage.records), TIMEOUT, "it does not help out")
    await nothing_changes(stage)
    await takes_records(stage)
    first.start()
    await stage.until_ready()
    await leaves(stage, third)


async def few_replicas(stage: Stage) -> None:
    """Each partition is judged by its own replicas and its own minimum."""
    second, third = stage.cluster.brokers[1:]
    for topic, replicas in (("alone", [3]), ("both", [3, 2]), ("either", [3, 2])):
        await stage.create(topic, replicas)
    await stage.admin.alter_configs(TOPIC, {"either": {"min.insync.replicas": "1"}})
    await stage.write()
    leave_free(third, LIMIT - 1)
    await leaves(stage, third, ("either", 0))
    await takes_records(stage, ("either", 0))
    assert [(stage.state((each, 0)).leader, stage.state((each, 0)).isr) for each in ("alone", "both")] == [
        (3, (3,)),
        (3, (3, 2)),
    ]
    leave_free(second, LIMIT - 1)
    await trio.sleep(_SOON)
    leave_free(third, ROOM)
    await leaves(stage, second, ("either", 0))
    await takes_records(stage, ("either", 0), ("alone", 0))


async def one_of_two_directories(stage: Stage) -> None:
    """Only the replicas in the full directory leave. One that moves to the other directory returns."""
    node = stage.cluster.brokers[2]
    there = [each for each in stage.records if f"{each[0]}-{each[1]}" in node.platters[DIRECTORY].root.names]
    leave_free(node, 0)
    await leaves(stage, node, *there)
    await takes_records(stage)
    await stage.until_whole(*(each for each in stage.records if each not in there))
    assert await stage.admin.move_replicas(3, {there[0]: f"{DIRECTORY}2"}) == {there[0]: None}
    await stage.until_whole(there[0])


async def drained_by_the_balancer(stage: Stage) -> None:
    """The balancer waits for replicas that are out of sync, but these would never return."""
    node = stage.cluster.brokers[2]
    leave_free(node, 0)
    await leaves(stage, node)
    await stage.cordon(3)
    await until(lambda: all(3 not in stage.state(each).replicas for each in ORDERS), 4 * TIMEOUT, "it is not drained")
