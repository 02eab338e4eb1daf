"""Bugs of what follows when the controllers are restored from a backup."""

from __future__ import annotations

from functools import partial
from typing import Any, Final

from barnabas.broker.metadata_restore.leader_claims import judge
from barnabas.broker.replicas import restored_metadata
from barnabas.broker.replicas.replica_manager import ReplicaManager
from barnabas.broker.replicas.restored_metadata import RestoredMetadata
from barnabas.operations.metadata_backup.archive import Backup
from tests.simulation.mutants.mutant import Mutant, Patch
from tests.simulation.scripted.controllers.restored import LastCopyAfterStop, LastCopyTooLate, run_restored


def _doubt_nothing(self: RestoredMetadata) -> frozenset[Any]:
    return frozenset()


MUTANTS: Final = (
    Mutant(
        "the metadata of restored controllers are believed",
        (Patch(RestoredMetadata, "doubtful", _doubt_nothing),),
        promise="was acknowledged at .*, where",
        seed=3,
        alone=partial(run_restored, kind=LastCopyAfterStop),
    ),
    Mutant(
        "a restore leaves no mark",
        (Patch(Backup, "_marked_snapshot", lambda self: self.snapshot),),
        promise="was acknowledged at",
        seed=3,
        alone=partial(run_restored, kind=LastCopyTooLate),
    ),
    Mutant(
        "a restore goes on without a missing replica",
        (Patch(restored_metadata, "judge", lambda *facts, **more: judge(*facts, **more | {"awaited": ()})),),
        promise="was acknowledged at",
        seed=3,
        alone=run_restored,
    ),
    Mutant(
        "a leader commits with a smaller ISR before it has noted it",
        (Patch(ReplicaManager, "is_checkpointed", lambda *_: True),),
        promise="was acknowledged at",
        seed=4,
        alone=partial(run_restored, kind=LastCopyAfterStop),
    ),
    Mutant(
        "a second restore believes the claims of the first",
        (Patch(restored_metadata, "judge", lambda *facts, **more: judge(*facts, **more | {"restored_epoch": 0})),),
        promise="was acknowledged at",
        seed=3,
        alone=partial(run_restored, kind=LastCopyAfterStop),
    ),
)
