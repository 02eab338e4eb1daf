"""Records in lists: by number and time, over partitions, and what of them counts as read."""

from __future__ import annotations

import pytest
import trio
from trio.testing import MockClock, assert_checkpoints, assert_no_checkpoints

from barnabas.client import Consumer, UndecodableRecord
from barnabas.client.cluster import Cluster
from barnabas.client.errors import ConfigurationError
from barnabas.protocol.records.builder import build_batch
from tests.support.client.fake_brokers import FakeCluster, FakePartition
from tests.support.client.fake_group import FakeGroup


def fill(partition: FakePartition, first: int, count: int, *, batch: int = 5) -> None:
    for number in range(first, first + count, batch):
        values = range(number, min(number + batch, first + count))
        partition.append(memoryview(build_batch([(1000, None, b"%d" % value) for value in values])))


@pytest.fixture
async def brokers(nursery: trio.Nursery, autojump_clock: MockClock) -> FakeCluster:
    brokers = FakeCluster(nursery)
    brokers.create("t", (1, 1))
    return brokers


async def test_lists_are_filled_over_batches_and_partitions(brokers: FakeCluster, autojump_clock: MockClock) -> None:
    fill(brokers.topics["t"][0], 0, 23)
    fill(brokers.topics["t"][1], 100, 9)
    await brokers.start()
    async with Cluster(brokers.bootstrap, network=brokers.network) as cluster, Consumer(cluster) as consumer:
        await consumer.assign({("t", 0): 0, ("t", 1): 0}, stop_at_end=True)
        lists = [records async for records in consumer.batches(max_records=10, max_wait=1.0)]
    assert [len(records) for records in lists] == [10, 10, 10, 2]
    values = [int(record.value or b"") for records in lists for record in records]
    assert sorted(values) == [*range(23), *range(100, 109)]
    assert [value for value in values if value < 100] == list(range(23))


async def test_a_list_waits_for_more_but_not_for_long(
    brokers: FakeCluster, nursery: trio.Nursery, autojump_clock: MockClock
) -> None:
    await brokers.start()

    async def write() -> None:
        for number in range(10):
            await trio.sleep(1)
            fill(brokers.topics["t"][0], number, 1)
            brokers.appended()

    async with Cluster(brokers.bootstrap, network=brokers.network) as cluster, Consumer(cluster) as consumer:
        await consumer.assign({("t", 0): 0})
        nursery.start_soon(write)
        batches = consumer.batches(max_records=100, max_wait=3.5)
        assert [len(await anext(batches)) for _ in range(2)] == [4, 4]
        assert [len(records) for records in [await anext(consumer.batches(max_wait=0.1))]] == [1]


async def test_reading_gives_up_in_time(brokers: FakeCluster, autojump_clock: MockClock) -> None:
    await brokers.start()
    async with Cluster(brokers.bootstrap, network=brokers.network) as cluster, Consumer(cluster) as consumer:
        await consumer.assign({("t", 0): 0})
        start = trio.current_time()
        assert await consumer.read(10, 2.0) == []
        assert trio.current_time() - start == pytest.approx(2.0, abs=0.1)
        fill(brokers.topics["t"][0], 0, 12)
        assert len(await consumer.read(10, 5.0)) == 10
        assert len(await consumer.read(10, 0.0)) == 2
        assert await consumer.read(10, 0.0) == []
        with pytest.raises(ConfigurationError, match="max_records=0"):
            await consumer.read(0)


async def test_a_list_in_hand_is_not_committed_and_a_cancelled_call_loses_none(
    brokers: FakeCluster, autojump_clock: MockClock
) -> None:
    group = FakeGroup(brokers)
    for number in (0, 1):
        fill(brokers.topics["t"][number], 0, 20)
    await brokers.start()
    settings = {"group": "g", "topics": "t", "auto_offset_reset": "earliest", "auto_commit_interval": 1.0}
    async with Cluster(brokers.bootstrap, network=brokers.network) as cluster:
        async with Consumer(cluster, **settings) as consumer:  # type: ignore[arg-type]
            with trio.move_on_after(2) as scope:
                await consumer.next_batch(1000, 60)
            assert scope.cancelled_caught
            assert sum(group.committed.values()) == 0
            in_hand = await consumer.next_batch(30)
            assert in_hand is not None
            assert len(in_hand) == 30
            await trio.sleep(3)
            assert sum(group.committed.values()) == 0
            rest = await consumer.next_batch(30)
            assert rest is not None
            assert len(rest) == 10
            await trio.sleep(3)
            assert sum(group.committed.values()) == 30
        assert group.committed == {("t", 0): 20, ("t", 1): 20}


@pytest.mark.parametrize(("most", "wait"), [(None, None), (100, 0.0), (3, 0.0)])
async def test_records_after_one_that_cannot_be_decoded_follow_it(
    brokers: FakeCluster, most: int | None, wait: float | None, autojump_clock: MockClock
) -> None:
    def decode(data: bytes | None) -> int:
        if data == b"4":
            raise ValueError("four")
        return int(data or b"")

    fill(brokers.topics["t"][0], 0, 15, batch=10)
    await brokers.start()
    values: list[int] = []
    async with (
        Cluster(brokers.bootstrap, network=brokers.network) as cluster,
        Consumer(cluster, value_deserializer=decode) as consumer,
    ):
        await consumer.assign({("t", 0): 0}, stop_at_end=True)
        while True:
            try:
                records = await consumer.next_batch(most, wait)
            except UndecodableRecord as error:
                values.append(-int(error.record.value or b""))
                continue
            if records is None:
                break
            values += [record.value for record in records]
    assert values == [0, 1, 2, 3, -4, *range(5, 15)]


async def test_an_undecodable_record_at_the_start_of_a_batch_does_not_hide_the_rest(brokers: FakeCluster) -> None:
    fill(brokers.topics["t"][0], 0, 6, batch=3)
    await brokers.start()
    async with (
        Cluster(brokers.bootstrap, network=brokers.network) as cluster,
        Consumer(cluster, value_deserializer=lambda value: 1 / (int(value) - 3)) as consumer,
    ):
        await consumer.assign({("t", 0): 0})
        assert [record.offset for record in await consumer.read(3)] == [0, 1, 2]
        with pytest.raises(UndecodableRecord):
            await consumer.read(3)
        assert consumer.consumed(with_record_in_hand=False) == {("t", 0): 3}
        assert [record.offset for record in await consumer.read(3)] == [4, 5]


async def test_small_batches_share_a_checkpoint_unless_the_user_is_slow(
    brokers: FakeCluster, autojump_clock: MockClock
) -> None:
    fill(brokers.topics["t"][0], 0, 12, batch=1)
    await brokers.start()
    async with Cluster(brokers.bootstrap, network=brokers.network) as cluster, Consumer(cluster) as consumer:
        await consumer.assign({("t", 0): 0}, stop_at_end=True)
        await anext(consumer)
        with assert_no_checkpoints():
            assert [(await anext(consumer)).offset for _ in range(3)] == [1, 2, 3]
        assert consumer.consumed(with_record_in_hand=False) == {("t", 0): 3}
        autojump_clock.jump(0.01)
        with assert_checkpoints():
            assert (await anext(consumer)).offset == 4
        assert [record.offset for record in await consumer.read(3)] == [5, 6, 7]
        assert consumer.consumed(with_record_in_hand=False) == {("t", 0): 5}
        assert [[each.offset for each in batch] async for batch in consumer.batches()] == [[8], [9], [10], [11]]
