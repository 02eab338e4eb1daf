"""The metrics of topics: what clients did, how large logs are, and a page that stays small."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any

import pytest
import trio
from prometheus_client.parser import text_string_to_metric_families

from barnabas.broker.metrics.topics import Topic, add_topic_metrics, busiest
from barnabas.broker.partitions.statistics import ReplicaStatistics, TopicStatistics
from barnabas.runtime.monitoring.metrics import Metrics
from tests.support.nodes.broker_harness import BrokerHarness, batch

PAGE_BYTES = 2_000_000


def shown(broker: BrokerHarness, most: int = 10) -> dict[tuple[str, str], float]:
    """Values by metric and topic."""
    metrics = Metrics()
    add_topic_metrics(metrics, broker.manager, most)
    return {
        (sample.name.removeprefix("barnabas_topic_"), sample.labels["topic"]): sample.value
        for family in text_string_to_metric_families(metrics.render().decode())
        for sample in family.samples
        if "topic" in sample.labels
    }


def test_what_clients_do_is_counted_by_topic(broker: BrokerHarness) -> None:
    broker.create_topic("a", partitions=2, max_message_bytes="1000")
    broker.create_topic("b")
    broker.produce(("a", 0, batch(b"1", b"2")), ("a", 1, batch(b"3")))
    broker.produce(("a", 1, batch(bytes(2000))))
    broker.fetch(("a", 0, 0), ("a", 1, 0))
    broker.fetch(("a", 0, 99))
    found = shown(broker)
    sizes = [partition.log.size for partition in broker.manager.by_name["a"].values()]
    assert {name: value for (name, topic), value in found.items() if topic == "a"} == {
        "produced_bytes_total": sum(sizes),
        "produced_records_total": 3,
        "produces_total": 2,
        "refused_produces_total": 1,
        "fetched_bytes_total": sum(sizes),
        "fetches_total": 2,
        "refused_fetches_total": 1,
        "replicas": 2,
        "partitions_led": 2,
        "size_bytes": sum(sizes),
        "largest_replica_bytes": max(sizes),
    }
    assert found["replicas", "b"] == 1
    assert found["produced_bytes_total", "b"] == 0


def test_the_sum_of_all_topics_keeps_those_that_are_gone() -> None:
    statistics = ReplicaStatistics()
    statistics.of_topic("a").bytes_in += 3
    statistics.of_topic("b").bytes_in += 4
    statistics.topic_removed("a")
    assert (statistics.bytes_in, list(statistics.by_topic)) == (7, ["b"])
    assert statistics.of_topic("a").bytes_in == 0


def test_the_busiest_topics_are_shown() -> None:
    def topic(name: str, bytes_in: int, *sizes: int) -> Topic:
        counts = TopicStatistics()
        counts.bytes_in = bytes_in
        return Topic(name, counts, [*sizes], 0)

    idle, large, busy = topic("idle", 0, 1), topic("large", 0, 100), topic("busy", 1, 0)
    assert busiest([large, idle, busy], 3) == [busy, idle, large]
    assert busiest([large, idle, busy], 2) == [busy, large]
    assert busiest([large, idle, busy], 1) == [busy]


@pytest.mark.parametrize(("length", "shown"), [(40, 1000), (100, 1000), (249, 401)])
async def test_a_page_with_thousands_of_topics_is_small_and_lets_others_work(length: int, shown: int) -> None:
    def partition(number: int) -> Any:
        counts = TopicStatistics()
        counts.bytes_in = 10**12 + number
        return SimpleNamespace(statistics=counts, log=SimpleNamespace(size=10**12), leader=None, error=0)

    by_name = {f"{number}".zfill(length): {0: partition(number)} for number in range(4000)}
    manager: Any = SimpleNamespace(by_name=by_name)
    metrics = Metrics()
    add_topic_metrics(metrics, manager, 1000)
    turns = 0

    async def work() -> None:
        nonlocal turns
        while True:
            turns += 1
            await trio.lowlevel.checkpoint()

    async with trio.open_nursery() as nursery:
        nursery.start_soon(work)
        page = await metrics.page()
        nursery.cancel_scope.cancel()
    assert len(page) < PAGE_BYTES
    assert page.count(b"barnabas_topic_size_bytes{") == shown
    assert f"barnabas_topics_left_out {4000 - shown}.0".encode() in page
    assert turns > 4000 // 100
