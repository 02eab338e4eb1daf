"""Barnabas or Apache Kafka on four hosts, from the files of docs/operate/deploy.md, and the ways in which a host fails.

Three hosts run `server.properties`, and one runs `broker.properties`. Two more hosts are for clients.
"""

from __future__ import annotations

import json
import os
import signal
import subprocess
import tempfile
from collections.abc import Callable, Iterator, Mapping
from contextlib import AbstractContextManager, ExitStack, contextmanager
from pathlib import Path
from typing import Any

import pytest

from barnabas.local.secure.certificates import Authority
from tests.support.cli.dev_harness import COMMAND, SECONDS, Lines
from tests.support.deploy.deploy_page import DeployedHost, Unit, format_command, name_of
from tests.support.hosts import admin, network
from tests.support.hosts.network import Host, Network
from tests.support.hosts.programs import Program
from tests.support.kafka import apache_kafka
from tests.support.waiting import eventually

BARNABAS, KAFKA = SYSTEMS = ("Barnabas", "Kafka")
SERVERS = ("node-1.example", "node-2.example", "node-3.example")
BROKER = "node-4.example"
CLIENTS = ("client-1.example", "client-2.example")
BOOTSTRAP = ",".join(f"{name}:9092" for name in SERVERS)


class KafkaUnit:
    """A node of Apache Kafka, with the methods of `Unit`."""

    def __init__(self, host: Host, config: Path, jvm: tuple[str, ...]) -> None:
        self._command = [*host.prefix, *apache_kafka.java("kafka.Kafka", str(config), jvm=jvm, log_level="INFO")]

    def start(self) -> None:
        self._process = subprocess.Popen(self._command, stdin=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True)
        assert self._process.stderr is not None
        self.pid = self._process.pid
        self.log = Lines(self._process.stderr)

    def wait_ready(self) -> None:
        self.log.wait_for("Kafka Server started")

    def stop(self) -> None:
        self._process.terminate()
        self._process.wait(SECONDS)

    def end(self) -> None:
        self._process.kill()
        self._process.wait()


class Cluster:
    """Nodes that run until the stack ends. Then their data is removed, and their last logs are in `logs`."""

    def __init__(
        self,
        stack: ExitStack,
        system: str,
        logs: Path,
        settings: Mapping[str, str],
        *,
        tls: bool = False,
        jvm: tuple[str, ...] = apache_kafka.TEST_JVM,
    ) -> None:
        if lacking := network.missing() or (system == KAFKA and apache_kafka.missing()):
            pytest.skip(lacking)
        self.system = system
        self.directory = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="hosts-")))
        self.hosts = stack.enter_context(Network(*SERVERS, BROKER, *CLIENTS)).hosts
        self.nodes = [self.hosts[name] for name in (*SERVERS, BROKER)]
        self.connection: dict[str, Any] = {"bootstrap.servers": BOOTSTRAP, "log_level": 0}
        """How librdkafka connects."""
        settings = {**settings, **apache_kafka.PATIENT, **(self._encrypt() if tls else {})}
        self.deployed = {
            host: DeployedHost(number, self.directory, prefix=host.prefix) for number, host in enumerate(self.nodes, 1)
        }
        self.units = {host: self._install(host, settings, jvm) for host in self.nodes}
        for host, unit in self.units.items():
            unit.start()
            stack.callback(_end, unit, logs / f"{host.name}.log")
        self.admin = Program(stack, self.hosts[CLIENTS[0]], admin, self.connection)
        for unit in self.units.values():
            unit.wait_ready()
        self.wait_until_whole()

    def _encrypt(self) -> dict[str, str]:
        key, authority = self.directory / "node.pem", self.directory / "authority.pem"
        key.write_text(Authority.create(self.directory).issue([*SERVERS, BROKER]))
        self.connection |= {"security.protocol": "SSL", "ssl.ca.location": str(authority)}
        return {
            "listener.security.protocol.map": "CONTROLLER:SSL,PLAINTEXT:SSL",
            "inter.broker.listener.name": "PLAINTEXT",
            "ssl.keystore.type": "PEM",
            "ssl.keystore.location": str(key),
            "ssl.truststore.type": "PEM",
            "ssl.truststore.location": str(authority),
        }

    def _install(self, host: Host, settings: Mapping[str, str], jvm: tuple[str, ...]) -> Unit | KafkaUnit:
        deployed, role = self.deployed[host], "broker" if host.name == BROKER else "broker,controller"
        deployed.write(role)
        config = deployed.directory / f"{name_of(role)}.properties"
        with config.open("a") as file:
            file.writelines(f"\n{name}={value}" for name, value in settings.items())
        if self.system == BARNABAS:
            command = deployed.command(format_command(role))
        else:
            words = format_command(role)
            options = map(deployed.here, words[words.index("format") + 1 :])
            command = [
                *host.prefix,
                *apache_kafka.java("kafka.tools.StorageTool", "format", *options, log_level="ERROR"),
            ]
        subprocess.run(command, check=True, stdout=subprocess.DEVNULL)
        return Unit(deployed, role) if self.system == BARNABAS else KafkaUnit(host, config, jvm)

    def active_controller(self) -> Host:
        command = [*self.hosts[BROKER].prefix, *COMMAND, "quorum", "describe", "--json", "--bootstrap", BOOTSTRAP]
        described = json.loads(subprocess.run(command, check=True, stdout=subprocess.PIPE, timeout=SECONDS).stdout)
        return self.hosts[f"node-{described['leader']}.example"]

    def standby_controller(self) -> Host:
        active = self.active_controller()
        return next(host for host in self.nodes if host is not active)

    def is_whole(self) -> bool:
        """Whether all replicas are in sync, and preferred leaders lead."""
        # A node that has just returned may answer with what it knew before.
        return all(self.admin.call("lacking", len(self.nodes)) is None for _ in range(3))

    def wait_until_whole(self) -> None:
        eventually(self.is_whole, "all replicas are in sync, and preferred leaders lead", pause=0.5)

    def fencings(self) -> int:
        """How often the running controllers of Barnabas have fenced a broker."""
        return int(sum(self.admin.call("metric", name, "barnabas_brokers_fenced_total") for name in SERVERS))


def _end(unit: Unit | KafkaUnit, log: Path) -> None:
    unit.end()
    log.write_text("\n".join(unit.log.all()))


Fault = Callable[[Cluster, Host], AbstractContextManager[None]]
"""It lasts for a block. If the block fails, the cluster is of no further use."""


@contextmanager
def killed(cluster: Cluster, host: Host) -> Iterator[None]:
    cluster.units[host].end()
    yield
    cluster.units[host].start()
    cluster.units[host].wait_ready()


@contextmanager
def vanished(cluster: Cluster, host: Host) -> Iterator[None]:
    host.vanish()
    yield
    host.return_to_network()


@contextmanager
def frozen(cluster: Cluster, host: Host) -> Iterator[None]:
    """Its kernel still accepts connections and bytes."""
    os.kill(cluster.units[host].pid, signal.SIGSTOP)
    yield
    os.kill(cluster.units[host].pid, signal.SIGCONT)


@contextmanager
def deaf(cluster: Cluster, host: Host) -> Iterator[None]:
    """It receives nothing from the other nodes. Clients still reach it."""
    host.ignore(other for other in cluster.nodes if other is not host)
    yield
    host.hear_everything()


@contextmanager
def mute(cluster: Cluster, host: Host) -> Iterator[None]:
    """The other nodes receive nothing from it. Clients still reach it."""
    others = [other for other in cluster.nodes if other is not host]
    for other in others:
        other.ignore([host])
    yield
    for other in others:
        other.hear_everything()
