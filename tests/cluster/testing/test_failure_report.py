"""A test that fails with a cluster of its own is told what the nodes were doing."""

from __future__ import annotations

import pytest

from barnabas.testing import cluster
from barnabas.testing.errors import ClusterError

pytestmark = pytest.mark.cluster


def fail_without_broker_2() -> None:
    with cluster(brokers=2) as running:
        running.node(2).kill()
        raise ZeroDivisionError


def test_the_error_tells_of_every_node() -> None:
    with pytest.raises(ZeroDivisionError) as failed:
        fail_without_broker_2()
    [note] = failed.value.__notes__
    assert "controller-101: process " in note
    assert '"event": "controller active"' in note
    assert '"state": "running"' in note
    assert "broker-2: process None, status null\n" in note


def test_a_cluster_that_is_not_ready_in_time() -> None:
    with pytest.raises(ClusterError, match="not ready after 0 s"), cluster(ready_timeout=0.0):
        pytest.fail("it was ready at once")
