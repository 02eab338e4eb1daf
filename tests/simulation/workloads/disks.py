"""A client that moves replicas between the log directories of their brokers, under load and whatever fails."""

from __future__ import annotations

import random
from typing import TYPE_CHECKING, Final

from barnabas.client.admin import Admin
from barnabas.client.errors import ClientError

if TYPE_CHECKING:
    from tests.simulation.workloads.clients import Workload

_PAUSE: Final = 1.0


async def move_replicas(world: Workload, number: int, name: str, rng: random.Random) -> None:
    """Until the workload stops, again and again some replicas of a broker go to one of its directories."""
    async with world.client(number, name) as client:
        admin = Admin(client)
        while not world.stopping:
            await world.pause(rng, _PAUSE)
            node = rng.choice(world.cluster.brokers)
            disks = (await admin.describe_log_dirs([node.id]))[node.id]
            if isinstance(disks, ClientError):
                raise disks
            places = sorted(place for each in disks.log_directories for place in each.replicas)
            if not places:
                continue
            target = rng.choice(disks.log_directories).path
            moved = await admin.move_replicas(node.id, dict.fromkeys(rng.sample(places, min(3, len(places))), target))
            for (topic, index), error in moved.items():
                world.note(name, f"{topic}-{index} is to move to {target} of {node}: {error or 'begun'}")
            world.done(name)
