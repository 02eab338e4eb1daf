"""All mutants."""

from __future__ import annotations

from typing import Final

from tests.simulation.mutants import beside
from tests.simulation.mutants.bugs import (
    balancer,
    both_roles,
    cleaning,
    client_columns,
    client_library,
    clients,
    controllers,
    dead_letters,
    disk_changes,
    disks,
    folders,
    group_members,
    groups,
    in_sync,
    logins,
    moves,
    permissions,
    producers,
    queues,
    quorum,
    registry,
    releases,
    replication,
    restored,
    schemas,
    snapshots,
    storage,
    streams_groups,
    transactions,
    unclean,
)
from tests.simulation.mutants.guarded import GUARDED
from tests.simulation.mutants.mutant import Mutant

MUTANTS: Final[tuple[Mutant, ...]] = (
    *quorum.MUTANTS,
    *controllers.MUTANTS,
    *in_sync.MUTANTS,
    *replication.MUTANTS,
    *storage.MUTANTS,
    *disks.MUTANTS,
    *disk_changes.MUTANTS,
    *groups.MUTANTS,
    *streams_groups.MUTANTS,
    *transactions.MUTANTS,
    *cleaning.MUTANTS,
    *unclean.MUTANTS,
    *restored.MUTANTS,
    *beside.MUTANTS,
    *both_roles.MUTANTS,
    *clients.MUTANTS,
    *client_library.MUTANTS,
    *dead_letters.MUTANTS,
    *client_columns.MUTANTS,
    *group_members.MUTANTS,
    *folders.MUTANTS,
    *moves.MUTANTS,
    *producers.MUTANTS,
    *balancer.MUTANTS,
    *snapshots.MUTANTS,
    *logins.MUTANTS,
    *permissions.MUTANTS,
    *registry.MUTANTS,
    *schemas.MUTANTS,
    *releases.MUTANTS,
    *queues.MUTANTS,
)
"""Each has to be found."""

EVERY: Final = (*MUTANTS, *GUARDED)
"""Also those that cannot show themselves."""
