"""The operator's client, manifests and process against a real API server, without any Kafka cluster."""

import json
import signal
import subprocess
import sys
from contextlib import closing, contextmanager
from functools import partial
from http.client import HTTPConnection

import pytest
from lightkube import KubeConfig

from barnabas.kube.api.client import Client
from barnabas.kube.api.errors import ApiError, Expired
from barnabas.kube.api.http import connect
from barnabas.kube.api.objects import OPERATOR, SECRET
from barnabas.kube.manifests.definitions import definition
from barnabas.kube.manifests.installation import as_yaml, installation
from barnabas.kube.program import RECONCILERS
from barnabas.kube.runtime.conditions import conditions_of
from barnabas.testing.ports import claimed
from tests.support.kube.api_contract import ApiContract
from tests.support.kube.notes import NOTE
from tests.support.waiting import eventually

WATCHED = "default", "doomed"


@pytest.fixture(scope="module", autouse=True)
def account(plane):
    """Installs the operator, and returns a kubeconfig with its permissions."""
    for namespace in "doomed", OPERATOR:
        plane.kubectl("create", "namespace", namespace, "--save-config")
    plane.kubectl("label", "namespace", OPERATOR, "pod-security.kubernetes.io/warn=restricted")
    objects = [*installation(RECONCILERS, image="barnabas:test", watched=WATCHED), definition(NOTE)]
    plane.kubectl("apply", "--warnings-as-errors", "-f", "-", given=as_yaml(objects))
    listing = "api-resources", "--api-group=barnabas.io", "--output=name"
    eventually(lambda: len(plane.kubectl(*listing).split()) == len(RECONCILERS) + 1, "the kinds are known")
    plane.write_kubeconfig(file := plane.directory / "account", plane.token_of(OPERATOR, OPERATOR), OPERATOR)
    return file


@pytest.fixture
async def transport(plane):
    async with connect(plane.kubeconfig) as connected:
        yield connected


@pytest.fixture
def client(transport):
    return Client(transport)


@pytest.fixture
def successor(transport):
    return Client(transport)


class TestRealServer(ApiContract):
    pass


async def test_a_watch_from_an_old_version_expires(client):
    await client.list(NOTE.type, None)
    with pytest.raises(Expired):
        await client.watch(NOTE.type, None, None, "1", print)


async def test_in_a_pod_the_service_account_is_used_within_its_roles(plane, tmp_path, monkeypatch):
    files = {"token": plane.token_of(OPERATOR, OPERATOR), "namespace": OPERATOR, "ca.crt": plane.authority.read_text()}
    for name, text in files.items():
        (tmp_path / name).write_text(text)
    monkeypatch.setattr(KubeConfig, "from_service_account", partial(KubeConfig.from_service_account, tmp_path))
    monkeypatch.delenv("KUBECONFIG", raising=False)
    monkeypatch.setenv("KUBERNETES_SERVICE_HOST", "127.0.0.1")
    monkeypatch.setenv("KUBERNETES_SERVICE_PORT", str(plane.port))
    async with connect() as transport:
        assert transport.namespace == OPERATOR
        assert await Client(transport).get(SECRET, "default", "absent") is None
        with pytest.raises(ApiError, match="forbidden"):
            await Client(transport).get(SECRET, OPERATOR, "absent")


def topic(name, namespace="default", **spec):
    metadata = {"name": name, "namespace": namespace, "labels": {"strimzi.io/cluster": "absent"}}
    return {"apiVersion": "barnabas.io/v1", "kind": "KafkaTopic", "metadata": metadata, "spec": spec}


@pytest.mark.parametrize("field", ["partitons", "partitions"])
def test_kubectl_names_a_wrong_field(plane, field):
    with pytest.raises(AssertionError, match=f"spec.{field}"):
        plane.kubectl("apply", "-f", "-", given=as_yaml([topic("wrong", **{field: 0})]))


def page(port, path):
    with closing(HTTPConnection("127.0.0.1", port, timeout=60)) as connection:
        try:
            connection.request("GET", path)
        except ConnectionRefusedError:
            return "{}"
        return connection.getresponse().read().decode()


def status(port):
    return json.loads(page(port, "/status"))


@contextmanager
def running(account):
    with claimed(1, 0) as port:
        options = [f"--kubeconfig={account}", f"--http=127.0.0.1:{port}", *(f"--watch={each}" for each in WATCHED)]
        with subprocess.Popen([sys.executable, "-m", "barnabas.cli", "operator", *options]) as process:
            try:
                eventually(lambda: process.poll() or status(port).get("ready"), "the operator is ready", 0.1)
                assert process.poll() is None
                yield process, port
            finally:
                process.terminate()
                process.send_signal(signal.SIGCONT)


@pytest.mark.costly
def test_a_standby_takes_over_and_frees_a_namespace_that_has_lost_its_roles(plane, account):
    plane.apply(topic("a", "doomed", deletionPolicy="Delete"))
    with running(account) as (first, port):
        eventually(lambda: conditions_of(plane.get("kafkatopics", "a", "doomed")), "the topic has a status")
        assert "NoCluster" in plane.kubectl("get", "barnabas", "--namespace=doomed")
        assert plane.get("kafkatopics", "a", "doomed")["metadata"]["finalizers"]
        assert "barnabas_operator_leader 1" in page(port, "/metrics")
        with running(account) as (_, standby):
            assert not status(standby)["leader"]
            plane.kubectl("delete", "rolebinding", OPERATOR, "--namespace=doomed")
            first.terminate()
            assert first.wait() == 0
            plane.delete("namespaces", "doomed", None)
            eventually(lambda: not plane.get("namespaces", "doomed", None), "the namespace is gone", 0.2)


@pytest.mark.proof
def test_an_operator_that_was_frozen_exits_when_it_wakes(account):
    with running(account) as (first, port):
        eventually(lambda: status(port)["leader"], "the first operator leads", 0.1)
        first.send_signal(signal.SIGSTOP)
        with running(account) as (_, standby):
            eventually(lambda: status(standby)["leader"], "the standby leads", 0.2)
            first.send_signal(signal.SIGCONT)
            assert first.wait() == 1
