"""A short sample of `test_under_load.py`. It has one node and no load, so that it also passes on a starved machine."""

from __future__ import annotations

import pytest

from tests.support.kube.shop import STORAGE, Shop, manifests, resource


@pytest.mark.costly
def test_a_secure_cluster_starts_and_gets_a_new_ca_without_a_restart(shop: Shop) -> None:
    shop.plane.apply(manifests(replicas=1, storage=STORAGE)[0], resource("KafkaTopic", "a", partitions=2, replicas=1))
    shop.settle()
    nodes, old = shop.nodes(), shop.secret("shop-cluster-ca-cert")["ca.crt"]
    shop.change(clusterCa={"overlapSeconds": 0})
    shop.replace_ca("cluster")
    shop.until(lambda: old not in shop.secret("shop-kafka-0")["cluster-ca.crt"], "the old CA is gone")
    [topic] = shop.ask("topic", "describe", "a", "--timeout", "300")
    assert len(topic["partitions"]) == 2
    assert shop.nodes() == nodes
    assert shop.forbidden() == []
