"""A bug of a leader that has been replaced, and does not know it."""

from __future__ import annotations

from typing import Final

from barnabas.broker.parts import BrokerParts
from tests.simulation.mutants.mutant import Mutant, Patch
from tests.simulation.scripted.hosts import deposed_leader

MUTANTS: Final = (
    Mutant(
        "a leader that is cut off calls later offsets out of range",
        (Patch(BrokerParts, "may_be_cut_off", lambda _: False),),
        promise="has gone back to",
        seed=1,
        alone=deposed_leader.run,
    ),
)
