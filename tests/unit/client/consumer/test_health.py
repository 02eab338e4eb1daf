"""`health()` tells a consumer that is stuck from one that is idle, busy or rebalancing."""

from __future__ import annotations

import re

import pytest
import trio

from barnabas.client import Cluster, Consumer, Producer
from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.messages.heartbeat import HeartbeatResponse
from tests.support.client.fake_brokers import FakeCluster
from tests.support.client.fake_group import FakeGroup

LIMITS = {"session_timeout": 9.0, "max_poll_interval": 40.0, "auto_offset_reset": "earliest"}
MEMBER = {"group": "g", "topics": "t", **LIMITS}
MISSING = "the topic u does not exist, or the consumer may not read it"
PROTOCOLS = pytest.mark.parametrize("protocol", ["classic", "consumer"])


@pytest.fixture
async def brokers(nursery):
    """Broker 1 coordinates, and broker 2 leads."""
    brokers = FakeCluster(nursery, 2)
    brokers.create("t", (2,))
    FakeGroup(brokers)
    await brokers.start()
    return brokers


@pytest.fixture
async def cluster(brokers):
    async with Cluster(brokers.bootstrap, network=brokers.network, request_timeout=5.0) as cluster:
        yield cluster


async def fill(cluster, count):
    async with Producer(cluster) as producer:
        await producer.send_columns("t", [b"a"] * count, partition=0)


async def problems_within(consumer, seconds):
    """Of a probe that asks each second, while the program reads."""
    found = set()
    for _ in range(seconds):
        await consumer.read(max_wait=1.0)
        found.update(consumer.health().problems)
    return found


async def test_only_an_open_consumer_is_healthy(cluster, autojump_clock):
    consumer = Consumer(cluster, **MEMBER)
    before = consumer.health()
    async with consumer:
        assert consumer.health()
    assert not before
    assert before.problems == consumer.health().problems == ("the consumer is not open",)


@PROTOCOLS
async def test_an_idle_paused_or_unsubscribed_consumer_is_healthy(cluster, protocol, autojump_clock):
    async with Consumer(cluster, **MEMBER, group_protocol=protocol) as consumer:
        assert not await problems_within(consumer, 60)
        consumer.pause(("t", 0))
        assert not await problems_within(consumer, 60)
        consumer.unsubscribe()
        assert not await problems_within(consumer, 60)


async def test_a_long_rebalance_is_healthy(brokers, cluster, autojump_clock):
    def ask_to_rejoin(answer, version):
        if isinstance(answer, HeartbeatResponse):
            answer.error_code = ErrorCode.REBALANCE_IN_PROGRESS

    async with Consumer(cluster, **MEMBER) as consumer:
        await problems_within(consumer, 5)
        brokers.twist = ask_to_rejoin
        brokers.on_answer = lambda request, answer: isinstance(answer, HeartbeatResponse) and brokers.hanging.add(1)
        assert not await problems_within(consumer, 30)
        assert not consumer.assignment


@PROTOCOLS
async def test_a_lost_coordinator_is_reported_until_it_is_back(brokers, cluster, protocol, autojump_clock):
    async with Consumer(cluster, **MEMBER, group_protocol=protocol) as consumer:
        await problems_within(consumer, 5)
        await brokers.stop(1)
        assert not await problems_within(consumer, 5)
        await problems_within(consumer, 20)
        assert "coordinator" in str(consumer.health())
        await brokers.start(1)
        await problems_within(consumer, 10)
        assert consumer.health()


async def test_failing_fetches_are_reported_until_one_succeeds(brokers, cluster, autojump_clock):
    async with Consumer(cluster, **MEMBER) as consumer:
        await problems_within(consumer, 5)
        await brokers.stop(2)
        await problems_within(consumer, 20)
        [problem] = consumer.health().problems
        assert "no fetch" in problem
        await brokers.start(2)
        await problems_within(consumer, 10)
        assert consumer.health()


async def test_slow_work_on_a_full_buffer_is_healthy(cluster, autojump_clock):
    await fill(cluster, 5)
    async with Consumer(cluster, **MEMBER, max_buffered=1) as consumer:
        async for record in consumer:
            await trio.sleep(30)
            assert consumer.health()
            if record.offset == 3:
                break


@pytest.mark.parametrize("settings", [MEMBER, LIMITS])
async def test_the_first_probe_finds_one_hanging_handler_among_others(cluster, settings, autojump_clock):
    async def handle(record):
        if record.offset == 1:
            await may_end.wait()
        await trio.sleep(1)

    may_end = trio.Event()
    await fill(cluster, 100)
    async with Consumer(cluster, **settings) as consumer, trio.open_nursery() as nursery:
        if "group" not in settings:
            await consumer.assign({("t", 0): 0})
        nursery.start_soon(lambda: consumer.run(handle, concurrency=2))
        await trio.sleep(70)
        [problem] = consumer.health().problems
        assert "max_poll_interval=40" in problem
        may_end.set()
        await trio.sleep(10)
        assert consumer.health()
        nursery.cancel_scope.cancel()


async def test_a_program_that_has_stopped_reading_is_reported(cluster, autojump_clock):
    async with Consumer(cluster, **MEMBER) as consumer:
        await problems_within(consumer, 5)
        await trio.sleep(50)
        assert consumer.health().record_age >= 40
        assert not consumer.health()


async def test_a_membership_that_has_failed_is_reported_at_once(brokers, cluster, autojump_clock):
    def refuse(answer, version):
        if isinstance(answer, HeartbeatResponse):
            answer.error_code = ErrorCode.GROUP_AUTHORIZATION_FAILED

    brokers.twist = refuse
    async with Consumer(cluster, **MEMBER) as consumer:
        await trio.sleep(5)
        assert brokers.count(ApiKey.HEARTBEAT)
        assert "GROUP_AUTHORIZATION_FAILED" in str(consumer.health())


async def test_one_unreadable_partition_among_readable_ones_is_reported(brokers, cluster, autojump_clock):
    brokers.create("u", (1,))
    async with Consumer(cluster, **MEMBER | {"topics": ["t", "u"]}) as consumer:
        await problems_within(consumer, 5)
        await brokers.stop(2)
        await problems_within(consumer, 20)
        [problem] = consumer.health().problems
        assert problem.endswith("in t-0")


async def test_a_hanging_callback_is_reported(cluster, autojump_clock):
    may_end = trio.Event()
    async with Consumer(cluster, **MEMBER, on_assigned=lambda _: may_end.wait()) as consumer:
        assert not await problems_within(consumer, 30)
        await problems_within(consumer, 30)
        assert "callback" in str(consumer.health())
        may_end.set()
        await problems_within(consumer, 5)
        assert consumer.health()


@pytest.mark.parametrize("is_member", [True, False])
async def test_a_deleted_topic_is_reported_until_it_is_back(brokers, cluster, is_member, autojump_clock):
    brokers.create("u", (1,))
    async with Consumer(cluster, **MEMBER | {"topics": ["t", "u"] if is_member else None}) as consumer:
        if not is_member:
            await consumer.assign([("t", 0), ("u", 0)])
        await problems_within(consumer, 5)
        del brokers.topics["u"]
        assert await problems_within(consumer, 20) == {MISSING}
        brokers.create("u", (1,))
        await problems_within(consumer, 5)
        assert consumer.health()


@PROTOCOLS
async def test_a_misspelt_topic_is_reported_until_it_is_dropped(cluster, protocol, autojump_clock):
    async with Consumer(cluster, **MEMBER | {"topics": ["t", "u"]}, group_protocol=protocol) as consumer:
        await trio.sleep(7)
        assert str(consumer.health()) == MISSING
        consumer.subscribe("t")
        assert consumer.health()


async def test_a_topic_that_comes_a_moment_late_is_healthy(brokers, cluster, autojump_clock):
    async with Consumer(cluster, **MEMBER | {"topics": ["t", "u"]}) as consumer:
        assert not await problems_within(consumer, 3)
        brokers.create("u", (1,))
        assert not await problems_within(consumer, 30)


@pytest.mark.parametrize("topics", [[], re.compile("nothing"), re.compile("[tu]")])
async def test_only_a_topic_that_is_named_can_be_missing(brokers, cluster, topics, autojump_clock):
    brokers.create("u", (1,))
    async with Consumer(cluster, **MEMBER | {"topics": topics}) as consumer:
        assert not await problems_within(consumer, 15)
        del brokers.topics["u"]
        assert not await problems_within(consumer, 60)
