"""Columns have the records that the consumer returns one by one, and count as read at the same time."""

from __future__ import annotations

from collections import deque

import pytest
import trio
from hypothesis import given
from hypothesis import strategies as st

from barnabas.client import Cluster, ConfigurationError, Consumer, UndecodableRecord, UnreadableRecords
from barnabas.client.consumer.column_reader import ColumnReader
from barnabas.client.positions import Cursor
from barnabas.protocol.records.batch import parse_batch
from barnabas.protocol.records.builder import BatchBuilder, build_batch
from tests.support.client.fake_brokers import FakeCluster
from tests.support.client.fake_group import FakeGroup

PLACE = ("t", 0)


@pytest.fixture
async def brokers(nursery):
    brokers = FakeCluster(nursery)
    partition = brokers.create("t")[0]
    for first in range(0, 30, 10):
        records = [
            (1000 + number, b"k", b"%d" % number, [("h", b"%d" % number)]) for number in range(first, first + 10)
        ]
        partition.append(memoryview(build_batch(records)))
    brokers.group = FakeGroup(brokers)
    await brokers.start()
    return brokers


@pytest.fixture
async def cluster(brokers):
    async with Cluster(brokers.bootstrap, network=brokers.network) as cluster:
        yield cluster


compacted = st.tuples(st.sets(st.integers(0, 9)), st.sampled_from(["", "", "aborted", "stamped", "next epoch"]))


@given(
    st.lists(compacted, min_size=1, max_size=6), st.integers(0, 60), st.none() | st.integers(0, 70), st.integers(1, 25)
)
def test_gaps_skipped_batches_starts_and_ends(shapes, start, end, most):
    batches, expected = deque(), []
    for number, (deltas, kind) in enumerate(shapes):
        stamp, epoch = 5 if kind == "stamped" else None, int(kind == "next epoch")
        builder = BatchBuilder(base_offset=10 * number, log_append_time_ms=stamp, leader_epoch=epoch)
        for offset in sorted(10 * number + delta for delta in deltas):
            builder.append(offset, None, b"%d" % offset, offset=offset)
            if kind != "aborted" and start <= offset < (99 if end is None else end):
                expected.append((offset, stamp or offset, offset, "LogAppendTime" if stamp else "CreateTime", epoch))
        batches.append((parse_batch(builder.build(last_offset=10 * number + 9)), kind == "aborted"))
    reader, cursor, found = ColumnReader(None, int, check_crcs=True), Cursor("t", 0, start, end), []
    while batches and not cursor.is_at_end:
        columns = reader.read(batches, cursor, most)
        assert len(columns) <= most
        rows = zip(columns.offsets, columns.timestamps, columns.values, strict=True)
        found += [(*row, columns.timestamp_type, cursor.epoch) for row in rows]
        assert [row for row in expected if row[0] < cursor.offset] == found
    assert found == expected
    assert cursor.offset == max(start, min(10 * len(shapes), 99 if end is None else end))


async def test_columns_join_batches_and_mix_with_records_and_seeks(cluster, autojump_clock):
    async with Consumer(cluster) as consumer:
        await consumer.assign({PLACE: 3}, stop_at_end=True)
        columns = await consumer.next_columns(9)
        assert (columns.topic, columns.partition, columns.offsets) == ("t", 0, list(range(3, 12)))
        assert (columns.timestamps[0], columns.keys[0], columns.headers[0]) == (1003, b"k", (("h", b"3"),))
        assert (await anext(consumer)).offset == 12
        columns = await consumer.next_columns(2)
        assert (columns.offsets, columns.headers[0]) == ([13, 14], (("h", b"13"),))
        assert [record.offset for record in await consumer.next_batch(2)] == [15, 16]
        assert [columns.offsets async for columns in consumer.columns()] == [[17, 18, 19], list(range(20, 30))]
        consumer.seek(*PLACE, 25)
        assert (await consumer.next_columns(2)).values == [b"25", b"26"]
        consumer.pause(PLACE)
        assert await consumer.read_columns(max_wait=5) is None
        consumer.resume(PLACE)
        assert (await consumer.read_columns(max_wait=0)).offsets == [27, 28, 29]
        assert await consumer.next_columns() is None
        with pytest.raises(ConfigurationError, match="max_records=0"):
            await consumer.next_columns(0)


async def test_columns_in_hand_are_not_committed_and_a_cancelled_call_loses_none(brokers, cluster, autojump_clock):
    settings = {"group": "g", "topics": "t", "auto_offset_reset": "earliest", "auto_commit_interval": 1.0}
    async with Consumer(cluster, **settings) as consumer:
        await consumer.next_columns(15)
        await trio.sleep(3)
        assert brokers.group.committed == {PLACE: 0}
        with trio.move_on_after(0):
            await consumer.next_columns()
        assert (await consumer.next_columns(7)).offsets[0] == 15
        await trio.sleep(3)
        assert brokers.group.committed == {PLACE: 15}
        await consumer.commit()
        assert brokers.group.committed == {PLACE: 22}


def picky(data):
    return int(data) + 0 // (int(data) - 14)


async def slowly_picky(data):
    return picky(data)


@pytest.mark.parametrize("deserializer", [picky, slowly_picky])
@pytest.mark.parametrize("most", [1, 4, 1000])
async def test_an_undecodable_record_comes_in_its_turn(cluster, deserializer, most, autojump_clock):
    values = []
    async with Consumer(cluster, key_deserializer=bytes.decode, value_deserializer=deserializer) as consumer:
        await consumer.assign({PLACE: 0}, stop_at_end=True)
        while len(values) < 30:
            try:
                columns = await consumer.next_columns(most)
            except UndecodableRecord as error:
                values.append(error.record.value)
            else:
                assert set(columns.keys) == {"k"}
                values += columns.values
    assert values == [*range(14), b"14", *range(15, 30)]


async def test_a_damaged_batch_is_an_error_after_the_records_before_it(brokers, cluster, autojump_clock):
    brokers.topics["t"][0].batches[1].view[-1] ^= 1
    async with Consumer(cluster) as consumer:
        await consumer.assign({PLACE: 0})
        assert (await consumer.next_columns()).offsets == list(range(10))
        with pytest.raises(UnreadableRecords, match="offset 10: its checksum is wrong"):
            await consumer.next_columns()
        assert consumer.position(*PLACE) == 10
