"""KafkaConnector resources against a real worker."""

import pytest

from barnabas.connect.client import ConnectClient
from barnabas.kube.api.objects import SECRET
from barnabas.kube.connect import workers
from barnabas.kube.connect.connectors import Connectors
from barnabas.kube.connect.spec import CONNECTOR
from barnabas.kube.entities.secrets import texts_in
from barnabas.runtime.settings.properties import parse_properties
from barnabas.testing import kafka
from tests.support.deploy.services import service, url_of
from tests.support.kube.entities import HOME, resource, secret, world_of

pytestmark = pytest.mark.cluster


@pytest.fixture
def running(monkeypatch):
    with kafka() as started:
        url = started.connect_url
        monkeypatch.setattr(workers, "url_of", lambda _, encrypts: url)
        yield started


@pytest.mark.costly
async def test_a_connector_follows_its_resource(running, monkeypatch, tmp_path):
    (lines := tmp_path / "lines").write_text("a\n")
    spec = {"class": "FileStreamSource", "tasksMax": 1, "config": {"file": str(lines), "topic": "lines"}}
    client = ConnectClient(running.connect_url)
    async with world_of(running, monkeypatch, workers.ConnectClusters, Connectors) as world:
        item = await world.put(resource("KafkaConnector", "lines", **spec), "NoCluster")
        world.api.put(resource("KafkaConnect", "shop", bootstrapServers=running.bootstrap))
        await world.shows(item)
        await world.put(resource("KafkaConnector", "lines", "guest", **spec), "in the same namespace")
        await world.put(resource("KafkaConnector", "bad", **spec | {"class": "Nothing"}), "InvalidConfig")
        config = (await client.info("lines"))["config"]
        await client.put("lines", config | {"topic": "other"})
        await world.look(item)
        assert (await client.info("lines"))["config"] == config
        for state in "paused", "stopped", "running":
            status = (await world.change(item, state=state))["status"]
            assert status["connectorStatus"]["connector"]["state"] == state.upper()
        world.api.patch(CONNECTOR.type, HOME, "lines", {"metadata": {"annotations": {"strimzi.io/restart": "true"}}})
        await world.until(lambda: not world.live(item)["metadata"].get("annotations"))
        await world.delete(item)
        assert await client.connectors() == {}


@pytest.mark.costly
async def test_the_operator_and_kafkas_users_reach_new_workers_by_tls(monkeypatch, tmp_path):
    monkeypatch.setattr(workers, "FOLDER", str(tmp_path))
    with kafka(secure=True) as running:
        access = running.access
        spec = {
            "bootstrapServers": running.bootstrap,
            "tls": {"trustedCertificates": [{"secretName": "login", "certificate": "ca.crt"}]},
            "authentication": {
                "type": access.barnabas["sasl_mechanism"].lower(),
                "username": access.username,
                "passwordSecret": {"secretName": "login"},
            },
        }
        async with world_of(running, monkeypatch, workers.ConnectClusters, Connectors) as world:
            world.api.put(secret("login", {"password": access.password, "ca.crt": access.authority.read_text()}))
            await world.put(resource("KafkaConnect", "shop", **spec), "PodsNotReady")
            files = texts_in(world.api.get(SECRET, HOME, "shop-connect-config"))
            for name, text in files.items():
                (tmp_path / name).write_text(text)
            settings = {each.name: each.value for each in parse_properties(files["service.properties"])[0]}
            settings |= {"listeners": "https://127.0.0.1:0", "http.listener": "none"}
            with service("connect", tmp_path, settings) as process:
                url = url_of(process).replace("127.0.0.1", "localhost")
                monkeypatch.setattr(workers, "url_of", lambda _, encrypts: url)
                await world.put(resource("KafkaConnector", "bad", **{"class": "Nothing"}), "InvalidConfig")
                trusted = texts_in(world.api.get(SECRET, HOME, "shop-connect-api-cert"))["ca.crt"]
                client = ConnectClient(url, login=access.user_info, tls={"ssl_cafile": trusted})
                assert "applies_acls" in await client.ask("GET")
