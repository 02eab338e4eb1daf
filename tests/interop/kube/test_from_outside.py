"""A cluster of the previous release, with JBOD and its owner's CAs, is upgraded while librdkafka works from outside."""

import subprocess

import pytest
import trustme

from tests.support.kube.doors import INGRESS_PORT
from tests.support.kube.entities import secret
from tests.support.kube.installed import COMMAND, IMAGE, OPERATOR, install_operator, install_release
from tests.support.kube.kubelet import ZONES, Kubelet
from tests.support.kube.load import PARTITIONS, VISITS
from tests.support.kube.shop import STORAGE, Shop, manifests
from tests.support.releases.previous_release import PREVIOUS_COMMIT

pytestmark = pytest.mark.proof
ROOT_CA, CLIENTS_CA = trustme.CA(), trustme.CA()
INGRESS = {
    "bootstrap": {"host": "all.shop.test"},
    "hostTemplate": "b{nodeId}.shop.test",
    "brokers": [{"broker": each, "advertisedPort": INGRESS_PORT} for each in range(3)],
}
LISTENERS = [
    {"name": name, "port": port, "type": type, "tls": True, "authentication": {"type": login}, "configuration": given}
    for name, port, type, login, given in (
        ("steady", 9092, "loadbalancer", "scram-sha-512", {}),
        ("visitor", 9093, "nodeport", "tls", {}),
        ("ingress", 9094, "ingress", "scram-sha-512", INGRESS),
        ("services", 9095, "cluster-ip", "scram-sha-512", {}),
    )
]


def jbod(count):
    return {"type": "jbod", "volumes": [STORAGE | {"id": each} for each in range(count)]}


def new_cluster_ca():
    """As cert-manager writes an intermediate CA."""
    own = ROOT_CA.create_child_ca()
    files = {"tls.crt": own.cert_pem, "tls.key": own.private_key_pem, "ca.crt": ROOT_CA.cert_pem}
    return secret("own-ca", {name: each.bytes() for name, each in files.items()})


def bootstrap(shop, listener):
    return next(each["bootstrapServers"] for each in shop.status()["listeners"] if each["name"] == listener)


def partitions_on(shop, volume, node):
    claim = shop.plane.get("persistentvolumeclaims", f"data-{volume}-shop-kafka-{node}")
    return list((shop.plane.directory / "disks" / claim["metadata"]["uid"]).glob("*/[a-z]*-[0-9]*/"))


def roll(shop, **kafka):
    nodes = shop.nodes()
    shop.change(kafka=kafka)
    for left in reversed(range(len(nodes))):
        shop.until(lambda left=left: len(nodes & shop.nodes()) <= left, "the next node has stopped")
    shop.settle()


@pytest.fixture(scope="module")
def shop(plane):
    """The new operator has taken over, and has restarted no node for that."""
    with Kubelet(plane) as kubelet:
        shop, image = Shop(plane, kubelet), install_release(plane, PREVIOUS_COMMIT)
        rack = {"topologyKey": "topology.kubernetes.io/zone"}
        kafka, *others = manifests(replicas=3, storage=jbod(2), listeners=LISTENERS, image=image, rack=rack)
        kafka["spec"]["clusterCa"] = {"secretName": "own-ca", "overlapSeconds": 0}
        kafka["spec"]["clientsCa"] = {"generateCertificateAuthority": False}
        key = secret("shop-clients-ca", {"ca.key": CLIENTS_CA.private_key_pem.bytes()})
        public = secret("shop-clients-ca-cert", {"ca.crt": CLIENTS_CA.cert_pem.bytes()})
        plane.apply(new_cluster_ca(), key, public, kafka, *others)
        shop.settle()
        shop.start_load("outside_load", [bootstrap(shop, "steady"), bootstrap(shop, "visitor")], "own-ca")
        nodes, old = shop.nodes(), {pod for pod in kubelet.pods if pod.namespace == OPERATOR}
        install_operator(plane)
        shop.until(lambda: old.isdisjoint(kubelet.pods), "the old operator has ended")
        shop.change(kafka={"rack": {"type": "topology-label"}})
        shop.settle()
        assert shop.nodes() == nodes
        yield shop
        print(shop.end_load())
        assert shop.forbidden() == []


def test_the_brokers_are_in_three_racks(shop):
    described = str(shop.ask("cluster", "describe"))
    assert all(zone in described for zone in ZONES.values())


def test_the_owner_replaces_the_cluster_ca(shop):
    nodes, old = shop.nodes(), shop.secret("own-ca")["tls.crt"]
    assert old in shop.secret("shop-kafka-0")["cluster-ca.crt"]
    shop.plane.apply(new_cluster_ca())
    shop.until(lambda: all(old not in shop.secret(pod.name)["cluster-ca.crt"] for pod in nodes), "the old CA is gone")
    shop.settle()
    assert shop.nodes() == nodes
    assert shop.secret("shop-kafka-0")["clients-ca.crt"].encode() == CLIENTS_CA.cert_pem.bytes()


def test_the_nodes_are_rolled_to_this_release(shop):
    nodes = shop.nodes()
    roll(shop, image=IMAGE)
    assert nodes.isdisjoint(shop.nodes())


def test_an_added_volume_gets_partitions(shop):
    roll(shop, storage=jbod(3))
    shop.ask("topic", "create", "later", "--partitions", "3")
    shop.until(lambda: all(partitions_on(shop, v, node) for v in range(3) for node in range(3)), "all disks are used")


@pytest.mark.parametrize("volume", [1, 0])
def test_a_node_loses_one_of_its_volumes(shop, volume):
    """Volume 0 has the metadata log."""
    nodes = shop.nodes()
    shop.plane.kubectl("delete", f"pvc/data-{volume}-shop-kafka-1", "pod/shop-kafka-1", "--wait=false")
    shop.until(lambda: shop.nodes() - nodes and not shop.is_ready(), "the node has a new pod")
    shop.settle()
    assert shop.status()["voters"] == [0, 1, 2]
    assert [len(each["isr"]) for each in shop.ask("topic", "describe", "orders")[0]["partitions"]] == [3] * PARTITIONS


@pytest.mark.parametrize("listener", ["ingress", "services"])
def test_a_client_that_knows_names_reaches_each_leader(shop, listener):
    (file := shop.plane.directory / "steady.properties").write_text(shop.secret("steady")["client.properties"])
    address = bootstrap(shop, listener).replace(":443", f":{INGRESS_PORT}")
    command = [COMMAND, "produce", VISITS, "--bootstrap", address, "--command-config", file]
    environment = shop.kubelet.environment | {"HOME": str(shop.plane.directory)}
    partitions = shop.ask("topic", "describe", VISITS)[0]["partitions"]
    for number in {each["leader"]: number for number, each in enumerate(partitions)}.values():
        subprocess.run([*command, "--partition", str(number)], env=environment, input=b"hello", check=True)
