"""How long clients wait while hosts and the network fail: the table in docs/operate/failover.md.

No call of a client fails, and each acknowledged record is in the log once and in order. A figure is the longest pause
of any partition, until the cluster is whole again. With ">", the client had not recovered when the fault ended.
"""

from __future__ import annotations

import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager

import pytest

from tests.support.hosts import paused_clients
from tests.support.hosts.cluster import (
    BARNABAS,
    CLIENTS,
    SYSTEMS,
    Cluster,
    Fault,
    deaf,
    frozen,
    killed,
    mute,
    vanished,
)
from tests.support.hosts.paused_clients import LIBRARIES, PARTITIONS
from tests.support.hosts.programs import Program
from tests.support.hosts.tables import Tables
from tests.support.waiting import eventually

LONGEST_FAULT = 25.0
NOISE_SECONDS = 15.0
FLOW_SECONDS = 1.5
"""Clients have recovered when their records have flowed for so long."""
SILENCES: dict[Fault, str] = {
    vanished: "{} vanishes without closing its connections.",
    frozen: "{} freezes.",
    deaf: "{} receives nothing from the other nodes.",
    mute: "{} gets nothing through to the other nodes.",
}

pytestmark = pytest.mark.cluster


class Trials:
    """A system's rows of the table.

    Barnabas gets a new cluster for each row, because its controller remembers delays and brokers that fell silent.
    Kafka's takes long to start, and is kept unless a row fails.
    """

    def __init__(self, stack: ExitStack, system: str, paths: pytest.TempPathFactory, tables: Tables) -> None:
        self._stack, self._system, self._paths, self._tables = stack, system, paths, tables
        self._cluster: Cluster | None = None
        self._clients: dict[str, Program] = {}
        self._recovered: dict[str, list[bool]] = {}

    @contextmanager
    def row(self, what: str) -> Iterator[Cluster]:
        """Measure the pauses from the block's start until the cluster is whole again."""
        cluster, self._cluster = self._cluster or self._start(), None
        self._take_pauses()
        self._recovered = {library: [True, True] for library in LIBRARIES}
        print(f"\n{self._system}: {what}", flush=True)
        yield cluster
        during = self._take_pauses()
        print(f"  until the fault ended: {during}", flush=True)
        self._wait_for_flow()
        cluster.wait_until_whole()
        time.sleep(FLOW_SECONDS)
        self._wait_for_flow()
        after = self._take_pauses()
        print(f"  afterwards:            {after}", flush=True)
        for library in LIBRARIES:
            figures = zip(during[library], after[library], self._recovered[library], strict=True)
            text = " / ".join(str(max(pauses)) if ok else f"> {LONGEST_FAULT:.0f}" for *pauses, ok in figures)
            self._tables.put("longest pause in seconds, writes / reads", what, f"{self._system}, {library}", text)
        self._cluster = cluster
        if self._system == BARNABAS:
            self.finish()

    def let_clients_recover(self) -> None:
        deadline = time.monotonic() + LONGEST_FAULT + FLOW_SECONDS
        time.sleep(FLOW_SECONDS)
        while not all(map(all, (flowing := self._flowing()).values())) and time.monotonic() < deadline:
            time.sleep(0.2)
        self._recovered = flowing

    def finish(self) -> None:
        """Let the clients check their records, and end the cluster."""
        with self._stack:
            if self._cluster is not None:
                self._cluster = None
                for client in self._clients.values():
                    client.call("finish")

    def _start(self) -> Cluster:
        self._stack.close()
        logs = self._paths.mktemp(self._system)
        cluster = Cluster(self._stack, self._system, logs, {"group.initial.rebalance.delay.ms": "0"})
        for name, library in zip(CLIENTS, LIBRARIES, strict=True):
            cluster.admin.call("create_topic", library, PARTITIONS, {})
            host = cluster.hosts[name]
            self._clients[library] = Program(self._stack, host, paused_clients, library, cluster.connection)
        self._wait_for_flow()
        return cluster

    def _flowing(self) -> dict[str, list[bool]]:
        return {library: client.call("flowing", FLOW_SECONDS) for library, client in self._clients.items()}

    def _wait_for_flow(self) -> None:
        eventually(lambda: all(map(all, self._flowing().values())), "all records flow", pause=0.2)

    def _take_pauses(self) -> dict[str, list[float]]:
        return {name: [round(each, 1) for each in client.call("take_pauses")] for name, client in self._clients.items()}


@pytest.fixture(scope="module", params=SYSTEMS)
def trials(
    request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory, tables: Tables
) -> Iterator[Trials]:
    with ExitStack() as stack:
        trials = Trials(stack, request.param, tmp_path_factory, tables)
        yield trials
        trials.finish()


@pytest.mark.parametrize("controller", ["standby", "active"])
@pytest.mark.parametrize("fault", SILENCES)
def test_a_host_falls_silent(trials: Trials, fault: Fault, controller: str) -> None:
    is_active = controller == "active"
    with trials.row(SILENCES[fault].format("The active controller's host" if is_active else "A host")) as cluster:
        host = cluster.active_controller() if is_active else cluster.standby_controller()
        with fault(cluster, host):
            trials.let_clients_recover()


@contextmanager
def without_fencing(trials: Trials, what: str) -> Iterator[Cluster]:
    with trials.row(what) as cluster:
        before = cluster.fencings() if cluster.system == BARNABAS else 0
        yield cluster
        after = cluster.fencings() if cluster.system == BARNABAS else 0
    assert after == before, "a broker was fenced"


def test_packets_get_lost(trials: Trials) -> None:
    with without_fencing(trials, "5 % of all packets are lost.") as cluster:
        for host in cluster.hosts.values():
            host.lose(percent=5)
        time.sleep(NOISE_SECONDS)
        for host in cluster.hosts.values():
            host.hear_everything()


def test_twenty_processes_are_busy(trials: Trials) -> None:
    with without_fencing(trials, "Twenty busy processes run beside the nodes."), ExitStack() as busy:
        spin = f"import time\nwhile time.monotonic() < {time.monotonic() + NOISE_SECONDS}: pass"
        for _ in range(20):
            busy.enter_context(subprocess.Popen([sys.executable, "-S", "-c", spin]))


def test_all_nodes_are_restarted_one_after_another(trials: Trials) -> None:
    with trials.row("All nodes are restarted, one at a time.") as cluster:
        for host, unit in cluster.units.items():
            unit.stop()
            unit.start()
            unit.wait_ready()
            if cluster.system == BARNABAS:
                cluster.deployed[host].restarted()
            else:
                cluster.wait_until_whole()


def test_a_host_comes_back_with_another_address(trials: Trials) -> None:
    with trials.row("The active controller's host dies, and comes back with a different address.") as cluster:
        host = cluster.active_controller()
        host.vanish()
        with killed(cluster, host):
            host.move_to(100)
            host.return_to_network()
