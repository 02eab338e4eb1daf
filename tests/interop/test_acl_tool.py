"""Apache Kafka's `kafka-acls` gives, shows and takes permissions in a cluster of Barnabas."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from barnabas.server.authorization.setup import STANDARD
from barnabas.testing import cluster
from barnabas.testing.processes import Cluster
from tests.support.kafka.tools import Tools
from tests.support.waiting import eventually

pytestmark = pytest.mark.cluster


@pytest.fixture(scope="module")
def guarded(tools: Tools) -> Iterator[Cluster]:
    settings = {"authorizer.class.name": STANDARD, "super.users": "User:ANONYMOUS"}
    with cluster(brokers=1, controllers=1, settings=settings) as running:
        yield running


def test_permissions(tools: Tools, guarded: Cluster) -> None:
    at = ["--bootstrap-server", guarded.bootstrap]

    def listed(*more: str) -> str:
        return tools.run("kafka-acls", *at, "--list", *more)

    consumer = ["--allow-principal", "User:billing", "--consumer", "--topic", "orders", "--group", "billing"]
    assert "(principal=User:billing, host=*, operation=READ" in tools.run("kafka-acls", *at, "--add", *consumer)
    prefixed = ["--topic", "ord", "--resource-pattern-type", "prefixed"]
    deny = ["--deny-principal", "User:shop", "--deny-host", "10.0.0.0/8", "--operation", "Write", *prefixed]
    tools.run("kafka-acls", *at, "--add", *deny)
    eventually(lambda: "host=10.0.0.0/8, operation=WRITE, permissionType=DENY" in listed())
    matching = listed("--topic", "orders", "--resource-pattern-type", "match")
    assert "patternType=PREFIXED" in matching
    assert "patternType=LITERAL" in matching
    assert "resourceType=GROUP" not in matching
    tools.run("kafka-acls", *at, "--remove", "--force", *consumer)
    eventually(lambda: "User:billing" not in listed())
    assert "User:shop" in listed()
