"""Java's Kafka Streams on Barnabas: exactly once, with both group protocols, whatever is killed.

An application counts numbers through a repartition topic and a store with a standby. It starts with the classic
protocol, and moves to the streams protocol, where brokers and instances are killed. With SOAK, they are killed under
both protocols for so many seconds, and the application also moves back.
"""

from __future__ import annotations

import contextlib
import itertools
import os
import subprocess
from collections import Counter
from collections.abc import Iterator
from pathlib import Path

import pytest

from barnabas.client.admin import GroupDescription
from barnabas.client.blocking import Admin, Consumer
from barnabas.testing.processes import Cluster
from tests.interop.clients import builds
from tests.interop.clients.test_client_transactions import killed_broker, leader_for
from tests.support.kafka.tools import Tools
from tests.support.waiting import SECONDS, eventually
from tests.support.workloads.processing import rounds
from tests.support.workloads.producer import Load, create_topic, leader_of, wait_for_isr

pytestmark = pytest.mark.cluster

GROUP, SOURCE, TARGET, REPARTITION = "counts", "counts-in", "counts-out", "counts-digits-repartition"
PARTITIONS = 2
SOAKS = float(os.environ.get("SOAK", "0")) > 0
SETTINGS = {
    "application.id": GROUP,
    "processing.guarantee": "exactly_once_v2",
    "replication.factor": "3",
    "commit.interval.ms": "200",
    "enable.metrics.push": "false",
}
OF_PROTOCOL = {
    "classic": {"num.standby.replicas": "1", "session.timeout.ms": "6000", "heartbeat.interval.ms": "500"},
    "streams": {},
}


class Application:
    """The instances, by the ports that they announce for queries. They listen on none."""

    def __init__(self, bootstrap: str, directory: Path) -> None:
        self._bootstrap = bootstrap
        self._directory = directory
        self._built = builds.build("streams")
        self._running: dict[int, subprocess.Popen[str]] = {}
        self._ports = itertools.count(7)  # so that a short run also has ports of two digits

    def start(self, protocol: str) -> None:
        port = next(self._ports)
        settings = SETTINGS | OF_PROTOCOL[protocol]
        settings |= {"group.protocol": protocol, "bootstrap.servers": self._bootstrap}
        settings |= {"application.server": f"127.0.0.1:{port}", "state.dir": str(self._directory / str(port))}
        command = ["java", "-Xmx128m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"]
        command += ["-cp", f"{self._built}/classes:{self._built}/libs/*", "Counts", SOURCE, TARGET]
        command += [f"{name}={value}" for name, value in settings.items()]
        with (self._directory / f"{port}.log").open("w") as log:
            pipe = subprocess.PIPE
            self._running[port] = subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=log, text=True)

    def kill_oldest(self) -> None:
        with self._running.pop(min(self._running)) as process:
            process.kill()

    def kill(self) -> None:
        while self._running:
            self.kill_oldest()

    def close(self) -> None:
        for process in self._running.values():
            assert process.stdin is not None
            process.stdin.close()
        assert [process.wait() for process in self._running.values()] == [0] * len(self._running)
        self.kill()

    def is_settled(self) -> bool:
        """Whether each instance runs, and knows the ports of exactly those that run."""
        return all(self._says(port) == ["RUNNING", *sorted(map(str, self._running))] for port in self._running)

    def _says(self, port: int) -> list[str]:
        process = self._running[port]
        assert process.stdin is not None
        assert process.stdout is not None
        print(file=process.stdin, flush=True)
        words = process.stdout.readline().split()
        assert words[:1] not in ([], ["ERROR"]), (self._directory / f"{port}.log").read_text()[-5000:]
        return words

    def counted(self) -> Counter[bytes]:
        """How often each digit was counted. No count is ever left out or repeated."""
        counts: Counter[bytes] = Counter()
        for value in self._read(TARGET):
            digit, count = value.split()
            counts[digit] += 1
            assert int(count) == counts[digit], f"{value!r} follows a count of {counts[digit] - 1}"
        return counts

    def wait_for_progress(self) -> None:
        """Return when all input so far was counted."""
        wanted = self.wanted()
        eventually(lambda: self.is_settled() and self.counted() >= wanted, "the input is counted", pause=0.2)

    def wanted(self) -> Counter[bytes]:
        return Counter(value[-1:] for value in self._read(SOURCE))

    def _read(self, topic: str) -> list[bytes]:
        with Consumer(self._bootstrap, isolation_level="read_committed", request_timeout=SECONDS) as consumer:
            consumer.assign({(topic, index): "earliest" for index in range(PARTITIONS)}, stop_at_end=True)
            return [bytes(record.value or b"") for record in consumer]


@pytest.fixture
def application(barnabas: Cluster, tmp_path: Path) -> Iterator[Application]:
    if (missing := builds.missing("streams")) is not None:
        pytest.skip(missing)
    for topic in (SOURCE, TARGET):
        create_topic(barnabas.bootstrap, topic, partitions=PARTITIONS, config={"min.insync.replicas": "2"})
    with contextlib.ExitStack() as stack:
        started = Application(barnabas.bootstrap, tmp_path)
        stack.callback(started.kill)
        yield started


@pytest.mark.costly
def test_counts_are_exact_with_both_protocols_whatever_is_killed(
    application: Application, barnabas: Cluster, tools: Tools
) -> None:
    def tool(*arguments: str) -> str:
        return tools.run("kafka-streams-groups", "--bootstrap-server", barnabas.bootstrap, *arguments)

    with Load(barnabas.bootstrap, SOURCE, partitions=PARTITIONS, rate=100) as load:
        load.wait_for_acks(20)
        if SOAKS:
            run_two_and_kill(application, barnabas, "classic")
        else:
            application.start("classic")
            application.wait_for_progress()
        application.close()
        run_two_and_kill(application, barnabas, "streams")
        if SOAKS:
            application.close()
            application.start("classic")
            application.wait_for_progress()
            application.close()
            application.start("streams")
            application.start("streams")
    application.wait_for_progress()

    eventually(lambda: "Stable" in tool("--describe", "--group", GROUP, "--state"))
    members = tool("--describe", "--group", GROUP, "--members")
    assert (members.count("ACTIVE:"), members.count("STANDBY:")) == (2, 2), members
    assert REPARTITION in tool("--describe", "--group", GROUP, "--offsets")
    with Admin(barnabas.bootstrap) as admin:
        described = admin.describe_groups([GROUP])[GROUP]
    assert isinstance(described, GroupDescription)
    read = sorted(place for member in described.members for place in member.assigned)
    assert (described.type, read) == ("streams", [*itertools.product((REPARTITION, SOURCE), range(PARTITIONS))])

    application.close()
    assert application.counted() == application.wanted()
    assert GROUP in tool("--list").split()
    assert SOURCE in tool("--reset-offsets", "--group", GROUP, "--all-input-topics", "--to-earliest", "--execute")
    tool("--delete", "--group", GROUP, "--delete-all-internal-topics")
    assert GROUP not in tool("--list").split()


def run_two_and_kill(application: Application, barnabas: Cluster, protocol: str) -> None:
    """Brokers and instances die in turn."""
    application.start(protocol)
    application.start(protocol)
    application.wait_for_progress()
    for number in rounds(2):
        if number % 2:
            application.kill_oldest()
            application.start(protocol)
            application.wait_for_progress()
            continue
        coordinator = leader_for(barnabas.bootstrap, "__consumer_offsets", GROUP)
        changelog_leader = leader_of(barnabas.bootstrap, f"{GROUP}-counts-changelog")
        with killed_broker(barnabas, changelog_leader if number % 4 else coordinator):
            application.wait_for_progress()
        for topic in (SOURCE, TARGET, "__consumer_offsets", "__transaction_state"):
            wait_for_isr(barnabas.bootstrap, topic, 3)
