"""Bugs that keep committed offsets for too long, or not long enough."""

from __future__ import annotations

from typing import Final

from barnabas.broker.coordinators import settings
from barnabas.replicated.groups.offsets.state import Committed
from tests.simulation.mutants.mutant import Mutant, Patch, always, nothing
from tests.simulation.scripted.coordinators import lasting_offsets

MUTANTS: Final = (
    Mutant(
        "an offset counts for any topic of its name",
        (Patch(Committed, "is_in", always),),
        promise="has the offsets of a deleted one",
        seed=1,
        in_ci=True,
        alone=lasting_offsets.recreated_topic,
    ),
    Mutant(
        "offsets expire though no retention time is set",
        (Patch(settings, "_max_idle_groups", nothing),),
        promise="an idle group has lost its offsets",
        seed=1,
        in_ci=True,
        alone=lasting_offsets.idle_group,
    ),
)
