"""Replicas are sent to disks that are too small for them. The partitions on those disks must still take records.

Broker 1 has a large and a small disk, broker 2 two small ones, and broker 3 two large ones.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import Final

import trio

from tests.simulation.scripted.disks.changes.stage import TIMEOUT, Place, Stage, perform
from tests.simulation.scripted.script import until
from tests.simulation.world.cluster import Node, Violation

SMALL: Final = "/disk2"
ARCHIVE: Final = ("archive", 0)

_KEPT_FREE: Final = 100_000
_SMALL_BYTES: Final = 400_000
_LARGE_BYTES: Final = 4_000_000
_RECORD_BYTES: Final = 10_000
_SETTLE_SECONDS: Final = 8.0
_SETTINGS: Final = {
    "barnabas.log.min.free.bytes": _KEPT_FREE,
    "replica.fetch.max.bytes": 2 * _RECORD_BYTES,
    "log.retention.ms": -1,  # the records are from 1970, so the first check would empty the large partition
}
_BALANCER: Final = {"barnabas.balancer.enable": True, "barnabas.balancer.interval.ms": 500}


def between_disks(seed: int) -> None:
    """A move that does not fit is refused. One whose room is taken away while it runs is given up."""

    async def script(stage: Stage) -> None:
        node = stage.cluster.brokers[0]
        refusal = (await stage.admin.move_replicas(1, {ARCHIVE: SMALL}))[ARCHIVE]
        if refusal is None:
            raise Violation("a move to a disk that is too small is accepted")
        for _ in range(4):  # so that the copy takes several steps
            await stage.write(ARCHIVE, size=500_000)
        node.platters[SMALL].size = _LARGE_BYTES
        await trio.sleep(2.0)
        assert (await stage.admin.move_replicas(1, {ARCHIVE: SMALL}))[ARCHIVE] is None
        node.platters[SMALL].size = _LARGE_BYTES // 2
        await trio.sleep(_SETTLE_SECONDS)
        if any(name.startswith("archive") for name in node.platters[SMALL].root.names):
            raise Violation("a copy that does not fit stays on the disk")
        await _takes_records(stage)

    _perform(seed, script, {"replica.alter.log.dirs.io.max.bytes.per.second": 500_000})


def new_replicas(seed: int) -> None:
    """New partitions avoid full disks and full brokers, and a copy from another broker gets the roomiest disk."""

    async def script(stage: Stage) -> None:
        first, second, _ = stage.cluster.brokers
        await stage.create("copy", [3])
        await _fill(stage, ("copy", 0))
        await stage.admin.alter_partition_reassignments({("copy", 0): [1]})
        await until(lambda: stage.state(("copy", 0)).replicas == (1,), TIMEOUT, "a move that fits does not end")
        for platter in (first.platters[SMALL], *second.platters.values()):
            platter.size = _KEPT_FREE
        await trio.sleep(_SETTLE_SECONDS)
        await stage.create_anywhere("new", 12)
        await _takes_records(stage, *(("new", index) for index in range(12)))

    _perform(seed, script)


def between_brokers(seed: int) -> None:
    """An operator's move to a broker that is too small waits, and ends once there is room."""

    async def script(stage: Stage) -> None:
        await stage.admin.alter_partition_reassignments({ARCHIVE: [2]})
        await trio.sleep(_SETTLE_SECONDS)
        await _takes_records(stage)
        for platter in stage.cluster.brokers[1].platters.values():
            platter.size = _LARGE_BYTES
        await until(lambda: stage.state(ARCHIVE).replicas == (2,), TIMEOUT, "the move does not end")
        await stage.until_whole()

    _perform(seed, script)


def by_the_balancer(seed: int) -> None:
    """Broker 1 is drained, and only the small broker 2 may take replicas. The large partition stays where it is."""

    async def script(stage: Stage) -> None:
        await trio.sleep(_SETTLE_SECONDS)
        await stage.cordon(3, 1)
        with trio.move_on_after(2 * _SETTLE_SECONDS):
            await until(lambda: 2 in stage.state(ARCHIVE).replicas, TIMEOUT, "")
            raise Violation("the balancer moves a partition to a broker that has no room for it")
        if stage.state(("orders", 0)).replicas != (2,):
            raise Violation("the balancer does not move a partition that fits")
        await _takes_records(stage)

    _perform(seed, script, _BALANCER)


def taken_back(seed: int) -> None:
    """The balancer takes a move back if another program uses up the target's room."""

    async def script(stage: Stage) -> None:
        target = stage.cluster.brokers[1]
        _resize(target, _LARGE_BYTES, _LARGE_BYTES)
        await trio.sleep(_SETTLE_SECONDS)
        await stage.cordon(3, 1)
        await until(lambda: 2 in stage.state(ARCHIVE).adding_replicas, TIMEOUT, "the balancer begins no move")
        _resize(target, _SMALL_BYTES, _SMALL_BYTES)
        await until(lambda: stage.state(ARCHIVE).replicas == (1,), TIMEOUT, "the move is not taken back")
        await _takes_records(stage)

    _perform(seed, script, {**_BALANCER, "barnabas.balancer.throttled.rate": 40_000})


def _perform(seed: int, script: Callable[[Stage], Awaitable[None]], more: dict[str, object] | None = None) -> None:
    """Put the large partition on broker 1's large disk, and a small one on every small disk."""

    async def prepared(stage: Stage) -> None:
        await stage.create("archive", [1])
        await stage.create("orders", [1], [2], [2])
        await stage.until_whole()
        first, second, third = stage.cluster.brokers
        assert "orders-0" in first.platters[SMALL].root.names
        _resize(first, _LARGE_BYTES, _SMALL_BYTES)
        _resize(second, _SMALL_BYTES, _SMALL_BYTES)
        _resize(third, _LARGE_BYTES, _LARGE_BYTES)
        await _fill(stage, ARCHIVE)
        await trio.sleep(2.0)
        await script(stage)

    perform(seed, prepared, directories=2, settings={**_SETTINGS, **(more or {})})


def _resize(node: Node, *sizes: int) -> None:
    for platter, size in zip(node.platters.values(), sizes, strict=True):
        platter.size = size


async def _fill(stage: Stage, place: Place) -> None:
    """Make the partition larger than a small disk."""
    for _ in range(_SMALL_BYTES // _RECORD_BYTES + 10):
        await stage.write(place, size=_RECORD_BYTES)


async def _takes_records(stage: Stage, *places: Place) -> None:
    with trio.move_on_after(_SETTLE_SECONDS):
        await stage.write(*places, size=_RECORD_BYTES)
        return
    raise Violation("a partition takes no records, because its disk is full")
