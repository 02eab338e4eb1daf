"""Consumers of records that are only in the bucket."""

import errno
import math

import pytest
import trio
from msgspec.structs import replace

from barnabas.broker.tiering.reading import records as remote_records
from barnabas.client import Consumer, Producer
from barnabas.protocol.errors import ErrorCode
from barnabas.storage.bucket.errors import Unavailable
from barnabas.storage.disk.disk import StorageError
from barnabas.storage.disk.real_disk import RealFile
from barnabas.storage.remote.documents import decode, encode
from barnabas.storage.remote.head import Head
from tests.cluster.remote_reads.tiers import offsets_in, tiers_in
from tests.cluster.shares.queues import BROKER
from tests.support.clusters.in_process import READY_SECONDS, until
from tests.support.logs import capture_logs

SMALL_CACHE = {"barnabas_remote_storage_cache_bytes": 1 << 20}


async def test_a_consumer_reads_from_the_bucket_into_the_local_log(tmp_path):
    async with tiers_in(tmp_path) as tiers:
        await tiers.fill(3, 4, size=40_000)
        await tiers.write(2)
        await tiers.read(0, 14)
        await tiers.read(1, 14, most=1)
        assert tiers.downloads() == 3
        data = await tiers.fetch(5, min_bytes=1 << 20)
        assert (offsets_in(data), data.log_start_offset, data.high_watermark) == ([5, 6, 7], 0, 14)
        assert not list(tmp_path.glob("*/remote-cache*"))


async def test_batches_larger_than_a_range_and_than_the_cache_come_whole(tmp_path):
    async with tiers_in(tmp_path, topic={"max_message_bytes": "3000000"}, **SMALL_CACHE) as tiers:
        for size in (10, 300_000, 10, 2_000_000, 70_000, 70_000, 10):
            await tiers.write(size=size)
        await tiers.move_out()
        await tiers.read(0, 7)


async def test_a_download_outlives_its_request_and_serves_all_readers(tmp_path):
    async with tiers_in(tmp_path) as tiers:
        await tiers.fill(1, 5)
        arrived, get_into = trio.Event(), tiers.bucket.get_into

        async def slowly(*arguments):
            await arrived.wait()
            return await get_into(*arguments)

        tiers.bucket.get_into = slowly
        for offset in range(5):
            data = await tiers.fetch(offset, max_wait_ms=0)
            assert (data.error_code, offsets_in(data), data.high_watermark) == (0, [], 5)
        arrived.set()
        await tiers.read(0, 5)
        assert tiers.downloads() == 1


async def test_a_fetch_that_may_not_wait_still_waits_for_the_bucket(tmp_path):
    async with tiers_in(tmp_path) as tiers:
        await tiers.fill(1, 2)
        await tiers.queue.configure(BROKER, "", remote_fetch_max_wait_ms=600_000)
        tiers.bucket.delay = 0.01
        assert offsets_in(await tiers.fetch(0, max_wait_ms=0)) == [0, 1]


async def test_local_partitions_never_wait_for_the_bucket(tmp_path):
    async with tiers_in(tmp_path, partitions=2, remote_fetch_max_wait_ms=600_000) as tiers:
        await tiers.fill(1, 2)
        await tiers.write(index=1)
        tiers.bucket.delay = math.inf
        with trio.fail_after(READY_SECONDS):
            for fields in ({"max_wait_ms": 600_000}, {"max_wait_ms": 10, "min_bytes": 1000}):
                response = await tiers.cluster.ask(1, tiers.request({0: 0, 1: 0}, **fields))
                assert [offsets_in(each) for each in response.responses[0].partitions] == [[], [0]]


async def test_a_session_gets_the_records_without_naming_the_partition_again(tmp_path):
    async with tiers_in(tmp_path) as tiers:
        await tiers.fill(1, 2)
        tiers.bucket.failing = Unavailable
        first = await tiers.cluster.ask(1, tiers.request({0: 0}, session_epoch=0, max_wait_ms=0))
        assert not first.responses[0].partitions[0].records
        tiers.bucket.failing = None
        second = await tiers.cluster.ask(1, tiers.request({}, session_id=first.session_id, session_epoch=1))
        assert offsets_in(second.responses[0].partitions[0]) == [0, 1]


async def test_the_next_segments_are_downloaded_before_they_are_asked_for(tmp_path):
    async with tiers_in(tmp_path) as tiers:
        await tiers.fill(3, 2)
        await tiers.read(0, 2)
        await until(lambda: tiers.downloads() == 2)


async def test_readers_that_outnumber_the_cache_take_turns_and_nothing_is_downloaded_twice(tmp_path):
    async with tiers_in(tmp_path, partitions=12, **SMALL_CACHE) as tiers:
        for index in range(12):
            await tiers.write(4, size=45_000, index=index)
            tiers.roll(index)
        for index in range(12):
            await tiers.move_out(index)
        positions = dict.fromkeys(range(12), 0)
        with trio.fail_after(READY_SECONDS):
            while positions:
                response = await tiers.cluster.ask(1, tiers.request(positions, most=50_000))
                for data in response.responses[0].partitions:
                    positions[data.partition_index] += len(offsets_in(data))
                positions = {index: offset for index, offset in positions.items() if offset < 4}
                assert tiers.statistics().cache_bytes <= 1 << 20
        assert tiers.downloads() == 12


async def test_downloads_keep_to_the_rate_limit(tmp_path):
    async with tiers_in(tmp_path, remote_log_manager_fetch_max_bytes_per_second=1) as tiers:
        await tiers.fill(2, 1, size=10_000)
        await tiers.read(0, 1)
        assert not (await tiers.fetch(1, max_wait_ms=100)).records
        await tiers.queue.configure(BROKER, "", remote_log_manager_fetch_max_bytes_per_second=1 << 30)
        await tiers.read(1, 2)


async def test_read_committed_skips_a_transaction_that_was_aborted_in_a_later_segment(tmp_path):
    settings = {"transaction_state_log_replication_factor": 1, "transaction_state_log_min_isr": 1}
    async with tiers_in(tmp_path, **settings) as tiers:
        listener = tiers.cluster.brokers[1].handle.listeners[0]
        address = f"{listener.host}:{listener.port}"
        async with Producer(address, transactional_id="t") as producer:
            await producer.begin_transaction()
            await producer.send("jobs", b"aborted")
            tiers.roll()
            await producer.abort_transaction()
            async with producer.transaction():
                await producer.send("jobs", b"committed")
        await until(lambda: tiers.replica().last_stable_offset == 4)
        await tiers.move_out()
        async with Consumer(address, isolation_level="read_committed") as consumer:
            await consumer.assign({("jobs", 0): 0})
            with trio.fail_after(READY_SECONDS):
                assert (await anext(aiter(consumer))).value == b"committed"


@pytest.mark.parametrize("ending", [".log", ".index"])
@pytest.mark.parametrize("harm", ["flip", "cut", "remove"])
async def test_a_damaged_object_is_named_and_never_skipped(tmp_path, ending, harm):
    async with tiers_in(tmp_path) as tiers:
        await tiers.fill(2, 2)
        contents, name = tiers.bucket.store.contents, tiers.objects(ending)[0]
        good = contents.pop(name)
        if harm != "remove":
            contents[name] = good[:-1] + (b"" if harm == "cut" else bytes([good[-1] ^ 1]))
        with capture_logs() as logs:
            assert await tiers.refused(0) == ErrorCode.KAFKA_STORAGE_ERROR
        [said] = [each for each in logs if each["event"] == "an object in the bucket is corrupt or missing"]
        assert f"memory://bucket/{name}" in said["reason"]
        assert tiers.statistics().last_corrupt == name
        await tiers.read(2, 4)
        contents[name] = good
        await tiers.read(0, 2)


async def test_an_object_that_retention_has_just_removed_is_out_of_range(tmp_path):
    async with tiers_in(tmp_path) as tiers:
        await tiers.fill(2, 2)
        await tiers.read(2, 4)
        contents, [name] = tiers.bucket.store.contents, tiers.objects("/head")
        head = decode(contents[name], Head, name)
        newer = replace(head, sequence=head.sequence + 1, log=replace(head.log, start=2, entries=head.log.entries[1:]))
        contents[name] = encode(newer)
        del contents[tiers.objects(".log")[0]]
        assert await tiers.refused(0) == ErrorCode.OFFSET_OUT_OF_RANGE
        assert tiers.statistics().damaged == 0


@pytest.mark.parametrize("method", ["pwritev", "read", "try_read"])
async def test_a_failing_cache_takes_no_log_directory_offline(tmp_path, monkeypatch, method):
    async with tiers_in(tmp_path) as tiers:
        await tiers.fill(1, 2)
        original = getattr(RealFile, method)

        def failing(file, *arguments):
            if file.path.startswith("remote-cache"):
                raise StorageError(str(tmp_path / "1"), file.path, OSError(errno.EIO, "the test says so"))
            return original(file, *arguments)

        with monkeypatch.context() as patch:
            patch.setattr(RealFile, method, failing)
            assert await tiers.refused(0) == ErrorCode.KAFKA_STORAGE_ERROR
            await tiers.write()
        await tiers.read(0, 3)


async def test_the_cache_can_have_a_directory_of_its_own(tmp_path):
    async with tiers_in(tmp_path, barnabas_remote_storage_cache_dir=str(tmp_path / "cache")) as tiers:
        await tiers.fill(1, 2)
        await tiers.read(0, 2)
        assert list((tmp_path / "cache").iterdir()) == []


async def test_a_reader_passes_a_first_segment_that_compaction_had_emptied(tmp_path):
    async with tiers_in(tmp_path) as tiers:
        log = tiers.replica().log
        log.roll(log.active.created_ms, 5)
        log.log_end_offset = 5
        await tiers.fill(1, 2)
        assert min(len(tiers.bucket.store.contents[name]) for name in tiers.objects(".log")) == 0
        with trio.fail_after(READY_SECONDS):
            while not (data := await tiers.fetch(0)).records:
                assert not data.error_code
        assert offsets_in(data) == [5, 6]


async def test_a_reader_of_many_offsets_takes_no_room_from_others(tmp_path, monkeypatch):
    monkeypatch.setattr(remote_records, "_MANY_WANTED", 20)
    async with tiers_in(tmp_path, partitions=2, remote_fetch_max_wait_ms=1) as tiers:
        await tiers.fill(1, 30)
        await tiers.fill(1, 2, index=1)
        opened, get_into = trio.Event(), tiers.bucket.get_into

        async def held_up(name, *arguments):
            if "/0/segments/" in name:
                await opened.wait()
            return await get_into(name, *arguments)

        tiers.bucket.get_into = held_up
        for offset in range(30):
            await tiers.fetch(offset, max_wait_ms=0)
        await tiers.read(0, 2, index=1)
        assert tiers.statistics().cache_misses == 16 + 1
        async with trio.open_nursery() as nursery:
            nursery.start_soon(tiers.read, 29, 30)
            await tiers.fetch(0, max_wait_ms=0)
            opened.set()
