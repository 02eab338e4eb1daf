"""Measures the libraries against one broker of Barnabas: CPU for a record, memory, restore, takeover and latency."""

from __future__ import annotations

import contextlib
import statistics
import sys
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Final

import msgspec
from confluent_kafka import Consumer, Producer, TopicPartition

from bench import turns
from bench.report.results import Figures, Results, note_warm_up
from bench.report.tables import JAVA_STREAMS, QUIX, STREAMS_TABLE
from bench.servers.cluster import Cluster, started
from bench.servers.contenders import BARNABAS, JVM_WARM_SECONDS, KAFKA, PURE, Contender
from bench.streams import libraries, orders
from bench.streams.libraries import Library
from bench.streams.trial import PARTITIONS, Trial
from bench.streams.with_barnabas import Sale
from bench.warmup import MAX_SECONDS, warm_up
from bench.workloads import topics
from bench.workloads.driver import SETTINGS

COMMIT_MS: Final = 1000
DEFAULT_COMMIT_MS: Final = 100
"""Of Barnabas, and of Kafka Streams with exactly once. The latency is measured with it."""
_SOME_KEYS: Final = 100_000
_PROBE: Final = range(1000)
"""Users in every partition."""
_PACE_SECONDS: Final = 0.005
BROKER_SETTINGS: Final = {**SETTINGS, "group.initial.rebalance.delay.ms": "0", "offsets.topic.num.partitions": "1"}


@dataclass(frozen=True, slots=True)
class Work:
    title: str
    kind: str
    users: int
    blocks: int
    """In a turn. Quix Streams gets only one, which takes it longer."""


WORKS: Final = (
    Work("filter and map", "filter", 1000, 6),
    Work("windowed sum, 1,000 keys, each commit", "per-commit", 1000, 6),
    Work("windowed sum, 100,000 keys, each commit", "per-commit", _SOME_KEYS, 3),
    Work("windowed sum, 1,000 keys, final", "final", 1000, 6),
    Work("windowed sum, 100,000 keys, final", "final", _SOME_KEYS, 3),
    Work("join with a table of 100,000 keys", "join", _SOME_KEYS, 3),
)


@dataclass(frozen=True, slots=True)
class Size:
    rounds: int
    most_blocks: int
    most_warm_seconds: float
    """Without any, Java gets one turn to warm up, like the others."""
    most_keys: int
    paced_records: int


FULL: Final = Size(turns.ROUNDS, 6, MAX_SECONDS, 1_000_000, 1500)
SMALL: Final = Size(1, 2, 0.0, 200_000, 400)
"""Shows that the benchmark works. Its JVMs are not warm."""
Guests = Callable[[Cluster, Work], list[Trial]]
"""Others that take turns with the libraries."""


def compare(contenders: Sequence[Contender], results: Results, size: Size, guests: Guests | None = None) -> None:
    """The peers take part if Kafka is among the contenders. The first contender is also the broker."""
    players = [libraries.barnabas(each) for each in contenders if each.name in (BARNABAS, PURE)]
    if any(each.name == KAFKA for each in contenders):
        players += [libraries.kafka_streams(), libraries.quix_streams()]
        results.versions[QUIX] = f"Quix Streams {libraries.QUIX_RELEASE}"
    column = partial(results.column, STREAMS_TABLE)
    with started(contenders[0], 1, BROKER_SETTINGS) as cluster:
        for work in WORKS:
            trials = [Trial(cluster, each, work.kind, COMMIT_MS) for each in players if each.lacks != work.kind]
            compare_cpu(trials + (guests(cluster, work) if guests else []), work, size, column)
        for step in (state, takeover, latency):
            for library in players:
                if library.name in (BARNABAS, JAVA_STREAMS):
                    _announce(cluster, f"{step.__name__} of {library.name}")
                    column(library.name).update(step(cluster, library, size))


def _announce(cluster: Cluster, step: str) -> None:
    print(f"  after {time.monotonic() - cluster.began:.0f} s: {step}", file=sys.stderr, flush=True)


def compare_cpu(trials: Sequence[Trial], work: Work, size: Size, column: Callable[[str], Figures]) -> None:
    """Each library's process lives through all turns. The median counts."""
    _announce(trials[0].cluster, work.title)
    blocks = orders.random_blocks(work.users)

    def count(trial: Trial) -> int:
        return 1 if trial.library.name == QUIX else min(work.blocks, size.most_blocks)

    with contextlib.ExitStack() as stack:
        for trial in trials:
            stack.enter_context(trial).start()
        for trial in trials:
            if work.kind == "join":
                trial.load_users(work.users)
            if trial.library.name == JAVA_STREAMS and size.most_warm_seconds:
                turn = partial(trial.turn, blocks, count(trial))
                warmed = warm_up(turn, JVM_WARM_SECONDS, size.most_warm_seconds, paced=True)
                note_warm_up(column(JAVA_STREAMS), warmed, work.title)
            else:
                trial.turn(orders.one_each(_PROBE) if trial.library.name == QUIX else blocks, 1)
        order = turns.rounds(trials, size.rounds)
        costs = [(trial, trial.turn(blocks, count(trial)).cost) for trial in order]
        for trial in trials:
            figures, peak = column(trial.library.name), trial.peak_rss()
            trial.kill()
            trial.check()
            figures[f"{work.title}: CPU a record, µs"] = statistics.median(c for t, c in costs if t is trial) * 1e6
            if work.kind == "filter":
                figures["memory without state, MB"] = peak


def state(cluster: Cluster, library: Library, size: Size) -> Figures:
    """All keys are in one open window. Then a new process, whose disk is empty, adds to their sums."""
    figures: Figures = {}
    with Trial(cluster, library, "per-commit", COMMIT_MS) as trial:
        trial.start()
        for users in (range(_SOME_KEYS), range(size.most_keys)):
            trial.send(orders.one_each(users))
            trial.catch_up()
            figures[f"memory with {len(users):,} keys, MB"] = trial.peak_rss()
        trial.stop()
        trial.send(orders.one_each(_PROBE))
        began = time.monotonic()
        trial.start()
        trial.catch_up()
        figures[f"start and restore of {size.most_keys:,} keys, s"] = time.monotonic() - began
        trial.check()
    return figures


def takeover(cluster: Cluster, library: Library, size: Size) -> Figures:
    """From the kill of one of two processes until the other has committed results for all partitions."""
    with Trial(cluster, library, "per-commit", DEFAULT_COMMIT_MS) as trial:
        trial.start()
        trial.start()
        trial.wait_for_tasks()
        trial.send(orders.one_each(range(_SOME_KEYS)) * size.rounds)
        trial.catch_up()
        trial.wait_for_tasks()
        began = time.monotonic()
        trial.kill()
        trial.send(orders.one_each(_PROBE))
        trial.catch_up()
        seconds = time.monotonic() - began
        trial.check()
    return {f"takeover after `kill -9`, {_SOME_KEYS:,} keys, s": seconds}


def latency(cluster: Cluster, library: Library, size: Size) -> Figures:
    """From the sending of an order until a consumer of committed records has its result."""
    with Trial(cluster, library, "filter", DEFAULT_COMMIT_MS) as trial:
        trial.start()
        warm_at = time.monotonic() + min(size.most_warm_seconds, JVM_WARM_SECONDS) * (library.name == JAVA_STREAMS)
        trial.turn(orders.random_blocks(1000), 1)
        while time.monotonic() < warm_at:
            trial.turn(orders.random_blocks(1000), 2)
        return latency_of(trial, size)


def latency_of(trial: Trial, size: Size) -> Figures:
    cuts = statistics.quantiles(_paced(trial, size.paced_records), n=100)
    return {"input to committed output: p50, ms": cuts[49], "input to committed output: p99, ms": cuts[98]}


def _paced(trial: Trial, count: int) -> list[float]:
    """The ms that each order took."""
    client = {"bootstrap.servers": trial.cluster.bootstrap}
    waiting = [order for order in orders.some_orders() if order.amount >= 500][:count]
    sent_at: dict[int, float] = {}
    took: list[float] = []
    producer = Producer({**client, "linger.ms": 0})
    producer.list_topics(f"{trial.name}-orders", topics.TIMEOUT)
    with contextlib.closing(Consumer({**client, "group.id": "paced", "enable.auto.commit": False})) as consumer:
        places = [TopicPartition(f"{trial.name}-out", index) for index in range(PARTITIONS)]
        for place in places:
            place.offset = consumer.get_watermark_offsets(place, topics.TIMEOUT)[1]
        consumer.assign(places)
        consumer.poll(1.0)  # its first fetch is under way after this
        due = time.monotonic()
        while len(took) < count:
            if waiting and time.monotonic() >= due:
                order, due = waiting.pop(), due + _PACE_SECONDS
                sent_at[order.id] = time.monotonic()
                producer.produce(f"{trial.name}-orders", msgspec.json.encode(order), order.user)
            elif message := consumer.poll(max(0.001, due - time.monotonic()) if waiting else topics.TIMEOUT):
                sale = msgspec.json.decode(message.value() or b"", type=Sale)
                took.append((time.monotonic() - sent_at.pop(sale.id)) * 1000)
            elif not waiting:
                raise topics.TooSlow(f"{len(sent_at)} results of {trial.library.name} did not arrive")
    producer.flush(topics.TIMEOUT)
    return took
