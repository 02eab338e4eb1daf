"""An operator unregisters a broker that is down, or one that still runs. Its partitions keep taking records, and get
all their replicas back: from the broker when it returns, from an operator's moves, or from the balancer.
"""

from __future__ import annotations

from typing import Final

import trio

from tests.simulation.scripted.disks.changes.stage import TIMEOUT, Stage, perform
from tests.simulation.scripted.script import until
from tests.simulation.world.cluster import Violation

_GONE: Final = 1
_SHARED: Final = [("shared", index) for index in range(3)]
_ENDINGS: Final = ("it still runs", "it returns", "it returns with new disks", "an operator", "the balancer")


def run(seed: int) -> None:
    """The seed chooses how the partitions get their replicas back. Five seeds in a row cover all ways."""
    ending = _ENDINGS[seed % len(_ENDINGS)]

    async def script(stage: Stage) -> None:
        node = stage.cluster.brokers[0]
        await stage.create("shared", [1, 2], [2, 1], [3, 1])
        if ending in _ENDINGS[:2]:
            await stage.create("alone", [1])
        await stage.write()
        if ending != "it still runs":
            for route in stage.cluster.routes([node.host], [each.host for each in stage.cluster.controllers]):
                route.cut()  # so that the broker is not fenced first
            await node.kill()
        await stage.admin.unregister_broker(_GONE)
        await _goes_on(stage)
        if node.handle is None:
            node.recover_host()
        if ending == "it returns with new disks":
            node.replace_disks(*node.platters)
        if ending.startswith("it returns"):
            node.start()
        if ending == "an operator":
            await stage.admin.alter_partition_reassignments(dict.fromkeys(_SHARED, (2, 3)))
        if ending in _ENDINGS[3:]:
            await until(lambda: not stage.cluster.newest_image.topics.hosted.get(_GONE), TIMEOUT, "replicas stay")
            node.start()
            await until(lambda: _is_clear(stage), TIMEOUT, f"{node} keeps the logs that have moved away")
        await stage.until_whole()
        await stage.write()

    balancer = {"barnabas.balancer.enable": ending == "the balancer", "barnabas.balancer.interval.ms": 3000}
    perform(seed, script, directories=1 + seed % 2, settings={"broker.session.timeout.ms": 3000, **balancer})


async def _goes_on(stage: Stage) -> None:
    with trio.move_on_after(TIMEOUT / 3):
        await stage.write(*_SHARED)
        return
    raise Violation("a partition takes no records after one of its brokers was unregistered")


def _is_clear(stage: Stage) -> bool:
    node = stage.cluster.brokers[0]
    kept = [place for place in _SHARED if stage.log(node, place) and node.id not in stage.state(place).replicas]
    return stage.cluster.is_ready() and not kept
