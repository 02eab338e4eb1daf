"""The balancer empties a broker, whatever happens to the cluster meanwhile."""

from __future__ import annotations

import pytest

from tests.simulation.scripted.controllers import disturbed_balancer


@pytest.mark.costly
def test_a_drained_broker_becomes_empty() -> None:
    disturbed_balancer.run(1)
