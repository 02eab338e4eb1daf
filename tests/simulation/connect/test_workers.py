"""Some seeds. `make simulate KIND=connect` runs more."""

import pytest

from tests.simulation.connect.story import run_workers
from tests.simulation.fixed_seeds import seeds
from tests.support.tiers import sample


@pytest.mark.costly
@pytest.mark.parametrize("seconds", sample([15, 60], every=2, rest=pytest.mark.proof))
@pytest.mark.parametrize("seed", seeds(3, 4, proof=[1]))
def test_workers_keep_their_promises(seed, seconds):
    run_workers(seed, seconds)
