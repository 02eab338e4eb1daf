"""Bugs that only a cluster with two releases meets."""

from __future__ import annotations

from functools import partial
from typing import Final

from barnabas.controller import features
from tests.simulation.journeys.plan import Plan
from tests.simulation.journeys.story import run_journey
from tests.simulation.mutants.mutant import Mutant, Patch

MUTANTS: Final = (
    Mutant(
        "the controller leaves the features at the levels of an older release",
        (Patch(features, "PREVIOUS_LEVELS", {}),),
        promise="the features stay below",
        seed=2,
        alone=partial(run_journey, plan=Plan(("upgrade",), release="0.5")),
    ),
)
