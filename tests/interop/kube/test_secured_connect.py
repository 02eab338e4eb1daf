"""Workers with only the ACLs of Strimzi's examples, in another DNS domain, and without room for a spare pod."""

import pytest

from tests.interop.kube.test_entities import ONE_NODE, apply, is_ready
from tests.support.kube.control_plane import Refused, path_of
from tests.support.kube.entities import acls, resource
from tests.support.kube.installed import install_operator
from tests.support.kube.kubelet import Kubelet
from tests.support.kube.shop import Shop

pytestmark = pytest.mark.proof
DOMAIN = "k8s.test"
PORTS = {"scram-sha-512": 9093, "tls": 9094}


@pytest.fixture(scope="module")
def shop(plane):
    shared = {"type": "internal", "tls": True, "configuration": {"useServiceDnsDomain": True}}
    kafka = ONE_NODE | {
        "listeners": [shared | {"name": x[:3], "port": PORTS[x], "authentication": {"type": x}} for x in PORTS],
        "authorization": {"type": "simple"},
        "rack": {"type": "environment-variable", "envVarName": "RACK"},
        "template": {"serviceAccount": {}, "kafkaContainer": {"env": [{"name": "RACK", "value": "cellar"}]}},
    }
    with Kubelet(plane, dns_domain=DOMAIN) as kubelet:
        install_operator(plane, "--dns-domain", DOMAIN)
        apply(shop := Shop(plane, kubelet), resource("Kafka", "shop", kafka=kafka))
        yield shop
        assert shop.forbidden() == []


def workers(shop, login):
    """Their user, topic and resource are named after the kind of login."""
    topics = {f"{each}StorageTopic": f"{login}-{each}" for each in ("config", "offset", "status")}
    rules = acls(f"group {login} Read", *(f"topic {x} Create Describe Read Write" for x in (login, *topics.values())))
    keys = {"secretName": login}
    given = {"certificateAndKey": keys} if login == "tls" else {"username": login, "passwordSecret": keys}
    config = {f"{each}.storage.replication.factor": -1 for each in ("config", "offset", "status")}
    spec = {
        "replicas": 1,
        "groupId": login,
        "bootstrapServers": f"shop-kafka-bootstrap.default.svc.{DOMAIN}:{PORTS[login]}",
        "tls": {"trustedCertificates": [{"secretName": "shop-cluster-ca-cert", "pattern": "*.crt"}]},
        "authentication": {"type": login, **given},
        "config": config | {"barnabas.connect.allowed.paths": str(shop.plane.directory / "files")},
        "template": {"serviceAccount": {}, "podDisruptionBudget": {"maxUnavailable": 0}},
    }
    apply(shop, resource("KafkaUser", login, authentication={"type": login}, authorization=rules))
    apply(shop, resource("KafkaConnect", login, **spec, **topics))
    [pod] = (each for each in shop.kubelet.pods if each.name.startswith(f"{login}-connect"))
    return pod


def test_the_rack_comes_from_a_variable(shop):
    assert "cellar" in str(shop.ask("cluster", "describe"))


@pytest.mark.parametrize("login", PORTS)
def test_a_source_runs(shop, login):
    (file := shop.plane.directory / "files" / login).parent.mkdir(exist_ok=True)
    file.write_text("from-the-file\n")
    workers(shop, login)
    spec = {"class": "FileStreamSource", "config": {"file": str(file), "topic": login}}
    apply(shop, resource("KafkaConnector", login, cluster=login, **spec))
    for topic, text in (login, b"from-the-file"), (f"_barnabas-witness-{login}-config", b"ends"):
        shop.until(lambda topic=topic, text=text: text in stored(shop, topic), f"{topic} has its record")


def stored(shop, topic):
    return b"".join(each.read_bytes() for each in shop.plane.directory.glob(f"disks/*/*/{topic}-0/*.log"))


def test_the_budget_holds_up_an_eviction(shop):
    name = workers(shop, "tls").name
    eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}}
    with pytest.raises(Refused, match="disruption budget"):
        shop.plane.request("POST", path_of("pods", f"{name}/eviction"), eviction)


def test_a_worker_is_replaced_although_its_successor_needs_its_place(shop):
    old = workers(shop, "tls")
    rule = {
        "topologyKey": "kubernetes.io/hostname",
        "labelSelector": {"matchLabels": {"barnabas.io/name": "tls-connect"}},
    }
    pod = {
        "nodeSelector": {"kubernetes.io/hostname": shop.plane.get("pods", old.name)["spec"]["nodeName"]},
        "affinity": {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [rule]}},
    }
    shop.plane.patch("kafkaconnects", "tls", {"spec": {"template": {"pod": pod, "serviceAccount": None}}})
    shop.until(lambda: is_ready(shop.plane.get("kafkaconnects", "tls")), "the new worker is ready")
    assert old not in shop.kubelet.pods
    assert not shop.plane.get("serviceaccounts", "tls-connect")
