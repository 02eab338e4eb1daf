"""A cluster whose nodes have both roles meets mistakes and losses, and keeps its topics."""

from __future__ import annotations

import pytest

from tests.support.kube.installed import condition
from tests.support.kube.shop import STORAGE, Shop, manifests, resource

pytestmark = pytest.mark.proof
CLUSTER = manifests(replicas=3, storage=STORAGE, moveThrottle="20M")[0]


@pytest.fixture(scope="module", autouse=True)
def _created(shop: Shop) -> None:
    shop.plane.apply(CLUSTER)
    shop.settle()
    shop.ask("topic", "create", "kept", "--partitions", "8")


def says(shop: Shop, text: str) -> None:
    shop.until(
        lambda: text in condition(shop.plane.get("kafkas", "shop")).get("message", ""), f"the status says {text}"
    )


def voters(shop: Shop) -> dict[int, str]:
    replicas = shop.ask("quorum", "describe")["replicas"]
    return {each["id"]: each["directory_id"] for each in replicas if each["role"] != "observer"}


def holders(shop: Shop) -> set[int]:
    [topic] = shop.ask("topic", "describe", "kept")
    return {broker for partition in topic["partitions"] for broker in partition["replicas"]}


def test_a_live_setting_comes_and_goes_without_a_restart(shop: Shop) -> None:
    nodes = shop.nodes()
    for value in (123456789, None):
        shop.change(kafka={"config": {"log.retention.ms": value}})
        shop.settle()
        assert ("123456789" in str(shop.ask("config", "describe", "broker", "1"))) == bool(value)
    assert shop.nodes() == nodes


def test_a_feature_is_neither_raised_too_far_nor_lowered(shop: Shop) -> None:
    levels = shop.status()["features"]
    shop.change(kafka={"features": {"share.version": 99}})
    says(shop, "Invalid update version 99")
    shop.change(kafka={"features": None, "metadataVersion": "4.3"})
    shop.settle()
    assert shop.status()["features"] == levels
    assert "metadata.version stays at level" in str(shop.status())


def test_the_claims_grow(shop: Shop) -> None:
    shop.change(kafka={"storage": {"size": "2Gi"}})
    shop.settle()
    claims = shop.plane.list("persistentvolumeclaims")
    assert [each["spec"]["resources"]["requests"]["storage"] for each in claims] == ["2Gi"] * 3


def test_the_objects_of_outside_listeners_come_and_go(shop: Shop) -> None:
    before, services = CLUSTER["spec"]["kafka"]["listeners"], len(shop.plane.list("services"))
    types = {
        "ingress": {"class": "nginx", "bootstrap": {"host": "all.example"}, "hostTemplate": "b{nodeId}.example"},
        "loadbalancer": {"externalTrafficPolicy": "Local", "loadBalancerSourceRanges": ["127.0.0.0/8"]},
        "cluster-ip": {},
    }
    more = [
        {"name": type[:4], "port": port, "type": type, "tls": True, "configuration": given}
        for port, (type, given) in enumerate(types.items(), 9100)
    ]
    shop.change(kafka={"listeners": before + more})
    shop.until(lambda: len(shop.plane.list("services")) == services + 12, "each broker has its Services")
    assert len(shop.plane.kubectl("get", "ingresses", "-o", "name").split()) == 4
    shop.change(kafka={"listeners": before})
    shop.settle()
    assert (len(shop.plane.list("services")), shop.plane.kubectl("get", "ingresses", "-o", "name").split()) == (
        services,
        [],
    )


def test_a_pod_that_kubernetes_would_refuse_stops_no_node(shop: Shop) -> None:
    nodes = shop.nodes()
    shop.change(kafka={"template": {"pod": {"dnsPolicy": "Odd"}}})
    says(shop, "dnsPolicy")
    shop.change(kafka={"template": None})
    shop.settle()
    assert shop.nodes() == nodes


def test_a_partition_blocks_a_roll_and_a_bad_image_stops_one_node(shop: Shop) -> None:
    nodes = shop.nodes()
    shop.ask("topic", "create", "strict", "--partitions", "1", "--config", "min.insync.replicas=3")
    shop.change(kafka={"image": "barnabas:missing"})
    shop.until(lambda: shop.status().get("blockingPartition") == "strict-0", "the status names the partition")
    assert shop.nodes() == nodes
    shop.ask("topic", "delete", "strict", "--yes")
    says(shop, "ImagePullBackOff")
    shop.change(kafka={"image": None})
    shop.settle()
    assert len(nodes - shop.nodes()) == 1


def test_the_first_controller_loses_its_disk_and_gets_a_new_vote(shop: Shop) -> None:
    before, conditions = voters(shop), shop.status()["conditions"]
    shop.plane.kubectl("delete", "pvc/data-shop-kafka-0", "pod/shop-kafka-0", "--wait=false")
    shop.until(lambda: shop.status()["conditions"] != conditions, "the operator has seen the loss")
    shop.settle()
    after = voters(shop)
    assert [node for node in before if before[node] != after[node]] == [0]


def test_a_node_changes_its_role_and_leaves_with_its_pool(shop: Shop) -> None:
    for role in ("broker", "controller"):
        shop.plane.apply(resource("KafkaNodePool", "more", replicas=1, roles=[role], storage={"type": "ephemeral"}))
        shop.settle()
        assert (3 in holders(shop), 3 in voters(shop)) == (role == "broker", role == "controller")
    shop.plane.delete("kafkanodepools", "more")
    shop.until(lambda: len(shop.plane.list("persistentvolumeclaims")) == 3, "the node has left with its claim")
    shop.settle()
    assert voters(shop).keys() == {0, 1, 2}
    assert "20000000" not in str(shop.ask("config", "describe", "broker", "1"))


def test_a_deleted_cluster_returns_with_its_topics_and_with_node_ports(shop: Shop) -> None:
    before = shop.status()["clusterId"], voters(shop)
    shop.plane.delete("kafkas", "shop")
    shop.until(lambda: not shop.nodes(), "the pods are gone")
    limits = {"maxConnections": 100, "maxConnectionCreationRate": 50}
    outside = {"name": "out", "port": 9094, "type": "nodeport", "tls": True, "configuration": limits}
    outside["networkPolicyPeers"] = [{"podSelector": {}}]
    shop.plane.apply(manifests(replicas=3, storage=STORAGE, listeners=[outside])[0])
    shop.settle()
    assert (shop.status()["clusterId"], voters(shop)) == before
    assert holders(shop) == {0, 1, 2}
    port = shop.plane.get("services", "shop-kafka-out-1")["spec"]["ports"][0]["nodePort"]
    hosts = [each["host"] for each in shop.status()["listeners"][0]["addresses"]]
    settings = str(shop.ask("config", "describe", "broker", "1"))
    assert any(f"OUT-9094://{host}:{port}" in settings for host in hosts)
    assert shop.forbidden() == []
