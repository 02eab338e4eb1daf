"""A log directory works again while its broker runs."""

from __future__ import annotations

import pytest

from tests.simulation.scripted.disks import returned_directories


@pytest.mark.parametrize("seed", range(1, 5))
def test_no_record_is_lost_when_a_log_directory_comes_back(seed: int) -> None:
    returned_directories.run(seed)
