"""Racks, service accounts and the DNS domain of nodes."""

import pytest

from barnabas.kube.api.objects import POD, SERVICE_ACCOUNT
from barnabas.kube.cluster.reconciler import KafkaReconciler
from barnabas.kube.cluster.spec import KAFKA
from tests.support.kube.operating import operating
from tests.unit.kube.cluster.test_reconciler import OUTSIDE, POOL, Shop, shop_with

REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"
BY_VARIABLE = {"type": "environment-variable", "envVarName": "RACK"}


@pytest.mark.parametrize("own", [[], [{"key": each, "operator": "Exists"} for each in "ab"]])
async def test_only_brokers_need_the_racks_label_whichever_term_matches(autojump_clock, own):
    affinity = {"nodeAffinity": {REQUIRED: {"nodeSelectorTerms": [{"matchExpressions": [each]} for each in own]}}}
    async with shop_with(rack={"topologyKey": "zone"}, template={"pod": {"affinity": affinity if own else {}}}) as shop:
        founder = shop.get(POD, "shop-kafka-0")
        await shop.found()
        await shop.apply(POOL, replicas=1, roles=["controller"])
        label = {"key": "zone", "operator": "Exists"}
        for pod in founder, shop.get(POD, "shop-kafka-0"):
            terms = pod["spec"]["affinity"]["nodeAffinity"][REQUIRED]["nodeSelectorTerms"]
            assert [each["matchExpressions"] for each in terms] == ([[each, label] for each in own] or [[label]])
        assert "zone" not in str(shop.get(POD, "shop-brokers-1")["spec"]["affinity"])


async def test_naming_the_default_type_of_rack_restarts_nothing(autojump_clock):
    async with shop_with(rack={"topologyKey": "zone"}) as shop:
        await shop.found()
        before = shop.uids()
        await shop.apply(replicas=1, rack={"type": "topology-label", "topologyKey": "zone"})
        assert "InvalidSpec" not in shop.condition()
        assert shop.uids() == before


async def test_a_rack_comes_from_a_variable(autojump_clock):
    variable = {"name": "RACK", "value": "r1"}
    async with shop_with(rack=BY_VARIABLE, template={"kafkaContainer": {"env": [variable]}}) as shop:
        await shop.found()
        spec = shop.get(POD, "shop-kafka-0")["spec"]
        assert spec["containers"][0]["env"][-2:] == [variable, {"name": "BARNABAS_BROKER_RACK", "value": "$(RACK)"}]
        assert "nodeAffinity" not in spec["affinity"]
        assert "broker.rack" not in shop.settings()


@pytest.mark.parametrize(
    ("fields", "text"),
    [
        ({"rack": {}}, "needs topologyKey"),
        ({"rack": BY_VARIABLE | {"topologyKey": "zone"}}, "no topologyKey"),
        ({"rack": BY_VARIABLE}, "needs the variable RACK"),
        ({"template": {"serviceAccount": {}, "pod": {"serviceAccountName": "a"}}}, "either serviceAccount"),
    ],
)
async def test_mistakes_are_refused(autojump_clock, fields, text):
    async with shop_with(**fields) as shop:
        assert text in shop.condition()
        assert not shop.uids()


async def test_nodes_get_an_account(autojump_clock):
    async with shop_with(template={"serviceAccount": {"metadata": {"annotations": {"role": "r"}}}}) as shop:
        assert shop.get(SERVICE_ACCOUNT, "shop-kafka")["metadata"]["annotations"]["role"] == "r"
        assert shop.get(POD, "shop-kafka-0")["spec"]["serviceAccountName"] == "shop-kafka"


async def test_a_disk_without_fs_group_causes_a_warning(autojump_clock):
    async with shop_with(template={"pod": {"securityContext": {"runAsNonRoot": True}}}) as shop:
        assert "fsGroup" in shop.condition("Warning")


async def test_addresses_end_in_the_operators_domain(autojump_clock):
    shop, listener = Shop(), OUTSIDE | {"type": "internal", "configuration": {"useServiceDnsDomain": True}}
    async with operating(shop.api, [KafkaReconciler], dns_domain="k8s.test"):
        await shop.apply(replicas=1, listeners=[listener])
    assert shop.settings()["advertised.listeners"].endswith(".ns.svc.k8s.test:9094")
    assert "shop-kafka-bootstrap.ns.svc.k8s.test:9094" in str(shop.get(KAFKA.type, "shop")["status"])
