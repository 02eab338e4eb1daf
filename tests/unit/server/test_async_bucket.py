"""A bucket that hangs holds up nobody but its callers, and leaves their files alone."""

import threading

import pytest
import trio
import trio.testing

from barnabas.runtime.async_bucket import ThreadedBucket
from barnabas.runtime.environment import Environment
from barnabas.storage.bucket.errors import Missing, Unavailable
from barnabas.storage.bucket.location import BucketLocation
from tests.support.bucket_contract import Bytes
from tests.support.buckets import MemoryBucket


class HangingDownloads(MemoryBucket):
    def __init__(self):
        super().__init__()
        self.put("a", b"content")
        self.began, self.ended, self.go_on = threading.Semaphore(0), threading.Semaphore(0), threading.Event()
        self.count = 0

    def get_into(self, *arguments):
        self.count += 1
        self.began.release()
        self.go_on.wait()
        try:
            return super().get_into(*arguments)
        finally:
            self.ended.release()


async def test_a_node_gets_the_real_bucket_by_default(tmp_path):
    bucket = Environment().bucket(BucketLocation(f"file://{tmp_path}"))
    await bucket.put_file("a/b", Bytes(b"0123"), 3)
    await bucket.copy("a/b", "c/d")
    await bucket.put("c/e", b"")
    version = await bucket.swap("head", b"1", None)
    await bucket.delete(["a/b", "c/e"])
    assert await bucket.get("head") == (b"1", version)
    assert await bucket.get_range("c/d", 1, 10) == b"12"
    assert [each.name for each in await bucket.objects("c")] == ["c/d"]
    assert await bucket.folders("") == ["c"]
    with pytest.raises(Missing):
        await bucket.get("a/b")


async def test_a_cancelled_download_never_touches_its_file_again():
    store, sink = HangingDownloads(), Bytes()
    async with trio.open_nursery() as nursery:
        nursery.start_soon(ThreadedBucket(store).get_into, "a", 0, 7, sink, 0)
        await trio.to_thread.run_sync(store.began.acquire)
        nursery.cancel_scope.cancel()
    store.go_on.set()
    await trio.to_thread.run_sync(store.ended.acquire)
    assert sink.data == b""


async def test_hanging_requests_time_out_and_take_no_more_than_their_own_threads(mock_clock):
    store = HangingDownloads()
    bucket = ThreadedBucket(store, downloads=1)

    async def download():
        with pytest.raises(Unavailable, match="memory://bucket/a: the store has not answered for 60 s"):
            await bucket.get_into("a", 0, 7, Bytes(), 0)

    try:
        async with trio.open_nursery() as nursery:
            nursery.start_soon(download)
            await trio.to_thread.run_sync(store.began.acquire)
            mock_clock.autojump_threshold = 0
        await download()
        mock_clock.autojump_threshold = float("inf")
        assert store.count == 1
        assert (await bucket.get("a")).data == b"content"
    finally:
        store.go_on.set()


async def test_an_upload_that_makes_progress_may_take_longer_than_the_limit(mock_clock):
    class Slow(MemoryBucket):
        def put_file(self, name, source, size):
            for position in range(size):
                source.read(position, 1)
                trio.from_thread.run_sync(mock_clock.jump, 40, trio_token=token)
            super().put_file(name, source, size)

    token = trio.lowlevel.current_trio_token()
    bucket = ThreadedBucket(Slow())
    await bucket.put_file("a", Bytes(b"01234"), 5)
    assert (await bucket.get("a")).data == b"01234"


async def test_an_upload_may_wait_for_as_long_as_the_one_before_it_makes_progress(mock_clock):
    async def pass_time():
        mock_clock.jump(40)
        await trio.testing.wait_all_tasks_blocked()

    class Slow(MemoryBucket):
        def put_file(self, name, source, size):
            for position in range(size):
                source.read(position, 1)
                trio.from_thread.run(pass_time, trio_token=token)
            super().put_file(name, source, size)

    token, store = trio.lowlevel.current_trio_token(), Slow()
    bucket = ThreadedBucket(store, uploads=1)
    async with trio.open_nursery() as nursery:
        for name in "ab":
            nursery.start_soon(bucket.put_file, name, Bytes(b"01234"), 5)
    assert store.contents == {"a": b"01234", "b": b"01234"}


async def test_many_deletions_of_one_object_each_are_not_taken_for_a_store_that_hangs(mock_clock):
    async def pass_time(seconds):
        mock_clock.jump(seconds)
        await trio.testing.wait_all_tasks_blocked()

    class OneByOne(MemoryBucket):
        def delete(self, names):
            trio.from_thread.run(pass_time, 0.2 * len(names), trio_token=token)
            super().delete(names)

    token, store = trio.lowlevel.current_trio_token(), OneByOne()
    store.contents = dict.fromkeys(map(str, range(1000)), b"")
    await ThreadedBucket(store).delete(list(store.contents))
    assert not store.contents
