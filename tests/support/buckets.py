"""Buckets in memory: a blocking one, and one for the event loop that can be slow or fail."""

import hashlib
import threading
import time
from collections import Counter

import trio

from barnabas.storage.bucket.bucket import PAGE, Listed, Stored, check_name, pieces_of
from barnabas.storage.bucket.errors import Conflict, Missing, Refused, Unavailable


class MemoryBucket:
    """A blocking `Bucket`. Tests may read and damage `contents`. As in S3, a version is a hash of the content."""

    def __init__(self, url="memory://bucket", clock_ms=lambda: time.time_ns() // 1_000_000):
        self.url = url
        self.contents = {}
        self._modified_ms = {}
        self._clock_ms = clock_ms
        self._lock = threading.RLock()

    def put(self, name, data):
        with self._lock:
            self.contents[check_name(name)] = bytes(data)
            self._modified_ms[name] = self._clock_ms()

    def put_file(self, name, source, size):
        self.put(name, b"".join(pieces_of(source, size, self.url, name)))

    def swap(self, name, data, version):
        with self._lock:
            if (self.get(name).version if name in self.contents else None) != version:
                raise Conflict(self.url, name)
            self.put(name, data)
            return self.get(name).version

    def check_writes(self):
        """Memory takes them all."""

    def get(self, name):
        data = self._content(name)
        return Stored(data, hashlib.md5(data).hexdigest())

    def get_range(self, name, start, size):
        return self._content(name)[start : start + size]

    def get_into(self, name, start, size, sink, position):
        if data := self.get_range(name, start, size):
            sink.pwritev([data], position)
        return len(data)

    def objects(self, folder, after="", limit=PAGE):
        with self._lock:
            names = sorted(name for name in self._below(folder) if name > after)[:limit]
            return [Listed(name, len(self.contents[name]), self._modified_ms.get(name, 0)) for name in names]

    def folders(self, folder, after="", limit=PAGE):
        start = len(folder) + 1 if folder else 0
        names = {name[: name.index("/", start)] for name in self._below(folder) if "/" in name[start:]}
        return sorted(name for name in names if name > after)[:limit]

    def copy(self, name, new_name):
        self.put(new_name, self._content(name))

    def delete(self, names):
        with self._lock:
            for name in names:
                self.contents.pop(check_name(name), None)
                self._modified_ms.pop(name, None)

    def _content(self, name):
        data = self.contents.get(check_name(name))
        if data is None:
            raise Missing(self.url, name)
        return data

    def _below(self, folder):
        prefix = check_name(folder) + "/" if folder else ""
        with self._lock:
            return [name for name in self.contents if name.startswith(prefix)]


class FaultyBucket:
    """An `AsyncBucket` without threads, in front of a blocking bucket. It works with trio's mock clock.

    Give it to a node with `Environment(bucket=lambda location: faulty)`.
    """

    def __init__(self, store=None, *, delay=0.0):
        self.store = store or MemoryBucket()
        self.url = self.store.url
        self.delay = delay
        """Seconds before each request is carried out. With `math.inf`, requests hang."""
        self.failing = None
        """A class of error, such as `Unavailable` or `Refused`, with which every request fails."""
        self.fails_write_check = False
        self.requests = []
        """The method and the name of each request so far. For `delete`, the name is a tuple of names."""
        self._planned = []

    def counts(self):
        return Counter(method for method, _ in self.requests)

    def fail_next(self, method, *, ending="", error=Unavailable, carried_out=False):
        """Fail the next such request for a name with this ending. With `carried_out`, only its answer is lost."""
        self._planned.append((method, ending, error, carried_out))

    async def _request(self, method, name, *arguments):
        self.requests.append((method, name))
        await trio.sleep(self.delay)
        first = name if isinstance(name, str) else "".join(name[:1])
        if self.failing:
            raise self.failing(self.url, first, "the test says so")
        for plan in self._planned:
            planned, ending, error, carried_out = plan
            if planned == method and first.endswith(ending):
                self._planned.remove(plan)
                if carried_out:
                    getattr(self.store, method)(name, *arguments)
                raise error(self.url, first, "the test says so")
        return getattr(self.store, method)(name, *arguments)

    async def put(self, name, data):
        await self._request("put", name, data)

    async def put_file(self, name, source, size):
        await self._request("put_file", name, source, size)

    async def swap(self, name, data, version):
        return await self._request("swap", name, data, version)

    async def check_writes(self):
        if self.fails_write_check:
            raise Refused(self.url, "", "the keys may only read")

    async def get(self, name):
        return await self._request("get", name)

    async def get_range(self, name, start, size):
        return await self._request("get_range", name, start, size)

    async def get_into(self, name, start, size, sink, position):
        return await self._request("get_into", name, start, size, sink, position)

    async def objects(self, folder, after="", limit=PAGE):
        return await self._request("objects", folder, after, limit)

    async def folders(self, folder, after="", limit=PAGE):
        return await self._request("folders", folder, after, limit)

    async def copy(self, name, new_name):
        await self._request("copy", name, new_name)

    async def delete(self, names):
        await self._request("delete", tuple(names))
