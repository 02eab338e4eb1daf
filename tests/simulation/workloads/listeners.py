"""An operator who moves one broker's listener to another port while the cluster runs, and adds a second one.

All others have to find the broker where it is now, also after it has begun anew with the listener of its file.
"""

from __future__ import annotations

import random
from typing import TYPE_CHECKING, Final

from barnabas.client.admin import BROKER, Admin
from tests.simulation.world.cluster import BROKER_PORT, host_of

if TYPE_CHECKING:
    from tests.simulation.workloads.clients import Workload

_PORTS: Final = (BROKER_PORT, BROKER_PORT + 1, BROKER_PORT + 2)
_PROTOCOLS: Final = "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,MORE:PLAINTEXT"


async def move_listener(world: Workload, number: int, name: str, rng: random.Random) -> None:
    """Of the last broker: clients begin with any of them."""
    broker = world.cluster.brokers[-1].id
    async with world.client(number, name) as client:
        admin = Admin(client)
        while not world.stopping:
            await world.pause(rng, world.load.topic_pause)
            first, second = rng.sample(_PORTS, 2)
            # Only this broker has the second listener. A client that came there by an old address would see no other.
            second += len(_PORTS)
            listeners = [f"PLAINTEXT://{host_of(broker)}:{first}", f"MORE://{host_of(broker)}:{second}"]
            wanted = rng.choice([listeners[:1], listeners, []])
            if await _listen(world, name, admin, broker, wanted):
                world.done(name)
        while not await _listen(world, name, admin, broker, []):
            await world.pause(rng, world.load.topic_pause)


async def _listen(world: Workload, name: str, admin: Admin, broker: int, wanted: list[str]) -> bool:
    """Whether the controller has taken the change. Without listeners, those of the broker's file count."""
    changes = {
        "listeners": ",".join(wanted) or None,
        "listener.security.protocol.map": _PROTOCOLS if wanted else None,
    }
    outcome = (await admin.alter_configs(BROKER, {str(broker): changes}))[str(broker)]
    world.note(name, f"broker {broker} is to listen at {wanted or 'what its file says'}: {outcome or 'done'}")
    return outcome is None
