"""Controllers that come and go, with the daemons' own code: nothing is forgotten, and clients are served meanwhile."""

from __future__ import annotations

import pytest

from tests.simulation.fixed_seeds import seeds
from tests.simulation.scripted.controllers import changing_controllers


@pytest.mark.parametrize("seed", seeds(1, proof=[2, 3]))
def test_the_cluster_gets_over_every_change(seed: int) -> None:
    changing_controllers.run(seed)
