"""How the pods of Connect and of the services roll, and their budgets and accounts."""

from contextlib import asynccontextmanager

import pytest
import trio

from barnabas.kube.api.objects import DEPLOYMENT, DISRUPTION_BUDGET, POD, SERVICE_ACCOUNT, VOLUME_CLAIM
from barnabas.kube.connect.spec import CONNECT
from barnabas.kube.connect.workers import ConnectClusters
from tests.support.kube.entities import HOME, resource, verdict
from tests.support.kube.memory import MemoryApi
from tests.support.kube.operating import operating

LABELS = {"barnabas.io/name": "c-connect"}


def item(type, name, **fields):
    metadata = {"name": name, "namespace": HOME, "labels": LABELS}
    return {"apiVersion": type.api_version, "kind": type.kind, "metadata": metadata, **fields}


@asynccontextmanager
async def workers(*items, **template):
    api = MemoryApi()
    for each in (*items, resource("KafkaConnect", "c", bootstrapServers="k:9092", template=template)):
        api.put(each)
    async with operating(api, [ConnectClusters]):
        await trio.sleep(1)
        yield api


async def may_stop(api):
    await trio.sleep(6)
    return api.list(DEPLOYMENT)[0]["spec"]["strategy"]["rollingUpdate"]["maxUnavailable"]


@pytest.mark.parametrize(
    ("type", "condition"),
    [
        (POD, {"type": "PodScheduled", "reason": "Unschedulable", "message": "Insufficient memory"}),
        (DEPLOYMENT, {"type": "ReplicaFailure", "message": "exceeded quota: pods"}),
    ],
)
async def test_a_pod_stops_first_only_while_there_is_no_room(autojump_clock, type, condition):
    async with workers(item(POD, "c-connect")) as api:
        assert await may_stop(api) == 0
        api.patch(type, HOME, "c-connect", {"status": {"conditions": [condition]}})
        assert await may_stop(api) == 1
        assert condition["message"] in verdict(api.get(CONNECT.type, HOME, "c"))
        api.patch(type, HOME, "c-connect", {"status": {"conditions": []}})
        assert await may_stop(api) == 0


async def test_a_pod_stays_if_no_machine_would_take_its_successor_anyway(autojump_clock):
    message = "0/3 nodes are available: 3 node(s) didn't match Pod's node affinity/selector."
    condition = {"type": "PodScheduled", "reason": "Unschedulable", "message": message}
    async with workers(item(POD, "c-connect")) as api:
        api.patch(POD, HOME, "c-connect", {"status": {"conditions": [condition]}})
        assert await may_stop(api) == 0
        assert message in verdict(api.get(CONNECT.type, HOME, "c"))


async def test_a_pod_frees_its_claim_for_its_successor(autojump_clock):
    volume = {"name": "v", "persistentVolumeClaim": {"claimName": "files"}}
    async with workers(item(VOLUME_CLAIM, "files"), pod={"volumes": [volume]}) as api:
        assert await may_stop(api) == 1


async def test_any_user_of_the_pod_can_read_the_settings(autojump_clock):
    async with workers(pod={"securityContext": {"runAsNonRoot": True}}) as api:
        assert api.list(DEPLOYMENT)[0]["spec"]["template"]["spec"]["volumes"][0]["secret"]["defaultMode"] == 0o444


@pytest.mark.parametrize(
    ("selector", "stays"),
    [
        ({"matchLabels": LABELS}, False),
        ({"matchExpressions": [{"key": "barnabas.io/name", "operator": "Exists"}]}, False),
        ({"matchExpressions": [{"key": "barnabas.io/name", "operator": "NotIn", "values": ["c-connect"]}]}, True),
        ({"matchLabels": {"app": "other"}}, True),
    ],
)
async def test_the_budget_gives_way_to_the_users_own(autojump_clock, selector, stays):
    async with workers() as api:
        assert api.get(DISRUPTION_BUDGET, HOME, "c-connect")["spec"]["maxUnavailable"] == 1
        api.put(item(DISRUPTION_BUDGET, "mine", spec={"selector": selector}))
        await trio.sleep(6)
        assert bool(api.get(DISRUPTION_BUDGET, HOME, "c-connect")) == stays


async def test_workers_take_over_no_account(autojump_clock):
    async with workers(item(SERVICE_ACCOUNT, "c-connect"), serviceAccount={}) as api:
        assert verdict(api.get(CONNECT.type, HOME, "c")).startswith("NameTaken")
        api.delete(SERVICE_ACCOUNT, HOME, "c-connect")
        await trio.sleep(60)
        assert api.list(DEPLOYMENT)[0]["spec"]["template"]["spec"]["serviceAccountName"] == "c-connect"
        api.patch(CONNECT.type, HOME, "c", {"spec": {"template": None}})
        await trio.sleep(1)
        assert api.list(DEPLOYMENT)[0]["spec"]["template"]["spec"]["serviceAccountName"] == "default"
