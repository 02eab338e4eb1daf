"""The producer: `async with Producer(bootstrap) as producer: await producer.send("topic", b"value")`."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable
from contextlib import AsyncExitStack
from functools import partial
from math import inf
from types import TracebackType
from typing import TYPE_CHECKING, Any, Final, Generic, Literal, Self, Unpack

import trio
from msgspec.structs import asdict, replace

from barnabas.client.arguments.checked import checked_arguments
from barnabas.client.background import Background
from barnabas.client.callers.outputs import Output, sources
from barnabas.client.callers.signals import flushed_at_sigterm
from barnabas.client.cluster import Bootstrap, Cluster, cluster_for
from barnabas.client.delays.records import Delayed, due_time, waiting_topic, wrap
from barnabas.client.errors import ClientClosed, ConfigurationError, RecordsDropped
from barnabas.client.metadata import TopicView
from barnabas.client.partitioner import AnyPartitioner, Partitioner, StickyPartitioner, partition_for_key
from barnabas.client.producer.accumulator import Batcher, BatcherConfig
from barnabas.client.producer.closing import Closing
from barnabas.client.producer.column_receipts import ColumnsMetadata, ColumnsReceipt
from barnabas.client.producer.columns import Given, HeaderColumn, Plain, TimestampColumn
from barnabas.client.producer.placing import Placer
from barnabas.client.producer.producer_batch import record_size
from barnabas.client.producer.receipts import Event
from barnabas.client.producer.receipts import Receipt as Receipt
from barnabas.client.producer.receipts import RecordMetadata as RecordMetadata
from barnabas.client.producer.record_arguments import Headers, destination, plain_record, timestamp_ms
from barnabas.client.producer.sender import Sender, topic_to_write
from barnabas.client.producer.traced import end_after_placement, end_with_record, end_with_runs
from barnabas.client.producer.transacting import Transacting
from barnabas.client.producer.unplaced_receipts import UnplacedColumnsReceipt, UnplacedReceipt
from barnabas.client.security import SecuritySettings
from barnabas.client.serializer import AnySerializer, LookUpFirst, serializers
from barnabas.client.settings import check_acks, check_at_least, check_compression, settings_of
from barnabas.client.tracing import spans_for
from barnabas.client.wrong_loop import TrioClient
from barnabas.protocol.records.loops import plain_size
from barnabas.protocol.types import Buffer

if TYPE_CHECKING:
    from datetime import datetime, timedelta

    from typing_extensions import TypeVar

    from barnabas.client.spans import Spans
    from barnabas.client.statistics import ProducerStatistics

    K = TypeVar("K", default=Buffer | None)
    V = TypeVar("V", default=Buffer | None)
else:
    from typing import TypeVar

    K, V = TypeVar("K"), TypeVar("V")

_NOT_OPEN: Final = "the producer is not open: use it inside its `async with` block, or after start()"
_YIELD_AFTER: Final = 0.02
"""Seconds after which a task that sends between pieces of plain work lets the others run."""
Acks = Literal["all", -1, 0, 1]
CompressionName = Literal["none", "gzip", "snappy", "lz4", "zstd"]


@checked_arguments
class Producer(TrioClient, Transacting, Generic[K, V]):
    """Sends records in batches, in order within each partition. By default retries never store a record twice.

    Open it with `async with`. The end of the block waits for records that are not yet acknowledged, at most for the
    delivery timeout. After an exception, Ctrl-C or a cancellation it waits five seconds. Receipts report the records
    that failed. If nobody has their receipts, `flush` or the end of the block raises RecordsDropped.
    """

    _new_event: Callable[[], Event] = trio.Event
    _is_supervised = False
    _syncs = False
    _sequence = 0
    """Orders delayed records that are due at the same time."""

    @settings_of("Producer")
    def __init__(
        self,
        bootstrap: Bootstrap | Cluster,
        *,
        acks: Acks = "all",
        compression: CompressionName = "none",
        linger: float = 0.0,
        batch_size: int = 16384,
        buffer_memory: int = 32 * 1024 * 1024,
        enable_idempotence: bool | None = None,
        delivery_timeout: float = 120.0,
        request_timeout: float = 30.0,
        key_serializer: AnySerializer[K] | None = None,
        value_serializer: AnySerializer[V] | None = None,
        partitioner: AnyPartitioner = "murmur2_random",
        transactional_id: str | None = None,
        transaction_timeout: float = 60.0,
        client_id: str = "barnabas-producer",
        tracing: bool | None = None,
        **security: Unpack[SecuritySettings],
    ) -> None:
        """Args, named as Kafka's settings:

        bootstrap: host:port, or several in a list or with commas; or an open Cluster, which stays open.
        acks: replicas that must have a record before it is acknowledged: "all" in-sync ones, 1 (the leader) or 0.
        compression: the codec of batches: "none", "gzip", "snappy", "lz4" or "zstd".
        linger: seconds to wait for more records before a batch is sent. Records also gather while another batch is
            on its way.
        batch_size: bytes of a batch before compression. A larger record gets a batch of its own.
        buffer_memory: bytes that may wait for acknowledgement. When they are used up, `send` and `send_soon` wait.
        enable_idempotence: retries never store a record twice. Needs acks="all", and is then on by default.
        delivery_timeout: seconds until a record fails, including retries and the wait for its topic's metadata.
        request_timeout: seconds that a broker has for a response.
        key_serializer, value_serializer: functions that turn keys and values into bytes or None. `send` raises their
            errors.
        partitioner: chooses the partition from the key. The default is Java's, and "consistent_random" is librdkafka's.
            Its other names work too. A function takes the topic, the key's bytes and the number of partitions, and
            returns a partition, or None for any.
        transactional_id: turns on transactions: every record must then be sent inside `transaction()`. A later producer
            with the same id ends this one's transaction.
        transaction_timeout: seconds until the cluster aborts a transaction.
        tracing: whether sends get OpenTelemetry spans, and records their context. By default they do if the program
            has set a tracer provider when it opens the producer.
        security: TLS and SASL, see SecuritySettings.
        """
        self._acks: Final = check_acks(acks, True if transactional_id is not None else enable_idempotence)
        self._stack: Final = AsyncExitStack()
        self._owned: Final = not isinstance(bootstrap, Cluster)
        self.cluster: Final[Cluster] = cluster_for(bootstrap, client_id, request_timeout, security)
        self._serializers: Final = serializers(key_serializer, value_serializer)
        self._buffer_memory: Final = buffer_memory
        self._claimed = 0
        """The bytes of columns that wait for room. Smaller sends leave it to them."""
        check_at_least(
            batch_size=(batch_size, 1),
            buffer_memory=(buffer_memory, 1),
            linger=(linger, 0),
            delivery_timeout=(delivery_timeout, 0.001),
        )
        idempotent = self._acks == -1 if enable_idempotence is None else enable_idempotence
        config = BatcherConfig(
            batch_size,
            linger,
            delivery_timeout,
            check_compression(compression),
            idempotent,
            transactional_id is not None,
        )
        self._batcher = Batcher(config, self.cluster.rng.random)
        self._transactions = None
        if transactional_id is not None:
            from barnabas.client.producer.transactions import Transactions  # noqa: PLC0415 - saves 20 ms at start

            self._transactions = Transactions(self.cluster, self._batcher, transactional_id, transaction_timeout)
        self._sender = Sender(self.cluster, self._batcher, self._acks, self._transactions, syncs=self._syncs)
        self._closing: Closing | None = None
        self._output: Output | None = None
        self._yield_at = inf
        self._begun = 0
        self._partitioner: Final = Partitioner(partitioner, StickyPartitioner(batch_size, self.cluster.rng.choice))
        self._placer: Final = Placer(self.cluster, self._batcher, self._sender, self._partitioner, self._new_event)
        self._tracing: Final = tracing
        self._spans: Spans | None = None
        self._open = False
        self._now: Callable[[], float] = trio.current_time

    async def __aenter__(self) -> Self:
        if self._open:
            raise ConfigurationError("the client is open already")
        self._spans = spans_for(self._tracing, self.cluster.client_id)
        if self._owned:
            await self._stack.enter_async_context(self.cluster)
        nursery = await self._stack.enter_async_context(Background())
        if self._transactions is None and not self._is_supervised:
            flush = partial(trio.from_thread.run, self._drain, trio_token=trio.lowlevel.current_trio_token())
            self._stack.enter_context(flushed_at_sigterm(flush))
            self._output = self._sender.losses.output = Output(self._drain, lambda: not self._sender.ended)
            self._stack.callback(self._output.close)
        self._stack.push_async_exit(self._close)
        nursery.start_soon(self._sender.run, nursery, self._placer.do_what_is_due)
        self._now = trio.lowlevel.current_clock().current_time  # called for each record, so skip trio's lookup
        self._open = True
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, tb: TracebackType | None
    ) -> bool | None:
        return await self._stack.__aexit__(kind, error, tb)

    async def send(
        self,
        topic: str,
        value: V,
        *,
        key: K | None = None,
        headers: Headers = (),
        partition: int | None = None,
        timestamp: int | datetime | None = None,
        delay: float | timedelta | None = None,
        at: int | datetime | None = None,
    ) -> RecordMetadata:
        """Send one record and wait until it is acknowledged. Call it from several tasks to fill batches.

        Without `partition` the key chooses the partition; without a key, any partition is used. `timestamp` is in ms
        or a datetime, by default now. Raises ClientError. If you cancel the call, the record may still be sent.

        With `delay` (seconds or a timedelta) or `at` (ms or a datetime with a time zone), the record reaches the topic
        at that time, at most a year from now. The result is then its position in the waiting topic.
        """
        receipt = await self.send_soon(
            topic, value, key=key, headers=headers, partition=partition, timestamp=timestamp, delay=delay, at=at
        )
        try:
            return await receipt.wait()
        except Exception:
            receipt._withdraw()
            raise

    async def send_soon(  # noqa: C901 - a call for each step would slow every record
        self,
        topic: str,
        value: V,
        *,
        key: K | None = None,
        headers: Headers = (),
        partition: int | None = None,
        timestamp: int | datetime | None = None,
        delay: float | timedelta | None = None,
        at: int | datetime | None = None,
    ) -> Receipt:
        """Send one record like `send`, but return a receipt at once instead of waiting for the acknowledgement.

        Records of one task keep their order within a partition. The call waits only while `buffer_memory` is full. It
        is a checkpoint only once a batch, and every 20 ms. The receipt reports a topic that is missing.
        """
        if not self._open:
            raise ClientClosed(_NOT_OPEN)
        begun = self._begun
        if self._sender.woken:
            await self._let_sender_run()  # it has had work since a batch was started
        if topic.__class__ is not str or (partition is not None and partition.__class__ is not int):
            topic, partition = destination(topic, partition)
        key_bytes: Any = key
        value_bytes: Any = value
        if self._serializers is not None:
            try:
                key_bytes, value_bytes = self._serializers.apply(topic, key, value)
            except LookUpFirst as missing:
                key_bytes, value_bytes = await self._serializers.apply_after(missing, topic, key, value)
        pairs: Any = headers
        size = plain_size(key_bytes, value_bytes, pairs)
        if size < 0:
            key_bytes, value_bytes, pairs, size = plain_record(key_bytes, value_bytes, pairs, self._serializers)
        pairs = tuple(pairs)
        if delay is not None or at is not None:
            due, delayed = (
                due_time(delay, at, timestamp, time.time()),
                Delayed(key_bytes, value_bytes, pairs, partition),
            )
            topic, (key_bytes, value_bytes, pairs) = waiting_topic(topic), await self._wrap(topic, delayed, due, size)
            partition, size = 0, record_size(key_bytes, value_bytes, pairs)
        now = self._now()
        if now >= self._yield_at and self._batcher.buffered:
            await self._let_sender_run()
            now = self._now()
            self._yield_at = now + _YIELD_AFTER
        known = self.cluster.known_topic(topic, now)
        if known is None or (partition is not None and partition not in known.partitions):
            known = await self._ask_for(topic, partition) if self._is_supervised else None
            now = self._now()
        if self._batcher.buffered + self._claimed + size > self._buffer_memory:
            await self._wait_for_room(size)
            now = self._now()
        if known is None or topic in self._batcher.unplaced:
            number = None
        elif partition is not None:
            number = partition
        elif key_bytes is not None and self._partitioner.is_default:
            number = partition_for_key(key_bytes, len(known.partitions))
        else:
            number = self._partitioner.partition(known, key_bytes, size)
        if not self._open:
            raise ClientClosed(_NOT_OPEN)
        if self._transactions is not None:
            self._check_may_send(begun)
        elif self._output is not None and sources.get() is not self._output.last_joined:
            self._output.join(sources.get())
        stamp = time.time_ns() // 1_000_000 if timestamp is None else timestamp_ms(timestamp)
        sending = None
        if self._spans is not None:
            sending = self._spans.sending(topic, is_tombstone=value_bytes is None)
            pairs = sending.headers(pairs)
            size = plain_size(key_bytes, value_bytes, pairs)
        if number is None:
            record = Plain([stamp], [key_bytes], [value_bytes], [pairs], [size])
            placement, index = self._placer.hold(topic, partition, record, now, is_alone=False)
            if not index:
                self._yield_at = now + _YIELD_AFTER
            if sending is not None:
                end_after_placement(sending, self._sender, placement, index)
            return UnplacedReceipt(placement, index, stamp)
        batch, index, new = self._batcher.append(topic, number, stamp, key_bytes, value_bytes, pairs, size, now)
        if new:
            self._yield_at = now + _YIELD_AFTER
            self._sender.ended[batch] = self._new_event()
            self._sender.wake()
        if sending is not None:
            end_with_record(sending, self._sender, batch, index)
        return Receipt(batch, index, stamp, self._sender.ended[batch])

    async def send_columns(
        self,
        topic: str,
        values: Iterable[V],
        *,
        keys: Iterable[K | None] | None = None,
        headers: HeaderColumn | None = None,
        partition: int | None = None,
        timestamps: TimestampColumn | None = None,
    ) -> ColumnsMetadata:
        """Send many records, given as a list for each field, and wait until all of them have their result.

        The records go where `send` would put them, in the same order. If a column is wrong, no record is sent. Raises
        the ClientError of the first record that fails: others may be written, unless you use a transaction.
        """
        receipt = await self.send_columns_soon(
            topic, values, keys=keys, headers=headers, partition=partition, timestamps=timestamps
        )
        try:
            return await receipt.wait()
        except Exception:
            receipt._withdraw()
            raise

    async def send_columns_soon(
        self,
        topic: str,
        values: Iterable[V],
        *,
        keys: Iterable[K | None] | None = None,
        headers: HeaderColumn | None = None,
        partition: int | None = None,
        timestamps: TimestampColumn | None = None,
    ) -> ColumnsReceipt:
        """Send records like `send_columns`, but return a receipt at once. You may then change the lists.

        The call waits until `buffer_memory` has room for all records, or is empty. If you cancel it, none is sent.
        Like `send_soon`, it is a checkpoint only once a batch.
        """
        if not self._open:
            raise ClientClosed(_NOT_OPEN)
        topic, partition = destination(topic, partition)
        given = Given(values, keys, headers, timestamps)
        while self._serializers is not None and (missing := given.serialize(topic, self._serializers)) is not None:
            await given.serialize_after(missing, topic, self._serializers)
        return await self._send_plain(topic, given.plain(time.time_ns() // 1_000_000), partition)

    async def _send_plain(self, topic: str, records: Plain, partition: int | None) -> ColumnsReceipt:
        begun = self._begun
        if self._sender.woken:
            await self._let_sender_run()
        if not records.values:
            return ColumnsReceipt(topic, (), ())
        known = self.cluster.known_topic(topic, self._now())
        if known is None or (partition is not None and partition not in known.partitions):
            known = await self._ask_for(topic, partition) if self._is_supervised else None
        if self._batcher.buffered + self._claimed + (size := sum(records.sizes)) > self._buffer_memory:
            await self._wait_for_room(size, claims=True)
        numbers = None
        if known is not None and topic not in self._batcher.unplaced:
            numbers = self._placer.partitions(known, records, partition)
        if not self._open:
            raise ClientClosed(_NOT_OPEN)
        if self._transactions is not None:
            self._check_may_send(begun)
        elif self._output is not None and sources.get() is not self._output.last_joined:
            self._output.join(sources.get())
        sending = None if self._spans is None else self._spans.sending(topic, count=len(records.values))
        if sending is not None:
            records = records.with_headers(sending.headers)
        if numbers is None:
            placement, _ = self._placer.hold(topic, partition, records, self._now(), is_alone=True)
            if sending is not None:
                end_after_placement(sending, self._sender, placement, None)
            return UnplacedColumnsReceipt(placement, records.timestamps)
        runs = self._placer.add(topic, numbers, records, self._now())
        if sending is not None:
            end_with_runs(sending, self._sender, runs)
        return ColumnsReceipt(topic, runs, records.timestamps)

    async def flush(self) -> None:
        """Wait until every record that was sent is acknowledged or has failed.

        Raises RecordsDropped, once, for failed records whose receipts the program has dropped without a look.
        """
        await self._drain()
        if not self._is_supervised and (count := self._sender.losses.take()):
            raise RecordsDropped(count, self._sender.losses.why)

    async def _drain(self) -> None:
        """A flush that the program has not asked for must leave the report of losses to one that it has."""
        await super().flush()

    async def _wrap(
        self, target: str, record: Delayed, due: int, size: int
    ) -> tuple[bytes, bytes, tuple[tuple[str, bytes | None], ...]]:
        """The forwarder has the default partitioner, so only other choices need the target's metadata."""
        if (partition := record.partition) is not None or not self._partitioner.is_default:
            known = self.cluster.known_topic(target, self._now())
            if known is None or (partition is not None and partition not in known.partitions):
                known = await self._ask_for(target, partition)
            if partition is None:
                record = replace(record, partition=self._partitioner.partition(known, record.key, size))
        self._sequence = max(self._sequence + 1, time.time_ns())
        return wrap(record, due, self._sequence, self.cluster.rng.getrandbits(64))

    def _call_after(self, receipt: Receipt | None, call: Callable[[], None]) -> None:
        """Call when the record's batch has ended, and at once without one. An unplaced record then moves on."""
        if receipt is not None and receipt._batch in self._sender.ended:
            self._sender.watchers.setdefault(receipt._batch, []).append(call)
        else:
            call()

    async def _let_sender_run(self) -> None:
        """Under asyncio, the methods that send run in the caller's task. They reach trio only through methods."""
        await trio.lowlevel.checkpoint()

    async def _ask_for(self, topic: str, partition: int | None) -> TopicView:
        """The topic's metadata. It must have this partition."""
        known = await topic_to_write(self.cluster, topic)
        if partition is not None and partition not in known.partitions:
            await self.cluster.check_partition(topic, partition)
        return known

    async def _wait_for_room(self, size: int, *, claims: bool = False) -> None:
        """Wait until the buffer has room for this size. What can never fit is sent alone.

        A call that `claims` keeps single records from taking the room as it becomes free.
        """
        batcher, began, claim = self._batcher, self._now(), size if claims else 0
        self._claimed += claim
        try:
            while self._open and batcher.buffered:
                if batcher.buffered + size + (0 if claims else self._claimed) <= self._buffer_memory:
                    break
                await self._sender.room.wait()
        finally:
            self._claimed -= claim
            batcher.counts.buffer_wait += self._now() - began

    def statistics(self) -> ProducerStatistics:
        """The producer's figures. No broker is asked."""
        from barnabas.client.statistics import ProducerStatistics  # noqa: PLC0415 - saves 5 ms at start

        return ProducerStatistics(
            self.cluster.statistics().brokers,
            records_failed=self._batcher.lost_records,
            buffered_records=self._batcher.pending_records,
            buffered_bytes=self._batcher.buffered,
            **asdict(self._batcher.counts),
        )

    def _begin_closing(self) -> Closing:
        self._closing = Closing(
            self._batcher,
            self._sender,
            is_transactional=self._transactions is not None,
            is_supervised=self._is_supervised,
        )
        return self._closing

    async def _close(
        self, kind: type[BaseException] | None, error: BaseException | None, tb: TracebackType | None
    ) -> None:
        has_waited = self._closing is not None  # a blocking producer does that in its caller's thread
        closing = self._closing or self._begin_closing()
        self._open = False  # the flush would not wait for the later records of other tasks
        try:
            if not has_waited:
                await closing.deliver(error, self._drain)
        except BaseException as late:
            error = late
            raise
        finally:
            self._closing = None
            closing.end(error)


class SupervisedProducer(Producer[K, V]):
    """For Barnabas's own services, which account for their records themselves. A cancellation ends it at once, because
    a task that has lost its place must write no more. It waits for a topic's metadata before it accepts a record,
    because services tell a topic that is refused from a record that is.
    """

    _is_supervised = True


class SyncedProducer(SupervisedProducer[K, V]):
    """A partition with one replica has its records on disk before the response. Only Barnabas's brokers do that."""

    _syncs = True
