"""A KafkaBridge becomes settings that the bridge takes."""

import pytest
import trio

from barnabas.bridge.program import check
from barnabas.bridge.settings import read_settings
from barnabas.kube.api.objects import DEPLOYMENT, MANAGED, SECRET, SERVICE
from barnabas.kube.bridges.reconciler import Bridges
from barnabas.kube.bridges.spec import BRIDGE
from barnabas.kube.entities.secrets import texts_in
from barnabas.kube.entities.workloads import FOLDER
from barnabas.runtime.settings.properties import parse_properties
from tests.support.kube.entities import HOME, resource, secret, verdict
from tests.support.kube.memory import MemoryApi
from tests.support.kube.operating import operating

CALLERS = {"callerAuthentication": {"type": "scram-sha-512"}}
LOGIN = {"authentication": {"type": "plain", "username": "u", "passwordSecret": {"secretName": "login"}}}


async def reconciled(**spec):
    api = MemoryApi()
    api.put(secret("login", {"password": "hush"}))
    api.put(secret("node", {"k": "key"}, labels=dict(MANAGED)))
    api.put(resource("KafkaBridge", "web", bootstrapServers="k:9092", **spec))
    async with operating(api, [Bridges]):
        await trio.sleep(1)
        writes = len(api.writes)
        await trio.sleep(100)
        assert len(api.writes) == writes
    return api, api.get(BRIDGE.type, HOME, "web")


def settings_in_the_pod(api, folder):
    for name, text in texts_in(api.get(SECRET, HOME, "web-bridge-config")).items():
        (folder / name).write_text(text.replace(FOLDER, str(folder)))
    check(file := folder / "service.properties")
    return read_settings({each.name: each.value for each in parse_properties(file.read_text())[0]})


async def test_callers_log_in_over_tls(autojump_clock, tmp_path):
    api, bridge = await reconciled(**CALLERS, tls={})
    settings = settings_in_the_pod(api, tmp_path)
    assert (settings.http.has_kafka_login, settings.http.listener.encrypts) == (True, True)
    assert (settings.security["security_protocol"], settings.security["sasl_mechanism"]) == (
        "SASL_SSL",
        "SCRAM-SHA-512",
    )
    assert bridge["status"]["url"] == "https://web-bridge-service.default.svc:8080"
    assert texts_in(api.get(SECRET, HOME, "web-bridge-service-cert")).keys() == {"ca.crt"}


async def test_strimzis_fields_take_effect(autojump_clock, tmp_path):
    api, bridge = await reconciled(
        **LOGIN,
        allowAnonymous=True,
        http={"port": 8085, "cors": {"allowedOrigins": ["https://a.test"], "allowedMethods": ["GET", "POST"]}},
        consumer={"timeoutSeconds": 60, "config": {"auto.offset.reset": "latest"}},
        producer={"enabled": False, "config": {"acks": 1}},
        jvmOptions={"-Xmx": "1g"},
    )
    settings = settings_in_the_pod(api, tmp_path)
    assert (settings.http.origins, settings.http.methods) == (("https://a.test",), ("GET", "POST"))
    assert (settings.consumer_idle_seconds, settings.offset_reset) == (60, "latest")
    assert (settings.writes, settings.reads, settings.acks) == (False, True, "1")
    assert (settings.http.has_kafka_login, settings.security["sasl_password"]) == (False, "hush")
    assert "web-bridge-service" in settings.http.listener.allowed_hosts
    assert (
        api.get(SERVICE, HOME, "web-bridge-service")["spec"]["ports"][0]["port"] == settings.http.listener.port == 8085
    )
    assert "spec.jvmOptions has no effect" in str(bridge["status"])
    assert "hush" not in repr((bridge, api.list(DEPLOYMENT)))


@pytest.mark.parametrize(
    ("spec", "words"),
    [
        (LOGIN, "allowAnonymous: true"),
        (CALLERS | {"allowAnonymous": True}, "give either"),
        (CALLERS | LOGIN, "remove authentication"),
        (CALLERS | {"config": {"authentication.method": "NONE"}}, "which the operator sets"),
        (CALLERS | {"http": {"port": 9292}}, "health and metrics"),
        (CALLERS | {"template": {"pod": {"volumes": [{"name": "v", "secret": {"secretName": "node"}}]}}}, "NotAllowed"),
        (CALLERS | {"template": {"bridgeContainer": {"securityContext": {"privileged": True}}}}, "NotAllowed"),
    ],
)
async def test_an_unsafe_bridge_gets_no_pods(autojump_clock, spec, words):
    api, bridge = await reconciled(**spec)
    assert words in verdict(bridge)
    assert api.list(DEPLOYMENT) == []
