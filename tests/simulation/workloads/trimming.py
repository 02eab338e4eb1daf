"""A client that deletes the oldest records of a topic, and what brokers said to it.

Invariants look at both: nobody's log may begin later than anybody wanted or retention allows, and what was confirmed as
deleted must not come back, whoever is elected and whatever crashes.
"""

from __future__ import annotations

import random
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from barnabas.client.admin import Admin
from barnabas.client.errors import ClientError
from barnabas.client.offsets import ListedOffset
from tests.simulation.history.operations import Place

if TYPE_CHECKING:
    from tests.simulation.workloads.clients import Workload


@dataclass(slots=True)
class Deletions:
    """Offsets by partition: records before them were to be deleted, or are deleted for certain."""

    wanted: dict[Place, int] = field(default_factory=dict)
    confirmed: dict[Place, int] = field(default_factory=dict)


async def delete_records(
    world: Workload,
    number: int,
    name: str,
    rng: random.Random,
    places: Sequence[Place],
    pause: float,
    deletions: Deletions,
) -> None:
    """Until the workload stops, again and again some of the records that there are."""
    async with world.client(number, name) as client:
        admin = Admin(client)
        while not world.stopping:
            await world.pause(rng, pause)
            place = rng.choice(places)
            end = (await admin.list_offsets({place: "latest"}))[place]
            if not isinstance(end, ListedOffset):
                raise end
            offset = max(end.offset - rng.randint(0, 3), 0)
            deletions.wanted[place] = max(offset, deletions.wanted.get(place, 0))
            outcome = (await admin.delete_records({place: offset}))[place]
            world.note(name, f"{place} is to begin at {offset}: {outcome}")
            if isinstance(outcome, ClientError):
                raise outcome
            deletions.confirmed[place] = max(outcome, deletions.confirmed.get(place, 0))
            world.done(name)
