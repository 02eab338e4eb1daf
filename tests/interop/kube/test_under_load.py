"""One cluster goes through every change while clients work, and the operator is killed in the middle of each.

The CAs are replaced first. So in all later tests, clients that know only the first CA must make new connections.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator
from hashlib import sha256

import pytest

from tests.support.kube.load import TOPIC, VISITS
from tests.support.kube.shop import STORAGE, Shop, manifests, resource

pytestmark = pytest.mark.proof


@pytest.fixture(scope="module", autouse=True)
def _created(shop: Shop) -> Iterator[None]:
    shop.plane.apply(
        resource("KafkaNodePool", "brokers", replicas=3, roles=["broker"], storage=STORAGE),
        resource("KafkaNodePool", "controllers", replicas=1, roles=["controller"], storage=STORAGE),
        *manifests(rack={"topologyKey": "topology.kubernetes.io/zone"}),
    )
    interrupt(shop, lambda: shop.plane.list("pods"))
    shop.start_load()
    yield
    print(shop.end_load())
    assert shop.forbidden() == []


def interrupt(shop: Shop, has_begun: Callable[[], object]) -> None:
    shop.until(has_begun, "the change has begun")
    shop.kill_operator()
    assert not shop.is_ready(), "the change had ended before the operator died"
    shop.settle()


def scale(shop: Shop, pool: str, count: int) -> None:
    shop.plane.kubectl("scale", "kafkanodepool", pool, f"--replicas={count}")


def ids(shop: Shop, pool: str) -> set[int]:
    return {int(pod.name.rpartition("-")[2]) for pod in shop.nodes() if pool in pod.name}


def replicas(shop: Shop) -> Counter[int]:
    topics = shop.ask("topic", "describe", TOPIC, VISITS, "__consumer_offsets")
    return Counter(broker for topic in topics for partition in topic["partitions"] for broker in partition["replicas"])


def scale_controllers(shop: Shop, count: int) -> None:
    before = shop.nodes(), shop.status()["voters"]
    if len(ids(shop, "controllers")) != count:
        scale(shop, "controllers", count)
        interrupt(shop, lambda: (shop.nodes(), shop.status()["voters"]) != before)
    voters = {each["id"] for each in shop.ask("quorum", "describe")["replicas"] if each["role"] != "observer"}
    assert len(voters) == count
    assert voters == ids(shop, "controllers")


def test_the_cluster_ca_is_replaced_once_the_latest_kubelet_has_delivered_it(shop: Shop) -> None:
    nodes, old = shop.nodes(), shop.secret("shop-cluster-ca-cert")["ca.crt"]
    late = min(pod.name for pod in nodes)
    shop.kubelet.held.add(late)
    shop.change(clusterCa={"overlapSeconds": 0})
    shop.replace_ca("cluster")
    shop.until(lambda: f"waiting for {late} to load" in str(shop.status()), "the status names the late node")
    shop.kill_operator()
    assert shop.secret("shop-cluster-ca-cert")["ca.crt"].startswith(old)
    shop.kubelet.held.clear()
    shop.until(lambda: old not in shop.secret(late)["cluster-ca.crt"], "the old CA is gone")
    shop.settle()
    assert shop.nodes() == nodes


def test_the_clients_ca_is_replaced(shop: Shop) -> None:
    nodes, old, user = shop.nodes(), shop.secret("shop-clients-ca-cert")["ca.crt"], shop.secret("visitor")["user.crt"]
    shop.replace_ca("clients")
    shop.until(lambda: shop.secret("shop-clients-ca-cert")["ca.crt"] != old, "the new CA is published")
    shop.kill_operator()
    shop.until(lambda: shop.report()["user"] != sha256(user.encode()).hexdigest(), "the user has a new certificate")
    shop.change(clientsCa={"overlapSeconds": 0})
    shop.until(lambda: all(old not in shop.secret(pod.name)["clients-ca.crt"] for pod in nodes), "the old CA is gone")
    shop.settle()
    assert shop.nodes() == nodes


def test_controllers_go_from_one_to_three(shop: Shop) -> None:
    scale_controllers(shop, 3)


def test_a_new_image_rolls_one_node_at_a_time(shop: Shop) -> None:
    scale_controllers(shop, 3)
    before, seen = shop.nodes(), shop.nodes()

    def replaced() -> int:
        seen.update(now := shop.nodes())
        assert len(before & now) + sum(pod.is_ready for pod in now - before) >= len(before) - 1
        return len(before - now)

    shop.change(kafka={"image": "barnabas:2"})
    shop.until(lambda: replaced() >= 2, "two nodes have stopped")
    shop.kill_operator()
    assert replaced() < len(before)
    for count in range(len(before)):
        shop.until(lambda count=count: replaced() > count, "the next node has stopped")
    shop.settle()
    assert len(seen | shop.nodes()) == 2 * len(before)
    assert {shop.plane.get("pods", pod.name)["spec"]["containers"][0]["image"] for pod in before} == {"barnabas:2"}


def test_a_broker_gets_its_share_and_is_drained_before_it_leaves(shop: Shop) -> None:
    before = shop.nodes()
    scale(shop, "brokers", 4)
    interrupt(shop, lambda: shop.nodes() != before)
    assert len(ids(shop, "brokers")) == 4
    assert set(replicas(shop)) == ids(shop, "brokers")
    scale(shop, "brokers", 3)
    interrupt(shop, lambda: "Scaling" in str(shop.status()))
    assert shop.nodes() == before
    assert replicas(shop) == dict.fromkeys(ids(shop, "brokers"), 15)


@pytest.mark.parametrize("count", [5, 3, 1])
def test_controllers_go_to_five_and_back(shop: Shop, count: int) -> None:
    scale_controllers(shop, count)


def test_a_new_operator_writes_nothing_while_nothing_changes(shop: Shop) -> None:
    shop.settle()
    shop.kill_operator()
    before = len(shop.requests())

    def writes() -> list[str]:
        return [each["requestURI"] for each in shop.requests()[before:] if each["verb"] not in ("get", "list", "watch")]

    shop.until(lambda: len(writes()) >= 10, "the operator has renewed its lease ten times")
    assert any("/secrets/shop-cluster-ca" in each["requestURI"] for each in shop.requests()[before:])
    assert [each for each in writes() if "/leases/" not in each] == []
