"""A cluster on several hosts (docs/operate/deploy.md), and clients at work while hosts and the network fail.

Three hosts run `server.properties`, and one `broker.properties`. librdkafka and Barnabas' own client have a host each.
In every test no call of a client fails, and each acknowledged record is in the log once and in order. `make hosts`
prints the longest pauses, which docs/operate/reliability.md lists.
"""

from __future__ import annotations

import json
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest

from tests.support.cli.dev_harness import COMMAND, SECONDS, Lines
from tests.support.clusters import hosts
from tests.support.clusters.hosts import Host, Network
from tests.support.deploy.deploy_page import DeployedHost, Unit
from tests.support.workloads import host_client

SERVERS = ("node-1.example", "node-2.example", "node-3.example")
BROKER = "node-4.example"
CLIENTS = {"client-1.example": "librdkafka", "client-2.example": "barnabas"}
BOOTSTRAP = ",".join(f"{name}:9092" for name in SERVERS)
FAULT_SECONDS = 15.0
"""Longer than a broker's session, which is 9 seconds."""

pytestmark = pytest.mark.cluster


class Client:
    """A program that writes and reads until it is told to finish."""

    def __init__(self, host: Host, library: str, stack: ExitStack) -> None:
        self.library = library
        self._process = subprocess.Popen(
            [*host.prefix, sys.executable, "-m", host_client.__name__, library, BOOTSTRAP, library],
            cwd=Path(__file__).parents[2],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
        )
        stack.callback(self._end)
        assert self._process.stdout is not None
        self._output = Lines(self._process.stdout)

    def wait_until_working(self) -> None:
        self._output.wait_for("working")

    def finish(self) -> dict[str, float]:
        """What it measured. It has checked its records."""
        assert self._process.stdin is not None
        self._process.stdin.close()
        assert self._process.wait(SECONDS) == 0, f"{self.library} found a mistake, see above"
        measured: dict[str, float] = json.loads(self._output.all()[-1])
        return measured

    def _end(self) -> None:
        self._process.kill()
        self._process.wait()


class Cluster:
    """The nodes by the name of their host, and the clients."""

    def __init__(self, network: Network, directory: Path, stack: ExitStack) -> None:
        self.hosts = network.hosts
        self._deployed: dict[str, DeployedHost] = {}
        self.units: dict[str, Unit] = {}
        for number, name in enumerate((*SERVERS, BROKER), 1):
            role = "broker" if name == BROKER else "broker,controller"
            deployed = self._deployed[name] = DeployedHost(number, directory, prefix=self.hosts[name].prefix)
            deployed.write(role)
            deployed.format(role)
            unit = self.units[name] = Unit(deployed, role)
            stack.callback(unit.end)
            unit.start()
        for unit in self.units.values():
            unit.wait_ready()
        self._clients = [Client(self.hosts[name], library, stack) for name, library in CLIENTS.items()]
        for client in self._clients:
            client.wait_until_working()

    @property
    def nodes(self) -> list[Host]:
        return [self.hosts[name] for name in self.units]

    def active_controller(self) -> Host:
        """The host whose failure costs most: it also leads partitions."""
        command = [*self.hosts[BROKER].prefix, *COMMAND, "quorum", "describe", "--json", "--bootstrap", BOOTSTRAP]
        described = json.loads(subprocess.run(command, check=True, capture_output=True, timeout=SECONDS).stdout)
        return self.hosts[f"node-{described['leader']}.example"]

    def wait_until_whole(self) -> None:
        """All copies are complete, and preferred leaders lead."""
        self._deployed[BROKER].restarted()

    def finish(self, what: str) -> None:
        """End the clients, and print their longest pauses."""
        for client in self._clients:
            measured = client.finish()
            print(
                f"\n{what}, {client.library}: longest pause of the producer {measured['producer']:.1f} s,"
                f" of the consumer {measured['consumer']:.1f} s; {measured['records']:.0f} records"
            )


@pytest.fixture
def cluster(tmp_path: Path) -> Iterator[Cluster]:
    if (lacking := hosts.missing()) is not None:
        pytest.skip(lacking)
    with Network(*SERVERS, BROKER, *CLIENTS) as network, ExitStack() as stack:
        yield Cluster(network, tmp_path, stack)


def test_all_nodes_are_restarted_one_after_another(cluster: Cluster) -> None:
    for unit in cluster.units.values():
        unit.stop()
        unit.start()
        unit.wait_ready()
        cluster.wait_until_whole()
    cluster.finish("rolling restart")


def test_a_host_vanishes_and_returns(cluster: Cluster) -> None:
    host = cluster.active_controller()
    host.vanish()
    time.sleep(FAULT_SECONDS)
    host.return_to_network()
    cluster.wait_until_whole()
    cluster.finish("a host vanishes")


def test_a_host_does_not_hear_the_other_nodes(cluster: Cluster) -> None:
    host = cluster.active_controller()
    host.ignore(other for other in cluster.nodes if other is not host)
    time.sleep(FAULT_SECONDS)
    host.hear_everything()
    cluster.wait_until_whole()
    cluster.finish("a host does not hear the other nodes")


def test_the_other_nodes_do_not_hear_a_host(cluster: Cluster) -> None:
    host = cluster.active_controller()
    others = [other for other in cluster.nodes if other is not host]
    for other in others:
        other.ignore([host])
    time.sleep(FAULT_SECONDS)
    for other in others:
        other.hear_everything()
    cluster.wait_until_whole()
    cluster.finish("the other nodes do not hear a host")


def test_packets_get_lost(cluster: Cluster) -> None:
    everybody = list(cluster.hosts.values())
    for host in everybody:
        host.lose(percent=5)
    time.sleep(FAULT_SECONDS)
    for host in everybody:
        host.hear_everything()
    cluster.wait_until_whole()
    cluster.finish("5 % of all packets get lost")


def test_a_host_comes_back_with_another_address(cluster: Cluster) -> None:
    host = cluster.active_controller()
    unit = cluster.units[host.name]
    host.vanish()
    unit.end()
    host.move_to(100)
    host.return_to_network()
    unit.start()
    unit.wait_ready()
    cluster.wait_until_whole()
    cluster.finish("a host dies, and comes back with another address")
