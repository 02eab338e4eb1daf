"""Disks are lost, added, reordered and filled, and brokers are unregistered: see each script for what must hold."""

from __future__ import annotations

import pytest
from tests.simulation.disk_changes import blank


@pytest.mark.parametrize("seed", range(4))
def test_a_partition_that_never_had_a_record_needs_no_operator(seed: int) -> None:
    blank.run(seed)
