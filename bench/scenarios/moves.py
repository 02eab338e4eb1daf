"""Partitions that move from one broker to another: how fast, and what a client notices meanwhile."""

from __future__ import annotations

import os
import time
from dataclasses import dataclass
from statistics import quantiles
from typing import Any, Final

from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, NewTopic

from barnabas.client.blocking import Admin
from barnabas.operations.reassignment import throttles
from bench.report.results import Figures
from bench.scenarios.paced_producer import PacedProducer
from bench.scenarios.warm import warm_with_load
from bench.servers.cluster import Cluster, started
from bench.servers.contenders import Contender
from bench.workloads import topics
from bench.workloads.catalog import LOADS
from bench.workloads.driver import SETTINGS
from bench.workloads.topics import TIMEOUT

MOVED: Final = "moved"
PARTITIONS: Final = 12
RECORD_BYTES: Final = 10_000
LIMIT: Final = 25_000_000
"""Bytes a second, where there is a limit."""
IDLE_SECONDS: Final = 15.0
LOOK_SECONDS: Final = 0.25
"""Looking more often takes CPU that the clients need."""


@dataclass(frozen=True, slots=True)
class ReassignRun:
    """Moves partitions of so many gigabytes from broker 1 to broker 2, and back again with a limit."""

    gigabytes: float

    def __call__(self, contender: Contender, figures: Figures) -> None:
        with started(contender, settings=SETTINGS) as cluster:
            for load in ("1kb", "one-at-a-time"):
                warm_with_load(cluster, figures, LOADS[load])
            topics.create(cluster, "live")
            size = fill(cluster.bootstrap, int(self.gigabytes * 1e9))
            os.sync()
            with PacedProducer(cluster.bootstrap, "live") as steady:
                time.sleep(IDLE_SECONDS)
                steady.take()  # the client's first seconds are slower
                time.sleep(IDLE_SECONDS)
                note(figures, "at rest", steady.take())
                figures["copied without a limit, MB/s"] = size / move(cluster, 2) / 1e6
                note(figures, "meanwhile", steady.take())
                os.sync()
                steady.take()
                figures[f"copied with a limit of {LIMIT / 1e6:.0f}, MB/s"] = size / move(cluster, 1, LIMIT) / 1e6
                note(figures, "with this limit", steady.take())


def note(figures: Figures, when: str, times_ms: list[float]) -> None:
    """The median and the 99th percentile."""
    cuts = quantiles(times_ms, n=100)
    figures[f"one record acks=all {when} p50, ms"] = cuts[49]
    figures[f"one record acks=all {when} p99, ms"] = cuts[98]


def fill(bootstrap: str, size: int) -> int:
    """Create the topic on broker 1, and write so many bytes to it. Returns how many there are."""
    admin = AdminClient({"bootstrap.servers": bootstrap})
    admin.create_topics([NewTopic(MOVED, PARTITIONS, replica_assignment=[[1]] * PARTITIONS)])[MOVED].result(60)
    producer = Producer({"bootstrap.servers": bootstrap, "linger.ms": 20, "batch.size": 1 << 20, "acks": "1"})
    failures: list[str] = []

    def delivered(error: Any, _: Any) -> None:
        if error is not None:
            failures.append(str(error))

    chunk = [{"value": b"0123456789" * (RECORD_BYTES // 10)}] * 100
    for number in range(size // RECORD_BYTES // len(chunk)):
        while len(producer) > 5_000:
            producer.poll(0.01)
        producer.produce_batch(MOVED, chunk, partition=number % PARTITIONS, on_delivery=delivered)
        producer.poll(0)
    left = producer.flush(TIMEOUT)
    assert not left + len(failures), f"{left} records left, failures: {failures[:3]}"
    return size


def move(cluster: Cluster, broker: int, limit: int | None = None) -> float:
    """Move all partitions to this broker; the seconds that it takes."""
    target = {(MOVED, index): (broker,) for index in range(PARTITIONS)}
    with Admin(cluster.bootstrap) as admin:
        if limit is not None:
            current = dict.fromkeys(target, (3 - broker,))
            admin.call(lambda admin: throttles.limit(admin, target, current, {}, limit))
        began = time.monotonic()
        started = admin.call(lambda admin: admin.alter_partition_reassignments(target))
        assert not any(started.values()), started
        while admin.call(lambda admin: admin.list_partition_reassignments()):
            assert time.monotonic() - began < 10 * TIMEOUT, "partitions still move"
            time.sleep(LOOK_SECONDS)
        elapsed = time.monotonic() - began
        if limit is not None:
            admin.call(lambda admin: throttles.remove(admin, [MOVED]))
        return elapsed
