"""Bugs of leaders: who is in sync, and what may be acknowledged."""

from __future__ import annotations

from typing import Final

from barnabas.broker.partitions.leader import LeaderRole
from tests.simulation.mutants.mutant import Mutant, Patch


def _wait_for_nobody(self: LeaderRole, now: float) -> bool:
    before, self.high_watermark = self.high_watermark, self.acked_end_offset
    return self.high_watermark > before


MUTANTS: Final = (
    Mutant(
        "acks=all is answered before the followers have it",
        (Patch(LeaderRole, "advance", _wait_for_nobody),),
        promise="is in sync with .*, but ends at",
        seed=1,
        in_ci=True,
    ),
)
