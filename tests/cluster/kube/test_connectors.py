"""KafkaConnector resources against a real worker."""

import pytest

from barnabas.connect.client import ConnectClient
from barnabas.kube.connect import workers
from barnabas.kube.connect.connectors import Connectors
from barnabas.kube.connect.spec import CONNECTOR
from barnabas.testing import kafka
from tests.support.kube.entities import HOME, resource, world_of

pytestmark = pytest.mark.cluster


@pytest.fixture
def running(monkeypatch):
    with kafka() as started:
        url = started.connect_url
        monkeypatch.setattr(workers, "url_of", lambda _, encrypts: url)
        yield started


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
