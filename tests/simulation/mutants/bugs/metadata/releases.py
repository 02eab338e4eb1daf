"""Bugs that only a cluster with two releases meets."""

from __future__ import annotations

from typing import Final

from barnabas.controller import features
from barnabas.controller.state.state import ControllerState
from barnabas.metadata import records
from tests.simulation.journeys.plan import Plan
from tests.simulation.journeys.story import run_journey
from tests.simulation.mutants.mutant import Mutant, Patch, nothing
from tests.support.releases.previous_release import FIRST_COMMIT


def _upgrade(seed: int) -> None:
    run_journey(seed, Plan(("upgrade",), brokers=3, release=FIRST_COMMIT))


MUTANTS: Final = (
    Mutant(
        "the controllers write new records before the features are upgraded",
        (Patch(ControllerState, "check_upgraded", nothing),),
        promise="a quota was set, while",
        seed=2,
        alone=_upgrade,
    ),
    Mutant(
        "the features are upgraded while nodes have the release before",
        (Patch(features, "_reason_not_supported", nothing), Patch(records, "_OWN_LEVEL_TYPES", {1: 12, 2: 12})),
        promise="the features were upgraded, while nodes have",
        seed=2,
        alone=_upgrade,
    ),
)
