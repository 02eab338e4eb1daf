"""Where Connect and SQL keep their state: in a compacted topic, or for a standalone process in memory."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Final, Protocol, TypeAlias

import msgspec
import trio

from barnabas.client.cluster import Cluster
from barnabas.client.consumer import Consumer
from barnabas.client.errors import (
    AuthenticationFailed,
    BrokerError,
    ClientError,
    ConfigurationError,
    UnreadableRecords,
    may_pass,
)
from barnabas.client.positions import ConsumerRecord
from barnabas.client.producer import Producer
from barnabas.client.producer.producer import SupervisedProducer
from barnabas.protocol.errors import ErrorCode
from barnabas.runtime.logging import get_logger
from barnabas.service.changes import Changes
from barnabas.service.topics import check_compacted, create_if_missing

log = get_logger("barnabas.connect.herder")

Pair: TypeAlias = tuple[bytes, bytes | None]
Replay: TypeAlias = Callable[[bytes | None, bytes | None, int], None]
"""Takes a record's key, value and offset. Raises ValueError if they make no sense."""

_PAUSE: Final = 0.5
_TRANSACTION_SECONDS: Final = 10.0
_FIRST_BACKOFF: Final = 0.05
_LONGEST_BACKOFF: Final = 1.0
_FENCED: Final = (
    ErrorCode.PRODUCER_FENCED,
    ErrorCode.INVALID_PRODUCER_EPOCH,
    ErrorCode.INVALID_TXN_STATE,
    ErrorCode.INVALID_PRODUCER_ID_MAPPING,
    ErrorCode.TRANSACTION_ABORTABLE,
)


class Log(Protocol):
    """The methods raise ClientError."""

    async def follow(self, replay: Replay, task_status: trio.TaskStatus[None]) -> None:
        """Replay all records, report the start, and go on with new ones until cancelled."""

    async def catch_up(self) -> None:
        """Replay all that is committed by now."""

    async def append(self, pairs: Sequence[Pair]) -> None:
        """Return once they are replayed."""

    async def append_decided(self, decide: Callable[[], Sequence[Pair]]) -> None:
        """Append all records of a decision or none, with no other record since the last that was replayed before it."""


class MemoryLog:
    """It keeps nothing, because its one reader is always up to date."""

    def __init__(self) -> None:
        self._replay: Replay | None = None
        self._end = 0

    async def follow(self, replay: Replay, task_status: trio.TaskStatus[None]) -> None:
        self._replay = replay
        task_status.started()

    async def catch_up(self) -> None:
        await trio.lowlevel.checkpoint()

    async def append(self, pairs: Sequence[Pair]) -> None:
        await self.append_decided(lambda: pairs)

    async def append_decided(self, decide: Callable[[], Sequence[Pair]]) -> None:
        assert self._replay is not None
        await trio.lowlevel.checkpoint()
        for key, value in decide():
            self._replay(key, value, self._end)
            self._end += 1


class CompactedTopic(msgspec.Struct, frozen=True):
    """A topic, and how it is created if it is missing."""

    name: str
    partitions: int
    replicas: int | None
    """None means three, or fewer in a smaller cluster."""
    configs: Mapping[str, str]


class TopicLog:
    """Any worker may write, so workers never have to reach each other. A decided append goes like this:

    1. Begin a transaction. All workers share one transactional id, so this ends that of any other worker.
    2. Read the topic to its end, and decide.
    3. Write the records. If they do not start at that end, somebody else was first: abort, and try again.
    4. Commit. If no answer comes, the next transaction settles the outcome, and the topic then shows it.
    """

    def __init__(self, cluster: Cluster, topic: CompactedTopic, transactional_id: str | None = None) -> None:
        """With a `transactional_id` the topic must have one partition."""
        self._cluster: Final = cluster
        self._topic: Final = topic
        self._transactional_id: Final = transactional_id
        self._replay: Replay | None = None
        self._next: dict[tuple[str, int], int] = {}
        self._progress: Final = Changes()
        self._catching_up: Final = self._new_consumer()
        self._producer: Final = SupervisedProducer[bytes, bytes | None](
            cluster, delivery_timeout=cluster.request_timeout
        )
        self._reading: Final = trio.Lock()
        self._writing: Final = trio.StrictFIFOLock()
        self._in_doubt: Final[dict[int, bool]] = {}
        """The first offsets of the current decision's attempts, and whether each has turned out to be committed."""

    # Reading

    async def follow(self, replay: Replay, task_status: trio.TaskStatus[None]) -> None:
        self._replay = replay
        self._next = {(self._topic.name, number): 0 for number in range(await self._prepare_topic())}
        async with self._producer, self._catching_up, self._new_consumer() as following:
            await self.catch_up()
            task_status.started()
            while True:
                try:
                    await following.assign(self._next)
                    async for records in following.batches():
                        self._take(records)
                except UnreadableRecords:
                    raise
                except ClientError as error:
                    log.warning("a topic of the workers cannot be read", topic=self._topic.name, reason=str(error))
                    await trio.sleep(_PAUSE)

    async def catch_up(self) -> None:
        consumer = self._catching_up
        ends = await consumer.offsets(dict.fromkeys(self._next, "latest"))
        async with self._reading:
            if behind := {place: offset for place, offset in self._next.items() if offset < ends[place]}:
                await consumer.assign(behind, stop_at_end=True)
                async for records in consumer.batches():
                    self._take(records)
                for place in behind:  # markers and aborted records may follow the last one
                    self._next[place] = max(self._next[place], consumer.position(*place))

    def _new_consumer(self) -> Consumer[bytes | None, bytes | None]:
        return Consumer(self._cluster, isolation_level="read_committed", auto_offset_reset="earliest", fetch_max_wait=5)

    def _take(self, records: Iterable[ConsumerRecord[bytes | None, bytes | None]]) -> None:
        assert self._replay is not None
        for record in records:
            place = (record.topic, record.partition)
            if record.offset < self._next[place]:
                continue  # the other consumer has read it
            self._next[place] = record.offset + 1
            if record.offset in self._in_doubt:
                self._in_doubt[record.offset] = True
            try:
                self._replay(record.key, record.value, record.offset)
            except ValueError as error:
                log.warning("record skipped", topic=record.topic, offset=record.offset, reason=str(error))
        self._progress.announce()

    async def _prepare_topic(self) -> int:
        """Create the topic if it is missing, and check it. Returns its number of partitions."""
        topic, name = self._topic, self._topic.name
        configs = {**topic.configs, "cleanup.policy": "compact"}
        if not await create_if_missing(self._cluster, name, topic.partitions, topic.replicas, configs):
            await check_compacted(self._cluster, name)
        partitions = await self._count_partitions()
        if self._transactional_id is not None and partitions != 1:
            raise ConfigurationError(f"the topic {name} must have one partition, and has {partitions}")
        return partitions

    async def _count_partitions(self) -> int:
        backoff = self._cluster.backoff(f"waiting for the topic {self._topic.name}")
        while True:
            try:
                return len((await self._cluster.topic(self._topic.name)).partitions)
            except BrokerError as error:
                if error.code != ErrorCode.UNKNOWN_TOPIC_OR_PARTITION:
                    raise
                await backoff.wait(error)

    # Writing

    async def append(self, pairs: Sequence[Pair]) -> None:
        receipts = [await self._producer.send_soon(self._topic.name, value, key=key) for key, value in pairs]
        written = [await receipt.wait() for receipt in receipts]
        ends = {(each.topic, each.partition): each.offset for each in written}
        await self._progress.until(lambda: all(self._next.get(place, end + 1) > end for place, end in ends.items()))

    async def append_decided(self, decide: Callable[[], Sequence[Pair]]) -> None:
        """Tries until it is cancelled, unless the brokers refuse for good."""
        async with self._writing:
            await self.catch_up()
            if not decide():  # most refusals and idle decisions need no transaction
                return
            self._in_doubt.clear()
            backoff = _FIRST_BACKOFF
            while not await self._attempt(decide):
                await trio.sleep(backoff * (1 + self._cluster.rng.random()))
                backoff = min(2 * backoff, _LONGEST_BACKOFF)

    async def _attempt(self, decide: Callable[[], Sequence[Pair]]) -> bool:
        """Returns whether the decision is written, or needs no records."""
        producer = SupervisedProducer[bytes, bytes | None](
            self._cluster, transactional_id=self._transactional_id, transaction_timeout=_TRANSACTION_SECONDS
        )
        try:
            async with producer, producer.transaction():
                await self.catch_up()
                if any(self._in_doubt.values()) or not (pairs := decide()):
                    return True
                last = await self._send_at_end(producer, pairs)
        except ClientError as error:
            if not _may_succeed_later(error):
                raise
            log.debug("a change is tried again", topic=self._topic.name, reason=str(error))
            return False
        await self._progress.until(lambda: self._next[self._topic.name, 0] > last)
        return True

    async def _send_at_end(self, producer: Producer[bytes, bytes | None], pairs: Sequence[Pair]) -> int:
        """Returns the last record's offset."""
        name, end = self._topic.name, self._next[self._topic.name, 0]
        receipts = [await producer.send_soon(name, value, key=key, partition=0) for key, value in pairs]
        offsets = [(await receipt.wait()).offset for receipt in receipts]
        if offsets[0] < end:
            raise ConfigurationError(f"the topic {name} has lost records. If it was deleted, start the workers again")
        if offsets[0] > end:
            raise _Overtaken(f"{name} has newer records")
        self._in_doubt[end] = False
        return offsets[-1]


class _Overtaken(ClientError):
    """Another worker has written since this one decided."""


def _may_succeed_later(error: ClientError) -> bool:
    if isinstance(error, BrokerError):
        return error.code in _FENCED or may_pass(error.code)
    return not isinstance(error, ConfigurationError | AuthenticationFailed)
