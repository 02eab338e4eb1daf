"""Members that change their topics, have assignors of their own, or share other work: some seeds of each."""

import pytest

from tests.simulation.client.subscribers import STYLES, run_subscribers
from tests.simulation.client.workers import run_workers
from tests.simulation.fixed_seeds import seeds


@pytest.mark.costly
@pytest.mark.parametrize("seed", range(len(STYLES)), ids=STYLES)
def test_subscribers_keep_their_promises(seed):
    run_subscribers(seed)


@pytest.mark.costly
@pytest.mark.parametrize("seed", seeds(1, 3, proof=[2]))
def test_workers_keep_their_promises(seed):
    run_workers(seed)
