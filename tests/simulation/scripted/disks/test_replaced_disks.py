"""Disks are replaced while brokers and controllers die: what a replica in sync still holds is led again, no more."""

from __future__ import annotations

import pytest

from tests.simulation.fixed_seeds import seeds
from tests.simulation.scripted.disks import replaced_disks


@pytest.mark.costly
@pytest.mark.parametrize("seed", seeds(1, proof=[2, 3]))
def test_what_is_on_some_disk_is_led_and_what_is_on_none_is_not(seed: int) -> None:
    replaced_disks.run(seed)
