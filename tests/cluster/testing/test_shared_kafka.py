"""The fixture `barnabas`: what a test sees of a cluster, and what it may do to it."""

from __future__ import annotations

import asyncio
import json
from collections.abc import Callable
from threading import Timer

import pytest
from aiokafka import AIOKafkaProducer
from aiokafka.errors import KafkaTimeoutError, RequestTimedOutError
from confluent_kafka import Consumer as ConfluentConsumer
from confluent_kafka import Producer as ConfluentProducer

from barnabas.client.blocking import Consumer, Producer
from barnabas.client.errors import BrokerError, TimedOut
from barnabas.testing import kafka
from barnabas.testing.errors import ClusterError
from barnabas.testing.running import Kafka

SECONDS = 120.0


def write(running: Kafka, topic: str, *values: str, **settings: object) -> None:
    with Producer(running.bootstrap, **settings) as producer:  # type: ignore[arg-type]
        for number, value in enumerate(values):
            producer.send(topic, value.encode(), key=b"%d" % number)


@pytest.mark.parametrize("turn", [1, 2])
@pytest.mark.barnabas(topics={"orders": 3})
def test_each_test_has_topics_and_groups_of_its_own(barnabas: Kafka, turn: int) -> None:
    assert barnabas.values("orders") == []
    assert barnabas.lag("billing") is None
    write(barnabas, "orders", "a", "b", "c")
    assert sorted(barnabas.values("orders", value=bytes.decode)) == ["a", "b", "c"]
    consumer = ConfluentConsumer(
        {"bootstrap.servers": barnabas.bootstrap, "group.id": "billing", "auto.offset.reset": "earliest"}
    )
    consumer.subscribe(["orders"])
    assert len(consumer.consume(3, SECONDS)) == 3
    consumer.close()
    barnabas.wait_for_group("billing", timeout=SECONDS)


def test_what_does_not_come_is_told(barnabas: Kafka) -> None:
    assert barnabas.records("nowhere") == []
    barnabas.create_topic("orders")
    write(barnabas, "orders", json.dumps({"id": 1}))
    [record] = barnabas.wait_for_records("orders", value=json.loads, timeout=SECONDS)
    assert (record.key, record.value) == (b"0", {"id": 1})
    with pytest.raises(AssertionError, match=r"orders has 1 of 2 records after 0\.1 s: .*'id': 1"):
        barnabas.wait_for_records("orders", 2, 0.1, value=json.loads)
    with pytest.raises(AssertionError, match=r"the group nobody has committed nothing after 0\.1 s"):
        barnabas.wait_for_group("nobody", timeout=0.1)


@pytest.mark.barnabas(topics={"orders": 1, "others": 1})
def test_requests_fail_as_often_as_asked_for(barnabas: Kafka) -> None:
    barnabas.fail("Produce", error="INVALID_REQUIRED_ACKS", times=2, topic="orders")
    write(barnabas, "others", "untouched")
    for _ in range(2):
        with pytest.raises(BrokerError, match="INVALID_REQUIRED_ACKS"):
            write(barnabas, "orders", "refused")
    write(barnabas, "orders", "taken")
    assert barnabas.values("orders") == [b"taken"]


def write_with_librdkafka(running: Kafka, topic: str, value: str) -> None:
    settings = {"bootstrap.servers": running.bootstrap, "retry.backoff.ms": 10, "socket.timeout.ms": 1000}
    producer = ConfluentProducer(settings)
    producer.produce(topic, value.encode())
    assert producer.flush(SECONDS) == 0


def write_with_aiokafka(running: Kafka, topic: str, value: str) -> None:
    async def send() -> None:
        async with AIOKafkaProducer(bootstrap_servers=running.bootstrap, request_timeout_ms=1000) as producer:
            while True:
                try:
                    await producer.send_and_wait(topic, value.encode())
                    return
                except (KafkaTimeoutError, RequestTimedOutError):  # as for an application, it is one request
                    continue

    asyncio.run(send())


def write_with_ours(running: Kafka, topic: str, value: str) -> None:
    write(running, topic, value, request_timeout=1.0)


FAULTS: dict[str, Callable[[Kafka], None]] = {
    "an error": lambda running: running.fail("Produce", error="NOT_LEADER_OR_FOLLOWER", times=2),
    "a closed connection": lambda running: running.fail("Produce", close=True),
    "a late answer": lambda running: running.fail("Produce", delay=0.2),
    "no answer": lambda running: running.fail("Produce", silent=True),
    "a slow node": lambda running: running.fail(delay=0.02, times=None, broker=1),
    "a disk that is full for a moment": lambda running: Timer(0.1, running.heal).start() or running.fill_disks(),
}


@pytest.mark.parametrize("client", [write_with_ours, write_with_librdkafka, write_with_aiokafka])
@pytest.mark.barnabas(topics={"orders": 1})
def test_clients_go_on_after_failures_that_pass(barnabas: Kafka, client: Callable[[Kafka, str, str], None]) -> None:
    for name, begin in FAULTS.items():
        begin(barnabas)
        client(barnabas, "orders", name)
        barnabas.heal()
    assert [*dict.fromkeys(barnabas.values("orders", value=bytes.decode))] == [*FAULTS]


@pytest.mark.barnabas(topics={"orders": 1})
def test_a_fetch_of_a_topic_fails_also_when_the_broker_knows_it_already(barnabas: Kafka) -> None:
    with Consumer(barnabas.bootstrap) as consumer:
        consumer.assign({("orders", 0): "earliest"})
        write(barnabas, "orders", "first")
        assert [record.value for record in consumer.read(max_wait=SECONDS)] == [b"first"]
        barnabas.fail("Fetch", error="TOPIC_AUTHORIZATION_FAILED", topic="orders", times=None)
        with pytest.raises(BrokerError, match="TOPIC_AUTHORIZATION_FAILED"):
            consumer.read(max_wait=SECONDS)


def test_one_client_is_cut_off_and_others_are_not(barnabas: Kafka) -> None:
    barnabas.create_topic("orders")
    barnabas.fail(close=True, times=None, client_id="unlucky")
    write(barnabas, "orders", "lucky")
    with pytest.raises(Exception, match=r"unlucky|bootstrap|connection|no broker"):
        write(barnabas, "orders", "unlucky", client_id="unlucky", delivery_timeout=1.0, request_timeout=1.0)
    barnabas.heal()
    write(barnabas, "orders", "back", client_id="unlucky")
    assert barnabas.values("orders") == [b"lucky", b"back"]


def test_disks_are_full_until_they_are_not(barnabas: Kafka) -> None:
    barnabas.create_topic("orders")
    barnabas.fill_disks()
    with pytest.raises(TimedOut, match="almost full"):
        write(barnabas, "orders", "refused", delivery_timeout=0.5)
    barnabas.heal()
    write(barnabas, "orders", "taken")
    assert barnabas.values("orders") == [b"taken"]


@pytest.mark.parametrize("release", ["2.1", "2.8", "3.9"])
@pytest.mark.barnabas(topics={"orders": 1})
def test_clients_meet_an_older_release(barnabas: Kafka, release: str) -> None:
    barnabas.pretend(release)
    write(barnabas, "orders", "ours")
    producer = ConfluentProducer({"bootstrap.servers": barnabas.bootstrap})
    producer.produce("orders", b"theirs")
    assert producer.flush(SECONDS) == 0
    assert barnabas.values("orders") == [b"ours", b"theirs"]
    with pytest.raises(ClusterError, match=r"there is no release 1\.0"):
        barnabas.pretend("1.0")


def test_only_the_last_record_of_a_key_is_left_and_old_ones_go(barnabas: Kafka) -> None:
    barnabas.create_topic("latest", cleanup_policy="compact")
    for value in ("old", "new"):
        write(barnabas, "latest", value)
    barnabas.compact("latest")
    assert barnabas.values("latest") == [b"new"]
    barnabas.create_topic("short", retention_ms="60000")
    write(barnabas, "short", "gone")
    barnabas.apply_retention()
    assert barnabas.values("short") == [b"gone"]
    barnabas.move_clock(61)
    barnabas.apply_retention()
    assert barnabas.values("short") == []


@pytest.mark.cluster
@pytest.mark.barnabas(brokers=2, topics={"orders": 1}, settings={"default.replication.factor": "2"})
def test_a_group_reads_on_when_its_coordinator_moves(barnabas: Kafka) -> None:
    with Consumer(barnabas.bootstrap, topics=["orders"], group="billing", auto_offset_reset="earliest") as consumer:
        for value in ("first", "second"):
            write(barnabas, "orders", value)
            assert [record.value for record in consumer.read(max_wait=SECONDS)] == [value.encode()]
            consumer.commit()
            barnabas.move_coordinator("billing")
    barnabas.wait_for_group("billing", timeout=SECONDS)


@pytest.mark.cluster
@pytest.mark.barnabas(brokers=2, topics={"orders": 1}, settings={"default.replication.factor": "2"})
def test_a_leader_moves_and_dead_nodes_come_back(barnabas: Kafka) -> None:
    write(barnabas, "orders", "before")
    chosen = barnabas.move_leader("orders")
    with pytest.raises(ClusterError, match=f"and {chosen} leads"):
        barnabas.move_leader("orders", to=chosen)
    write(barnabas, "orders", "after")
    assert barnabas.values("orders") == [b"before", b"after"]
    settings = {"bootstrap.servers": barnabas.bootstrap, "retry.backoff.ms": 10, "enable.idempotence": True}
    producer = ConfluentProducer(settings)
    barnabas.fence(chosen)
    producer.produce("orders", b"elsewhere")
    assert producer.flush(SECONDS) == 0
    barnabas.heal()
    assert barnabas.values("orders") == [b"before", b"after", b"elsewhere"]
    assert barnabas.cluster is not None
    barnabas.cluster.node(chosen).kill()
    barnabas.reset()
    assert barnabas.cluster.node(chosen).ready()


def test_a_secure_cluster_tells_what_clients_need() -> None:
    with kafka(topics={"orders": 1}, secure=True) as running:
        assert running.access is not None
        with Producer(running.bootstrap, **running.access.barnabas) as producer:
            producer.send("orders", b"secret")
        assert running.values("orders") == [b"secret"]
