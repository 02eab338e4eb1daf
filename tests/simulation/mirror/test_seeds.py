"""Some seeds. `make simulate KIND=mirror` runs more."""

import pytest

from tests.simulation.fixed_seeds import seeds
from tests.simulation.mirror.story import run_mirror


@pytest.mark.parametrize("seed", seeds(1, proof=[4]))
def test_a_link_keeps_its_promises(seed):
    assert run_mirror(seed)["reversals"] == 1
