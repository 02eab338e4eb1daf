"""Bugs that only a cluster with two releases meets."""

from __future__ import annotations

from functools import partial
from typing import Final

from barnabas.controller import features
from barnabas.metadata import records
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
    Mutant(
        "the controller raises the features in a record that the previous release cannot read",
        (
            Patch(records, "_OWN_LEVEL_TYPES", {1: 1007}),
            Patch(records, "_LAYOUTS", records._LAYOUTS | {1007: records._LAYOUTS[1006]}),
        ),
        promise="newer",
        seed=2,
        alone=partial(run_journey, plan=Plan(("upgrade", "rollback"), release="0.5")),
    ),
)
