"""Real faults raise the alerts of the services."""

import shutil
from contextlib import ExitStack

import httpx
import pytest

from barnabas.client import blocking
from barnabas.testing import cluster
from tests.support.deploy.prometheus import watching
from tests.support.deploy.services import STRICT, feed_a_bad_record, service, url_of
from tests.support.waiting import SECONDS

pytestmark = [
    pytest.mark.cluster,
    pytest.mark.skipif(shutil.which("prometheus") is None, reason="prometheus is not installed"),
]


@pytest.mark.costly
def test_faults_of_services(tmp_path):
    with cluster() as running, ExitStack() as stack:

        def start(role, name, settings):
            (tmp_path / name).mkdir()
            process = stack.enter_context(
                service(role, tmp_path / name, {"bootstrap.servers": running.bootstrap, **settings})
            )
            return process, url_of(process)

        def spoil(topic, key=None):
            with blocking.Producer(running.bootstrap) as producer:
                producer.send(topic, b"oops", key=key)
            prometheus.look_at(nodes)

        def register():
            httpx.post(f"{registry}/subjects/a/versions", json={"schema": '"int"'}, timeout=SECONDS)

        _, registry = start("registry", "registry", {"kafkastore.timeout.ms": "500"})
        _, worker = start("connect", "worker", {})
        skipping = {"ksql.fail.on.deserialization.error": "false"}
        _, lenient = start("sql", "lenient", {"ksql.service.id": "lenient", **skipping})
        server, strict = start("sql", "strict", {"ksql.service.id": "strict", **STRICT})
        nodes = [node.http for node in running.controllers]
        addresses = [url.removeprefix("http://") for url in (registry, worker, lenient, strict)]
        prometheus = stack.enter_context(watching(nodes, tmp_path, addresses))

        feed_a_bad_record(lenient, "clicks")
        prometheus.raises_if_repeated(lambda: spoil("clicks"), "BarnabasStreamsSkipsRecords")
        prometheus.raises_if_repeated(lambda: spoil("_schemas", b"oops"), "BarnabasRegistrySkipsRecords")
        with prometheus.raises("BarnabasSqlQueryFails"):
            feed_a_bad_record(strict, "orders")
        with prometheus.raises("BarnabasSqlDegraded"):
            spoil("_barnabas-sql-strict_command_topic", b"command/99")
        with prometheus.raises("BarnabasServiceDown"):
            server.kill()
        with prometheus.raises("BarnabasConnectWorkerLeft", "BarnabasSqlWithoutBrokers"):
            running.brokers[0].kill()
            prometheus.raises_if_repeated(register, "BarnabasServiceFails")
