"""Measures share groups: ten consumers that drain a backlog, a consumer that is killed, and ten times the backlog.

The backlog is produced while the consumers rest, so the figures are those of delivering and acknowledging alone. All
clusters are warmed first, and then take turns.
"""

from __future__ import annotations

import contextlib
import statistics
import sys
import time
from collections.abc import Callable, Sequence
from typing import Final

from barnabas.protocol.messages.incremental_alter_configs import (
    IncrementalAlterConfigsRequest,
    IncrementalAlterConfigsResponse,
)
from barnabas.protocol.messages.produce import ProduceRequest, ProduceResponse
from barnabas.protocol.records.builder import build_batch
from bench import turns
from bench.report.results import Figures, note_warm_up
from bench.scenarios.warm import SOON_DELETED
from bench.servers.cluster import Cluster, started
from bench.servers.contenders import Contender
from bench.warmup import MAX_SECONDS, Window, measure, warm_up
from bench.workloads import topics
from bench.workloads.clients import ClientFailure
from bench.workloads.share_consumers import PARTITIONS, VALUES, Pool, holding_a_record, share_consumer
from tests.support.clusters.wire import Wire, leader_address

QUEUE_TABLE: Final = "queues"
CONSUMERS: Final = 10
BATCHES: Final = 1000
"""In each partition: the usual backlog is 450,000 records."""
KILLS: Final = 3
RATE: Final = f"{CONSUMERS} share consumers, 100 B: records a second"
COST: Final = "server CPU for a million records, s"
_GROUP_RESOURCE: Final = 32
_QUICK_JOINS: Final = {"group.share.heartbeat.interval.ms": "1000", "group.share.min.heartbeat.interval.ms": "1000"}


class _Queue:
    """A cluster with its consumers."""

    def __init__(self, cluster: Cluster, figures: Figures, stack: contextlib.ExitStack) -> None:
        self.cluster = cluster
        self.figures = figures
        topics.create(cluster, "jobs", PARTITIONS)
        _start_at_earliest(cluster, "workers")
        self._pool = Pool(cluster.bootstrap, "workers", "jobs", CONSUMERS)
        stack.callback(self._pool.close)

    def window(self, batches: int = BATCHES, meanwhile: Callable[[], None] = lambda: None) -> Window:
        """Produce a backlog, and measure how it is drained."""
        count = batches * len(VALUES) * PARTITIONS
        for partition in range(PARTITIONS):
            _produce(self.cluster, "jobs", partition, VALUES, batches)

        def work() -> tuple[float, list[float]]:
            self._pool.drain(count, meanwhile)
            return count, []

        window = measure(self.cluster, work)
        self._pool.check(count)
        return window

    def warm(self) -> None:
        def all_have_joined() -> bool:
            self.window()
            return not self._pool.idle_consumers

        topics.wait_until(all_have_joined, "all share consumers to get records")
        least = self.cluster.contender.least_warm_seconds
        warmed = warm_up(self.window, least, MAX_SECONDS if least else turns.MAX_WITHOUT_JIT)
        note_warm_up(self.figures, warmed)

    def most_memory(self, batches: int) -> float:
        """MB of the largest node, while this backlog is drained."""
        samples: list[float] = []
        self.window(batches, lambda: samples.append(self.cluster.broker_rss()))
        return max(samples)


def compare(contenders: Sequence[Contender], nodes: int, column: Callable[[str], Figures]) -> None:
    """`column` returns a contender's figures, by its name."""
    replicas = min(3, nodes)
    settings = {
        **SOON_DELETED,
        **_QUICK_JOINS,
        "share.coordinator.state.topic.replication.factor": str(replicas),
        "share.coordinator.state.topic.min.isr": str(max(1, replicas - 1)),
    }
    with contextlib.ExitStack() as stack:
        clusters = [stack.enter_context(started(each, nodes, settings)) for each in contenders]
        queues = [_Queue(cluster, column(cluster.name), stack) for cluster in clusters]
        for queue in queues:
            queue.warm()
        windows: dict[_Queue, list[Window]] = {queue: [] for queue in queues}
        for queue in (*turns.rounds(queues), *turns.rounds(queues[::-1])):
            windows[queue].append(queue.window())
        for queue, own in windows.items():
            queue.figures[RATE] = statistics.median(each.rate for each in own)
            queue.figures[COST] = statistics.median(each.cost for each in own) * 1e6
        print("  killed consumers, and memory", file=sys.stderr, flush=True)
        for queue in queues:
            times = [_kill(queue.cluster, f"killed-{number}") for number in range(KILLS)]
            queue.figures["a killed consumer's record comes again after, ms"] = statistics.median(times) * 1000
        for queue in queues:
            queue.figures["memory with 450,000 records waiting, MB"] = queue.most_memory(BATCHES)
            queue.figures["memory with ten times as many, MB"] = queue.most_memory(10 * BATCHES)


def _kill(cluster: Cluster, name: str) -> float:
    """Seconds from SIGKILL of a consumer until another one has its record."""
    topics.create(cluster, name)
    _start_at_earliest(cluster, name)
    _produce(cluster, name, 0, [b"held"])
    with holding_a_record(cluster.bootstrap, name, name) as kill:
        survivor = share_consumer(cluster.bootstrap, name, name)

        def wait_for(value: bytes) -> None:
            deadline = time.monotonic() + topics.TIMEOUT
            while not (got := [each.value() for each in survivor.poll(1)]) and time.monotonic() < deadline:
                pass
            if got != [value]:
                raise ClientFailure(f"a share consumer got {got} instead of {value!r}")

        with contextlib.closing(survivor):
            _produce(cluster, name, 0, [b"free"])
            wait_for(b"free")
            survivor.commit_sync(topics.TIMEOUT)
            began = time.monotonic()
            kill()
            wait_for(b"held")
            return time.monotonic() - began


def _start_at_earliest(cluster: Cluster, group: str) -> None:
    outer = IncrementalAlterConfigsRequest
    configs = [outer.AlterableConfig(name="share.auto.offset.reset", value="earliest")]
    resource = outer.AlterConfigsResource(resource_type=_GROUP_RESOURCE, resource_name=group, configs=configs)
    with Wire(cluster.bootstrap.split(",")[0]) as wire:
        answer = wire.ask(outer(resources=[resource]), 1, IncrementalAlterConfigsResponse).responses[0]
    if answer.error_code:
        raise ClientFailure(f"the group could not be configured: {answer}")


def _produce(cluster: Cluster, topic: str, partition: int, values: Sequence[bytes], batches: int = 1) -> None:
    """The same batch again and again, because no producer in Python would keep up with the consumers."""
    now_ms = int(time.time() * 1000)
    records = memoryview(build_batch([(now_ms, None, value) for value in values]))
    data = ProduceRequest.PartitionProduceData(index=partition, records=records)
    named = ProduceRequest.TopicProduceData(name=topic, partition_data=[data])
    with Wire(leader_address(cluster.bootstrap, topic, partition)) as wire:
        for left in reversed(range(batches)):
            request = ProduceRequest(acks=0 if left else -1, timeout_ms=60_000, topic_data=[named])
            if left:
                wire.send_message(request, 9)
            elif (answer := wire.ask(request, 9, ProduceResponse).responses[0].partition_responses[0]).error_code:
                raise ClientFailure(f"a batch was refused: {answer}")
