"""Many clients, many partitions, one more broker, and many minutes."""

from __future__ import annotations

import os
import statistics
import sys
import threading
import time
from dataclasses import dataclass, replace
from functools import partial

from confluent_kafka import OFFSET_END, Consumer, TopicPartition

from bench.report.results import Figures
from bench.scenarios.producer_processes import Producers, producers
from bench.scenarios.warm import SOON_DELETED, steady_rate, warm_with
from bench.servers.cluster import Cluster, started
from bench.servers.contenders import Contender
from bench.servers.security import client
from bench.workloads import topics
from bench.workloads.catalog import LOADS, Load, stream
from bench.workloads.driver import SETTINGS, driving

CLIENTS = (1, 10, 100, 500)
LOAD_SECONDS = 5.0
SIZE = 1024


def connections(contender: Contender, figures: Figures) -> None:
    """The highest rate of 1, 10, 100 and 500 clients, and how long a record takes at half of that."""
    with started(contender, settings=SOON_DELETED) as cluster:
        topics.create(cluster, "clients", partitions=6)
        for clients in CLIENTS:
            name = f"{clients} clients"
            with producers(cluster.bootstrap, "clients", clients) as running:
                warm_with(cluster, figures, name, partial(_records_in_a_second, running))
                os.sync()
                highest = running.run(LOAD_SECONDS)
                figures[f"{name}: produce 1 KB, MB/s"] = highest.megabytes
                os.sync()
                half = running.run(LOAD_SECONDS, highest.rate / 2)
                figures[f"{name} at half of that: p99, ms"] = statistics.quantiles(half.latencies_ms, n=100)[98]
                figures[f"{name}: largest node, MB"] = cluster.broker_rss()


def _records_in_a_second(running: Producers) -> float:
    return running.run(1.0).count


def _spread(partitions: int, acks: str = "all") -> Load:
    """Records of 1 KB, with more time for their batches to fill."""
    sender = stream(SIZE, 50_000, linger_ms=50, batch_size=1 << 17, acks=acks)
    return replace(LOADS["1kb"], client=sender, partitions=partitions)


def partitions(contender: Contender, figures: Figures) -> None:
    """Records to topics of 1 to 4,000 partitions, the creation of a topic, and the cost of 4,000 at rest."""
    with started(contender, settings=SETTINGS) as cluster:
        for count in (1, 100, 500, 4000):
            title = f"produce 1 KB to {count:,} partitions"
            with driving(cluster, _spread(count)) as driver:
                figures[f"{title}, MB/s"] = steady_rate(driver, figures, title) * SIZE / 1e6
            driver.drop_topic()
        seconds = [topics.create(cluster, f"resting.{number}", 500) for number in range(8)]
        figures["create a topic of 500 partitions, s"] = statistics.median(seconds)
        time.sleep(5)
        figures["4,000 partitions at rest: largest node, MB"] = cluster.broker_rss()
        figures["4,000 partitions at rest: CPU of all nodes, %"] = cluster.idle_cpu(10)


def more_brokers(contender: Contender, figures: Figures) -> None:
    """What a fourth broker gives on the same machine."""
    for brokers in (3, 4):
        with started(contender, brokers, SETTINGS) as cluster:
            for acks in ("all", "1"):
                title = f"{brokers} brokers: produce 1 KB with acks={acks}"
                with driving(cluster, _spread(12, acks)) as driver:
                    figures[f"{title}, MB/s"] = steady_rate(driver, figures, title) * SIZE / 1e6
                driver.drop_topic()


@dataclass(frozen=True, slots=True)
class MemoryRun:
    """Produces and consumes at full speed for this long."""

    seconds: float

    def __call__(self, contender: Contender, figures: Figures) -> None:
        with started(contender, settings=SOON_DELETED) as cluster:
            minutes = self._sample(cluster)
        for minute, megabytes in enumerate(minutes):
            figures[f"memory after {minute} min at full speed, MB"] = megabytes
        settled = minutes[len(minutes) // 3 :]
        slope = statistics.linear_regression(range(len(settled)), settled).slope if len(settled) > 1 else 0.0
        figures["memory grows in the last two thirds, MB a minute"] = slope

    def _sample(self, cluster: Cluster) -> list[float]:
        """Of the largest node, at the start and after each minute."""
        topic = "memory"
        topics.create(cluster, topic, partitions=3)
        done = threading.Event()
        reader = threading.Thread(target=_follow, args=(cluster.bootstrap, topic, done))
        reader.start()
        try:
            with producers(cluster.bootstrap, topic, 2) as running:
                found = [cluster.broker_rss()]
                until = time.monotonic() + self.seconds
                while (left := until - time.monotonic()) > 0:
                    rate = running.run(min(60.0, left)).megabytes
                    found.append(cluster.broker_rss())
                    print(f"  {cluster.name}: {found[-1]:.1f} MB after {rate:.0f} MB/s", file=sys.stderr, flush=True)
        finally:
            done.set()
            reader.join()
        return found


def _follow(bootstrap: str, topic: str, done: threading.Event) -> None:
    """Read three partitions from their ends, as they grow, until `done`."""
    consumer = Consumer({**client(bootstrap), "group.id": "bench", "enable.auto.commit": False})
    consumer.assign([TopicPartition(topic, index, OFFSET_END) for index in range(3)])
    while not done.is_set():
        consumer.consume(10_000, timeout=0.5)
    consumer.close()
