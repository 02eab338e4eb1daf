"""Lets one user's readers of a topic share its start and end offsets, one wait for new records, and a cache of fetched
records.

So an idle reader costs no request to a broker, and a slow one holds only the portion that it is sending.
"""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Hashable, Iterator, Mapping
from contextlib import contextmanager, suppress
from math import inf
from typing import Final

import trio

from barnabas.bridge.clients.users import User
from barnabas.bridge.reading.cursor import Logs
from barnabas.bridge.settings import BridgeSettings
from barnabas.client.cluster import Cluster
from barnabas.client.consumer.consumer import Consumer
from barnabas.client.errors import BrokerError, ClientError, TimedOut
from barnabas.operations.records.limits import Limits
from barnabas.operations.records.reader import TopicReader
from barnabas.operations.records.slices import Entry, Slice
from barnabas.protocol.errors import ErrorCode
from barnabas.runtime.logging import get_logger

log = get_logger(__name__)
PORTION_BYTES: Final = 64 << 10
_REFRESH_INTERVAL: Final = 5.0
"""How soon waiting readers notice new partitions."""
_RETRY_SECONDS: Final = 0.5
_KEPT_SECONDS: Final = 10.0
_LIMITS: Final = Limits(batch=64 << 20)


class Portions:
    """Fetched records by their first offset, up to a number of bytes. The oldest go first."""

    def __init__(self, max_bytes: int) -> None:
        self._room = max_bytes
        self._kept: Final[OrderedDict[Hashable, tuple[float, int, Slice]]] = OrderedDict()

    def get(self, key: Hashable) -> Slice | None:
        until, _, found = self._kept.get(key, (-inf, 0, None))
        return found if until > trio.current_time() else None

    def put(self, key: Hashable, portion: Slice) -> None:
        now, size = trio.current_time(), sum(each.weight for each in portion.entries) + 500
        self._room += self._kept.pop(key, (0, 0))[1] - size
        self._kept[key] = now + _KEPT_SECONDS, size, portion
        while self._kept and (self._room < 0 or next(iter(self._kept.values()))[0] <= now):
            self._room += self._kept.popitem(last=False)[1][1]


class Feed:
    """Its methods raise ClientError."""

    def __init__(self, cluster: Cluster, topic: str, only: int | None, portions: Portions, *, committed: bool) -> None:
        self.topic: Final = topic
        self.logs = Logs("", [], {})
        self._readers = 0
        self.life: Final = trio.CancelScope()
        self._cluster, self._only, self._portions, self._committed = cluster, only, portions, committed
        self._key: Final = object()
        self._refreshing, self._fetching = trio.Lock(), trio.Lock()
        self._refreshed_at = -inf
        self._wanted, self._changed = trio.Event(), trio.Event()
        self._failure: ClientError | None = None

    @contextmanager
    def in_use(self) -> Iterator[Feed]:
        """The feed lasts a little longer than the block, for the next page."""
        self._readers += 1
        self.life.deadline = inf
        try:
            yield self
        finally:
            self._readers -= 1
            if not self._readers:
                self.life.deadline = trio.current_time() + _KEPT_SECONDS

    def reader(self) -> TopicReader:
        return TopicReader(self._cluster, self.topic, _LIMITS, read_committed=self._committed, shows=None)

    async def refresh(self) -> None:
        """Make `logs` at least as new as this call. Calls at the same time share the requests."""
        asked_at = trio.current_time()
        async with self._refreshing:
            if self._refreshed_at <= asked_at:
                began = trio.current_time()
                try:
                    self._tell(await self._find_logs(), None)
                except ClientError as error:
                    self._tell(self.logs, error)
                self._refreshed_at = began
            if self._failure is not None:
                raise self._failure.again()

    async def _find_logs(self) -> Logs:
        reader = self.reader()
        partitions = await reader.partitions()
        topic_id = self._cluster.view.topic_id(self.topic).hex()[:16]
        if self._only is not None:
            await self._cluster.check_partition(self.topic, self._only)
            partitions = [self._only]
        bounds = await reader.bounds(partitions)
        _check(reader)
        return Logs(topic_id, partitions, bounds)

    def _tell(self, logs: Logs, failure: ClientError | None) -> None:
        self._failure = failure
        if failure is not None or logs != self.logs:
            self.logs = logs
            self._changed.set()
            self._changed = trio.Event()

    async def wait(self, seen: Logs) -> None:
        """Wait until the topic differs from this."""
        while self._failure is None and self.logs is seen:
            self._wanted.set()
            await self._changed.wait()
        if self._failure is not None:
            raise self._failure.again()

    def close(self) -> None:
        """Readers that are left must not wait for ever."""
        self._tell(self.logs, TimedOut(f"the bridge has stopped watching the topic {self.topic}"))

    async def watch(self) -> None:
        """While readers wait, a consumer waits at the ends of the logs. Its records only say when to refresh."""
        level: Final = "read_committed" if self._committed else "read_uncommitted"
        async with Consumer(self._cluster, isolation_level=level, max_buffered=1, fetch_max_bytes=1) as consumer:
            consumer._rest_when_idle()
            ends: dict[tuple[str, int], int] = {}
            while True:
                while not self._changed.statistics().tasks_waiting:
                    self._wanted = trio.Event()
                    await self._wanted.wait()
                logs = self.logs
                try:
                    if ends != (ends := {(self.topic, number): each.stop for number, each in logs.bounds.items()}):
                        await consumer.assign(ends)
                    if await consumer.read(
                        1, _REFRESH_INTERVAL if len(ends) == len(logs.partitions) else _RETRY_SECONDS
                    ):
                        ends = {}
                except ClientError as error:
                    log.debug("a topic cannot be watched", reason=str(error))
                    ends = {}
                    await trio.sleep(_RETRY_SECONDS)
                with suppress(ClientError):  # the readers get it
                    await self.refresh()

    async def portions(self, topic_id: str, spans: Mapping[int, range]) -> dict[int, Slice]:
        """The first records of some of these spans. It is empty if no leader has sent any."""
        if len(found := self._kept(topic_id, spans)) == len(spans):
            return found
        async with self._fetching:
            found, reader = self._kept(topic_id, spans), self.reader()
            missing = {number: span for number, span in spans.items() if number not in found}
            for number, response in (await reader.fetch(missing)).items() if missing else ():
                if (whole := await reader.unpack(response, spans[number])) is not None:
                    for start, portion in reversed(list(_split(spans[number].start, whole))):
                        self.keep(topic_id, number, start, portion)
                        found[number] = portion
            _check(reader)
        if not found:
            await trio.sleep(_RETRY_SECONDS)
            await self.refresh()
        return found

    def keep(self, topic_id: str, partition: int, start: int, portion: Slice) -> None:
        self._portions.put((self._key, topic_id, partition, start), portion)

    def _kept(self, topic_id: str, spans: Mapping[int, range]) -> dict[int, Slice]:
        """A portion that another reader has fetched may go beyond what this one knows of the log."""
        found = {
            number: self._portions.get((self._key, topic_id, number, each.start)) for number, each in spans.items()
        }
        return {number: each for number, each in found.items() if each is not None and each.end <= spans[number].stop}


def _check(reader: TopicReader) -> None:
    """The next refresh explains an offset that is out of range."""
    for error in reader.troubles.values():
        if not error.retriable and not (isinstance(error, BrokerError) and error.code == ErrorCode.OFFSET_OUT_OF_RANGE):
            raise error


def _split(start: int, whole: Slice) -> Iterator[tuple[int, Slice]]:
    entries, size = list[Entry](), 0
    for entry in whole.entries:
        if size >= PORTION_BYTES:
            yield start, Slice(entries, entries[-1].end)
            start, entries, size = entries[-1].end, [], 0
        entries.append(entry)
        size += entry.weight
    yield start, Slice(entries, whole.end)


class Feeds:
    def __init__(self, settings: BridgeSettings) -> None:
        self._committed: Final = settings.isolation_level == "read_committed"
        self._portions: Final = Portions(settings.cache_bytes)
        self._open: Final[dict[tuple[User, str, int | None], Feed]] = {}

    def of(self, user: User, topic: str, partition: int | None) -> Feed:
        feed = self._open.get(key := (user, topic, partition))
        if feed is None or feed.life.cancel_called:
            feed = self._open[key] = Feed(user.cluster, topic, partition, self._portions, committed=self._committed)
            user.nursery.start_soon(self._run, key, feed)
        return feed

    async def _run(self, key: tuple[User, str, int | None], feed: Feed) -> None:
        try:
            with feed.life:
                await feed.watch()
        finally:
            feed.close()
            if self._open.get(key) is feed:
                del self._open[key]
