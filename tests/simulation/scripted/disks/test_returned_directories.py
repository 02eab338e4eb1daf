"""A log directory works again while its broker runs."""

from __future__ import annotations

import pytest

from tests.simulation.fixed_seeds import seeds
from tests.simulation.scripted.disks import returned_directories


@pytest.mark.parametrize("seed", seeds(1, proof=[2, 3, 4]))
def test_no_record_is_lost_when_a_log_directory_comes_back(seed: int) -> None:
    returned_directories.run(seed)
