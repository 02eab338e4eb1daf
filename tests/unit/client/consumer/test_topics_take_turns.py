"""One topic's backlog does not hold up the records of another topic."""

import pytest
import trio

from barnabas.client import Consumer
from barnabas.client.cluster import Cluster
from barnabas.protocol.records.builder import build_batch
from tests.support.client.fake_brokers import FakeCluster

BACKLOG = 6000
LIMITS = {"max_buffered": 40_000, "max_partition_fetch_bytes": 20_000}


def fill(partition, count):
    for _ in range(0, count, 10):
        partition.append(memoryview(build_batch([(1000, None, b"x")] * min(count, 10))))


@pytest.fixture
async def brokers(nursery):
    brokers = FakeCluster(nursery, 2)
    fill(brokers.create("busy")[0], BACKLOG)
    await brokers.start()
    return brokers


@pytest.fixture
async def cluster(brokers):
    async with Cluster(brokers.bootstrap, network=brokers.network) as cluster:
        yield cluster


async def in_a_loop(consumer, handler):
    async for record in consumer:
        await handler(record.topic)


async def in_lists(consumer, handler):
    async for records in consumer.batches(max_records=25):
        for record in records:
            await handler(record.topic)


async def in_columns(consumer, handler):
    while columns := await consumer.read_columns(25, 5):
        for _ in columns.offsets:
            await handler(columns.topic)


async def with_run(consumer, handler):
    await consumer.run(lambda record: handler(record.topic), concurrency=1)


@pytest.mark.parametrize("leader", [1, 2])
@pytest.mark.parametrize("read", [in_a_loop, in_lists, in_columns, with_run])
async def test_a_new_record_passes_a_backlog_that_fills_the_buffer(brokers, cluster, read, leader, autojump_clock):
    quiet, topics = brokers.create("quiet", (leader,))[0], []

    async def handler(topic):
        topics.append(topic)
        if len(topics) == 100:
            fill(quiet, 1)
        if len(topics) == 300:
            consumer.drain()
        await trio.sleep(0.01)

    async with Consumer(cluster, **LIMITS) as consumer:
        await consumer.assign({("busy", 0): 0, ("quiet", 0): 0})
        await read(consumer, handler)
    assert "quiet" in topics


async def test_two_backlogs_advance_together_and_each_in_order(brokers, cluster, autojump_clock):
    fill(brokers.create("other")[0], BACKLOG)
    async with Consumer(cluster, **LIMITS) as consumer:
        await consumer.assign({("busy", 0): 0, ("other", 0): 0}, stop_at_end=True)
        records = [record async for record in consumer]
    assert {record.topic for record in records[:200]} == {"busy", "other"}
    for topic in ("busy", "other"):
        assert [record.offset for record in records if record.topic == topic] == list(range(BACKLOG))


async def test_many_backlogs_do_not_grow_the_buffer_without_limit(brokers, cluster, autojump_clock):
    async with Consumer(cluster, **LIMITS) as consumer:
        names = [f"t{number}" for number in range(10)]
        logs = [brokers.create(name)[0] for name in names]
        await consumer.assign({(name, 0): 0 for name in ("busy", *names)})
        for log in logs:
            await trio.sleep(5)
            fill(log, 2000)
        await trio.sleep(5)
        assert consumer._fetching.buffered <= 2 * sum(LIMITS.values())
