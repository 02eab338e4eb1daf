"""A security pipeline's load: events of 500 bytes, 48 partitions, three replicas, acks=all, TLS and three groups.

Barnabas carries it for `MINUTES`, while retention deletes segments and hosts fail in turn. Kafka then carries the same
rate for `KAFKA_MINUTES`, without faults; 0 leaves it out. `RATE` gives the events a second, or else a ramp finds them.
"""

from __future__ import annotations

import itertools
import os
import shutil
import statistics
import time
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path

import pytest

from bench.servers.contenders import JVM
from bench.servers.processes import compiler_cpu_of, cpu_of, rss_of
from tests.support.hosts import event_group, event_source
from tests.support.hosts.cluster import BARNABAS, CLIENTS, KAFKA, SYSTEMS, Cluster, Fault, frozen, killed, vanished
from tests.support.hosts.event_source import PARTITIONS, TOPIC
from tests.support.hosts.programs import Program
from tests.support.hosts.tables import Tables
from tests.support.waiting import eventually

FULL_RATE = 200_000
GROUPS = 3
RUN_SECONDS = 60 * float(os.environ.get("MINUTES") or 20)
KAFKA_SECONDS = 60 * float(os.environ.get("KAFKA_MINUTES") or min(RUN_SECONDS / 60, 4))
RETENTION_SECONDS = min(max(RUN_SECONDS / 6, 30), 90)
"""A group that falls further behind loses events."""
SEGMENT_SECONDS = RETENTION_SECONDS / 3
CHECK_SECONDS = 5
WARM_SECONDS = RETENTION_SECONDS + SEGMENT_SECONDS + CHECK_SECONDS
"""From then on, the logs no longer grow."""
FAULT_SECONDS = 12
CATCH_UP_SECONDS = 75
STEP_SECONDS = 6
HEADROOM = 0.75
"""The part of the ramp's best rate that is kept. A host that has returned needs the rest to catch up."""
LEAST_FREE_BYTES = 5 * 10**9
TURNS: list[tuple[Fault, int]] = [
    (killed, 1), (vanished, 3), (frozen, 4), (killed, 2), (vanished, 4), (frozen, 3), (vanished, 1), (frozen, 2),
]  # fmt: skip
SURVIVORS = (3, 4)
"""These nodes are never killed, so a leak adds up in them. Only the first is also a controller."""
FAULTS_FOR_LEAKS = 3
"""Memory can step up once, at the first fault. With fewer faults, that comes after the first third of a run."""
GAUGES: dict[str, Callable[[int], float]] = {
    "memory in MB": rss_of,
    "descriptors": lambda pid: len(list(Path(f"/proc/{pid}/fd").iterdir())),
}
NODE_SETTINGS = {"log.retention.check.interval.ms": f"{CHECK_SECONDS}000", "log.segment.delete.delay.ms": "1000"}
CLIENT_SETTINGS = {
    "socket.timeout.ms": 10_000,
    "topic.metadata.refresh.interval.ms": 3000,
    "socket.connection.setup.timeout.ms": 5000,
    "metadata.max.age.ms": 900_000,
    "coordinator.query.interval.ms": 3000,
    "reconnect.backoff.max.ms": 1000,
}

pytestmark = pytest.mark.cluster


class Pipeline:
    """The clients at work on a cluster, and the figures so far."""

    def __init__(self, stack: ExitStack, cluster: Cluster, tables: Tables) -> None:
        self._cluster, self._tables = cluster, tables
        config = {"retention.ms": f"{RETENTION_SECONDS * 1000:.0f}", "segment.ms": f"{SEGMENT_SECONDS * 1000:.0f}"}
        cluster.admin.call("create_topic", TOPIC, PARTITIONS, config)
        connection = cluster.connection | CLIENT_SETTINGS
        writer, reader = (cluster.hosts[name] for name in CLIENTS)
        self._source = Program(stack, writer, event_source, connection)
        self._groups = [Program(stack, reader, event_group, connection, f"group-{n}") for n in range(GROUPS)]
        self._began = time.monotonic()
        self._stretches: list[list[float]] = []
        self._samples: dict[tuple[str, int], list[float]] = {(name, n): [] for name in GAUGES for n in SURVIVORS}
        self.set_rate(2000)
        self._wait_until(lambda: all(all(group.call("counts")) for group in self._groups), "all partitions are read")

    def say(self, text: str) -> None:
        print(f"{self._cluster.system} {time.monotonic() - self._began:5.0f} s: {text}", flush=True)

    def report(self, what: str, text: str) -> None:
        self._tables.put("the real load", what, self._cluster.system, text)

    def set_rate(self, rate: float) -> None:
        self.rate = rate
        self._source.call("set_rate", rate)

    def arrived(self) -> int:
        """How many events the slowest group has."""
        return min(int(sum(group.call("counts"))) for group in self._groups)

    def run(self, seconds: float) -> None:
        deadline = time.monotonic() + seconds
        while (left := deadline - time.monotonic()) > 0:
            self._watch()
            time.sleep(min(left, 1))

    def find_rate(self) -> float:
        """Raise the rate until the groups have fallen behind in two steps."""
        rate, best, misses = 10_000.0, 0.0, 0
        while misses < 2 and best * HEADROOM < FULL_RATE:
            self.set_rate(rate)
            before, began = self.arrived(), time.monotonic()
            self.run(STEP_SECONDS)
            reached = (self.arrived() - before) / (time.monotonic() - began)
            self.say(f"{reached:,.0f} of {rate:,.0f} events a second arrive")
            best, misses = max(best, min(rate, reached)), misses + 1 if reached < 0.9 * rate else 0
            rate *= 1 if misses else 1.4
        self.report("most events a second in the ramp", f"{best:,.0f}")
        return min(round(best * HEADROOM, -2), FULL_RATE)

    def recover(self) -> None:
        """Wait until replicas and groups have caught up. If that takes long, the machine does not keep the rate."""
        since = time.monotonic()

        def has_recovered() -> bool:
            nonlocal since
            if time.monotonic() - since > CATCH_UP_SECONDS:
                since = time.monotonic()
                self.set_rate(0.8 * self.rate)
                self.say(f"has not caught up, and goes on with {self.rate:,.0f} events a second")
                self.report("lowered to, because it did not catch up", f"{self.rate:,.0f}")
            return self._backlog() < 2 * self.rate and self._cluster.is_whole()

        self._wait_until(has_recovered, "replicas and groups have caught up")

    def measure(self) -> None:
        """A stretch without faults, in which each partition rolls one segment and deletes one."""
        before = self._counters()
        for _ in range(10):
            self.run(SEGMENT_SECONDS / 10)
            for (name, node), samples in self._samples.items():
                samples.append(GAUGES[name](self._cluster.units[self._cluster.nodes[node - 1]].pid))
        self._stretches.append([now - then for now, then in zip(self._counters(), before, strict=True)])
        seconds, events, nodes, clients, compilers = self._stretches[-1]
        assert events, "no event arrives"
        gauges = "; ".join(f"{name} {[round(self._samples[name, n][-1]) for n in SURVIVORS]}" for name in GAUGES)
        self.say(
            f"{events / seconds:,.0f} events a second, {1e6 * nodes / events:.1f} µs each; cores: nodes"
            f" {nodes / seconds:.2f}, clients {clients / seconds:.2f}, Java's compilers {compilers / seconds:.2f};"
            f" {self._backlog():,} on their way; {gauges};"
            f" {shutil.disk_usage(self._cluster.directory).free / 1e9:.0f} GB free"
        )
        last = 1e6 * nodes / events
        seconds, events, nodes, *_ = map(sum, zip(*self._stretches, strict=True))
        self.report("seconds measured without faults", f"{seconds:.0f}")
        self.report("events a second in them", f"{events / seconds:,.0f}")
        self.report("CPU of all nodes for an event, in µs", f"{1e6 * nodes / events:.1f}")
        self.report("the same in the last stretch", f"{last:.1f}")
        self.report(f"cores for {FULL_RATE:,} events a second, on paper", f"{FULL_RATE * nodes / events:.1f}")
        for (name, node), samples in self._samples.items():
            medians = ", ".join(f"{statistics.median(third):.0f}" for third in _thirds(samples))
            self.report(f"node {node}, {name}: median of each third of the run", medians)

    def check_events(self) -> None:
        self._source.call("finish")
        acked = self._source.call("counts")
        self._wait_until(lambda: all(group.call("counts") == acked for group in self._groups), "all events arrived")
        self.report("events acknowledged, and read by each group", f"{sum(acked):,}")

    def check_retention(self) -> None:
        replicas = [
            folder
            for node in self._cluster.deployed.values()
            for pattern in (f"barnabas/{TOPIC}-*", f"barnabas/broker/{TOPIC}-*")
            for folder in node.directory.glob(pattern)
        ]
        assert len(replicas) == 3 * PARTITIONS
        # By now, retention is due for everything but the events of the last WARM_SECONDS.
        due = max(1, min(self._source.call("counts")) - 2 * WARM_SECONDS * self.rate / PARTITIONS)
        self._wait_until(
            lambda: all(int(segment.stem) >= due for folder in replicas for segment in folder.glob("*.log")),
            "retention has deleted the old segments of every replica",
        )

    def check_flat(self) -> None:
        """The usual value at the end is within a tenth of the highest at the start."""
        for (name, node), samples in self._samples.items():
            first, _, last = _thirds(samples)
            assert statistics.median(last) <= 1.1 * max(first), f"growth on node {node}: {name}"

    def _counters(self) -> list[float]:
        """Seconds, events, and the CPU of nodes, clients and Java's compilers. The nodes' leaves the last out."""
        pids = [unit.pid for unit in self._cluster.units.values()]
        compilers = sum(map(compiler_cpu_of, pids))
        clients = sum(cpu_of(program.pid) for program in (self._source, *self._groups))
        return [time.monotonic(), self.arrived(), sum(map(cpu_of, pids)) - compilers, clients, compilers]

    def _backlog(self) -> int:
        arrived = self.arrived()
        return int(sum(self._source.call("counts"))) - arrived

    def _watch(self) -> None:
        assert shutil.disk_usage(self._cluster.directory).free > LEAST_FREE_BYTES, "the disk fills up: lower RATE"
        # Otherwise retention would overtake the groups on a slow machine, which looks like a loss.
        self._source.call("set_rate", self.rate if self._backlog() < self.rate * RETENTION_SECONDS / 4 else 0)

    def _wait_until(self, condition: Callable[[], bool], what: str) -> None:
        def look() -> bool:
            self._watch()
            return condition()

        eventually(look, what, pause=2)


def _thirds(samples: list[float]) -> list[list[float]]:
    return [samples[len(samples) * n // 3 : len(samples) * (n + 1) // 3] for n in range(3)]


@pytest.fixture(scope="module")
def rates() -> list[float]:
    """The rate for both systems, once it is known."""
    return [float(os.environ["RATE"])] if os.environ.get("RATE") else []


@pytest.mark.parametrize("system", SYSTEMS if KAFKA_SECONDS else [BARNABAS])
def test_a_security_pipeline(system: str, rates: list[float], tables: Tables, tmp_path: Path) -> None:
    print(f"\n{system} starts. At the end, its logs are in {tmp_path}", flush=True)
    with ExitStack() as stack:
        cluster = Cluster(stack, system, tmp_path, NODE_SETTINGS, tls=True, jvm=JVM)
        pipeline = Pipeline(stack, cluster, tables)
        if system == BARNABAS:
            cluster.fencings()  # a node's first page of metrics takes memory, which must not count as growth
        if not rates:
            rates.append(pipeline.find_rate())
        pipeline.report("events a second offered", f"{rates[0]:,.0f}")
        pipeline.say(f"warms up for {WARM_SECONDS:.0f} s, at RATE={rates[0]:.0f}")
        began, before = time.monotonic(), pipeline.arrived()
        for step in range(1, 11):
            pipeline.set_rate(rates[0] * (min(step / 5, 1) if system == KAFKA else 1))  # a cold JVM falls behind
            pipeline.run(WARM_SECONDS / 10)
        pipeline.recover()
        pipeline.measure()
        for count, (fault, node) in enumerate(itertools.cycle(TURNS), 1):
            if time.monotonic() - began >= (RUN_SECONDS if system == BARNABAS else KAFKA_SECONDS):
                break
            if system == BARNABAS:
                pipeline.say(f"node {node}: {fault.__name__} for {FAULT_SECONDS} s")
                with fault(cluster, cluster.nodes[node - 1]):
                    pipeline.run(FAULT_SECONDS)
                pipeline.recover()
                pipeline.say(f"whole again; the running controllers count {cluster.fencings()} fencings")
                rates[0] = pipeline.rate
                mean = (pipeline.arrived() - before) / (time.monotonic() - began)
                pipeline.report("failures of hosts", str(count))
                pipeline.report("events a second, failures included", f"{mean:,.0f}")
            pipeline.measure()
        pipeline.check_events()
        pipeline.check_retention()
        if system == BARNABAS and count - 1 >= FAULTS_FOR_LEAKS:
            pipeline.check_flat()
