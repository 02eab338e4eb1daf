"""The trio client when a broker is killed, against Barnabas. `tests/interop` runs the same against Apache Kafka."""

from __future__ import annotations

import pytest

from barnabas.testing.processes import Cluster
from tests.support.client.crash_suite import check_brokers_are_killed

pytestmark = pytest.mark.cluster


@pytest.mark.costly
async def test_each_broker_is_killed(three_by_three: Cluster) -> None:
    brokers = [(node.kill, node.start) for node in three_by_three.brokers]
    await check_brokers_are_killed(three_by_three.bootstrap, brokers)
