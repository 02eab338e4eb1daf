"""A refused resource and a missing role raise the operator's alerts. Its Kubernetes is in memory."""

import shutil

import pytest
import trio

from barnabas.client.background import Background
from barnabas.kube.api.client import Client
from barnabas.kube.api.lease import Lease
from barnabas.kube.api.objects import OPERATOR, Key
from barnabas.kube.api.transport import Response
from barnabas.kube.runtime.metrics import add_metrics
from barnabas.net.transport import TcpNetwork
from barnabas.runtime.http.node_pages import probe_pages, show
from barnabas.runtime.http.server import HttpServer
from barnabas.runtime.monitoring.metrics import Metrics
from tests.support.deploy.prometheus import watching
from tests.support.kube.memory import MemoryApi
from tests.support.kube.notes import Notes, note
from tests.support.kube.operating import operating

pytestmark = pytest.mark.skipif(shutil.which("prometheus") is None, reason="prometheus is not installed")


@pytest.mark.costly
async def test_faults_of_the_operator(tmp_path):
    api, metrics = MemoryApi(), Metrics()
    pages = HttpServer(TcpNetwork(), "127.0.0.1:0", show(probe_pages(metrics, tuple)), setting="--http")

    def take_its_role():
        api.intercept = lambda request: Response(403, {"message": "forbidden"})
        api.put(note("unseen"))
        api.compact()  # ends the open watches

    def watch():
        with watching([], tmp_path, [f"127.0.0.1:{pages.port}"]) as prometheus:
            with prometheus.raises("BarnabasResourceNotReady"):
                trio.from_thread.run_sync(api.put, note("bad", "refuse"))
            with prometheus.raises("BarnabasOperatorCannotWatch"):
                trio.from_thread.run_sync(take_its_role)

    async with operating(api, [Notes]) as manager, Background() as nursery:
        add_metrics(metrics, manager, Lease(Client(api), Key(OPERATOR, OPERATOR), "test", 15))
        await pages.bind()
        nursery.start_soon(pages.serve)
        await trio.to_thread.run_sync(watch)
