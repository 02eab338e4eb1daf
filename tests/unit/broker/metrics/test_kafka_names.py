"""The series under Kafka's names are written in portions, while partitions come and go."""

from functools import partial

import pytest

from barnabas.broker.metrics import kafka_names
from barnabas.runtime.monitoring.metrics import Metrics
from tests.support.turns import Steps


@pytest.mark.long
async def test_many_partitions_are_written_in_portions(broker, monkeypatch):
    steps, metrics = Steps(), Metrics()
    monkeypatch.setattr(kafka_names, "Leadership", steps.counted(kafka_names.Leadership))
    broker.create_topic("wide", partitions=1100)
    metrics.add_lines(partial(kafka_names.write_replicas, broker.manager))
    page = await metrics.page()
    assert page.count(b"\nkafka_log_log_size{") == page.count(b"\nkafka_cluster_partition_atminisr{") == 1100
    assert steps.most_in_a_turn < 300


def test_a_topic_that_is_deleted_during_a_scrape_is_left_out(broker):
    broker.create_topic("brief", partitions=10)
    lines = {}
    for _ in kafka_names.write_replicas(broker.manager, lines):
        if len(lines.get("kafka_log_log_size", ())) == 1 + 3 and "brief" in broker.manager.by_name:
            broker.delete_topic("brief")
    assert len(lines["kafka_log_log_size"]) == 1 + 3
