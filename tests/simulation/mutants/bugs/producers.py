"""Bugs of leaders towards producers with several requests under way."""

from __future__ import annotations

from typing import Final

from barnabas.broker.partitions.refused_batches import RefusedBatches
from tests.simulation.mutants.mutant import Mutant, Patch, nothing

MUTANTS: Final = (
    Mutant(
        "a batch behind a refused one is taken, or called out of order",
        (Patch(RefusedBatches, "precede", nothing),),
        seed=4,
        seconds=1.5,
        is_common=True,
        kinds=("orderly stop", "process crash", "partition"),
        load={"features": frozenset({"elections"}), "topic_pause": 0.3},
        extras=("pipelined",),
    ),
)
