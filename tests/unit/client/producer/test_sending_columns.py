"""Records that are sent as columns get what single records get, and a wrong column sends nothing."""

from __future__ import annotations

from datetime import UTC, datetime

import pytest
import trio
from hypothesis import given
from hypothesis import strategies as st
from trio.testing import wait_all_tasks_blocked

from barnabas.client import BrokerError, ClientClosed, Cluster, ConfigurationError, Producer
from barnabas.client.producer.accumulator import Batcher, BatcherConfig
from barnabas.client.producer.columns import Given
from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.errors import ErrorCode
from tests.support.client.fake_brokers import FakeCluster


@pytest.fixture
async def brokers(nursery):
    brokers = FakeCluster(nursery)
    brokers.create("t", (1, 1, 1))
    await brokers.start()
    return brokers


@pytest.fixture
async def cluster(brokers):
    async with Cluster(brokers.bootstrap, network=brokers.network) as cluster:
        yield cluster


def stored(brokers, partition=0):
    return [
        (record.timestamp, record.key, record.value, record.headers)
        for batch in brokers.topics["t"][partition].batches
        for record in batch.records()
    ]


def numbers(first, end):
    return [b"%03d" % number for number in range(first, end)]


@given(st.lists(st.lists(st.integers(0, 400), min_size=1, max_size=30), max_size=4), st.integers(1, 900))
def test_columns_fill_the_same_batches_as_single_records(calls, batch_size):
    singly, together = (Batcher(BatcherConfig(batch_size), lambda: 0.5) for _ in range(2))
    expected, found = [], []
    for lengths in calls:
        records = Given(map(bytes, lengths), None, None, None).plain(5)
        for value, size in zip(records.values, records.sizes, strict=True):
            expected.append(singly.append("t", 0, 5, None, value, (), size, 0.0)[:2])
        for batch, start, count in together.extend("t", 0, records, 0.0):
            found += [(batch, index) for index in range(start, start + count)]
    assert [(b.values, b.size, b.count, at) for b, at in found] == [
        (b.values, b.size, b.count, at) for b, at in expected
    ]
    assert together.buffered == singly.buffered


async def test_columns_take_what_send_takes_and_keep_a_copy(brokers, cluster, autojump_clock):
    changing, pairs = bytearray(b"v"), [("a", b"1")]
    values, headers = [changing, None, memoryview(b"w")], [pairs, {"b": "text"}, None]
    times = [7, datetime(2020, 1, 1, tzinfo=UTC), None]
    async with Producer(cluster, linger=1.0) as producer:
        receipt = await producer.send_columns_soon(
            "t", values, keys=iter([b"k", None, b""]), headers=headers, timestamps=times, partition=0
        )
        assert (values[0] is changing, headers[2], times[2], receipt.ended) == (True, None, None, False)
        with pytest.raises(ConfigurationError, match="no result yet"):
            receipt.result()
        for each in (changing, pairs, values, headers, times):
            each.clear()
        sent = await receipt.wait()
    assert (sent.partitions, sent.offsets, sent.timestamps[:2]) == ([0, 0, 0], [0, 1, 2], [7, 1577836800000])
    assert stored(brokers) == [
        (7, b"k", b"v", [("a", b"1")]),
        (1577836800000, None, None, [("b", b"text")]),
        (sent.timestamps[2], b"", b"w", []),
    ]


@pytest.mark.parametrize(
    ("wrong", "error", "text"),
    [
        ({"values": b"ab"}, ConfigurationError, "values must be a list with an item for each record"),
        ({"values": None}, ConfigurationError, "values must be a list"),
        ({"values": {b"a", b"b"}}, ConfigurationError, "values must be a list"),
        ({"values": [b"a", "b"]}, TypeError, "record 1 of the columns: the value is text"),
        ({"keys": b"ab"}, ConfigurationError, "keys must be a list"),
        ({"keys": [b"a"]}, ConfigurationError, "2 values, but 1 keys"),
        ({"keys": [b"a", 5]}, TypeError, "record 1 of the columns: the key is a int"),
        ({"headers": {"a": b"", "b": b""}}, ConfigurationError, "headers must be a list with an item for each record"),
        ({"headers": [("a", b""), ("b", b"")]}, ConfigurationError, "record 0 of the columns: headers must be"),
        ({"headers": [(), [("a", 5)]]}, TypeError, "record 1 of the columns: the header a"),
        ({"headers": [(), [("\ud800", b"")]]}, UnicodeEncodeError, "surrogates"),
        ({"headers": [()] * 3}, ConfigurationError, "2 values, but 3 headers"),
        ({"timestamps": 5}, ConfigurationError, "timestamps must be a list"),
        ({"timestamps": [1, 1.5]}, ConfigurationError, "record 1 of the columns: timestamp=1.5"),
        ({"timestamps": [1, 1 << 63]}, ConfigurationError, "record 1 of the columns: timestamp="),
        ({"partition": [0, 1]}, ConfigurationError, "partition must be a whole number"),
        ({"partition": 3}, BrokerError, "has 3 partitions"),
    ],
)
async def test_a_wrong_column_sends_nothing(brokers, cluster, wrong, error, text, autojump_clock):
    async with Producer(cluster) as producer:
        with pytest.raises(error, match=text):
            await producer.send_columns("t", **{"values": [b"a", b"b"], **wrong})
        assert (await producer.send_columns("t", [])).offsets == []
    assert brokers.count(ApiKey.PRODUCE) == 0


async def test_a_serializer_or_partitioner_that_fails_late_sends_nothing(brokers, cluster, autojump_clock):
    settings = {"value_serializer": lambda number: b"%d" % (1 / number), "partitioner": lambda _, key, count: key[0]}
    async with Producer(cluster, **settings) as producer:
        with pytest.raises(ZeroDivisionError, match="in record 2 of the columns"):
            await producer.send_columns("t", [1, 1, 0], partition=0)
        with pytest.raises(ConfigurationError, match=r"returned 3 for topic t; .* from 0 to 2"):
            await producer.send_columns("t", [1, 1], keys=[b"\2", b"\3"])
        assert brokers.count(ApiKey.PRODUCE) == 0
        assert (await producer.send_columns("t", [1, 1], keys=[b"\2", b"\0"])).partitions == [2, 0]
    with pytest.raises(ClientClosed):
        await producer.send_columns("t", [1])


async def test_async_serializers_and_those_with_one_buffer_work(brokers, cluster, autojump_clock):
    buffer = bytearray(1)

    def reusing(number):
        buffer[0] = number
        return buffer

    async def slow(number):
        await trio.sleep(1)
        return str(number)

    for serializer in (reusing, slow):
        async with Producer(cluster, value_serializer=serializer) as producer:
            await producer.send_columns("t", [1, 2], partition=0)
    assert brokers.topics["t"][0].values() == [b"\1", b"\2", b"1", b"2"]


async def test_retries_keep_the_order_with_single_records_and_store_nothing_twice(brokers, cluster, autojump_clock):
    brokers.lost_answers[ApiKey.PRODUCE] = 2
    brokers.refusals[ApiKey.PRODUCE].append(ErrorCode.NOT_ENOUGH_REPLICAS)
    async with Producer(cluster, batch_size=300) as producer:
        await producer.send_soon("t", b"000", partition=0)
        receipt = await producer.send_columns_soon("t", numbers(1, 50), partition=0)
        await producer.send_soon("t", b"050", partition=0)
        assert (await producer.send_columns("t", numbers(51, 60), partition=0)).offsets == list(range(51, 60))
        assert receipt.result().offsets == list(range(1, 50))
    assert brokers.topics["t"][0].values() == numbers(0, 60)


async def test_only_the_refused_records_fail(brokers, cluster, caplog, autojump_clock):
    brokers.bad_values = frozenset({b"000", b"007", b"031"})
    async with Producer(cluster, linger=1.0) as producer:
        other = await producer.send_columns_soon("t", [b"good", b"good"], partition=0)
        receipt = await producer.send_columns_soon("t", numbers(0, 40), keys=numbers(0, 40))
        with pytest.raises(BrokerError, match="INVALID_RECORD"):
            await receipt.wait()
        assert list(receipt.errors()) == [0, 7, 31]
        assert (await other.wait()).offsets == [0, 1]
        del receipt, other
    assert sum(len(partition.values()) for partition in brokers.topics["t"].values()) == 39
    assert not caplog.records


async def test_records_without_keys_fill_one_batch_after_the_other(brokers, cluster, autojump_clock):
    async with Producer(cluster, batch_size=240) as producer:
        sent = await producer.send_columns("t", numbers(0, 100))
    runs = [set(sent.partitions[start : start + 10]) for start in range(0, 100, 10)]
    assert all(len(run) == 1 and run != after for run, after in zip(runs, [*runs[1:], None], strict=True))


async def test_a_full_buffer_holds_columns_back_and_a_cancelled_call_sends_none(brokers, cluster, autojump_clock):
    async with Producer(cluster, buffer_memory=1000, linger=10.0) as producer:
        await producer.send_soon("t", b"first", partition=0)
        with trio.move_on_after(5) as waiting:
            await producer.send_columns_soon("t", numbers(0, 100), partition=0)
        assert waiting.cancelled_caught
        assert producer.statistics().buffer_wait == pytest.approx(5)
        with trio.fail_after(1):
            await producer.send_soon("t", b"second", partition=0)
        await producer.send_columns("t", numbers(100, 200), partition=0)
    assert brokers.topics["t"][0].values() == [b"first", b"second", *numbers(100, 200)]


async def test_single_records_leave_the_room_to_columns_that_wait(brokers, cluster, autojump_clock):
    async with Producer(cluster, buffer_memory=1000, linger=10.0) as producer, trio.open_nursery() as nursery:
        await producer.send_soon("t", b"first", partition=1)
        nursery.start_soon(lambda: producer.send_columns("t", numbers(0, 41), partition=0))
        await wait_all_tasks_blocked()
        await producer.send_soon("t", b"later", partition=2)
        assert brokers.topics["t"][1].values() == [b"first"]
