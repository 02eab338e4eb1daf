"""Bugs of a group whose topic gets more partitions."""

from __future__ import annotations

from functools import partial
from typing import Final

from barnabas.client.consumer.first_partitions import FirstPartitions
from tests.simulation.client import added_partitions as stories
from tests.simulation.mutants.mutant import Mutant, Patch, always, nothing


def _bug(name, patch, story, promise="not the new records"):
    return Mutant(name, (patch,), seed=1, alone=partial(stories.run, story), promise=promise, in_ci=True)


MUTANTS: Final = (
    _bug(
        "a group that was stopped skips the records of an added partition",
        Patch(FirstPartitions, "learn", nothing),
        stories.stopped_group,
    ),
    _bug(
        "every partition without a commit counts as added",
        Patch(FirstPartitions, "is_added", always),
        stories.group_that_never_committed_an_old_partition,
        promise="old history was replayed",
    ),
)
