"""The change source on a real worker: exactly once while it is killed, and its memory."""

import contextlib
import json
import os

import pytest
from confluent_kafka import Consumer, TopicPartition

from barnabas import testing
from bench.servers.processes import peak_rss_of
from tests.support.connect.debezium.on_a_worker import RunningSource
from tests.support.connect.java_worker import distributed_settings
from tests.support.connect.mysql.events import numbers, worker_config
from tests.support.connect.workers import WorkerProcess

pytestmark = pytest.mark.proof

WITHOUT_SCHEMAS = dict.fromkeys(("key.converter.schemas.enable", "value.converter.schemas.enable"), "false")


def test_each_row_and_change_comes_once_though_the_worker_is_killed(db, flavor, tmp_path):
    def run_until(count):
        with WorkerProcess(tmp_path, settings) as worker:
            source = RunningSource(worker.rest.url, kafka.bootstrap, db)
            source.ask("PUT", "/config", worker_config(db, flavor, kafka.bootstrap, db.name) | slowly)
            source.wait_until(lambda: len(source.records()) >= count, f"{count} events are written")
        return [json.loads(value) for _, _, value, _ in source.records()]

    rows = 3000
    db.sql("CREATE TABLE t (id int PRIMARY KEY, v int)", f"INSERT INTO t SELECT n, 0 FROM {numbers(rows)}")
    slowly = {"exactly.once.support": "required", "snapshot.fetch.size": "10", "max.batch.size": "10"}
    with testing.kafka() as kafka:
        settings = distributed_settings(kafka.bootstrap, "killed") | WITHOUT_SCHEMAS
        settings |= {"exactly.once.source.support": "enabled", "session.timeout.ms": "6000"}
        run_until(1)
        run_until(rows)
        db.sql("UPDATE t SET v = 1")
        run_until(rows + 1)
        events = [(event["op"], event["after"]["id"]) for event in run_until(2 * rows)]
    assert events == [(operation, n) for operation in "ru" for n in range(rows)]


def test_memory_does_not_grow_with_a_snapshot_or_a_transaction(db, flavor, tmp_path):
    """ROWS=10000000 measures at full size."""
    rows, peaks = int(os.environ.get("ROWS", "1000000")), []
    insert = f"INSERT INTO t (name) SELECT lpad(n, 32, 'x') FROM {numbers(rows)}"
    db.sql("CREATE TABLE t (id int AUTO_INCREMENT PRIMARY KEY, name text)", insert)
    with (
        testing.cluster(brokers=1, controllers=1) as cluster,
        WorkerProcess(tmp_path, distributed_settings(cluster.bootstrap, "large") | WITHOUT_SCHEMAS) as worker,
        contextlib.closing(Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": "judge"})) as judge,
    ):
        source, topic = RunningSource(worker.rest.url, cluster.bootstrap, db), TopicPartition(f"shop.{db.name}.t", 0)
        config = worker_config(db, flavor, cluster.bootstrap, "shop") | {"producer.override.compression.type": "lz4"}
        source.ask("PUT", "/config", config)
        source.wait_until(lambda: topic.topic in judge.list_topics().topics, "the topic exists")
        for count in range(rows // 10, 2 * rows + 1, rows // 10):
            source.wait_until(lambda count=count: judge.get_watermark_offsets(topic)[1] >= count, f"{count} events")
            peaks.append(round(peak_rss_of(worker.process.pid)))
            print(f"{count} events: {peaks[-1]} MB")
            if count == rows:
                db.sql(insert)
    assert peaks[-1] < 150, peaks
