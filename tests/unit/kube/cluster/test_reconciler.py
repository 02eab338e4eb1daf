"""What the operator makes of a Kafka resource in an API without a kubelet."""

import re
from contextlib import asynccontextmanager
from pathlib import Path

import pytest
import trio
import yaml

from barnabas.kube.api.objects import CONFIG_MAP, DISRUPTION_BUDGET, INGRESS, POD, SERVICE, VOLUME_CLAIM, key_of
from barnabas.kube.api.transport import Response
from barnabas.kube.cluster.pools import PoolReconciler
from barnabas.kube.cluster.reconciler import KafkaReconciler
from barnabas.kube.cluster.spec import KAFKA, NODE_POOL
from barnabas.runtime.settings.properties import parse_properties
from tests.support.kube.memory import MemoryApi
from tests.support.kube.operating import operating

PAGE = Path(__file__).parents[4] / "docs/kubernetes/clusters.md"
CLUSTER, POOL = re.findall(r"```yaml\n(.*?)```", PAGE.read_text(), re.DOTALL)
OUTSIDE = {"name": "out", "port": 9094, "tls": True}


class Shop:
    def __init__(self):
        self.api = MemoryApi()

    async def apply(self, text=CLUSTER, **fields):
        item = yaml.safe_load(text)
        item["metadata"]["namespace"] = "ns"
        item["spec"].get("kafka", item["spec"]).update(fields)
        self.api.put(item)
        await self.rest()

    async def rest(self):
        """Let the virtual clock run until the operator writes no more."""
        for _ in range(50):
            writes = len(self.api.writes)
            await trio.sleep(1.5)
            if len(self.api.writes) == writes:
                return
        pytest.fail(f"the operator keeps writing: {self.api.writes[-1]}")

    async def patch(self, type, name, **changes):
        self.api.patch(type, "ns", name, changes)
        await self.rest()

    async def found(self):
        await self.patch(POD, "shop-kafka-0", status={"phase": "Succeeded"})

    def delete_all(self, *types):
        for type in types:
            for each in self.api.list(type):
                self.api.delete(type, *key_of(each))

    def get(self, type, name):
        return self.api.get(type, "ns", name)

    def condition(self, type="Ready"):
        conditions = self.get(KAFKA.type, "shop")["status"]["conditions"]
        return " ".join(f"{each['reason']}: {each['message']}" for each in conditions if each["type"] == type)

    def settings(self, node=0):
        found, malformed = parse_properties(self.get(CONFIG_MAP, f"shop-kafka-{node}")["data"]["server.properties"])
        assert not malformed
        return {each.name: each.value for each in found}

    def uids(self):
        return {each["metadata"]["uid"] for each in self.api.list(POD)}


@asynccontextmanager
async def shop_with(**fields):
    shop = Shop()
    async with operating(shop.api, [KafkaReconciler, PoolReconciler]):
        await shop.apply(**{"replicas": 1} | fields)
        yield shop


async def test_fifteen_lines_make_a_secure_cluster_whose_pods_cannot_format_a_voter(autojump_clock):
    assert len(CLUSTER.splitlines()) == 15
    async with shop_with(replicas=3) as shop:
        (founder,) = shop.api.list(POD)
        assert "--standalone" in founder["spec"]["containers"][0]["command"]
        await shop.found()
        assert len(shop.uids()) == 3
        assert "--standalone" not in str(shop.api.list(POD))
        settings = shop.settings(2)
        assert settings["listener.security.protocol.map"] == "CONTROLLER:SSL,REPLICATION:SSL,TLS-9093:SASL_SSL"
        assert settings["listener.name.replication.ssl.client.auth"] == "required"
        assert settings["listener.name.controller.ssl.client.auth"] == "required"
        assert settings["authorizer.class.name"].endswith("StandardAuthorizer")
        assert (settings["default.replication.factor"], settings["min.insync.replicas"]) == ("3", "2")
        assert shop.get(DISRUPTION_BUDGET, "shop-kafka")["spec"]["minAvailable"] == 2
        writes = len(shop.api.writes)
        await trio.sleep(10)
        assert len(shop.api.writes) == writes


async def test_a_cluster_that_began_small_leaves_the_replicas_to_its_nodes(autojump_clock):
    async with shop_with() as shop:
        await shop.found()
        await shop.apply(replicas=3)
        assert not [name for name in shop.settings() if name.endswith(("replication.factor", "replicas", "min.isr"))]


async def test_only_a_fixed_setting_restarts_a_node(autojump_clock):
    async with shop_with() as shop:
        await shop.found()
        before = shop.uids()
        await shop.apply(replicas=1, config={"log.retention.ms": 1e9, "min.insync.replicas": 2})
        await shop.apply(replicas=1, config={"inter.broker.protocol.version": "3.7"})
        assert "has no effect" in shop.condition("Warning")
        await shop.apply(POOL, roles=["controller"], replicas=1)
        assert before < shop.uids()
        assert shop.get(NODE_POOL.type, "brokers")["status"]["nodeIds"] == [1]
        text = " a\\b\nsuper.users=User:é😀"
        await shop.apply(replicas=1, config={"barnabas.remote.storage.region": f"x{text}"})
        assert not before & shop.uids()
        assert shop.settings()["barnabas.remote.storage.region"] == f"x{text}"


@pytest.mark.parametrize(
    ("fields", "text"),
    [
        ({"config": {"log.retension.ms": 1}}, "did you mean log.retention.ms"),
        ({"config": {"num.partitions": "many"}}, "num.partitions"),
        ({"config": {"controller.quorum.voters": "1@a:1"}}, "the operator sets this itself"),
        ({"config": {"barnabas.cores": 2}}, "a pod runs one broker"),
        ({"replicas": 0}, "needs a controller"),
        ({"storage": {}}, "needs a size"),
        ({"storage": {"type": "jbod"}}, "go together"),
        ({"metadataVersion": "9.9"}, "9.9 is not known"),
        ({"listeners": [OUTSIDE | {"type": "ingress"}]}, "needs bootstrap.host"),
        ({"listeners": [OUTSIDE | {"type": "internal", "port": 9292}]}, "9292 is taken"),
        ({"listeners": [OUTSIDE | {"type": "internal", "configuration": {"class": "a"}}]}, "class is only for"),
        ({"listeners": [OUTSIDE | {"type": "internal", "authentication": {"type": "custom"}}]}, "needs sasl"),
        ({"listeners": [OUTSIDE | {"type": "internal", "tls": False, "authentication": {"type": "tls"}}]}, "needs tls"),
    ],
)
async def test_a_mistake_is_named_and_makes_nothing(autojump_clock, fields, text):
    async with shop_with(**fields) as shop:
        assert text in shop.condition()
        assert not shop.api.list(VOLUME_CLAIM)


async def test_a_lost_pod_comes_back_while_the_spec_is_refused(autojump_clock):
    async with shop_with() as shop:
        await shop.found()
        await shop.apply(replicas=1, storage={"type": "jbod", "volumes": [{"id": 0, "size": "1Gi"}]})
        assert "cannot be removed" in shop.condition()
        shop.api.intercept = lambda request: Response(422, {"message": "odd"}) if "dryRun" in request.query else None
        await shop.apply(replicas=1, image=" ")
        shop.delete_all(POD)
        await shop.rest()
        assert shop.condition().startswith("InvalidSpec: pool kafka")
        assert shop.get(POD, "shop-kafka-0")["spec"]["containers"][0]["image"] == "barnabas:test"


@pytest.mark.parametrize(("lost", "is_same"), [((), True), ((CONFIG_MAP,), True), ((VOLUME_CLAIM,), False)])
async def test_a_cluster_lasts_as_long_as_its_disks(autojump_clock, lost, is_same):
    async with shop_with() as shop:
        await shop.found()
        before = shop.settings()["barnabas.cluster.id"]
        for kept in (shop.get(VOLUME_CLAIM, "data-shop-kafka-0"), shop.get(CONFIG_MAP, "shop-kafka-state")):
            assert "ownerReferences" not in kept["metadata"]
        shop.delete_all(KAFKA.type)
        await shop.rest()
        shop.delete_all(POD, *lost)
        await shop.apply(replicas=1)
        assert (shop.settings()["barnabas.cluster.id"] == before) == is_same
        assert ("--standalone" not in str(shop.api.list(POD))) == is_same


async def test_a_claim_grows_and_follows_delete_claim(autojump_clock):
    async with shop_with() as shop:
        await shop.apply(replicas=1, storage={"size": "1Ti", "deleteClaim": True})
        assert shop.get(VOLUME_CLAIM, "data-shop-kafka-0")["metadata"]["ownerReferences"]
        await shop.apply(replicas=1, storage={"size": "900Gi"})
        claim = shop.get(VOLUME_CLAIM, "data-shop-kafka-0")
        assert claim["spec"]["resources"]["requests"]["storage"] == "1Ti"
        assert "ownerReferences" not in claim["metadata"]
        assert "cannot shrink" in shop.condition("Warning")


async def test_a_broker_gets_its_settings_once_its_zone_is_known(autojump_clock):
    async with shop_with(rack={"topologyKey": "zone"}) as shop:
        await shop.found()
        for zone in "ab":
            shop.api.put({"apiVersion": "v1", "kind": "Node", "metadata": {"name": zone, "labels": {"zone": zone}}})
            assert shop.get(CONFIG_MAP, "shop-kafka-0") is None
            await shop.patch(POD, "shop-kafka-0", spec={"nodeName": zone})
            assert shop.settings()["broker.rack"] == zone
            shop.delete_all(POD)
            await shop.rest()


async def test_a_cluster_waits_for_its_load_balancers(autojump_clock):
    async with shop_with(listeners=[OUTSIDE | {"type": "loadbalancer"}]) as shop:
        assert "shop-kafka-out-0 has no address yet" in shop.condition()
        for name in ("0", "bootstrap"):
            status = {"loadBalancer": {"ingress": [{"hostname": f"lb-{name}.example"}]}}
            await shop.patch(SERVICE, f"shop-kafka-out-{name}", status=status)
        assert shop.settings()["advertised.listeners"].endswith("OUT-9094://lb-0.example:9094")
        assert shop.get(KAFKA.type, "shop")["status"]["listeners"][0]["bootstrapServers"] == "lb-bootstrap.example:9094"


async def test_each_brokers_load_balancer_follows_the_templates(autojump_clock):
    given = {
        "perBrokerAnnotationsTemplate": {"dns": "b{nodeId}.example", "json": '{"a": 1}', "zone": "any"},
        "perBrokerLabelsTemplate": {"pod": "{nodePodName}"},
        "brokers": [{"broker": 0, "annotations": {"zone": "own"}}],
        "allocateLoadBalancerNodePorts": False,
    }
    async with shop_with(listeners=[OUTSIDE | {"type": "loadbalancer", "configuration": given}]) as shop:
        broker, bootstrap = (shop.get(SERVICE, f"shop-kafka-out-{name}") for name in ("0", "bootstrap"))
    assert broker["metadata"]["annotations"].items() >= {"dns": "b0.example", "json": '{"a": 1}', "zone": "own"}.items()
    assert broker["metadata"]["labels"]["pod"] == "shop-kafka-0"
    assert "dns" not in bootstrap["metadata"].get("annotations", {})
    assert [each["spec"]["allocateLoadBalancerNodePorts"] for each in (broker, bootstrap)] == [False, False]


async def test_a_rule_on_strimzis_labels_causes_a_warning(autojump_clock):
    labels = {"strimzi.io/name": "shop-kafka"}
    term = {"topologyKey": "kubernetes.io/hostname", "labelSelector": {"matchLabels": labels}}
    pod = {"affinity": {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}}
    async with shop_with(template={"pod": pod}, version="4.4.0") as shop:
        assert "lack the label strimzi.io/name" in shop.condition("Warning")
        await shop.apply(replicas=1, template={"pod": pod | {"metadata": {"labels": labels}}}, version="4.4.0")
        assert "strimzi.io/name" not in shop.condition("Warning")


async def test_each_broker_gets_an_ingress(autojump_clock):
    hosts = {"bootstrap": {"host": "all.example"}, "hostTemplate": "b{nodeId}.example"}
    async with shop_with(listeners=[OUTSIDE | {"type": "ingress", "configuration": hosts}]) as shop:
        assert [each["spec"]["rules"][0]["host"] for each in shop.api.list(INGRESS)] == ["b0.example", "all.example"]
        assert shop.settings()["advertised.listeners"].endswith("OUT-9094://b0.example:443")
