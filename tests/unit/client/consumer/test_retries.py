"""`Consumer.run` and `Consumer.handle`, through outages of the handler's database."""

from __future__ import annotations

import logging

import pytest
import trio

from barnabas.client import BrokerError, Cluster, ConfigurationError, Consumer, DeadLetters, Producer, Retry
from barnabas.client.consumer.schedule import BEHIND_FAILURE
from barnabas.client.dead_letters.headers import read_failure
from tests.support.client.fake_brokers import FakeCluster
from tests.support.client.fake_group import FakeGroup

MEMBER = {"group": "g", "topics": ["t", "dead"], "auto_offset_reset": "earliest", "max_poll_interval": 40.0}
BOTH = {("t", 0): 0, ("t", 1): 0}


@pytest.fixture
async def cluster(nursery):
    brokers = FakeCluster(nursery, 1)
    brokers.create("t", (1, 1))
    brokers.create("dead", (1,))
    FakeGroup(brokers)
    await brokers.start()
    async with Cluster(brokers.bootstrap, network=brokers.network) as cluster:
        yield cluster


async def fill(cluster, partition, keys):
    async with Producer(cluster) as producer:
        await producer.send_columns("t", [b"v"] * len(keys), keys=keys, partition=partition)


@pytest.mark.parametrize(("method", "arguments"), [("run", ()), ("run", ("dead",)), ("handle", ("dead",))])
async def test_the_default_outlasts_an_outage_as_a_healthy_member(cluster, method, arguments, autojump_clock):
    await fill(cluster, 0, [None] * 5)
    back_at, done, losses, problems = trio.current_time() + 850, [], [], []

    async def handle(record):
        if trio.current_time() < back_at:
            raise ConnectionError
        done.append(record.offset)
        if len(done) == 5:
            consumer.drain()

    async def probe():
        while len(done) < 5:
            problems.extend(consumer.health().problems)
            await trio.sleep(7)

    settings = MEMBER | {"max_poll_interval": 20.0, "fetch_max_wait": 20, "on_lost": losses.append}
    async with Consumer(cluster, **settings) as consumer:
        with trio.fail_after(950):
            async with trio.open_nursery() as nursery:
                nursery.start_soon(probe)
                await getattr(consumer, method)(handle, *arguments)
        assert (done, losses, problems) == ([0, 1, 2, 3, 4], [], [])


async def test_a_record_that_is_read_again_after_its_success_gets_the_whole_duration(cluster, autojump_clock):
    await fill(cluster, 0, [None])
    calls = []

    async def handle(record):
        calls.append(record.offset)
        if len(calls) % 2:
            raise ConnectionError
        if len(calls) == 2:
            await trio.sleep(1000)
            consumer.seek("t", 0, 0)
        else:
            consumer.drain()

    async with Consumer(cluster, fetch_max_wait=20) as consumer:
        await consumer.assign({("t", 0): 0})
        with trio.fail_after(1100):
            await consumer.handle(handle, "dead")
    assert calls == [0] * 4


@pytest.mark.parametrize(("concurrency", "before"), [(1, []), (2, [2, 3])])
async def test_a_waiting_record_holds_its_lane_and_no_handler(cluster, concurrency, before, autojump_clock):
    await fill(cluster, 0, [b"bad", b"bad", b"a", b"b", b"worse", b"worst"])
    await fill(cluster, 1, [b"a"] * 3)
    began, early, late = trio.current_time(), [], []

    async def handle(record):
        is_early = trio.current_time() < began + 20
        if is_early and len(record.key) > 1:
            raise ConnectionError
        (early if is_early else late).append((record.partition, record.offset))

    async with Consumer(cluster) as consumer:
        await consumer.assign(BOTH, stop_at_end=True)
        await consumer.run(handle, concurrency=concurrency)
    assert sorted(early) == [*((0, at) for at in before), (1, 0), (1, 1), (1, 2)]
    assert sorted(late) == [(0, at) for at in range(6) if at not in before]
    assert late.index((0, 0)) < late.index((0, 1))


@pytest.mark.parametrize("concurrency", [1, 4])
async def test_a_backlog_behind_a_failure_is_not_read_and_stops_no_other_partition(
    cluster, concurrency, autojump_clock
):
    await fill(cluster, 0, [b"bad"] * 3 * BEHIND_FAILURE)
    done = []

    async def handle(record):
        if not record.partition:
            raise ConnectionError
        done.append(record.offset)

    async with Consumer(cluster) as consumer, trio.open_nursery() as nursery:
        await consumer.assign(BOTH)
        nursery.start_soon(lambda: consumer.run(handle, concurrency=concurrency))
        await trio.sleep(10)
        await fill(cluster, 1, [b"a"] * 50)
        await trio.sleep(10)
        assert (done, consumer.consumed()) == ([*range(50)], {("t", 0): 0, ("t", 1): 50})
        assert consumer.position("t", 0) <= BEHIND_FAILURE
        assert not consumer.statistics().partitions["t", 0].paused
        nursery.cancel_scope.cancel()


async def test_a_drain_does_not_wait_for_a_pause_and_keeps_the_order(cluster, autojump_clock):
    await fill(cluster, 0, [b"bad", b"bad", b"a"])
    calls = set()

    async def handle(record):
        calls.add(record.offset)
        if record.offset == 0:
            raise ConnectionError

    async with Consumer(cluster) as consumer:
        await consumer.assign(BOTH)
        with trio.fail_after(6):
            async with trio.open_nursery() as nursery:
                nursery.start_soon(lambda: consumer.run(handle, retry=Retry(backoff=30), concurrency=2))
                await trio.sleep(5)
                consumer.drain()
        assert (calls, consumer.consumed()["t", 0]) == ({0, 2}, 0)


async def fail(record):
    raise ConnectionError("no database")


@pytest.mark.parametrize("method", ["run", "handle"])
async def test_giving_up_is_logged_and_counted_and_keeps_the_exception(cluster, method, caplog, autojump_clock):
    await fill(cluster, 0, [b"a"])
    began = trio.current_time()
    async with Consumer(cluster, fetch_max_wait=20) as consumer:
        await consumer.assign({("t", 0): 0}, stop_at_end=True)
        await getattr(consumer, method)(fail, "dead")
        assert (round(trio.current_time() - began, -1), consumer.statistics().records_given_up) == (900, 1)
        await consumer.assign({("dead", 0): 0})
        failure = read_failure((await anext(consumer)).headers)
    assert (failure.cause, failure.message) == ("ConnectionError", "no database")
    warnings = [each.getMessage() for each in caplog.records if each.levelno == logging.WARNING]
    assert [each.partition("; ")[2].splitlines()[0] for each in warnings] == [
        "trying again in 0.5 s, while those behind it wait",
        "it is now in dead",
    ]
    assert warnings[0].endswith(", in fail")
    assert "no database" not in caplog.text


async def test_without_a_topic_the_last_error_is_raised_and_the_record_stays(cluster, autojump_clock):
    await fill(cluster, 0, [b"a"])
    async with Consumer(cluster) as consumer:
        await consumer.assign({("t", 0): 0})
        with pytest.raises(ConnectionError):
            await consumer.run(fail, retry=Retry(duration=5))
        assert (await anext(consumer)).offset == 0


async def test_two_policies_are_refused(cluster):
    async with Consumer(cluster) as consumer:
        with pytest.raises(ConfigurationError, match="only the name"):
            await consumer.run(fail, DeadLetters("dead", attempts=9), retry=Retry())


@pytest.mark.parametrize("method", ["run", "handle"])
@pytest.mark.parametrize("comes_back", [False, True])
async def test_a_start_during_an_outage_waits_until_it_ends_or_a_drain(nursery, method, comes_back, autojump_clock):
    brokers = FakeCluster(nursery, 1)
    brokers.create("t", (1,))
    brokers.create("dead", (1,))
    FakeGroup(brokers)
    async with (
        Cluster(brokers.bootstrap, network=brokers.network) as cluster,
        Consumer(cluster, **MEMBER) as consumer,
        trio.open_nursery() as running,
    ):
        running.start_soon(getattr(consumer, method), lambda _: consumer.drain(), "dead")
        await trio.sleep(100)
        running.cancel_scope.deadline = trio.current_time() + (30 if comes_back else 1)
        if comes_back:
            await brokers.start()
            await fill(cluster, 0, [b"a"])
        else:
            consumer.drain()
    assert not running.cancel_scope.cancelled_caught


async def test_an_error_of_reading_does_not_wait_for_a_retry(cluster, autojump_clock):
    await fill(cluster, 0, [b"a"])
    async with Consumer(cluster, auto_offset_reset="none") as consumer:
        await consumer.assign(BOTH)

        async def handle(record):
            consumer.seek("t", 1, 99)
            raise ConnectionError

        with trio.fail_after(10), pytest.raises(BrokerError, match="OFFSET_OUT_OF_RANGE"):
            await consumer.run(handle, retry=Retry(backoff=30))
        assert consumer.position("t", 0) == 0
