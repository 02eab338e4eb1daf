"""The table equals the topic, through kills of the worker, lost responses and rebalances."""

import contextlib
import itertools
import json
import threading

import pytest
from confluent_kafka import Producer

from barnabas import testing
from tests.support.connect.clickhouse.servers import CLASS, relay
from tests.support.connect.debezium import events
from tests.support.connect.java_worker import distributed_settings
from tests.support.connect.workers import WorkerProcess, worker_in_thread
from tests.support.waiting import SECONDS, eventually

pytestmark = pytest.mark.costly

SINK = {
    "connector.class": CLASS,
    "auto.create": True,
    "auto.evolve": True,
    "value.converter": "org.apache.kafka.connect.json.JsonConverter",
    "value.converter.schemas.enable": False,
}
PARTITIONS = 6


@pytest.fixture(scope="module")
def kafka():
    with testing.kafka() as running:
        yield running


def produce(kafka, topic, values):
    producer = Producer({"bootstrap.servers": kafka.bootstrap, "enable.idempotence": True})
    for number, value in enumerate(values):
        producer.produce(topic, json.dumps({"n": value}), partition=number % PARTITIONS)
    assert producer.flush(SECONDS) == 0


def found(db, table, query):
    return db.rows(f"EXISTS $.`{table}`")[0][0] and db.rows(query.format(f"$.`{table}`"))


def committed(rest, name):
    return sum(each["offset"]["kafka_offset"] for each in rest.ok("GET", f"/connectors/{name}/offsets")["offsets"])


def test_the_table_equals_the_topic_through_kills_and_lost_responses(kafka, db, tmp_path):
    kafka.create_topic("t", partitions=PARTITIONS)
    settings = {"bootstrap.servers": kafka.bootstrap, "offset.storage.file.filename": str(tmp_path / "offsets")}
    settings["key.converter"] = "org.apache.kafka.connect.storage.StringConverter"
    sent, inserts = 0, itertools.count(1)
    with relay(db) as between:
        config = SINK | db.config | between.config | {"topics": "t", "bufferCount": 400}
        config |= {"consumer.override.session.timeout.ms": 6000, "errors.retry.delay.max.ms": 300}
        # Each kill follows a write: of a plan, of an insert, or of an outcome. The next worker has other tasks.
        for tasks, (table, nth) in zip((1, 3, 2, 1), [("t", 3), ("t", 2), ("state", 6), ("state", 7)], strict=True):
            produce(kafka, "t", range(sent, sent := sent + 3000))
            with WorkerProcess(tmp_path, settings) as worker:
                writes, killed = itertools.count(1), threading.Event()

                def fault(statement, worker=worker, writes=writes, killed=killed, table=table, nth=nth):
                    if statement.startswith("INSERT") and f"{table}` (" in statement and next(writes) == nth:
                        return lambda: (worker.process.kill(), killed.set())
                    return "lost" if ".`t` (`n`) FORMAT" in statement and next(inserts) % 3 == 0 else None

                between.fault = fault
                worker.rest.configure("sink", config | {"tasks.max": tasks})
                assert killed.wait(SECONDS), worker.log.read_text()[-2000:]
        between.fault = lambda _: None
        with WorkerProcess(tmp_path, settings) as worker:
            worker.rest.configure("sink", config | {"tasks.max": 3})
            eventually(lambda: committed(worker.rest, "sink") == sent, "all offsets are committed", pause=0.3)
    assert db.rows("SELECT count(), uniqExact(n), min(n), max(n) FROM $.t") == [(sent, sent, 0, sent - 1)]


def test_a_bad_row_is_one_dead_letter_and_a_reset_writes_the_topic_again(kafka, old):
    old.sql("CREATE TABLE $.u (n Int8) ENGINE = MergeTree ORDER BY n")
    kafka.create_topic("u", partitions=PARTITIONS)
    produce(kafka, "u", [*range(50), 300, *range(50, 100)])
    letters = {"errors.tolerance": "all", "errors.deadletterqueue.topic.name": "dead"}
    with worker_in_thread(distributed_settings(kafka.bootstrap, "old")) as rest:
        rest.configure("old", SINK | old.config | letters | {"topics": "u"})
        eventually(lambda: committed(rest, "old") == 101, "all offsets are committed", pause=0.3)
        assert [record.value for record in kafka.records("dead")] == [b'{"n": 300}']
        assert old.rows("SELECT toInt32(count()), toInt32(uniqExact(n)) FROM $.u") == [(100, 100)]
        rest.ok("PUT", "/connectors/old/stop")
        rest.wait_for("old", "STOPPED")
        eventually(lambda: rest.delete("/connectors/old/offsets").is_success, "the offsets are reset", pause=0.3)
        rest.ok("PUT", "/connectors/old/resume")
        eventually(lambda: committed(rest, "old") == 101, "all offsets are committed again", pause=0.3)
    assert old.rows("SELECT toInt32(count()), toInt32(uniqExact(n)) FROM $.u") == [(200, 100)]


@pytest.mark.turns("schemas")
@pytest.mark.parametrize("schemas", [True, False])
def test_a_mirror_follows_postgresql(kafka, db, postgres, tmp_path, schemas):
    postgres.sql(
        """CREATE TABLE t (id int PRIMARY KEY, price numeric(9, 2), at timestamptz, large text, tags int[]);
        ALTER TABLE t ALTER large SET STORAGE EXTERNAL; CREATE TABLE u (id int PRIMARY KEY, v int);
        INSERT INTO t SELECT n, n / 4.0, '2024-07-01 12:00:00.000001+02', repeat('x', 9000), '{1,NULL}'
        FROM generate_series(1, 9) n; INSERT INTO u VALUES (1, 1)"""
    )
    converters = {f"{part}.converter.schemas.enable": schemas for part in ("key", "value")}
    source = {"connector.class": events.CLASS, "table.check.interval.ms": 100, "skipped.operations": "none"}
    source |= {"topic.creation.default.partitions": 3, "topic.creation.default.replication.factor": 1}
    prefix, name = f"{postgres.name}.public", f"mirror-{postgres.name}"
    sink = {"topics": f"{prefix}.t,{prefix}.u", "debeziumCDCEnabled": True, "tasks.max": 3}

    def step(statement, theirs, ours=None, table="t"):
        postgres.sql(statement)
        expected = [tuple(row) for row in postgres.sql(f"SELECT {theirs} FROM {table} ORDER BY id")]

        def is_equal():
            with contextlib.suppress(AssertionError):  # a column may be missing yet
                return (
                    found(db, f"{prefix}.{table}", f"SELECT {ours or theirs} FROM {{}} FINAL ORDER BY id") == expected
                )

        eventually(is_equal, f"the mirror follows {statement}", pause=0.3)

    def states():
        [task] = rest.ok("GET", f"/connectors/{name}/status")["tasks"]
        return {state: count for state, count in task.get("table_counts", {}).items() if count}

    with worker_in_thread(distributed_settings(kafka.bootstrap, postgres.name)) as rest:
        rest.configure(postgres.name, events.config_for(postgres, source | converters, prefix=postgres.name))
        for table in "tu":
            kafka.wait_for_records(f"{prefix}.{table}", timeout=SECONDS)
        rest.configure(name, SINK | db.config | sink | converters)
        step(
            "SELECT 1",
            "id, (price * 100)::int, (extract(epoch FROM at) * 1e6)::bigint, array_to_json(tags)::text",
            "id, toInt32(price * 100), toUnixTimestamp64Micro(at), tags",
        )
        step("UPDATE t SET price = 1 WHERE id < 4; DELETE FROM t WHERE id = 5", "id, length(large), price = 1")
        step("UPDATE t SET id = 50, large = 'y' WHERE id = 6", "id, length(large)")
        step("ALTER TABLE t ADD c int DEFAULT 7; INSERT INTO t (id, c) VALUES (60, NULL)", "id, c")
        step("ALTER TABLE t RENAME c TO d", "id, d")
        step("TRUNCATE t; INSERT INTO t (id) SELECT generate_series(3, 8)", "id, large")
        swap = "CREATE TABLE n (LIKE t INCLUDING ALL); INSERT INTO n (id) VALUES (4); DROP TABLE t"
        step(f"{swap}; ALTER TABLE n RENAME TO t", "id")
        eventually(lambda: states() == {"in sync": 2}, "both tables are in sync", pause=0.3)
        postgres.sql("ALTER TABLE u DROP CONSTRAINT u_pkey, ADD PRIMARY KEY (v); INSERT INTO u VALUES (1, 2)")
        eventually(lambda: states() == {"in sync": 1, "waiting": 1}, "the table with a new key waits", pause=0.3)
        step("INSERT INTO t (id) VALUES (70)", "id")
        rest.ok("DELETE", f"/connectors/{postgres.name}")
