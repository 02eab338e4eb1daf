"""A part of what `make simulate` does, small enough for every run of the tests."""

from __future__ import annotations

import pytest

from tests.simulation.fixed_seeds import seeds
from tests.simulation.run import run_seed
from tests.simulation.scenario import Scenario

SECONDS = 5.0


# These seeds have many faults and rare paths for their time.
@pytest.mark.parametrize("seed", seeds(1, proof=[23, 36]))
def test_promises_hold_under_faults(seed: int) -> None:
    outcome = run_seed(seed, Scenario.drawn(seed, seconds=SECONDS))
    assert outcome.failure is None
    assert outcome.counts["acknowledged records"] > 0


@pytest.mark.costly
@pytest.mark.parametrize("seed", seeds(2, proof=[1, 3]))
def test_share_groups_keep_their_promises_under_faults(seed):
    outcome = run_seed(seed, Scenario.drawn(seed, seconds=SECONDS, extras=()).with_queues(seed, always=True))
    assert outcome.failure is None
    assert outcome.counts["queues: later deliveries"] > 0


@pytest.mark.costly
def test_tiered_topics_keep_their_promises_under_faults():
    outcome = run_seed(1, Scenario.drawn(1, seconds=SECONDS, extras=()).with_tiers(1, always=True))
    assert outcome.failure is None
    assert outcome.counts["tiers: records read below the local start"] > 0
