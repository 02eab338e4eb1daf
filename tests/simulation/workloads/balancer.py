"""The load of the balancer: brokers that are drained and filled again, and operators who cancel its moves.

Brokers also go and come, because of the faults: `barnabas.balancer.broker.absent.ms` is short here, so that one that is
down for a while is emptied, and comes back as a new one.
"""

from __future__ import annotations

import random
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

import trio

from barnabas.client.admin import BROKER, Admin

if TYPE_CHECKING:
    from tests.simulation.workloads.clients import Workload

CORDONED: Final = "cordoned.log.dirs"
INTERVAL: Final = 0.5
"""Seconds between two looks of the balancer."""
PAUSE: Final = 4.0
"""Seconds for which it leaves a partition alone of which a move was cancelled."""
_DRAIN_SECONDS: Final = 4.0
_CANCEL_SECONDS: Final = 1.0


@dataclass(frozen=True, slots=True)
class BalancerLoad:
    """See the module."""

    at_once: int
    """How many partitions may move together."""
    absent_ms: int
    rate: int
    """Bytes a second."""

    @classmethod
    def drawn(cls, rng: random.Random) -> BalancerLoad:
        return cls(rng.choice([1, 2, 5]), rng.choice([1000, 3000, 20000]), rng.choice([100_000, 10_000_000]))

    @property
    def settings(self) -> dict[str, object]:
        """Of the nodes."""
        return {
            "barnabas.balancer.enable": True,
            "barnabas.balancer.interval.ms": int(INTERVAL * 1000),
            "barnabas.balancer.broker.absent.ms": self.absent_ms,
            "barnabas.balancer.concurrent.moves": self.at_once,
            "barnabas.balancer.cancelled.pause.ms": int(PAUSE * 1000),
            "barnabas.balancer.throttled.rate": self.rate,
        }


async def drain_brokers(world: Workload, number: int, name: str, rng: random.Random) -> None:
    """One broker after another is to have no replicas, for some seconds, until everything heals."""
    async with world.client(number, name) as client:
        admin = Admin(client)
        while not world.stopping:
            await world.pause(rng, _DRAIN_SECONDS)
            if not world.is_healed:
                broker = str(rng.choice(world.cluster.brokers).id)
                outcome = (await admin.alter_configs(BROKER, {broker: {CORDONED: "*"}}))[broker]
                world.note(name, f"broker {broker} is to be emptied: {outcome or 'done'}")
                await world.pause(rng, _DRAIN_SECONDS)
            for node in world.cluster.brokers:  # also those that could not be reached the last time
                await admin.alter_configs(BROKER, {str(node.id): {CORDONED: None}})
            world.done(name)


async def cancel_moves(world: Workload, number: int, name: str, rng: random.Random) -> None:
    """Now and then one of the moves is cancelled that are under way, until everything heals."""
    async with world.client(number, name) as client:
        admin = Admin(client)
        while not world.stopping:
            await world.pause(rng, _CANCEL_SECONDS)
            moving = sorted(await admin.list_partition_reassignments(world.load.lasting_places))
            world.done(name)
            if not moving or world.is_healed:
                continue
            place, began = rng.choice(moving), trio.current_time()
            outcome = (await admin.alter_partition_reassignments({place: None}))[place]
            world.note(name, f"{place[0]}-{place[1]} is to stay: {outcome or 'done'}")
            if outcome is None and not world.load.moves:  # otherwise another client may have moved it since
                world.history.cancelled[place] = (began, trio.current_time())
