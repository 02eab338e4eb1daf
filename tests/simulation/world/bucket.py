"""An object store that takes simulated time, fails, loses answers, and carries out requests late.

A write that its sender gave up, or that was under way when its sender died, may still be carried out, up to
`LATEST_SECONDS` later. The store has random numbers of its own, so a run without a bucket is the same as without it.
"""

from __future__ import annotations

import random
from collections import Counter
from contextlib import contextmanager
from unittest import mock

import trio

from barnabas.broker.tiering import deleted_topics
from barnabas.storage.bucket.bucket import PAGE, pieces_of
from barnabas.storage.bucket.errors import BucketError, Refused, Unavailable
from barnabas.storage.remote import decisions, segments
from tests.simulation.world.pauses import HOST
from tests.support.buckets import MemoryBucket

URL = "file:///bucket"
LATEST_SECONDS = 6.0
TIMEOUT = 5.0
"""After which a request that hangs fails."""
MOODS = ("slow", "down", "refusing", "hanging", "flaky", "forgetful", "late")
"""`flaky` fails some requests, `forgetful` loses some answers, and `late` carries out some writes after their error."""

_EXPECTED_LATE_MS = 40_000
_LATENCY = 0.005
_SLOWER = 100.0
_CHANCE = 0.3
_WRITES = ("put", "swap", "copy", "delete")


@contextmanager
def small_scale():
    """Pages fill after a few segments, and brokers expect late requests only for as long as a process stands still."""
    with (
        mock.patch.multiple(segments, PAGE_ENTRIES=3, _KEPT_ENTRIES=2),
        mock.patch.object(decisions, "LATE_REQUEST_MS", _EXPECTED_LATE_MS),
        mock.patch.object(deleted_topics, "LATE_REQUEST_MS", _EXPECTED_LATE_MS),
    ):
        yield


def _ignore(*_):
    pass


class SimulatedStore:
    """The objects, which outlive every node. `objects` is the blocking bucket behind it."""

    def __init__(self, seed, nursery, note, clock_ms, url=URL):
        self.objects = MemoryBucket(url, clock_ms)
        self.counts = Counter()
        self.moods = {}
        """Of `MOODS`, by the host that meets it. The key "" stands for all hosts."""
        self.before_write = self.after_write = _ignore
        """They get the host, the method and the name. The first also gets the other arguments. The second is not called
        for a swap that failed.
        """
        self._rng = random.Random(f"{seed}/store")
        self._nursery = nursery
        self._note = note

    def unwatch(self):
        self.before_write = self.after_write = _ignore

    def at(self, host):
        """An `AsyncBucket` for a process on this host."""
        return SimulatedBucket(self, host)

    async def travel(self, host):
        """The time for one way."""
        slower = _SLOWER if self._mood(host) == "slow" else 1.0
        await trio.sleep(min(self._rng.expovariate(1 / _LATENCY) * slower, TIMEOUT))

    async def request(self, host, method, name, *arguments):
        self.counts["tiers: requests to the bucket"] += 1
        mood, is_hit = self._mood(host), self._rng.random() < _CHANCE
        about = name if isinstance(name, str) else "".join(name[:1])
        try:
            await self.travel(host)
            if mood == "hanging":
                await trio.sleep(TIMEOUT)
        except trio.Cancelled:
            if mood not in ("down", "refusing"):
                self._carry_out_late(host, method, name, arguments)
            raise
        if mood == "hanging" or (mood == "late" and is_hit):
            self._carry_out_late(host, method, name, arguments)
            raise Unavailable(URL, about, "no answer")
        if mood == "refusing":
            raise Refused(URL, about, "the keys are refused")
        if mood == "down" or (mood == "flaky" and is_hit):
            raise Unavailable(URL, about, "the store is down")
        result = self._carry_out(host, method, name, arguments)
        await self.travel(host)
        if mood == "forgetful" and is_hit:
            self.counts["tiers: lost answers"] += 1
            raise Unavailable(URL, about, "the answer was lost")
        return result

    def _mood(self, host):
        return self.moods.get(host) or self.moods.get("")

    def _carry_out(self, host, method, name, arguments):
        if method not in _WRITES:
            return getattr(self.objects, method)(name, *arguments)
        self.before_write(host, method, name, *arguments)
        result = getattr(self.objects, method)(name, *arguments)
        self._note("store", f"{host}: {method} {name}")
        self.after_write(host, method, name)
        return result

    def _carry_out_late(self, host, method, name, arguments):
        async def later(seconds):
            HOST.set("store")
            await trio.sleep(seconds)
            try:
                self._carry_out(host, method, name, arguments)
            except BucketError as error:
                self._note("store", f"{host}: a late {method} fails: {error}")
            else:
                self.counts["tiers: writes that were carried out late"] += 1

        if method in _WRITES and not self._nursery.cancel_scope.cancel_called:
            self._nursery.start_soon(later, LATEST_SECONDS * self._rng.random() ** 3)


class SimulatedBucket:
    """The store as one host reaches it."""

    def __init__(self, store, host):
        self.url, self._store, self._host = store.objects.url, store, host

    async def put(self, name, data):
        await self._store.request(self._host, "put", name, bytes(data))

    async def put_file(self, name, source, size):
        await self._store.travel(self._host)  # the file may change or go meanwhile
        await self.put(name, b"".join(pieces_of(source, size, URL, name)))

    async def swap(self, name, data, version):
        return await self._store.request(self._host, "swap", name, data, version)

    async def check_writes(self):
        """This store never takes reads while it refuses writes."""

    async def get(self, name):
        return await self._store.request(self._host, "get", name)

    async def get_range(self, name, start, size):
        return await self._store.request(self._host, "get_range", name, start, size)

    async def get_into(self, name, start, size, sink, position):
        """A download may break off in its middle."""
        data = await self.get_range(name, start, size)
        half = len(data) // 2
        if half:
            sink.pwritev([data[:half]], position)
            await self._store.request(self._host, "get_range", name, start, 0)
        if data:
            sink.pwritev([data[half:]], position + half)
        return len(data)

    async def objects(self, folder, after="", limit=PAGE):
        return await self._store.request(self._host, "objects", folder, after, limit)

    async def folders(self, folder, after="", limit=PAGE):
        return await self._store.request(self._host, "folders", folder, after, limit)

    async def copy(self, name, new_name):
        await self._store.request(self._host, "copy", name, new_name)

    async def delete(self, names):
        await self._store.request(self._host, "delete", tuple(names))
