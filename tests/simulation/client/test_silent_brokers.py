"""Every kind of client leaves a silent leader or coordinator soon after it is fenced."""

from __future__ import annotations

import pytest

from tests.simulation.client.silent_brokers import FAULTS, leave


@pytest.mark.costly
@pytest.mark.turns("topic")
@pytest.mark.parametrize("topic", ["t", "__consumer_offsets", "__transaction_state"])
@pytest.mark.parametrize("fault", FAULTS)
def test_one_broker(fault: str, topic: str) -> None:
    leave(1, fault, topic)


@pytest.mark.costly
@pytest.mark.turns("fault")
@pytest.mark.parametrize("fault", FAULTS)
def test_the_brokers_of_a_host(fault: str) -> None:
    leave(1, fault, count=2)
