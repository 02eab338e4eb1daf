"""Readers take little memory, and little of one turn of the event loop, however many they are."""

import tracemalloc

import pytest
import trio

from barnabas.broker.background import EventLoopBackground
from barnabas.broker.fetch.delayed_fetch import PendingFetch
from barnabas.broker.partitions.purgatory import TimedPurgatory
from barnabas.protocol.errors import ErrorCode
from barnabas.server.timers import Timers
from barnabas.storage.disk.disk import LogSlice
from barnabas.storage.log.segment_slice import SegmentSlice
from tests.support.nodes.broker_harness import FakeRequest, damage, fetched, fill, follow, values
from tests.support.turns import Steps

MB = 1 << 20
CROWD = 2000


def make_old(broker, monkeypatch, *, is_cached=False):
    for partition in broker.manager:
        partition.log.fresh_from = partition.log.log_end_offset
    if not is_cached:
        monkeypatch.setattr(SegmentSlice, "_check_cached", lambda _: None)


def whole(index=0, max_bytes=50 * MB):
    return {"topic": "t", "partition": index, "fetch_offset": 0, "partition_max_bytes": max_bytes}


@pytest.mark.parametrize("is_cached", [False, True])
@pytest.mark.parametrize(("partitions", "count", "size"), [(1, 120, 100_000), (12, 10, 100_000), (240, 1, 50_000)])
def test_a_response_of_old_records_takes_little_memory(broker, monkeypatch, is_cached, partitions, count, size):
    broker.create_topic(partitions=partitions)
    for index in range(partitions):
        fill(broker, count, index, size=size)
    make_old(broker, monkeypatch, is_cached=is_cached)
    monkeypatch.setattr(FakeRequest, "reply", lambda request, message: request.replies.append(message))
    tracemalloc.start()
    try:
        request = broker.fetch(*map(whole, range(partitions)))
        peak = tracemalloc.get_traced_memory()[1]
    finally:
        tracemalloc.stop()
    assert sum(len(data.records) for data in fetched(request).values()) == sum(log.size for log in broker.logs)
    assert peak < 4 * MB


@pytest.mark.parametrize("size", [30_000, 700_000])
@pytest.mark.parametrize("max_bytes", [100_000, MB, MB + 1, 2 * MB + 50_000, 50 * MB])
def test_loading_in_portions_gives_what_one_read_gives(broker, monkeypatch, size, max_bytes):
    broker.create_topic()
    fill(broker, 4 * MB // size, size=size)
    make_old(broker, monkeypatch)
    log = broker.partition().log
    for offset, limit in (0, log.log_end_offset), (1, log.log_end_offset - 1):
        expected, loaded = bytes(log.locate(offset, max_bytes, limit).read()), log.locate(offset, max_bytes, limit)
        loaded.load()
        assert bytes(LogSlice.read(loaded)) == expected


def test_a_loaded_response_ends_before_a_corrupt_batch(broker, monkeypatch):
    broker.create_topic()
    fill(broker, 5, size=700_000)
    damage(broker)
    make_old(broker, monkeypatch)
    monkeypatch.setattr(SegmentSlice, "read", LogSlice.read)  # the socket gets the file's bytes as they are
    assert len(values(fetched(broker.fetch(whole())).values())) == 4
    assert fetched(broker.fetch(("t", 0, 4)))[0].error_code == ErrorCode.CORRUPT_MESSAGE


async def test_a_fetch_without_memory_gets_an_error_that_clients_retry(broker, monkeypatch):
    def fail(*_):
        raise MemoryError

    broker.create_topic()
    fill(broker, 1)
    async with trio.open_nursery() as nursery:
        monkeypatch.setattr(broker.background, "in_thread", EventLoopBackground(nursery).in_thread)
        monkeypatch.setattr(SegmentSlice, "try_read", fail)
        monkeypatch.setattr(SegmentSlice, "read", fail)
        request = broker.fetch(("t", 0, 0))
    assert fetched(request)[0].error_code == ErrorCode.KAFKA_STORAGE_ERROR
    monkeypatch.undo()
    assert values(fetched(broker.fetch(("t", 0, 0))).values()) == [b"\0"]


async def test_a_crowd_gets_a_record_in_portions_and_a_follower_at_once(broker, monkeypatch):
    broker.create_topic(replicas=[1, 2])
    broker.create_topic("prices")
    readers = [broker.fetch(("prices", 0, 0), max_wait_ms=60_000) for _ in range(CROWD)]
    follower = follow(broker, 0, max_wait_ms=60_000, min_bytes=1)
    assert follower.waits
    steps = Steps()
    monkeypatch.setattr(PendingFetch, "recheck", steps.counted(PendingFetch.recheck))
    async with trio.open_nursery() as nursery:
        monkeypatch.setattr(broker.background, "start", EventLoopBackground(nursery).start)
        fill(broker, 1, topic="prices")
        fill(broker, 1)
        broker.settle()
        assert not follower.waits
    assert all(values(fetched(each).values()) == [b"\0"] for each in readers)
    assert steps.most_in_a_turn < CROWD / 3


async def test_a_crowd_whose_waits_end_together_is_answered_in_portions(autojump_clock):
    class Waiting:
        done = False

    steps, timers = Steps(), Timers()
    Waiting.expire = steps.counted(lambda waiting: setattr(waiting, "done", True))
    purgatory = TimedPurgatory(timers, trio.current_time)
    for _ in range(10 * CROWD):
        purgatory.add(Waiting(), 0.5)
    with trio.move_on_after(1):
        await timers.run()
    assert not len(purgatory)
    assert steps.most_in_a_turn < 5 * CROWD
