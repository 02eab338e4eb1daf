"""The objects of Connect's workers, and the steps for a connector."""

import pytest
import trio

from barnabas.connect.api import MASK
from barnabas.kube.api.objects import DEPLOYMENT, MANAGED, OPERATOR, SECRET, Key, timestamp
from barnabas.kube.certificates.authority import DAY, end_of
from barnabas.kube.connect.connectors import Connectors
from barnabas.kube.connect.spec import CONNECT, CONNECTOR
from barnabas.kube.connect.steps import Running, config_of, next_step
from barnabas.kube.connect.workers import ConnectClusters
from barnabas.kube.entities import api_tls
from barnabas.kube.entities.secrets import texts_in
from barnabas.kube.entities.settings import properties_text
from barnabas.kube.runtime.kinds import Refused
from barnabas.runtime.settings.properties import parse_properties
from barnabas.service.masking import Masker
from tests.support.kube.accounts import new_account, starts_with
from tests.support.kube.entities import HOME, resource, secret, verdict
from tests.support.kube.memory import MemoryApi
from tests.support.kube.operating import operating
from tests.support.kube.shop import restored


def connector(status, **spec):
    return CONNECTOR.parse(
        MemoryApi().put(resource("KafkaConnector", "c", **spec, **{"class": "C"})) | {"status": status}
    )


def test_no_text_becomes_another_setting():
    settings = {"a=b\nlisteners": " x\nlisteners=y\\", "#c": "é😀\r"}
    found, malformed = parse_properties(properties_text(settings))
    assert ({each.name: each.value for each in found}, malformed) == (settings, [])


@pytest.mark.parametrize(("applied", "host", "step"), [(1, "db", None), (0, "db", "configure"), (1, "x", "configure")])
def test_a_masked_password_is_sent_once_for_each_generation(applied, host, step):
    item = connector({"appliedGeneration": applied}, config={"url": "pg://me:hush@db", "a.with.salt.hush": "b"})
    shown = Masker(config_of(item)).masked() | {"url": f"pg://me:{MASK}@{host}"}
    assert next_step(item, Running(shown, {"connector": {"state": "RUNNING"}, "tasks": []}), 0) == step


@pytest.mark.parametrize(
    ("count", "now", "step"), [(1, 119, None), (1, 120, "restart"), (2, 359, None), (3, 1e6, None)]
)
def test_restarts_slow_down_and_end(count, now, step):
    item = connector(
        {"autoRestart": {"count": count, "lastRestartTimestamp": timestamp(0)}}, autoRestart={"maxRestarts": 3}
    )
    running = Running(config_of(item), {"connector": {"state": "RUNNING"}, "tasks": [{"state": "FAILED"}]})
    assert next_step(item, running, now) == step


@pytest.mark.parametrize(
    "template",
    [
        {"pod": {"serviceAccountName": OPERATOR}},
        {"pod": {"volumes": [{"name": "v", "secret": {"secretName": "node"}}]}},
        {"pod": {"volumes": [{"name": "v", "projected": {"sources": [{"secret": {"name": "node"}}]}}]}},
        {"connectContainer": {"env": [{"name": "V", "valueFrom": {"secretKeyRef": {"name": "node", "key": "k"}}}]}},
    ],
)
async def test_workers_get_no_identity_of_the_cluster(template, autojump_clock):
    api = MemoryApi()
    api.put(secret("node", {"k": "key"}, labels=dict(MANAGED)))
    api.put(resource("KafkaConnect", "c", bootstrapServers="k:9092", template=template))
    async with operating(api, [ConnectClusters], namespace=HOME):
        await trio.sleep(1)
    assert verdict(api.get(CONNECT.type, HOME, "c")).startswith("NotAllowed")
    assert api.list(DEPLOYMENT) == []


async def test_workers_restart_for_a_new_password_and_for_nothing_else(autojump_clock):
    api, login = MemoryApi(), {"type": "plain", "username": "u", "passwordSecret": {"secretName": "login"}}
    api.put(secret("login", {"password": "hush"}))
    api.put(resource("KafkaConnect", "c", bootstrapServers="k:9092", authentication=login))
    async with operating(api, [ConnectClusters]):
        await trio.sleep(1)
        [before], writes = api.list(DEPLOYMENT), len(api.writes)
        await trio.sleep(100)
        assert len(api.writes) == writes
        api.put(secret("login", {"password": "other"}))
        await trio.sleep(31)
    assert api.list(DEPLOYMENT)[0]["spec"]["template"] != before["spec"]["template"]
    assert "hush" not in repr(before)
    assert before["spec"]["template"]["spec"]["containers"][0]["imagePullPolicy"] == "IfNotPresent"


async def test_restored_workers_do_not_start_until_they_are_adopted(autojump_clock, tmp_path):
    def starts(namespace):
        return starts_with(api.get(DEPLOYMENT, namespace, "c-connect")["spec"]["template"], uids[namespace], tmp_path)

    api = MemoryApi()
    uids = {each: new_account(api, each) for each in (HOME, "drill")}
    api.put(resource("KafkaConnect", "c", bootstrapServers="k:9092"))
    async with operating(api, [ConnectClusters]):
        await trio.sleep(1)
        for type in SECRET, DEPLOYMENT, CONNECT.type:
            api.put(restored(*api.list(type), "drill"))
        for named in HOME, "drill":
            await trio.sleep(31)
            assert (starts(HOME), starts("drill")) == (True, False)
            assert verdict(api.get(CONNECT.type, "drill", "c")).startswith("NotAdopted")
            api.patch(CONNECT.type, "drill", "c", {"metadata": {"annotations": {"barnabas.io/adopt": named}}})
        await trio.sleep(31)
        assert starts("drill")


async def test_workers_wait_in_a_namespace_of_the_same_name_in_another_kubernetes_cluster(autojump_clock):
    api, other = MemoryApi(), MemoryApi()
    api.put(resource("KafkaConnect", "c", bootstrapServers="k:9092"))
    async with operating(api, [ConnectClusters]):
        await trio.sleep(1)
    for type in SECRET, CONNECT.type:
        other.put(restored(*api.list(type), HOME))
    async with operating(other, [ConnectClusters]):
        for named in HOME, other.get(CONNECT.type, HOME, "c")["metadata"]["uid"]:
            await trio.sleep(31)
            assert not other.list(DEPLOYMENT)
            other.patch(CONNECT.type, HOME, "c", {"metadata": {"annotations": {"barnabas.io/adopt": named}}})
        await trio.sleep(31)
        assert other.list(DEPLOYMENT)


OWN_NAMES = {"groupId": "g", "configStorageTopic": "c", "offsetStorageTopic": "o", "statusStorageTopic": "s"}


@pytest.mark.parametrize(
    ("spec", "is_refused"),
    [
        ({}, True),
        ({"config": {"group.id": "g"}}, True),
        ({"bootstrapServers": f"shop-kafka-bootstrap.{HOME}.svc:9093"}, True),
        ({"bootstrapServers": "shop-kafka-bootstrap.elsewhere.svc:9092"}, False),
        ({"replicas": 0}, False),
        (OWN_NAMES, False),
    ],
)
async def test_new_workers_do_not_join_the_group_of_another_resource(spec, is_refused, autojump_clock):
    api, shop = MemoryApi(), {"bootstrapServers": "shop-kafka-bootstrap:9092"}
    api.put(resource("KafkaConnect", "old", **shop))
    async with operating(api, [ConnectClusters]):
        await trio.sleep(1)
        api.put(resource("KafkaConnect", "new", **shop | spec))
        await trio.sleep(31)
    assert verdict(api.get(CONNECT.type, HOME, "new")).startswith("ResourceConflict") == is_refused
    assert len(api.list(DEPLOYMENT)) == (1 if is_refused else 2)
    assert verdict(api.get(CONNECT.type, HOME, "old")).startswith("PodsNotReady")


def test_config_may_repeat_a_field_but_not_contradict_it():
    config = {"name": "c", "connector.class": "C", "tasks.max": "2"}
    assert config_of(connector({}, tasksMax=2, config=config)) == config
    with pytest.raises(Refused, match=r"contradicts spec\.tasksMax"):
        config_of(connector({}, tasksMax=1, config=config))


def test_pause_is_the_older_form_of_a_state():
    item = connector({}, pause=True)
    assert next_step(item, Running(config_of(item), {"connector": {"state": "RUNNING"}, "tasks": []}), 0) == "pause"
    with pytest.raises(Refused, match="contradicts"):
        connector({}, pause=True, state="running")


async def test_a_connector_says_that_its_workers_are_scaled_to_zero(autojump_clock):
    api, item = MemoryApi(), resource("KafkaConnector", "c", **{"class": "C"})
    item["metadata"]["labels"] = {"barnabas.io/cluster": "pipes"}
    api.put(item)
    api.put(resource("KafkaConnect", "pipes", bootstrapServers="k:9092", replicas=0))
    async with operating(api, [Connectors]):
        await trio.sleep(1)
    assert verdict(api.get(CONNECTOR.type, HOME, "c")).startswith("NoWorkers")


@pytest.mark.parametrize(
    ("before", "spec", "scheme"),
    [
        (None, {}, "http"),
        (None, {"tls": {}}, "https"),
        (None, {"tls": {}, "apiTls": False}, "http"),
        ("http", {"tls": {}}, "http"),
        ("http", {"tls": {}, "apiTls": True}, "https"),
    ],
)
async def test_only_new_workers_of_a_secure_cluster_get_tls_and_kafkas_users(before, spec, scheme, autojump_clock):
    api = MemoryApi()
    async with operating(api, [ConnectClusters]):
        for each in [{}, spec] if before else [spec]:
            api.put(resource("KafkaConnect", "c", bootstrapServers="k:9092", **each))
            await trio.sleep(31)
    assert api.get(CONNECT.type, HOME, "c")["status"]["url"].startswith(f"{scheme}:")
    settings = texts_in(api.get(SECRET, HOME, "c-connect-config"))["service.properties"]
    assert f"listeners={scheme}:" in settings
    assert ("authentication.method=AUTO" in settings) == (scheme == "https")


@pytest.mark.parametrize(
    ("day", "renewed"), [(300, set()), (340, {api_tls.SERVER_FILE}), (4000, {api_tls.SERVER_FILE, api_tls.CA_FILE})]
)
def test_the_certificates_of_the_api_are_renewed(day, renewed):
    first = api_tls.files_of(Key(HOME, "c"), {}, DAY, "cluster.local", "connect")
    later = api_tls.files_of(Key(HOME, "c"), first, day * DAY, "cluster.local", "connect")
    assert {name for name in first if first[name] != later[name]} == renewed
    assert end_of(later[api_tls.SERVER_FILE]) > (day + 30) * DAY
