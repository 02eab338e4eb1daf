"""Incremental snapshots on a real worker: the command, the signal topic, and kills under writes."""

import pytest
from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, NewTopic

from barnabas import testing
from tests.support.connect.debezium.on_a_worker import RunningSource
from tests.support.connect.debezium.signals import copy_of
from tests.support.connect.debezium.snapshot_kills import PLAIN, QUICK, check_under_kills, command, events
from tests.support.connect.java_worker import distributed_settings
from tests.support.connect.workers import worker_in_thread


@pytest.fixture(scope="module")
def bootstrap():
    with testing.kafka() as running:
        yield running.bootstrap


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


@pytest.mark.costly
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
