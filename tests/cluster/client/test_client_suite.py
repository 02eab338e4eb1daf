"""Each kind of client against Barnabas. `tests/interop` runs the same against Apache Kafka."""

from __future__ import annotations

import pytest

from barnabas.testing.processes import Cluster
from tests.support.client import kinds
from tests.support.client.suite import checks

pytestmark = pytest.mark.cluster

CHECKS = checks()


@pytest.mark.turns("kind")
@pytest.mark.parametrize("name", CHECKS)
@pytest.mark.parametrize("kind", ["trio", "asyncio", "blocking", "uvloop"])
def test_client(three_by_three: Cluster, kind: str, name: str) -> None:
    kinds.run(kind, CHECKS[name], three_by_three.bootstrap)
