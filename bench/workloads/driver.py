"""Runs one load on one cluster, a window at a time, and bills the cluster's CPU to each window.

The clients live in a process of their own, so that no other load's threads or garbage get in their way.
"""

from __future__ import annotations

import contextlib
import itertools
import multiprocessing
import os
import signal
import time
from collections.abc import Iterator
from concurrent.futures import ProcessPoolExecutor, wait

from confluent_kafka import KafkaException
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource

from bench.servers import placement
from bench.servers.cluster import NOTHING, Cluster
from bench.servers.contenders import LIMIT
from bench.servers.security import client
from bench.warmup import Window, measure
from bench.workloads import topics
from bench.workloads.catalog import COMPACTION, Load
from bench.workloads.clients import Client, ClientFailure, Work

SETTINGS = {
    "auto.create.topics.enable": "false",
    "log.segment.delete.delay.ms": "200",
    "log.cleaner.backoff.ms": "200",
    "log.cleaner.dedupe.buffer.size": str(32 << 20),
}
"""What the drivers need of a cluster. Kafka clears the whole dedupe buffer for each log, so a small one favours it."""
MAX_BYTES = 1_500_000_000
"""A topic is replaced at this size, before the kernel begins to write it to the disk."""
MAX_BYTES_LEFT = 300_000_000
NEW_SECONDS = 45.0
"""Barnabas counts a record as new for at least a minute. A turn that begins within this time ends within that."""
COMPACTED = {"segment.bytes": str(16 << 20), "min.cleanable.dirty.ratio": "0.01"}

_numbers = itertools.count()
_clients: dict[str, Client] = {}
"""Filled only in the clients' process."""


def _run(load: Load, bootstrap: str, topic: str, seconds: float) -> Work:
    if load.name not in _clients:
        _clients[load.name] = load.client(bootstrap)
    try:
        return _clients[load.name].run(topic, seconds)
    except KafkaException as error:  # it cannot be pickled
        raise ClientFailure(f"a client of the load {load.name} failed: {error}") from error


class Driver:
    """The cluster must be awake for every call."""

    def __init__(self, cluster: Cluster, load: Load, process: ProcessPoolExecutor, pid: int) -> None:
        self.cluster = cluster
        self.load = load
        self._process = process
        self._pid = pid
        self._created, self._disk_reads = 0.0, 0
        self._topic: str | None = None

    @contextlib.contextmanager
    def apart(self) -> Iterator[None]:
        """In the block, a single node and its clients have separate cores. Several nodes need all cores."""
        if self.cluster.size > 1:
            yield
            return
        placement.separate(self.cluster.processes[1].pid, self._pid)
        yield
        placement.release(self.cluster.processes[1].pid, self._pid)

    def lead_in(self, seconds: float) -> None:
        """Run the load unmeasured: clients connect, and nodes catch up with the timers that they missed."""
        if self._topic is not None and self._may_have_aged():
            self.drop_topic()
        if self._topic is None:
            self._topic = f"{self.load.name}.{next(_numbers)}"
            if self.cluster.name != LIMIT:
                topics.create(self.cluster, self._topic, self.load.partitions)
            self._created, self._disk_reads = time.monotonic(), self.cluster.disk_reads()
            if self.load.records == "old":
                self._age(self._topic)
        if self.load.records:
            topics.cache(self.cluster, self._topic)  # some hosts reclaim idle pages within seconds
        self._work(self._topic, seconds)

    def _may_have_aged(self) -> bool:
        """After one miss of the page cache, Barnabas treats all records of that log as old."""
        if self.load.records != "new" or self.cluster.contender.has_jit:
            return False
        return time.monotonic() - self._created > NEW_SECONDS or self.cluster.disk_reads() > self._disk_reads

    def _age(self, topic: str) -> None:
        """Fill the topic, and restart. Kafka sends all records in the same way, and a restart would make it cold."""
        self._work(topic, 0)
        if not self.cluster.contender.has_jit:
            for node in self.cluster.nodes:
                self.cluster.stop(node)
                self.cluster.start(node)
            self.cluster.wait_ready(NOTHING)

    def window(self, seconds: float) -> Window:
        """Run the load for about this long, and measure it."""
        if self._topic is not None and topics.stored_bytes(self.cluster, self._topic) > MAX_BYTES:
            self.drop_topic()
        if self._topic is None:
            self.lead_in(0)
        topic = self._topic
        assert topic is not None

        def work() -> tuple[float, list[float]]:
            done = self._work(topic, seconds)
            return done.count, done.latencies_ms

        return measure(self.cluster, work)

    def end_turn(self) -> None:
        """Leave so little data that the kernel writes none to the disk during another contender's turn."""
        if self.load.bulk and self._topic and topics.stored_bytes(self.cluster, self._topic) > MAX_BYTES_LEFT:
            self.drop_topic()

    def drop_topic(self) -> None:
        if self._topic is not None and self.cluster.name != LIMIT:
            topics.delete(self.cluster, self._topic)
        self._topic = None

    def _work(self, topic: str, seconds: float) -> Work:
        running = self._process.submit(_run, self.load, self.cluster.bootstrap, topic, seconds)
        while not wait([running], timeout=1).done:
            self.cluster.check_alive()
        return running.result()


class CompactionDriver(Driver):
    """A window is one compaction of a new log, however long that takes. Writing the log is not billed."""

    def lead_in(self, seconds: float) -> None:
        """Writing the log serves as the lead-in."""

    def window(self, seconds: float) -> Window:
        topic = self._topic = f"{self.load.name}.{next(_numbers)}"
        topics.create(self.cluster, topic, 1, COMPACTED)
        self._work(topic, 0)
        *closed, active = topics.segments(self.cluster, 1, topic)
        gigabytes = sum(segment.stat().st_size for segment in closed) / 1e9
        admin = AdminClient(client(self.cluster.bootstrap))
        admin.list_topics(topic, timeout=topics.TIMEOUT)
        policy = ConfigEntry("cleanup.policy", "compact", incremental_operation=AlterConfigOpType.SET)

        def compact() -> tuple[float, list[float]]:
            change = ConfigResource("topic", topic, incremental_configs=[policy])
            admin.incremental_alter_configs([change])[change].result(topics.TIMEOUT)
            topics.wait_until(lambda: self._is_clean(topic, int(active.stem)), f"the compaction of {topic}")
            return gigabytes, []

        time.sleep(0.1)  # both systems flush closed segments in the background
        window = measure(self.cluster, compact)
        self.drop_topic()
        return window

    def _is_clean(self, topic: str, offset: int) -> bool:
        files = [self.cluster.data(node) / "cleaner-offset-checkpoint" for node in self.cluster.nodes]
        return all(file.exists() and f"{topic} 0 {offset}" in file.read_text().rstrip().splitlines() for file in files)


@contextlib.contextmanager
def driving(cluster: Cluster, load: Load) -> Iterator[Driver]:
    """A driver whose clients end with the block."""
    with ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as process:
        pid = process.submit(os.getpid).result()
        try:
            yield (CompactionDriver if load is COMPACTION else Driver)(cluster, load, process, pid)
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)  # librdkafka would wait for a server that is paused or gone
