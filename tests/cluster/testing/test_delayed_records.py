"""Records that are sent for later arrive in the fixtures' clusters, without any option."""

from __future__ import annotations

from datetime import timedelta

import pytest

from barnabas.client.blocking import Admin, Consumer, Producer
from barnabas.delays import enable
from barnabas.testing import embedded, kafka

DAY = timedelta(days=1)
SHAPES = pytest.mark.parametrize(
    "shape",
    [
        "one broker",
        pytest.param("secure", marks=pytest.mark.barnabas(secure=True)),
        pytest.param("two secure brokers", marks=[pytest.mark.barnabas(brokers=2, secure=True), pytest.mark.costly]),
        pytest.param("three brokers", marks=pytest.mark.barnabas(brokers=3)),
    ],
)


def send(running, **delays):
    with Producer(running.bootstrap, **(running.access.barnabas if running.access else {})) as producer:
        for name, delay in delays.items():
            producer.send("mails", name.encode(), key=name.encode(), delay=delay)


def everything(running):
    with Admin(running.bootstrap, **(running.access.barnabas if running.access else {})) as admin:
        return [topic.name for topic in admin.list_topics()]


@SHAPES
def test_the_clock_brings_what_is_due_and_the_reset_undoes_it(barnabas, shape):
    for _ in range(2):
        barnabas.create_topic("mails")
        send(barnabas, tomorrow=DAY, next_week=7 * DAY)
        barnabas.move_clock(DAY / 2)
        assert barnabas.values("mails") == []
        barnabas.move_clock(DAY)
        assert barnabas.values("mails", committed=True) == [b"tomorrow"]
        assert barnabas._own.open_consumers() is None
        barnabas.reset()
        assert everything(barnabas) == []


def test_the_embedded_broker_forwards():
    with embedded() as bootstrap:
        with Producer(bootstrap) as producer:
            producer.send("mails", b"hello", delay=1)
        with Consumer(bootstrap, auto_offset_reset="earliest", isolation_level="read_committed") as consumer:
            consumer.assign({("mails", 0): "earliest"})
            assert next(iter(consumer)).value == b"hello"


@pytest.mark.costly
@pytest.mark.barnabas(brokers=3)
def test_records_arrive_once_whichever_broker_is_killed(barnabas):
    barnabas.create_topic("mails")
    send(barnabas, **{f"day {number}": number * DAY for number in (1, 2, 3)})
    for number in (1, 2, 3):
        barnabas.cluster.node(number).kill()
        barnabas.move_clock(DAY)
        assert barnabas.values("mails", committed=True) == [b"day %d" % each for each in range(1, number + 1)]
        barnabas.cluster.node(number).start()


def test_a_cluster_that_does_not_use_it_has_no_trace_of_it(barnabas):
    barnabas.create_topic("mails")
    barnabas.move_clock(DAY)
    assert everything(barnabas) == ["mails"]


@pytest.mark.barnabas(topics=["mails"], kafka_version="2.8")
def test_the_clock_moves_in_a_pretended_release(barnabas):
    send(barnabas, tomorrow=DAY)
    barnabas.move_clock(DAY)
    assert barnabas.values("mails") == [b"tomorrow"]


def test_it_can_be_switched_off():
    with kafka(topics=["mails"], settings={"barnabas.delayed.forwarder.enable": False}) as running:
        with Admin(running.bootstrap) as admin:
            enable(admin, "mails")
        send(running, soon=DAY)
        with pytest.raises(AssertionError, match="due records of mails have not arrived"):
            running.move_clock(2 * DAY, timeout=1)
