"""Bugs in the hand-over from a full disk."""

from __future__ import annotations

from functools import partial
from typing import Final

from barnabas.broker.logs.disk_space import DiskSpace
from barnabas.broker.partitions import leader
from barnabas.controller.brokers import directories
from barnabas.storage.disk.disk import Disk
from tests.simulation.mutants.mutant import Mutant, Patch, always, nothing
from tests.simulation.scripted.disks import full_hosts


def _is_below_the_limit(self: DiskSpace, disk: Disk) -> bool:
    return not self.has_room(disk, 0, by_client=True)


_one_host = partial(Mutant, seed=1, alone=partial(full_hosts.run, full_hosts.one_host))

MUTANTS: Final = (
    _one_host(
        "a broker with a full disk keeps the lead",
        (Patch(directories, "can_spare", nothing),),
        promise="producers wait for a full disk",
        in_ci=True,
    ),
    _one_host(
        "a leader adds a full follower to the ISR again",
        (Patch(leader, "can_spare", nothing),),
        promise="flaps in and out of the ISR|producers wait for a full disk|is still in an ISR",
    ),
    _one_host(
        "a full replica returns as soon as its disk is above the limit",
        (Patch(DiskSpace, "stays_full", _is_below_the_limit),),
        promise="flaps in and out of the ISR",
    ),
    Mutant(
        "full replicas leave the ISR whatever the others have",
        (Patch(directories, "can_spare", always),),
        promise="full replicas leave an ISR that needs them",
        seed=1,
        alone=partial(full_hosts.run, full_hosts.all_hosts),
    ),
)
