"""Where the services keep their state: in a compacted topic, or for a standalone process in memory."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from typing import Final, Protocol, TypeAlias

import msgspec
import trio

from barnabas.client.admin.admin import Admin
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
from barnabas.client.offsets import required_offsets
from barnabas.client.positions import ConsumerRecord
from barnabas.client.producer import Producer
from barnabas.client.producer.producer import SyncedProducer
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.types import TopicPartition
from barnabas.runtime.logging import get_logger
from barnabas.service.backoff import retry
from barnabas.service.changes import Changes
from barnabas.service.topics import check_compacted, create_if_missing, create_synced, make_synced

log = get_logger(__name__)

Pair: TypeAlias = tuple[bytes, bytes | None]
Replay: TypeAlias = Callable[[bytes | None, bytes | None, int], None]
"""Takes a record's key, value and offset. Raises ValueError if they make no sense."""

_PAUSE: Final = 0.5
_TRANSACTION_SECONDS: Final = 10.0
_LONGEST_BACKOFF: Final = 1.0
_FENCED: Final = (
    ErrorCode.PRODUCER_FENCED,
    ErrorCode.INVALID_PRODUCER_EPOCH,
    ErrorCode.INVALID_TXN_STATE,
    ErrorCode.INVALID_PRODUCER_ID_MAPPING,
    ErrorCode.TRANSACTION_ABORTABLE,
    ErrorCode.UNKNOWN_PRODUCER_ID,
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

    async def prepare(self, cluster: Cluster, *, may_change: bool = False, synced: bool = False) -> None:
        """Create the topic, or check that it keeps its records. Raises ClientError.

        `synced` asks for `flush.messages=1`. Offsets must not have it: they would outlive records that are not synced.
        """
        configs = {**self.configs, "cleanup.policy": "compact"}
        create = create_synced if synced else create_if_missing
        if not await create(cluster, self.name, self.partitions, self.replicas, configs):
            await check_compacted(cluster, self.name, may_change=may_change)
            if synced:
                await make_synced(cluster, self.name)


class RecordsLost(ClientError):
    """The topic no longer has what was read from it."""

    def __init__(
        self,
        topic: str,
        sign: str = "ends before the offset already read",
        cure: str = "Restore it, and start the service again",
    ) -> None:
        super().__init__(f"the topic {topic} has lost records: it {sign}. {cure}")


def _with_advice(error: UnreadableRecords) -> UnreadableRecords:
    return UnreadableRecords(f"{error}. Make a replica with a good copy the leader, or restore the topic")


class Overtaken(ClientError):
    """Another process has written since this one decided."""


class Cursor:
    """How far a topic has been read. It holds no connection."""

    def __init__(self, topic: str) -> None:
        self.topic: Final = topic
        self.positions: dict[TopicPartition, int] = {}
        self._topic_id = b""

    def _check_same_topic(self, cluster: Cluster) -> None:
        if (found := cluster.view.topics.get(self.topic)) and any(found.topic_id):
            self._topic_id = self._topic_id or found.topic_id
            if found.topic_id != self._topic_id:
                raise RecordsLost(self.topic, "was deleted and created again")

    def _check_ends(self, ends: Mapping[TopicPartition, int], known: Mapping[TopicPartition, int]) -> None:
        if any(ends.get(topic_partition, 0) < offset for topic_partition, offset in known.items()):
            raise RecordsLost(self.topic)

    async def read_to_end(
        self, cluster: Cluster, apply: Callable[[bytes | None, bytes | None], None], *, anew: bool
    ) -> None:
        """Read to the true end, which waits for open transactions: committed records may lie behind one."""
        topic_partitions = [(self.topic, number) for number in (await cluster.topic(self.topic)).partitions]
        ends = required_offsets(await Admin(cluster).list_offsets(dict.fromkeys(topic_partitions, "latest")))
        self._check_same_topic(cluster)
        self._check_ends(ends, self.positions)
        if anew:
            self.positions.clear()
        if not (
            ends := {
                topic_partition: end
                for topic_partition, end in ends.items()
                if end > self.positions.get(topic_partition, 0)
            }
        ):
            return
        async with _consumer(cluster, 0.1) as consumer:
            await consumer.assign(
                {topic_partition: self.positions.get(topic_partition, "earliest") for topic_partition in ends}
            )
            while any(consumer.position(*topic_partition) < end for topic_partition, end in ends.items()):
                try:
                    columns = await consumer.read_columns(max_wait=0.02)
                except UnreadableRecords as error:
                    raise _with_advice(error) from None
                if columns is not None:
                    for key, value in zip(columns.keys, columns.values, strict=True):
                        apply(key, value)
                    self.positions[self.topic, columns.partition] = columns.offsets[-1] + 1
            self.positions.update({topic_partition: consumer.position(*topic_partition) for topic_partition in ends})


class Follower(Cursor):
    """Replays committed records as they come. Any process may write, so they never have to reach each other:

    1. Begin a transaction. All share one transactional id, so this ends that of any other process.
    2. Read the topic to its end, and decide.
    3. Write the records. If they do not start at that end, somebody else was first: abort, and try again.
    4. Commit. If no response comes, the next transaction settles the outcome, and the topic then shows it.
    """

    def __init__(self, cluster: Cluster, topic: str, transactional_id: str | None = None) -> None:
        super().__init__(topic)
        self._transactional_id: Final = transactional_id
        self._writing: Final = trio.StrictFIFOLock()
        self.after_commit: Callable[[], Awaitable[None]] | None = None
        """Runs before a decision is confirmed."""
        self.trouble = ""
        """Why the last attempt to write failed, if it did."""
        self.positions = {(topic, 0): 0}
        self.is_ready = False
        """Whether all records that existed at the start have been read."""
        self._in_doubt: Final[dict[int, bool]] = {}
        """The first offsets of a decision's attempts, and whether each has turned out to be committed."""
        self._cluster: Final = cluster
        self._replay: Replay | None = None
        self._progress: Final = Changes()
        self._catching_up: Final = _consumer(cluster)
        self._reading: Final = trio.Lock()

    @property
    def next(self) -> int:
        """The offset up to which the first partition is replayed."""
        return self.positions[self.topic, 0]

    async def follow(self, replay: Replay, task_status: trio.TaskStatus[None]) -> None:
        self._replay = replay
        async with self._catching_up, _consumer(self._cluster) as following:
            await self.catch_up()
            self.is_ready = True
            task_status.started()
            while True:
                try:
                    await following.assign(self.positions)
                    async for records in following.batches():
                        self._take(records)
                except UnreadableRecords as error:
                    self._corrupt(_with_advice(error))
                except ClientError as error:
                    log.warning("a service's topic cannot be read", topic=self.topic, reason=str(error))
                    await trio.sleep(_PAUSE)

    async def catch_up(self) -> None:
        consumer = self._catching_up
        known = dict(self.positions)  # the other consumer may read on while the broker's response is on its way
        ends = await consumer.offsets(dict.fromkeys(known, "latest"))
        self._check_same_topic(self._cluster)
        self._check_ends(ends, known)
        async with self._reading:
            while behind := {
                topic_partition: offset
                for topic_partition, offset in self.positions.items()
                if offset < ends[topic_partition]
            }:
                try:
                    await consumer.assign(behind, stop_at_end=True)
                    async for records in consumer.batches():
                        self._take(records)
                except UnreadableRecords as error:
                    self._corrupt(_with_advice(error))
                    continue
                for topic_partition in behind:  # markers and aborted records may follow the last one
                    self.positions[topic_partition] = max(
                        self.positions[topic_partition], consumer.position(*topic_partition)
                    )
                self._progress.announce()
                return

    async def wait_for(self, offset: int) -> None:
        """Until the first partition's record at this offset is replayed."""
        await self._progress.until(lambda: self.next > offset)

    async def append_decided(self, decide: Callable[[], Sequence[Pair]]) -> None:
        """Tries until it is cancelled, unless the brokers refuse for good."""
        async with self._writing:
            await self.catch_up()
            if not decide():  # most refusals and idle decisions need no transaction
                return
            self._in_doubt.clear()
            await retry(lambda: self._attempt(decide), _LONGEST_BACKOFF, self._cluster.rng.random)
        if self.after_commit is not None:
            await self.after_commit()

    async def _attempt(self, decide: Callable[[], Sequence[Pair]]) -> bool:
        """Returns whether the decision is written, or needs no records."""
        producer = SyncedProducer[bytes, bytes | None](
            self._cluster, transactional_id=self._transactional_id, transaction_timeout=_TRANSACTION_SECONDS
        )
        try:
            async with producer, producer.transaction():
                await self.catch_up()
                if any(self._in_doubt.values()) or not (pairs := decide()):
                    return True
                offsets = await self._send_at_end(producer, pairs)
                self._in_doubt[offsets[0]] = False
        except ClientError as error:
            if not _may_succeed_later(error):
                raise
            log.debug("a change is tried again", topic=self.topic, reason=str(error))
            self.trouble = str(error)
            return False
        self.trouble = ""
        await self.wait_for(offsets[-1])
        return True

    async def _send_at_end(self, producer: Producer[bytes, bytes | None], pairs: Iterable[Pair]) -> list[int]:
        """Step 3, with no `await` since the decision. Returns the records' offsets."""
        end = self.next
        receipts = [await producer.send_soon(self.topic, value, key=key, partition=0) for key, value in pairs]
        offsets = [(await receipt.wait()).offset for receipt in receipts]
        self._check_same_topic(self._cluster)
        self._check_start(offsets[0], end)
        return offsets

    def _check_start(self, first: int, end: int) -> None:
        if first != end:
            raise RecordsLost(self.topic) if first < end else Overtaken(f"{self.topic} has newer records")

    def _take(self, records: Iterable[ConsumerRecord[bytes | None, bytes | None]]) -> None:
        assert self._replay is not None
        self._check_same_topic(self._cluster)
        for record in records:
            topic_partition = (record.topic, record.partition)
            if record.offset < self.positions[topic_partition]:
                continue  # the other consumer has read it
            self.positions[topic_partition] = record.offset + 1
            if record.offset in self._in_doubt:
                self._in_doubt[record.offset] = True
            try:
                self._replay(record.key, record.value, record.offset)
            except ValueError as error:
                self._skip(record.offset, error)
        self._progress.announce()

    def _skip(self, offset: int, error: Exception) -> None:
        log.warning("record skipped", topic=self.topic, offset=offset, reason=str(error))

    def _corrupt(self, error: UnreadableRecords) -> None:
        raise error


class TopicLog(Follower):
    """A `Log` that creates its topic, and can also append without deciding."""

    def __init__(self, cluster: Cluster, topic: CompactedTopic, transactional_id: str | None = None) -> None:
        """With a `transactional_id` the topic must have one partition."""
        super().__init__(cluster, topic.name, transactional_id)
        self._wanted: Final = topic
        self._producer: Final = SyncedProducer[bytes, bytes | None](cluster, delivery_timeout=cluster.request_timeout)

    async def follow(self, replay: Replay, task_status: trio.TaskStatus[None]) -> None:
        await self._wanted.prepare(self._cluster, synced=self._transactional_id is not None)
        partitions = await self._count_partitions()
        if self._transactional_id is not None and partitions != 1:
            raise ConfigurationError(f"the topic {self.topic} must have one partition, and has {partitions}")
        self.positions = {(self.topic, number): 0 for number in range(partitions)}
        async with self._producer:
            await super().follow(replay, task_status)

    async def _count_partitions(self) -> int:
        backoff = self._cluster.backoff(f"waiting for the topic {self.topic}")
        while True:
            try:
                return len((await self._cluster.topic(self.topic)).partitions)
            except BrokerError as error:
                if error.code != ErrorCode.UNKNOWN_TOPIC_OR_PARTITION:
                    raise
                await backoff.wait(error)

    async def append(self, pairs: Sequence[Pair]) -> None:
        receipts = [await self._producer.send_soon(self.topic, value, key=key) for key, value in pairs]
        written = [await receipt.wait() for receipt in receipts]
        ends = {(each.topic, each.partition): each.offset for each in written}
        await self._progress.until(
            lambda: all(self.positions.get(topic_partition, end + 1) > end for topic_partition, end in ends.items())
        )


def _consumer(cluster: Cluster, wait: float = 5) -> Consumer[bytes | None, bytes | None]:
    return Consumer(cluster, fetch_max_wait=wait)


def _may_succeed_later(error: ClientError) -> bool:
    if isinstance(error, BrokerError):
        return error.code in _FENCED or may_pass(error.code)
    return not isinstance(error, ConfigurationError | AuthenticationFailed | RecordsLost | UnreadableRecords)
