"""Simulations for bugs that take a rare order of events: of one part alone, or of one kind of fault."""

from __future__ import annotations

from typing import Final

from tests.simulation.scripted.controllers import changing_controllers
from tests.simulation.scripted.disks import replaced_disks
from tests.support.raft import simulation as raft_simulation
from tests.support.replication import simulation as replication_simulation

_CHANGES: Final = raft_simulation.Faults(
    change_every=0.01,
    crash_every=0.15,
    cut_every=0.3,
    longest_delay=0.01,
    longest_sync=0.01,
    leader_crashes=0.8,
    batches_a_fetch=1,
)
_CHANGES_SECONDS: Final = 5.0
_ROUGH: Final = replication_simulation.Faults(
    alter_loss=0.8, cut_every=0.5, move_every=0.5, delay=0.002, metadata_delay=1.0
)


def voters(seed: int) -> None:
    """Two controllers, a broker and two more controllers: voters are added and removed all the time, and leaders die
    in the middle of it. AssertionError where a promise is broken.
    """
    simulation = raft_simulation.Simulation(seed, 2, spares=2, faults=_CHANGES)
    simulation.run(_CHANGES_SECONDS)
    simulation.settle(within=15.0)


def controllers(seed: int) -> None:
    """A whole cluster, whose controllers come and go. AssertionError where a promise is broken."""
    changing_controllers.run(seed)


def disks(seed: int) -> None:
    """Three brokers whose disks are replaced, in a whole cluster. AssertionError where a promise is broken."""
    replaced_disks.run(seed)


def replication(seed: int) -> None:
    """Three brokers and two partitions: links are cut, leaders move faster than brokers hear of it, and most answers
    about ISR changes are lost. AssertionError where a promise is broken.
    """
    replication_simulation.run_seed(seed, faults=_ROUGH)
