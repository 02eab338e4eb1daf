"""The clients for synchronous code: `with Producer(bootstrap) as producer: producer.send("topic", b"value")`.

Each client runs the trio client in a thread of its own. Names, arguments, results and errors are the same, so
`barnabas.client` describes them. Any thread may call. Ctrl-C interrupts a call in the main thread, and leaving the
`with` block closes the client.
"""

from __future__ import annotations

import atexit
import logging
import os
import threading
import time
import weakref
from collections.abc import Awaitable, Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress
from functools import partial
from multiprocessing import parent_process, util
from typing import TYPE_CHECKING, Any, Final, Generic, Self, TypeVar, Unpack

import trio

from barnabas import system
from barnabas.client.admin.admin import Admin as AsyncAdmin
from barnabas.client.arguments import nouns, rules
from barnabas.client.arguments.rules import wrong
from barnabas.client.blocking.client_thread import BlockingClient, ClientThread, check_may_wait
from barnabas.client.blocking.columns import ColumnsReceipt
from barnabas.client.blocking.consumer import Consumer as Consumer
from barnabas.client.blocking.methods import calls_sync, waits
from barnabas.client.blocking.outbox import Outbox, Parcel
from barnabas.client.callers.signals import flushed_at_sigterm
from barnabas.client.delays.records import due_time, waiting_topic
from barnabas.client.errors import ClientClosed, ClientError, ConfigurationError
from barnabas.client.groups.committed import OffsetAndMetadata
from barnabas.client.groups.member import Generation
from barnabas.client.producer.column_receipts import ColumnsMetadata
from barnabas.client.producer.columns import Given, HeaderColumn, TimestampColumn
from barnabas.client.producer.offset_source import OffsetSource, to_commit
from barnabas.client.producer.producer import Producer as AsyncProducer
from barnabas.client.producer.receipts import Receipt as AsyncReceipt
from barnabas.client.producer.receipts import RecordMetadata
from barnabas.client.producer.record_arguments import Headers, destination, plain_record
from barnabas.client.serializer import LookUpFirst, Serializers, serializers
from barnabas.protocol.records.loops import plain_size
from barnabas.protocol.types import TopicPartition

if TYPE_CHECKING:
    from datetime import datetime, timedelta

    from barnabas.client.blocking.settings import ProducerSettings, WriteK, WriteV
    from barnabas.client.cluster import Bootstrap
else:
    WriteK, WriteV = (TypeVar(name) for name in ("WriteK", "WriteV"))

_log: Final = logging.getLogger("barnabas.client")
T = TypeVar("T")


class Receipt:
    """Waits for the acknowledgement of one record."""

    __slots__ = ("_outbox", "_parcel", "_thread")

    def __init__(self, thread: ClientThread[AsyncProducer[Any, Any]], outbox: Outbox, parcel: Parcel) -> None:
        self._thread: Final = thread
        self._outbox: Final = outbox
        self._parcel: Final = parcel

    @property
    def ended(self) -> bool:
        """Whether the record has been acknowledged or has failed."""
        receipt = self._parcel.receipt
        return self._parcel.error is not None or (receipt is not None and receipt.ended)

    def result(self) -> RecordMetadata:
        """The same as `wait`."""
        return self.wait()

    def wait(self) -> RecordMetadata:
        """Wait until the record is acknowledged. Raises ClientError if it fails."""
        receipt = self._parcel.receipt
        if receipt is not None and receipt.ended:
            return receipt.result()

        async def wait(_: object) -> AsyncReceipt:
            taken = await self._outbox.receipt(self._parcel)
            await taken.wait()
            return taken

        try:
            return self._thread.call(wait).result()
        except ClientClosed:  # a producer may deliver the record and end before this call does
            if (receipt := self._parcel.receipt) is None or not receipt.ended:
                raise
        return receipt.result()

    def _wait_for(self, ended: threading.Lock) -> None:
        """Wait for the parcel's lock. That needs no task in the producer's thread, as `wait` does."""
        try:
            system.wait_for(ended.acquire)
        except BaseException:
            if (taken := self._parcel.receipt) is not None:
                with suppress(ClientClosed):
                    self._thread.soon(taken._give_up)
            raise


class Producer(BlockingClient[AsyncProducer[Any, Any]], Generic[WriteK, WriteV]):
    """Takes the arguments of `barnabas.client.Producer`.

    A forked child gets connections of its own when it first uses the producer, unless that has a `transactional_id`.
    """

    def __init__(self, bootstrap: Bootstrap, **settings: Unpack[ProducerSettings[WriteK, WriteV]]) -> None:
        others: dict[str, Any] = dict(settings)
        codecs = [(name, others.pop(name, None)) for name in ("key_serializer", "value_serializer")]
        of_key, of_value = (None if codec is None else nouns.codec(codec, name) for name, codec in codecs)
        self._serializers: Final = serializers(of_key, of_value)
        self._outbox: Outbox
        self._closes_at_exit = False
        self._known: set[tuple[str, int | None]] = set()
        """Partitions that have accepted records in this transaction. Later records for them need no waiting."""
        is_transactional = others.get("transactional_id") is not None
        super().__init__(
            partial(AsyncProducer, nouns.bootstrap(bootstrap, "bootstrap"), **others),
            why_not_in_child="two processes cannot share a transactional_id" if is_transactional else None,
        )

    def _new_thread(self) -> ClientThread[AsyncProducer[Any, Any]]:
        outbox = Outbox(lambda do: thread.soon(do))
        thread = ClientThread(self._make, outbox.carry, partial(_deliver_unobserved, outbox))
        self._outbox, self._known = outbox, set()
        return thread

    def open(self) -> Self:
        """Open the producer without a `with` block. If you do not `close` it, it delivers its records and closes when
        the program drops it or exits.
        """
        super().open()
        self._closes_at_exit = True
        return self

    def _start(self) -> None:
        """A worker of `multiprocessing` skips Python's exit handlers, and runs only that package's own."""
        super()._start()
        thread, producer = self._thread, weakref.ref(self)
        if self._why_not_in_child is None:  # an open transaction is aborted anyway
            thread.hooks.enter_context(flushed_at_sigterm(partial(thread.call, self._outbox.deliver)))
        atexit.register(close := partial(_at_exit, producer, thread, Producer._close_at_exit))
        thread.hooks.callback(atexit.unregister, close)
        if parent_process() is not None:
            flush = partial(_at_exit, producer, thread, Producer.flush)
            thread.hooks.callback(util.Finalize(None, flush, exitpriority=0).cancel)

    def _close_at_exit(self) -> None:
        if self._closes_at_exit:
            self.close()

    def _before_closing(self, error: BaseException | None) -> None:
        """The producer waits for its records in a call, which Ctrl-C can end."""

        async def deliver(producer: AsyncProducer[Any, Any]) -> None:
            closing = producer._closing or producer._begin_closing()
            self._outbox.close()
            try:
                with trio.move_on_after(closing.timeout_after(error)):
                    await self._outbox.emptied()
                    producer._open = False  # the flush would not wait for the later records of other threads
                    await producer._drain()
            finally:
                closing.not_accepted = self._outbox.waiting

        try:
            with suppress(ClientClosed):
                self._thread.call(deliver)
        except KeyboardInterrupt as interrupt:
            if not isinstance(error, KeyboardInterrupt):
                self._before_closing(interrupt)
            raise
        try:
            self._outbox.check()
        except (ClientError, TypeError, ValueError) as refusal:
            if error is None:
                raise
            _log.warning("the producer refused a record: %s", refusal)
            error.add_note(f"the producer refused a record: {refusal}")

    def _call(self, ask: Callable[[AsyncProducer[Any, Any]], Awaitable[T]]) -> T:
        """Make this call of the client, after everything that was sent before it."""

        async def in_turn(producer: AsyncProducer[Any, Any]) -> T:
            await self._outbox.emptied()
            self._outbox.check()
            return await ask(producer)

        return self._thread.call(in_turn)

    def send(
        self,
        topic: str,
        value: WriteV,
        *,
        key: WriteK | None = None,
        headers: Headers = (),
        partition: int | None = None,
        timestamp: int | datetime | None = None,
        delay: float | timedelta | None = None,
        at: int | datetime | None = None,
    ) -> RecordMetadata:
        """Send one record and wait until it is acknowledged."""
        check_may_wait()
        (ended := threading.Lock()).acquire()
        receipt = self._send(topic, value, key, headers, partition, timestamp, delay, at, ended)
        try:
            receipt._wait_for(ended)
            return receipt.wait()
        except Exception:
            if (taken := receipt._parcel.receipt) is not None:
                taken._withdraw()
            raise

    def send_soon(
        self,
        topic: str,
        value: WriteV,
        *,
        key: WriteK | None = None,
        headers: Headers = (),
        partition: int | None = None,
        timestamp: int | datetime | None = None,
        delay: float | timedelta | None = None,
        at: int | datetime | None = None,
    ) -> Receipt:
        """Send one record, and return a receipt at once instead of waiting for the acknowledgement.

        If the record is refused, this call, the receipt or the next call raises the error.
        """
        return self._send(topic, value, key, headers, partition, timestamp, delay, at, None)

    def _send(
        self,
        topic: str,
        value: WriteV,
        key: WriteK | None,
        headers: Headers,
        partition: int | None,
        timestamp: int | datetime | None,
        delay: float | timedelta | None,
        at: int | datetime | None,
        ended: threading.Lock | None,
    ) -> Receipt:
        if topic.__class__ is not str or (partition is not None and partition.__class__ is not int):
            topic, partition = destination(topic, partition)
        key_bytes: Any = key
        value_bytes: Any = value
        if self._serializers is not None:
            key_bytes, value_bytes = self._serialize(self._serializers, topic, key, value)
        pairs: Any = headers
        size = plain_size(key_bytes, value_bytes, pairs)
        if size < 0:
            key_bytes, value_bytes, pairs, size = plain_record(key_bytes, value_bytes, pairs, self._serializers)
        parcel = Parcel(topic, value_bytes, key_bytes, tuple(pairs), partition, timestamp, size, ended)
        if delay is not None or at is not None:
            parcel.due = due_time(delay, at, timestamp, time.time())
            waiting_topic(topic)  # raise its refusal in this call
        thread = self._opened
        if thread is not None and thread.is_here and (topic, partition) in self._known:
            if (spans := thread.client._spans) is not None:
                parcel.context = spans.here()
            if (output := thread.client._output) is not None:
                output.join_from_thread()
            try:
                self._outbox.put(parcel)
                return Receipt(thread, self._outbox, parcel)
            except ClientClosed:
                if thread.pid == os.getpid():
                    raise
        if ended is not None:
            ended.release()
        return self._send_first(parcel)

    def _joined(self) -> ClientThread[AsyncProducer[Any, Any]]:
        if (output := (thread := self._thread).client._output) is not None:
            output.join_from_thread()
        return thread

    def _send_first(self, parcel: Parcel) -> Receipt:
        """Wait until the producer has taken the record, so that this call raises what it refuses."""
        thread = self._joined()
        self._call(lambda producer: self._outbox.take(producer, parcel))
        if parcel.error is not None:
            raise parcel.error
        self._known.add((parcel.topic, parcel.partition))
        return Receipt(thread, self._outbox, parcel)

    def _serialize(self, by: Serializers, topic: str, key: WriteK | None, value: WriteV) -> tuple[Any, Any]:
        """Serialize in this thread. Any lookup runs in the client's thread."""
        try:
            return by.apply(topic, key, value)
        except LookUpFirst as missing:
            first = missing
        return self._thread.call(lambda _: by.apply_after(first, topic, key, value))

    def send_columns(
        self,
        topic: str,
        values: Iterable[WriteV],
        *,
        keys: Iterable[WriteK | None] | None = None,
        headers: HeaderColumn | None = None,
        partition: int | None = None,
        timestamps: TimestampColumn | None = None,
    ) -> ColumnsMetadata:
        """Send many records, given as a list for each field, and wait until all of them have their result."""
        receipt = self.send_columns_soon(
            topic, values, keys=keys, headers=headers, partition=partition, timestamps=timestamps
        )
        try:
            return receipt.wait()
        except Exception:
            receipt._receipt._withdraw()
            raise

    def send_columns_soon(
        self,
        topic: str,
        values: Iterable[WriteV],
        *,
        keys: Iterable[WriteK | None] | None = None,
        headers: HeaderColumn | None = None,
        partition: int | None = None,
        timestamps: TimestampColumn | None = None,
    ) -> ColumnsReceipt:
        """Send records like `send_columns`, but return a receipt as soon as the producer has taken them."""
        topic, partition = destination(topic, partition)
        given, by, thread = Given(values, keys, headers, timestamps), self._serializers, self._joined()
        while by is not None and (missing := given.serialize(topic, by)) is not None:
            look_up = partial(given.serialize_after, missing, topic, by)
            thread.call(lambda _: look_up())  # noqa: B023 - it is called at once
        records = given.plain(time.time_ns() // 1_000_000)
        return ColumnsReceipt(thread, self._call(lambda producer: producer._send_plain(topic, records, partition)))

    statistics = calls_sync(AsyncProducer.statistics)

    def flush(self) -> None:
        """Wait until every record that was sent is acknowledged or has failed. Raises RecordsDropped."""
        self._call(lambda producer: producer.flush())

    @contextmanager
    def transaction(self) -> Iterator[None]:
        """A transaction that is committed at the end of the block, and aborted if the block fails.

        If the commit raises TimedOut, its outcome is unknown. Call `commit_transaction` until it returns.
        """
        self.begin_transaction()
        with self._thread.client._transaction_block():
            try:
                yield
                self._call(_nothing)
            except BaseException:
                with suppress(ConfigurationError, ClientClosed):  # the block's own error matters more
                    self.abort_transaction()
                raise
            self.commit_transaction()

    def begin_transaction(self) -> None:
        """Begin a transaction. `transaction()` begins and ends it for you."""
        self._known.clear()
        self._call(lambda producer: producer.begin_transaction())

    def commit_transaction(self) -> None:
        """Commit the transaction. After TimedOut, call it again until it returns."""
        self._known.clear()
        self._call(lambda producer: producer.commit_transaction())
        self._known.clear()

    def abort_transaction(self) -> None:
        """Abort the transaction."""
        self._known.clear()

        async def abort(producer: AsyncProducer[Any, Any]) -> None:
            await self._outbox.emptied()
            await producer.abort_transaction()

        self._thread.call(abort)

    def send_offsets(
        self, consumer: OffsetSource, offsets: Mapping[TopicPartition, int | OffsetAndMetadata] | None = None
    ) -> None:
        """Commit the consumer's offsets in the open transaction, by default those of all records that it has read."""
        if not isinstance(consumer, Consumer):
            raise wrong(consumer, "consumer", "a blocking Consumer")
        offsets = rules.optional(nouns.offsets_to_commit)(offsets, "offsets")
        try:
            consumer._leave_commits_to_transactions()
            chosen = to_commit(consumer, offsets)
        except ClientError as error:
            self._thread.call_sync(partial(AsyncProducer._spoil_transaction, error=error))
            raise
        self.send_offsets_of(*consumer.group_metadata, chosen)
        consumer.settle()

    def send_offsets_of(
        self, group: str, member: Generation, offsets: Mapping[TopicPartition, int | OffsetAndMetadata]
    ) -> None:
        """Like `send_offsets`, for a consumer that runs elsewhere and gave you its `group_metadata`."""
        self._call(lambda producer: producer.send_offsets_of(group, member, offsets))


def _at_exit(
    reference: Callable[[], Producer[Any, Any] | None],
    thread: ClientThread[Any],
    end: Callable[[Producer[Any, Any]], None],
) -> None:
    """A producer that was dropped may still be delivering, and Python does not wait for its thread."""
    if (producer := reference()) is not None:
        end(producer)
    elif thread.pid == os.getpid():
        thread.drop()
        thread.join()


async def _deliver_unobserved(outbox: Outbox, producer: AsyncProducer[Any, Any]) -> None:
    """No call is left that could raise the error of a refused record."""
    try:
        await outbox.deliver(producer)
    except (ClientError, TypeError, ValueError) as refusal:
        _log.warning("the producer refused a record: %s", refusal)


async def _nothing(_: object) -> None:
    """Does nothing: a call that only waits for all earlier ones."""


class Admin(BlockingClient[AsyncAdmin]):
    """Takes the arguments of `barnabas.client.Admin`. A forked child gets connections of its own."""

    def __init__(self, bootstrap: Bootstrap, **settings: Any) -> None:
        super().__init__(partial(AsyncAdmin, nouns.bootstrap(bootstrap, "bootstrap"), **settings))

    def call(self, ask: Callable[[AsyncAdmin], Awaitable[T]]) -> T:
        """Run an async function that takes the trio admin client, and return its result."""
        return self._thread.call(ask)

    statistics = calls_sync(AsyncAdmin.statistics)
    describe_cluster = waits(AsyncAdmin.describe_cluster)
    list_topics = waits(AsyncAdmin.list_topics)
    describe_topics = waits(AsyncAdmin.describe_topics)
    create_topics = waits(AsyncAdmin.create_topics)
    delete_topics = waits(AsyncAdmin.delete_topics)
    create_partitions = waits(AsyncAdmin.create_partitions)
    describe_configs = waits(AsyncAdmin.describe_configs)
    alter_configs = waits(AsyncAdmin.alter_configs)
    list_offsets = waits(AsyncAdmin.list_offsets)
    delete_records = waits(AsyncAdmin.delete_records)
    list_groups = waits(AsyncAdmin.list_groups)
    describe_groups = waits(AsyncAdmin.describe_groups)
    group_offsets = waits(AsyncAdmin.group_offsets)
    alter_group_offsets = waits(AsyncAdmin.alter_group_offsets)
    offsets_of_groups = waits(AsyncAdmin.offsets_of_groups)
    remove_members = waits(AsyncAdmin.remove_members)
    delete_groups = waits(AsyncAdmin.delete_groups)
    delete_group_offsets = waits(AsyncAdmin.delete_group_offsets)
    create_queue = waits(AsyncAdmin.create_queue)
    list_share_groups = waits(AsyncAdmin.list_share_groups)
    describe_share_groups = waits(AsyncAdmin.describe_share_groups)
    share_group_offsets = waits(AsyncAdmin.share_group_offsets)
    alter_share_group_offsets = waits(AsyncAdmin.alter_share_group_offsets)
    delete_share_group_offsets = waits(AsyncAdmin.delete_share_group_offsets)
    delete_share_groups = waits(AsyncAdmin.delete_share_groups)
    list_transactions = waits(AsyncAdmin.list_transactions)
    describe_transactions = waits(AsyncAdmin.describe_transactions)
    describe_producers = waits(AsyncAdmin.describe_producers)
    find_hanging_transactions = waits(AsyncAdmin.find_hanging_transactions)
    abort_transaction = waits(AsyncAdmin.abort_transaction)
    fence_producers = waits(AsyncAdmin.fence_producers)
    elect_leaders = waits(AsyncAdmin.elect_leaders)
    alter_partition_reassignments = waits(AsyncAdmin.alter_partition_reassignments)
    list_partition_reassignments = waits(AsyncAdmin.list_partition_reassignments)
    describe_topic_partitions = waits(AsyncAdmin.describe_topic_partitions)
    list_config_resources = waits(AsyncAdmin.list_config_resources)
    describe_features = waits(AsyncAdmin.describe_features)
    update_features = waits(AsyncAdmin.update_features)
    describe_users = waits(AsyncAdmin.describe_users)
    set_password = waits(AsyncAdmin.set_password)
    remove_password = waits(AsyncAdmin.remove_password)
    create_delegation_token = waits(AsyncAdmin.create_delegation_token)
    describe_delegation_tokens = waits(AsyncAdmin.describe_delegation_tokens)
    renew_delegation_token = waits(AsyncAdmin.renew_delegation_token)
    end_delegation_token = waits(AsyncAdmin.end_delegation_token)
    create_acls = waits(AsyncAdmin.create_acls)
    describe_acls = waits(AsyncAdmin.describe_acls)
    delete_acls = waits(AsyncAdmin.delete_acls)
    describe_quotas = waits(AsyncAdmin.describe_quotas)
    alter_quotas = waits(AsyncAdmin.alter_quotas)
    unregister_broker = waits(AsyncAdmin.unregister_broker)
    describe_log_dirs = waits(AsyncAdmin.describe_log_dirs)
    move_replicas = waits(AsyncAdmin.move_replicas)
    describe_quorum = waits(AsyncAdmin.describe_quorum)
    add_raft_voter = waits(AsyncAdmin.add_raft_voter)
    remove_raft_voter = waits(AsyncAdmin.remove_raft_voter)
    unregister_controller = waits(AsyncAdmin.unregister_controller)
