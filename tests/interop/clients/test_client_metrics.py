"""Clients of other languages push their own metrics to a broker that asks for them."""

from __future__ import annotations

import pytest

from barnabas.testing import cluster
from tests.interop.clients import builds
from tests.interop.clients.client import Kind, running
from tests.interop.clients.kinds import KINDS
from tests.support.client.metrics_suite import pushed, subscribe
from tests.support.workloads.producer import eventually

pytestmark = pytest.mark.cluster

PRODUCERS = {"java": "producer-1", "franz-go": "kgo"}
"""Their client ids, where nobody has chosen one."""


@pytest.mark.turns("kind")
@pytest.mark.parametrize("kind", [kind for kind in KINDS if kind.name in PRODUCERS], ids=str)
def test_pushes_its_metrics(kind: Kind) -> None:
    """The subscription comes first: a client that was connected before it would only notice when it connects again."""
    if (missing := builds.missing(kind.language)) is not None:
        pytest.skip(missing)
    with cluster() as barnabas:
        subscribe(barnabas, "all", "metrics=*")
        with running(kind, barnabas.bootstrap) as client:
            client.create("measured", replicas=1)
            client.call("start_load", topic="measured")
            metric = "org_apache_kafka_producer_connection_creation_total", PRODUCERS[kind.name]
            eventually(lambda: metric in [(each.name, each.labels["client_id"]) for each in pushed(barnabas)])
            assert client.stop_load().failed == []
