"""The operator among schedulers, DNS caches, evictions and webhooks, which the kubelet's stand-in lacks."""

from contextlib import asynccontextmanager, nullcontext
from dataclasses import replace
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest
import trio

from barnabas.kube.api.objects import DISRUPTION_BUDGET, EVENT, POD, SECRET, SERVICE, timestamp
from barnabas.kube.api.transport import Response
from barnabas.kube.cluster import access, actions, reconciler, safety
from barnabas.kube.cluster.core import decide
from barnabas.kube.cluster.spec import KAFKA
from barnabas.kube.cluster.steps import Action, Step
from barnabas.runtime.settings.endpoints import http_address, listeners
from barnabas.runtime.settings.settings import Settings
from tests.unit.kube.cluster.test_core import cluster, with_pod
from tests.unit.kube.cluster.test_reconciler import CLUSTER, OUTSIDE, POOL, shop_with

BY_HAND = {"annotations": {"barnabas.io/manual-rolling-update": "true"}}


@pytest.fixture
def brokers(monkeypatch):
    """Three brokers that answer with `view`."""
    found = SimpleNamespace(view=cluster().view)

    async def observe(_, state):
        return found.view if state.needs_partitions else replace(found.view, partitions=[])

    monkeypatch.setattr(reconciler, "observe", observe)
    monkeypatch.setattr(access, "admin_for", lambda *_, **__: nullcontext(found))
    monkeypatch.setattr(actions, "apply_settings", AsyncMock(return_value=[]))
    monkeypatch.setattr(actions, "raise_features", AsyncMock(return_value={}))
    return found


async def ready(shop, *nodes, seconds=60):
    condition = {"type": "Ready", "status": "True", "lastTransitionTime": timestamp(shop.api.now() - seconds)}
    for node in nodes:
        shop.api.patch(POD, "ns", f"shop-kafka-{node}", {"status": {"conditions": [condition]}})
    await shop.rest()


@asynccontextmanager
async def running():
    async with shop_with(replicas=3) as shop:
        await shop.found()
        await ready(shop, 0, 1, 2)
        yield shop


def uncounted(shop):
    spec = shop.get(DISRUPTION_BUDGET, "shop-kafka")["spec"]
    assert spec["minAvailable"] == 2
    return [node for each in spec["selector"].get("matchExpressions", ()) for node in each["values"]]


async def test_the_budget_counts_an_evicted_node_only_when_it_has_caught_up(autojump_clock, brokers):
    async with running() as shop:
        assert uncounted(shop) == []
        brokers.view = cluster(isr=(0, 2)).view
        shop.api.delete(POD, "ns", "shop-kafka-1")
        await shop.rest()
        await ready(shop, 1)
        assert uncounted(shop) == ["1"]
        assert shop.get(KAFKA.type, "shop")["status"]["blockingPartition"] == "orders-7"
        brokers.view = cluster().view
        await ready(shop, 1, seconds=24)
        assert shop.condition().startswith("CatchingUp: evictions wait: DNS")
        await trio.sleep(10)
        assert (uncounted(shop), shop.condition()) == ([], "Reconciled: ")
        shop.delete_all(POD)
        await shop.rest()
        assert uncounted(shop) == ["0"]


def test_evictions_wait_for_a_voter_but_not_for_a_topic_with_one_replica():
    behind, single = cluster(caught_up=frozenset({0, 1})), cluster(replicas=(1,))
    assert "voters" in safety.eviction_objects(behind, behind.view).message
    assert safety.eviction_objects(single, single.view) is None


def test_a_roll_waits_until_others_can_find_the_new_pod():
    assert "old address of node 1" in decide(with_pod(cluster(), 1, outdated=False, is_new=True)).message
    assert decide(with_pod(cluster(), 1, is_new=True)) == Step(Action.RESTART, 1)


@pytest.mark.usefixtures("brokers")
async def test_a_new_policy_costs_no_working_pod(autojump_clock):
    async with running() as shop:
        before, answer = shop.uids(), Response(403, {"message": "violates PodSecurity"})
        shop.api.intercept = lambda request: answer if "dryRun" in request.query else None
        await shop.patch(POD, "shop-kafka-1", metadata=BY_HAND)
        assert (shop.uids(), uncounted(shop)) == (before, [])
        assert "violates PodSecurity" in shop.condition()
        answer = Response(403, {"message": "exceeded quota: pods"})
        await trio.sleep(4)
        assert (len(before - shop.uids()), uncounted(shop)) == (1, ["1"])


@pytest.mark.parametrize(("type", "code"), [(SERVICE, 500), (SECRET, 500), (SECRET, 403)])
async def test_a_lost_pod_comes_back_while_a_webhook_stops_other_objects(autojump_clock, type, code):
    async with shop_with() as shop:
        await shop.found()
        answer, writes = Response(code, {"message": "a webhook"}), ("apply", "update")
        shop.api.intercept = lambda request: answer if request.type == type and request.verb in writes else None
        await shop.apply(replicas=1, listeners=[OUTSIDE | {"type": "cluster-ip"}])
        shop.delete_all(POD)
        await shop.rest()
        assert len(shop.uids()) == 1
        assert "a webhook" in shop.condition()


async def test_a_lost_pod_comes_back_while_the_spec_cannot_be_parsed(autojump_clock):
    async with shop_with() as shop:
        await shop.found()
        await shop.patch(KAFKA.type, "shop", spec={"clusterCa": {"validityDays": 30}})
        shop.delete_all(POD)
        await shop.rest()
        assert len(shop.uids()) == 1
        assert "must be below validityDays" in shop.condition()
        assert {each["reason"] for each in shop.api.list(EVENT) if each["type"] == "Warning"} == {"InvalidSpec"}


async def test_only_a_new_broker_waits_for_its_load_balancer(autojump_clock):
    async with shop_with() as shop:
        await shop.found()
        await shop.apply(replicas=2, listeners=[OUTSIDE | {"type": "loadbalancer"}])
        assert [each["metadata"]["name"] for each in shop.api.list(POD)] == ["shop-kafka-0"]
        await shop.patch(SERVICE, "shop-kafka-out-1", status={"loadBalancer": {"ingress": [{"ip": "127.0.0.9"}]}})
        assert shop.settings(1)["advertised.listeners"].endswith("127.0.0.9:9094")


async def test_a_cluster_leaves_the_keys_of_another_alone(autojump_clock):
    async with shop_with() as shop:
        await shop.apply(POOL.replace("name: brokers", "name: b-kafka"), replicas=1)
        before = shop.get(SECRET, "shop-b-kafka-1")["data"]
        await shop.apply(CLUSTER.replace("name: shop", "name: shop-b"), replicas=2)
        assert "belongs to the cluster shop;" in str(shop.get(KAFKA.type, "shop-b")["status"])
        assert shop.get(SECRET, "shop-b-kafka-1")["data"] == before


async def test_a_pod_needs_neither_zones_nor_ipv4_nor_a_registry(autojump_clock):
    async with shop_with(template={"pod": {"affinity": {"nodeAffinity": {}}}}) as shop:
        await shop.found()
        spec, settings = shop.get(POD, "shop-kafka-0")["spec"], Settings.of(shop.settings())
        assert spec["affinity"].keys() == {"nodeAffinity", "podAntiAffinity"}
        assert {each["imagePullPolicy"] for each in spec["initContainers"] + spec["containers"]} == {"IfNotPresent"}
        assert ({each.host for each in listeners(settings)}, http_address(settings)) == ({""}, ":9292")


async def test_the_keys_are_mounted_only_when_the_machine_is_known(autojump_clock):
    async with shop_with(rack={"topologyKey": "zone"}) as shop:
        (keys,) = [each for each in shop.get(POD, "shop-kafka-0")["spec"]["volumes"] if each["name"] == "keys"]
        assert keys["projected"]["sources"] == [{kind: {"name": "shop-kafka-0"}} for kind in ("configMap", "secret")]


async def test_the_status_names_the_machine_of_a_pod_that_does_not_end(autojump_clock):
    async with shop_with() as shop:
        await shop.found()
        stuck = {"finalizers": ["kubelet"], "deletionTimestamp": timestamp(shop.api.now() - 90)}
        await shop.patch(POD, "shop-kafka-0", metadata=stuck, spec={"nodeName": "host-a"})
        assert "If host-a is switched off" in shop.condition()
