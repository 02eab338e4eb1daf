"""The processes, and the ways to ask them. The previous release writes all settings, and they never change."""

from __future__ import annotations

import ssl
import subprocess
import sys
import time
from contextlib import ExitStack, contextmanager
from pathlib import Path

import httpx

from barnabas.client.blocking import Admin, Consumer, Producer
from barnabas.local.layout import Layout, NodeSpec
from barnabas.local.secure.files import access_in
from barnabas.testing.ports import claimed
from tests.support.releases.two_releases import Node, environment, mixed_cluster
from tests.support.waiting import SECONDS

_SERVICES = ("schema-registry", "connect", "sql", "console")
_LAYOUT = f"""
import sys
from pathlib import Path
from barnabas.local.enrolment import enrol
from barnabas.local.layout import Layout
from barnabas.local.run import prepare
layout = Layout(Path(sys.argv[1]), 1, 2, int(sys.argv[2]), secure=True, tiered=True, services={_SERVICES})
"""
_OF_BROKERS = """\
offsets.topic.num.partitions=2
transaction.state.log.num.partitions=2
share.coordinator.state.topic.num.partitions=1
share.coordinator.state.topic.replication.factor=2
share.coordinator.state.topic.min.isr=1
log.cleaner.backoff.ms=1000
"""


class Site:
    """Its clients are of this release throughout, and its commands of `release`."""

    def __init__(self, home, port, sources, postgres, far):
        self.layout = Layout(home / "cluster", 1, 2, port, secure=True, tiered=True, services=_SERVICES)
        self.sources, self.postgres, self.far = sources, postgres, far
        self.release = "previous"
        self.hour = (int(time.time()) // 3600 - 1) * 3_600_000
        self.files = home / "files"
        self.files.mkdir()
        self._with_previous_layout("prepare(layout)")
        self.access = access_in(self.layout.security_directory, self.layout.bootstrap)
        self.trust = ssl.create_default_context(cafile=self.access.authority)
        self.login = ["--command-config", str(self.layout.security_directory / "client.properties")]
        self.nodes = [Node(spec, sources) for spec in self.layout.nodes]
        self.services = {spec.role: Node(spec, sources) for spec in self.layout.service_nodes}
        self.application = Node(NodeSpec(1, "application", 0, home), sources)
        (home / "shop.py").write_text(Path(__file__).with_name("application.py").read_text())
        self.application.arguments = ["streams", "run", "shop:app", "--state-dir", str(home / "state"), *self.login]
        self.processes = [*self.nodes, *self.services.values(), self.application]

    def start(self, stack):
        self.stack = stack
        for broker in self.layout.of("broker"):
            broker.config_file.write_text(broker.config_file.read_text() + _OF_BROKERS)
        for process in self.processes:
            stack.callback(process.kill)
        start_together(self.nodes)
        self._with_previous_layout("for node in layout.service_nodes: enrol(layout, node, node.service)")
        start_together(self.services.values())
        self.admin = stack.enter_context(self.client(Admin, timeout=SECONDS))
        self.producer = stack.enter_context(self.client(Producer))
        login = (self.access.username, self.access.password)
        self.http = stack.enter_context(httpx.Client(verify=self.trust, auth=login, timeout=SECONDS, trust_env=False))

    def client(self, kind, **options):
        return kind(self.layout.bootstrap, **{**self.access.barnabas, **options})

    def records(self, topic):
        """All committed records."""
        with self.client(Consumer, isolation_level="read_committed") as consumer:
            partitions = range(len(self.admin.describe_topics([topic])[topic].partitions))
            consumer.assign({(topic, each): "earliest" for each in partitions}, stop_at_end=True)
            return list(consumer)

    def numbers(self, topic):
        return [int(record.value) for record in self.records(topic)]

    def request(self, service, path, body=None):
        return self.http.request("GET" if body is None else "POST", self.layout.urls[service] + path, json=body)

    def ask(self, service, path, body=None):
        response = self.request(service, path, body)
        assert response.is_success, response.text
        return response.json()

    def sql(self, statements, properties=None):
        properties = {"auto.offset.reset": "earliest", **(properties or {})}
        return self.ask("sql", "/ksql", {"ksql": statements, "streamsProperties": properties})

    def attempt(self, *words):
        command = [sys.executable, "-P", "-m", "barnabas.cli", *words, *self.login]
        variables = environment(self.sources, self.release)
        return subprocess.run(command, env=variables, cwd=self.files, capture_output=True, text=True, check=False)

    def run(self, *words):
        ended = self.attempt(*words, "--timeout", f"{SECONDS:.0f}")
        assert ended.returncode == 0, ended.stdout + ended.stderr
        return ended.stdout

    def _with_previous_layout(self, line):
        command = [sys.executable, "-P", "-c", _LAYOUT + line, self.layout.directory, str(self.layout.base_port)]
        subprocess.run(command, env=environment(self.sources, "previous"), cwd=self.files, check=True)


def start_together(processes, release="previous"):
    for process in processes:
        process.start(release, wait=False)
    for process in processes:
        process.wait_ready()


@contextmanager
def running_site(home, sources, postgres):
    with ExitStack() as stack:
        far = stack.enter_context(mixed_cluster(home / "far", sources, brokers=1, controllers=1))
        site = Site(home, stack.enter_context(claimed(2, 1, services=_SERVICES)), sources, postgres, far.bootstrap)
        site.start(stack)
        yield site
