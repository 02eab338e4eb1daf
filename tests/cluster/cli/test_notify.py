"""`barnabas notify` on three hosts, against a real cluster and a webhook."""

from __future__ import annotations

import json
import os
import socket
import subprocess
import sys
from types import SimpleNamespace

import pytest

from barnabas.client.blocking import Admin, Producer
from barnabas.testing import cluster
from tests.support.cli.command_harness import run_here
from tests.support.waiting import SECONDS, eventually
from tests.support.webhook import findings_in, serving

pytestmark = pytest.mark.costly

REPORT_OF_0_6 = b'{"host":"a","ledger":{"fenced-broker:broker 1":[1,9.5]},"present":[]}'


@pytest.fixture
def site(tmp_path):
    def notify(*options, host=0, status=0, **settings):
        (state := tmp_path / str(host)).mkdir(exist_ok=True)
        lines = {"security.protocol": "PLAINTEXT", "notify.url": f"{webhook.url}/SECRET/?key=SECRET"}
        lines |= {"notify.heartbeat.url": f"{webhook.url}/beat", "notify.delay.ms": 0} | settings
        (state / "file").write_text("".join(f"{name}={value}\n" for name, value in lines.items()))
        words = [sys.executable, "-m", "barnabas.cli", "notify", state / "file", *options]
        environment = os.environ | {"STATE_DIRECTORY": str(state)}
        done = subprocess.run(words, env=environment, capture_output=True, text=True, timeout=SECONDS)
        assert (done.returncode, "SECRET" in done.stdout + done.stderr) == (status, False), done.stderr
        return done.stdout + done.stderr

    requests = []
    with serving(requests.append) as webhook:
        yield SimpleNamespace(notify=notify, webhook=webhook, requests=requests, folder=tmp_path)


def test_a_test_message(site):
    site.notify("--test", **{"notify.format": "ntfy"})
    message, heartbeat = site.requests
    assert (message["path"], heartbeat["path"]) == ("/SECRET/?key=SECRET", "/beat")
    assert message["headers"]["Title"].endswith("a test of notifications")
    site.webhook.status = 404
    assert "notify.url responds with the status 404" in site.notify("--test", status=1)


def test_one_host_posts_while_the_cluster_works_and_each_host_otherwise(site):
    def rounds(*hosts, status=0):
        return [site.notify(host=it, status=status, **settings, **{"notify.host": "abc"[it]}) for it in hosts]

    def posts(check):
        """Other findings may show for a moment, and here no delay hides them."""
        return [each for each in findings_in(site.requests) if f" {check} " in each]

    with cluster(brokers=3, controllers=1) as running:
        with Admin(running.bootstrap) as admin, Producer(running.bootstrap) as producer:
            admin.create_topics({"_barnabas-notify": 1})
            producer.send("_barnabas-notify", REPORT_OF_0_6)
        settings = {"bootstrap.servers": running.bootstrap, "notify.hosts": "a,b,c", "notify.takeover.ms": 3_600_000}
        eventually(lambda: rounds(0) == ["nothing is wrong\n"])
        assert site.requests[-1]["path"] == "/beat"

        running.brokers[0].stop()
        eventually(
            lambda: "fenced-broker" in run_here("doctor", "--json", "--between", "0", "-b", running.bootstrap).stdout
        )
        rounds(1)
        assert not posts("fenced-broker")
        settings["notify.takeover.ms"] = 1  # the report of the first host is now too old
        rounds(1)
        settings["notify.takeover.ms"] = 3_600_000
        rounds(0)
        assert posts("fenced-broker") == ["firing fenced-broker broker 1"]
        host = running.brokers[0].listener.rpartition(":")[0]
        assert any(f"broker 1 on {host}: is fenced" in each["body"] for each in site.requests)

        running.brokers[0].start()
        eventually(lambda: rounds(1) and len(posts("fenced-broker")) > 1)
        rounds(0)
        assert posts("fenced-broker") == ["firing fenced-broker broker 1", "resolved fenced-broker broker 1"]

    settings |= {"default.api.timeout.ms": 2000}
    site.webhook.status = 500
    assert "status 500" in rounds(0, status=1)[0]
    site.webhook.status = 200
    rounds(0, 0, 2)
    assert posts("cluster-unreachable") == ["firing cluster-unreachable the cluster"] * 2


def test_the_metrics_of_a_node_are_read(site):
    with cluster(brokers=1, controllers=1) as running:
        url, nowhere = f"http://{running.brokers[0].http}", f"{site.webhook.url}/SECRET"
        words = ("doctor", "--json", "--between", "0", "-b", running.bootstrap, "--metrics")
        assert json.loads(run_here(*words, url).stdout)["healthy"]
        site.webhook.status = 404
        assert "the status is 404" in run_here(*words, nowhere).stdout
        site.webhook.status = 200

        settings = {"bootstrap.servers": running.bootstrap, "notify.metrics": url}
        site.notify(**settings)
        [reading] = json.loads((site.folder / "0" / "notify.json").read_bytes())["readings"]
        [figures] = reading["processes"].values()
        assert {"event-loop-busy", "frequent-elections"} <= figures.keys()


def test_a_host_that_cannot_write_its_file_still_posts(site):
    (site.folder / "0").mkdir()
    (site.folder / "0" / "notify.json").mkdir()
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        settings = {"bootstrap.servers": f"127.0.0.1:{closed.getsockname()[1]}", "default.api.timeout.ms": 1000}
        assert "cannot keep its state" in site.notify(status=1, **settings)
    assert [each.split()[1] for each in findings_in(site.requests)] == ["cluster-unreachable", "notifier-cannot-save"]
