"""A broker outlives the failure of one of its log directories, and so does every partition."""

from __future__ import annotations

import pytest

from tests.simulation.fixed_seeds import seeds
from tests.simulation.scripted.disks import failed_directories


@pytest.mark.parametrize("seed", seeds(1, proof=[2, 3, 4]))
def test_others_lead_what_was_in_it_and_the_broker_goes_on(seed: int) -> None:
    failed_directories.run(seed)
