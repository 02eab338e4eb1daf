"""Incremental snapshots on a real worker: the command, the signal topic, and kills under writes."""

import json

import pytest
from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, NewTopic

from barnabas import testing
from tests.support.cli.command_harness import run_here
from tests.support.connect.debezium.on_a_worker import RunningSource
from tests.support.connect.debezium.signals import LATER, copy_of, writes
from tests.support.connect.java_worker import distributed_settings
from tests.support.connect.workers import WorkerProcess, worker_in_thread
from tests.support.waiting import eventually

PLAIN = dict.fromkeys(("key.converter.schemas.enable", "value.converter.schemas.enable"), "false")
QUICK = LATER | {"poll.interval.ms": "20"}


@pytest.fixture(scope="module")
def bootstrap():
    with testing.kafka() as running:
        yield running.bootstrap


def command(rest, database, *arguments, code=0):
    done = run_here("connector", "snapshot", database.name, *arguments, "--url", rest.url)
    assert done.returncode == code, done.stderr
    return json.loads(done.stdout) if "--json" in arguments else " ".join((done.stdout + done.stderr).split())


def events(source):
    return [json.loads(value) for _, _, value, _ in source.records(".t") if value]


def test_the_command_needs_no_set_up_and_tells_what_happened(bootstrap, postgres):
    postgres.sql("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1), (2), (3); CREATE TABLE loose (v int)")
    settings = distributed_settings(bootstrap, postgres.name) | PLAIN | {"offset.flush.interval.ms": "3600000"}
    with worker_in_thread(settings) as rest:
        source = RunningSource(rest.url, bootstrap, postgres)
        source.start(QUICK)
        source.wait_until_streaming()
        assert "execute-snapshot done 2" in command(rest, postgres, "public.t", "--where", "id > 1")
        assert copy_of(events(source)) == [(2,), (3,)]
        assert "public.loose: it has no key" in command(rest, postgres, "public.loose", code=1)
        assert [each["state"] for each in command(rest, postgres, "--json")] == ["done", "failed"]
        assert rest.post(f"/connectors/{postgres.name}/signals", json={"type": 1}).status_code == 400
        source.stop()
        assert "resume it first" in command(rest, postgres, "public.t", code=1)


def test_a_signal_in_any_partition_of_the_topic_counts_once(bootstrap, postgres):
    postgres.sql("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)")
    topic, client = f"{postgres.name}-signal", {"bootstrap.servers": bootstrap}
    producer, admin = Producer(client), AdminClient(client)
    execute = '{"type": "execute-snapshot", "data": {"data-collections": ["public.t"]}}'

    def send(*records, expecting):
        for key, value in records:
            producer.produce(topic, value, key, partition=1)
        producer.flush()
        source.wait_until(lambda: [it["state"] for it in command(rest, postgres, "--json")] == expecting, "it answers")

    with worker_in_thread(distributed_settings(bootstrap, postgres.name) | PLAIN) as rest:
        source = RunningSource(rest.url, bootstrap, postgres)
        login = {"signal.consumer.sasl.password": "s3cret"}
        source.start(QUICK | login)
        assert "s3cret" not in repr(source.ask("GET", "/config"))
        source.start(QUICK | {"signal.enabled.channels": "kafka", "signal.poll.interval.ms": "100"})
        source.wait_until_streaming()
        admin.create_topics([NewTopic(topic, 2, 1)])[topic].result()
        send(("another", execute), (postgres.name, "{"), (postgres.name, execute), expecting=["failed", "done"])
        source.stop()
        source.ask("PUT", "/resume")
        send((postgres.name, execute), expecting=["failed", "done", "done"])
        assert len(events(source)) == 2


@pytest.mark.proof
@pytest.mark.parametrize("exactly_once", ["enabled", "disabled"])
def test_the_copy_equals_the_source_under_writes_and_kills(
    bootstrap, postgres_server, postgres, tmp_path, exactly_once
):
    postgres.sql(
        "CREATE TABLE t (id int PRIMARY KEY, v int, large text); ALTER TABLE t ALTER large SET STORAGE EXTERNAL"
    )
    check_under_kills(bootstrap, postgres_server, postgres, tmp_path, exactly_once, RunningSource)


def check_under_kills(bootstrap, server, database, folder, exactly_once, source_class):
    rows = 2000
    database.sql("INSERT INTO t VALUES " + ", ".join(f"({n * 10}, 0, repeat('{n:04}', 600))" for n in range(rows)))
    settings = distributed_settings(bootstrap, database.name) | PLAIN
    settings |= {
        "exactly.once.source.support": exactly_once,
        "session.timeout.ms": "6000",
        "offset.flush.interval.ms": "500",
    }

    def read_until(count):
        def is_far_enough():
            report = command(worker.rest, database, "--json")[0]
            return report["rows"] >= count or not report["tables"]

        eventually(is_far_enough, f"{count} rows are read", pause=0.1)

    with writes(database, rows):
        with WorkerProcess(folder, settings) as worker:
            source_class(worker.rest.url, bootstrap, database).start(QUICK | {"incremental.snapshot.chunk.size": "10"})
            command(worker.rest, database, ".*[.]t", "--no-wait")
            read_until(300)
        with WorkerProcess(folder, settings) as worker:
            read_until(600)
            database.sql("ALTER TABLE t ADD more int")
            read_until(900)
    with WorkerProcess(folder, settings) as worker:
        read_until(1200)
        server.kill()
        server.start()
        with writes(database, rows):
            read_until(2 * rows)
        database.sql("INSERT INTO t (id) VALUES (-1)")
        source = source_class(worker.rest.url, bootstrap, database)
        eventually(lambda: copy_of(events(source))[0][0] == -1, "the last change has come")
        assert command(worker.rest, database, "--json")[0]["state"] == "done"
    assert copy_of(events(source)) == list(database.sql("SELECT id, v, large FROM t ORDER BY id"))
    read = [event["after"]["id"] for event in events(source) if event["op"] == "r"]
    assert exactly_once == "disabled" or len(read) == len(set(read))
