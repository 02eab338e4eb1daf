"""The fixture in tests that freeze Python's clock, or that run an event loop."""

import asyncio
import time
from datetime import UTC, datetime

import anyio
import freezegun
import pytest
import time_machine
import trio
from confluent_kafka import Producer as ConfluentProducer

from barnabas import client
from barnabas.client import aio
from barnabas.client.blocking import Consumer, Producer
from barnabas.testing import kafka

pytestmark = [pytest.mark.cluster, pytest.mark.barnabas(topics="orders")]
SECONDS = 120
PAST, FUTURE = datetime(2020, 1, 1, tzinfo=UTC), datetime(2090, 1, 1, tzinfo=UTC)
FREEZERS = pytest.mark.parametrize(
    "freeze", [freezegun.freeze_time, lambda at: time_machine.travel(at, tick=False)], ids=["freezegun", "time-machine"]
)
LOOPS = pytest.mark.parametrize("loop", ["asyncio", "trio"])


@pytest.mark.costly
@FREEZERS
@pytest.mark.parametrize("at", [PAST, FUTURE], ids=["past", "future"])
@pytest.mark.barnabas(topics={"orders": {"retention_ms": -1}})  # retention follows the frozen clock
def test_records_with_frozen_and_real_times_arrive(barnabas, freeze, at):
    with Producer(barnabas.bootstrap) as producer, freeze(at):
        other, errors = ConfluentProducer({"bootstrap.servers": barnabas.bootstrap}), []
        other.produce("orders", b"real", on_delivery=lambda error, _: errors.append(error))
        other.flush(SECONDS)
        assert errors == [None]
        producer.send_soon("orders", b"frozen")
        assert barnabas.wait_for_records("orders", 2, SECONDS)[1].timestamp == at.timestamp() * 1000
        with Consumer(barnabas.bootstrap, group="books", auto_offset_reset="earliest") as consumer:
            consumer.subscribe(["orders"])
            assert [next(consumer).value, next(consumer).value] == [b"real", b"frozen"]
        barnabas.wait_for_group("books", timeout=SECONDS)
        with pytest.raises(AssertionError, match="2 of 3 records"):
            barnabas.wait_for_records("orders", 3, timeout=0.05)
        assert time.time() == at.timestamp()


@pytest.mark.costly
@FREEZERS
@pytest.mark.parametrize("at", [PAST, FUTURE], ids=["past", "future"])
def test_a_secure_cluster_starts_and_stops_under_a_frozen_clock(freeze, at):
    with freeze(at), kafka(topics="orders", secure=True) as running:
        with Producer(running.bootstrap, **running.access.barnabas) as producer:
            producer.send("orders", b"a book")
        assert running.values("orders") == [b"a book"]


def test_retention_spares_the_records_of_a_test_in_the_past():
    often = {"log.retention.check.interval.ms": 10, "log.initial.task.delay.ms": 0}
    with kafka(topics="orders", settings=often) as running, time_machine.travel(PAST) as clock:
        with Producer(running.bootstrap) as producer:
            producer.send("orders", b"a book")
        running.apply_retention()
        assert running.values("orders") == [b"a book"]
        clock.shift(8 * 86400)
        running.apply_retention()
        assert running.values("orders") == []


@pytest.mark.parametrize("real_asyncio", [True, False])
def test_the_asyncio_client_under_freezegun(barnabas, real_asyncio):
    async def main():
        async with aio.Producer(barnabas.bootstrap) as producer:
            barnabas.fail("Produce", error="NOT_LEADER_OR_FOLLOWER")  # the retry needs a timer
            await producer.send("orders", b"a book")
            return await barnabas.wait_for_records_async("orders", timeout=SECONDS)

    with freezegun.freeze_time(PAST, real_asyncio=real_asyncio):
        assert len(asyncio.run(main())) == 1


@LOOPS
def test_the_application_runs_while_a_wait_is_awaited(barnabas, loop):
    clients = aio if loop == "asyncio" else client

    async def application():
        async with clients.Producer(barnabas.bootstrap) as producer:
            await producer.send("orders", b"7")
        async with clients.Consumer(barnabas.bootstrap, group="books") as consumer:
            await consumer.commit({("orders", 0): 1})

    async def main():
        async with anyio.create_task_group() as tasks:
            tasks.start_soon(barnabas.wait_for_group_async, "books", 0, SECONDS)
            tasks.start_soon(application)
            [record] = await barnabas.wait_for_records_async("orders", timeout=SECONDS, value=int)
        return record.value

    assert anyio.run(main, backend=loop) == 7


@LOOPS
def test_waits_in_a_loop_end(barnabas, loop):
    async def main():
        with pytest.raises(AssertionError, match=r"blocked the event loop.*await wait_for_records_async"):
            barnabas.wait_for_records("orders", timeout=0)
        with pytest.raises(AssertionError, match=r"committed nothing after 0 s$"):
            await barnabas.wait_for_group_async("books", timeout=0)
        with anyio.move_on_after(0.05) as scope:
            await barnabas.wait_for_records_async("orders", timeout=SECONDS)
        assert scope.cancelled_caught

    anyio.run(main, backend=loop)


@pytest.mark.costly
@FREEZERS
def test_several_brokers_under_a_frozen_clock(freeze):
    any_time = {"log.retention.ms": -1, "log.message.timestamp.after.max.ms": 2**62}
    with freeze(PAST), kafka(topics="orders", brokers=2, settings=any_time) as running:
        running.move_leader("orders")
        with Producer(running.bootstrap) as producer:
            producer.send("orders", b"past")
            running.apply_retention()
            with freeze(FUTURE):
                producer.send("orders", b"future")
        assert running.values("orders") == [b"past", b"future"]
        running.reset()


async def time_of_a_retried_record(barnabas):
    async with client.Producer(barnabas.bootstrap) as producer:
        barnabas.fail("Produce", error="NOT_LEADER_OR_FOLLOWER")  # the retry needs a timer
        await producer.send("orders", b"a book")
    [record] = await barnabas.wait_for_records_async("orders", timeout=SECONDS)
    return datetime.fromtimestamp(record.timestamp / 1000, UTC)


async def test_the_trio_client_under_time_machine(barnabas):
    with time_machine.travel(PAST, tick=False):
        assert await time_of_a_retried_record(barnabas) == PAST


def test_the_trio_client_under_freezegun(barnabas):
    with freezegun.freeze_time(PAST, tick=True):
        assert trio.run(time_of_a_retried_record, barnabas).date() == PAST.date()
