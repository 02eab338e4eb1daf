"""Consumer instances. Each belongs to the user who created it, and has its own connections.

The Kafka consumer reads ahead of the caller. So an instance commits only up to the first record that it has not put
into a response. It commits automatically only when the caller comes back, which shows that the response has arrived.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Collection, Mapping
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass
from functools import partial
from math import inf
from typing import Any, Final

import trio
from msgspec import UNSET

from barnabas.bridge.clients.formats import Format
from barnabas.bridge.clients.patterns import matching
from barnabas.bridge.clients.records import Decoder, Record, size_of
from barnabas.bridge.clients.users import cluster_arguments
from barnabas.bridge.errors import Refused
from barnabas.bridge.settings import BridgeSettings
from barnabas.client.cluster import Cluster
from barnabas.client.consumer.consumer import Consumer
from barnabas.client.errors import AuthenticationFailed, BrokerError
from barnabas.client.groups.committed import CommitFailed
from barnabas.client.positions import ConsumerRecord, OffsetAndMetadata
from barnabas.operations.records.limits import in_thread
from barnabas.protocol.types import TopicPartition
from barnabas.runtime.logging import get_logger
from barnabas.service.access.callers import Caller

log = get_logger(__name__)
_SETTLE_SECONDS: Final = 20.0
"""How much longer than its timeout a first poll waits for the group, and for records that exist."""
_REBALANCE_SECONDS: Final = 10.0
"""How long a rebalance waits for the caller to commit the records that it has."""
_POLL_INTERVAL: Final = 0.1
_PATTERN_SECONDS: Final = 5.0
_BUFFERED_BYTES: Final = 2 << 20
_EXCLUSIVE: Final = "A consumer has either topics, a pattern or assigned partitions. Delete its subscription first."


@dataclass(frozen=True, slots=True)
class Options:
    format: Format
    key_format: Format
    auto_commit: bool
    is_confluent: bool
    """A client of Confluent's proxy commits the offset of its last record, and one of Strimzi's that of the next."""
    poll_seconds: float
    consumer: Mapping[str, Any]
    """More arguments for the `Consumer`."""


class Instance:
    """Callers hold `turn` while they use it. Its methods raise Refused and ClientError."""

    consumer: Consumer

    def __init__(
        self, settings: BridgeSettings, nursery: trio.Nursery, group: str, caller: Caller, options: Options
    ) -> None:
        self.options: Final = options
        self.turn: Final = trio.Lock()
        self.caller = caller
        """That of the last request, because a token expires."""
        self.expiry: Final = trio.CancelScope()
        self.topics: list[str] = []
        self._settings, self._nursery, self._group = settings, nursery, group
        self._pattern: str | None = None
        self._matched_at = -inf
        self._is_assigned = False
        self._is_fresh = False
        self._undelivered: list[ConsumerRecord] = []
        self._committed: dict[TopicPartition, int] = {}
        self._settled = trio.Event()
        """Set while the caller has no records that it may still want to commit."""
        self._settled.set()
        self._life, self._closed = trio.CancelScope(), trio.Event()

    async def open(self) -> None:
        self._life, self._closed = trio.CancelScope(), trio.Event()
        self.topics, self._pattern, self._is_assigned, self._undelivered = [], None, False, []
        with trio.CancelScope(shield=True):
            await self._nursery.start(self._run)

    async def close(self) -> None:
        """Leave the group, without a commit."""
        self._settled.set()
        self._life.cancel()
        with trio.CancelScope(shield=True):
            await self._closed.wait()

    async def _run(self, task_status: trio.TaskStatus[None]) -> None:
        credentials = self.caller.credentials if self.caller.is_kafka_user else None
        arguments = cluster_arguments(self._settings, credentials)
        if credentials is not None and credentials.is_token:
            arguments["sasl_oauthbearer_token"] = lambda: (self.caller.credentials or credentials).secret
        cluster = Cluster(self._settings.bootstrap, **arguments)
        self.consumer = Consumer(
            cluster,
            group=self._group,
            enable_auto_commit=False,
            on_revoked=self._revoked,
            on_lost=self._put_back,
            max_buffered=_BUFFERED_BYTES,
            fetch_max_bytes=_BUFFERED_BYTES,
            **self.options.consumer,
        )
        try:
            with self._life:
                async with cluster, self.consumer:
                    task_status.started()
                    await trio.sleep_forever()
        except Exception:
            log.exception("a consumer instance failed, and is deleted", group=self._group)
            self.expiry.cancel()
        finally:
            self._closed.set()

    async def _revoked(self, partitions: frozenset[TopicPartition]) -> None:
        self._put_back(partitions)
        with trio.move_on_after(_REBALANCE_SECONDS):
            await self._settled.wait()

    def _put_back(self, partitions: Collection[TopicPartition]) -> None:
        """The consumer goes back first, so that no commit passes these records."""
        for tp, offset in self._positions().items() if self._undelivered else ():
            if tp in partitions:
                self.consumer.seek(*tp, offset)
        self._undelivered = [each for each in self._undelivered if (each.topic, each.partition) not in partitions]

    async def subscribe(self, topics: list[str] | None, pattern: str | None) -> None:
        if self._is_assigned or (topics is not None and pattern is not None):
            raise Refused(40903, _EXCLUSIVE)
        topics = await self._matches(pattern) if pattern is not None else topics or []
        await self.confirm()
        self._pattern = pattern
        self._follow(topics)

    def _follow(self, topics: list[str]) -> None:
        if topics != self.topics:
            self.consumer.subscribe(topics)
            self.topics, self._is_fresh = topics, True
            self._put_back({tp for tp in self.consumer.assignment if tp[0] not in topics})

    async def _matches(self, pattern: str) -> list[str]:
        view = await self.consumer.cluster.refresh(None)
        self._matched_at = trio.current_time()
        names = sorted(name for name, topic in view.topics.items() if not topic.internal)
        try:
            return await in_thread(partial(matching, pattern, names))
        except ValueError as error:
            raise Refused(42200, f"topic_pattern: {error}") from None

    async def assign(self, partitions: Collection[TopicPartition]) -> None:
        """Partitions that it has already keep their positions."""
        if self.topics or self._pattern is not None:
            raise Refused(40903, _EXCLUSIVE)
        await self.confirm()
        if not self._is_assigned:
            await self.close()  # a consumer that has once subscribed takes no assignment
            await self.open()
        kept = {tp: offset for tp, offset in self._positions().items() if tp in partitions}
        for tp in partitions:
            await self.consumer.cluster.check_partition(*tp)
        await self.consumer.assign(partitions)
        self._is_assigned, self._undelivered = True, []
        await self.seek(kept)

    async def seek(self, offsets: Mapping[TopicPartition, int]) -> None:
        await self._join()
        if missing := offsets.keys() - self.consumer.assignment:
            topic, partition = min(missing)
            code = 40903 if self.options.is_confluent else 40402
            raise Refused(code, f"The partition {topic}-{partition} is not assigned to this consumer.")
        self._put_back(offsets)
        for tp, offset in offsets.items():
            self.consumer.seek(*tp, offset)
        self._is_fresh = True

    async def _join(self) -> None:
        with trio.move_on_after(_SETTLE_SECONDS):
            while not self._has_joined:  # noqa: ASYNC110 - no callback reports an empty assignment
                await trio.sleep(_POLL_INTERVAL)

    @property
    def _has_joined(self) -> bool:
        return not self.topics or self.consumer._has_its_share()

    def _positions(self) -> dict[TopicPartition, int]:
        firsts = {(each.topic, each.partition): each.offset for each in reversed(self._undelivered)}
        return {tp: firsts.get(tp, offset) for tp, offset in self.consumer.consumed().items()}

    async def commit(self, offsets: Mapping[TopicPartition, OffsetAndMetadata] | None = None) -> None:
        """By default, all records that were delivered."""
        await self.consumer.commit(self._positions() if offsets is None else offsets)
        self._settled.set()

    async def confirm(self) -> None:
        """The caller has come back, so it has the records of its last poll."""
        await self._auto_commit()
        self._settled.set()

    async def _auto_commit(self) -> None:
        """Also without records, or a successor would begin at "latest" again, and miss those in between."""
        if self.options.auto_commit and (positions := self._positions()) != self._committed:
            with suppress(CommitFailed):  # the partitions' new owner reads those records again
                await self.consumer.commit(positions)
                self._committed = positions

    async def poll(self, decoder: Decoder, seconds: float, max_bytes: int) -> list[Record]:
        """The caller gets what this returns, so it awaits nothing after it has counted records as delivered.

        A record that cannot be decoded comes alone.
        """
        if not (self.topics or self._is_assigned or self._pattern is not None):
            raise Refused(40903, "This consumer has no subscription and no assigned partitions.")
        await self.confirm()
        if self._pattern is not None and trio.current_time() >= self._matched_at + _PATTERN_SECONDS:
            self._follow(await self._matches(self._pattern))
        if not self._undelivered:
            await self._fetch(seconds)
            await self._auto_commit()
        stored, chosen = self._undelivered, list[ConsumerRecord]()
        for each in stored:
            if (max_bytes := max_bytes - size_of(each)) < 0 and chosen:
                break
            chosen.append(each)
        records = await decoder.decode([(each.topic, each) for each in chosen])
        if not records or stored is not self._undelivered:  # a rebalance has taken partitions meanwhile
            return []
        count = next((max(index, 1) for index, each in enumerate(records) if each.error is not UNSET), len(records))
        self._undelivered, self._settled = stored[count:], trio.Event()
        return records[:count]

    async def _fetch(self, seconds: float) -> None:
        await self._read(seconds)
        with trio.move_on_after(_SETTLE_SECONDS):
            while self._is_fresh and not self._undelivered:
                if self._has_joined and not any((await self.consumer.lag()).values()):
                    break
                await self._read(_POLL_INTERVAL)
        self._is_fresh = False

    async def _read(self, seconds: float) -> None:
        try:
            self._undelivered = await self.consumer.read(self._settings.max_poll_records, seconds)
        except BrokerError as error:
            if error.code.name.endswith("AUTHORIZATION_FAILED"):  # the consumer would never ask again
                self.expiry.cancel()
            raise
        self.consumer._release_records()


class Instances:
    """Each user has names of their own, so another user's instance does not exist for them."""

    def __init__(self, settings: BridgeSettings, nursery: trio.Nursery) -> None:
        self._settings: Final = settings
        self._nursery: Final = nursery
        self._open: Final[dict[tuple[object, ...], Instance]] = {}

    def __len__(self) -> int:
        return len(self._open)

    async def create(self, caller: Caller, group: str, name: str, options: Options) -> None:
        if (key := _key(caller, group, name)) in self._open:
            raise Refused(40902, "A consumer instance with this name exists already.")
        if len(self._open) >= self._settings.max_consumers:
            raise Refused(50301, "The bridge has as many consumer instances as barnabas.bridge.max.consumers allows.")
        instance = self._open[key] = Instance(self._settings, self._nursery, group, caller, options)
        instance.turn.acquire_nowait()
        await instance.open()
        self._nursery.start_soon(self._expire, key, instance)
        self._rest(instance)

    @asynccontextmanager
    async def using(self, caller: Caller, group: str, name: str) -> AsyncIterator[Instance]:
        if (instance := self._open.get(_key(caller, group, name))) is not None:
            await instance.turn.acquire()
            try:
                if not instance.expiry.cancel_called:
                    instance.caller, instance.expiry.deadline = caller, inf
                    yield instance
                    return
            except AuthenticationFailed:  # its token has expired, although this request has a valid one
                instance.expiry.cancel()
            finally:
                self._rest(instance)
        text = "There is no such consumer instance. It has expired, or another bridge has it. Create it again."
        raise Refused(40403, text)

    async def delete(self, caller: Caller, group: str, name: str) -> None:
        async with self.using(caller, group, name) as instance:
            try:
                await instance.confirm()
            finally:
                del self._open[_key(caller, group, name)]
                instance.expiry.cancel()
                await instance.close()

    def _rest(self, instance: Instance) -> None:
        if self._settings.consumer_idle_seconds > 0:
            instance.expiry.deadline = trio.current_time() + self._settings.consumer_idle_seconds
        instance.turn.release()

    async def _expire(self, key: tuple[object, ...], instance: Instance) -> None:
        try:
            with instance.expiry:
                await trio.sleep_forever()
        finally:
            if self._open.get(key) is instance:
                del self._open[key]
            await instance.close()


def _key(caller: Caller, group: str, name: str) -> tuple[object, ...]:
    return caller.is_kafka_user, caller.name, group, name
