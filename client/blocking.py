"""The clients for synchronous code: `with Producer(bootstrap) as producer: producer.send("topic", b"value")`.

Each client runs the trio client in a thread of its own. Names, arguments, results and errors are the same, so
`barnabas.client` describes them. Any thread may call. Ctrl-C interrupts a call in the main thread, and leaving the
`with` block closes the client.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from types import TracebackType
from typing import TYPE_CHECKING, Any, Final, Generic, TypeVar, Unpack

from barnabas.client.admin import Admin as AsyncAdmin
from barnabas.client.batch import record_size
from barnabas.client.client_thread import BlockingClient, ClientThread
from barnabas.client.consumer import MAX_RECORDS, Start
from barnabas.client.consumer import Consumer as AsyncConsumer
from barnabas.client.groups.committed import OffsetAndMetadata
from barnabas.client.groups.member import Generation
from barnabas.client.offsets import OffsetSpec, Place
from barnabas.client.outbox import Outbox, Parcel
from barnabas.client.positions import ConsumerRecord
from barnabas.client.producer import Producer as AsyncProducer
from barnabas.client.receipts import Receipt as AsyncReceipt
from barnabas.client.receipts import RecordMetadata
from barnabas.client.serializer import LookUpFirst, Serializers, serializers
from barnabas.protocol.types import Buffer

if TYPE_CHECKING:
    from barnabas.client.blocking_settings import (
        ConsumerSettings,
        ProducerSettings,
        ReadK,
        ReadV,
        WriteK,
        WriteV,
    )
else:
    ReadK, ReadV, WriteK, WriteV = (TypeVar(name) for name in ("ReadK", "ReadV", "WriteK", "WriteV"))

T = TypeVar("T")


class Receipt:
    """Waits for the acknowledgement of one record."""

    __slots__ = ("_outbox", "_parcel", "_thread")

    def __init__(self, thread: ClientThread[AsyncProducer[Any, Any]], outbox: Outbox, parcel: Parcel) -> None:
        self._thread: Final = thread
        self._outbox: Final = outbox
        self._parcel: Final = parcel

    def wait(self) -> RecordMetadata:
        """Wait until the record is acknowledged. Raises ClientError if it fails."""
        receipt = self._parcel.receipt
        if receipt is not None and receipt.ended:
            return receipt.result()

        async def wait(_: object) -> AsyncReceipt:
            taken = await self._outbox.receipt(self._parcel)
            await taken.wait()
            return taken

        return self._thread.call(wait).result()


class Producer(BlockingClient[AsyncProducer[Any, Any]], Generic[WriteK, WriteV]):
    """Takes the arguments of `barnabas.client.Producer`."""

    def __init__(self, bootstrap: str, **settings: Unpack[ProducerSettings[WriteK, WriteV]]) -> None:
        others: dict[str, Any] = dict(settings)
        self._serializers: Final = serializers(others.pop("key_serializer", None), others.pop("value_serializer", None))
        self._outbox: Final = Outbox(lambda do: self._thread.soon(do))
        self._known: Final[set[tuple[str, int | None]]] = set()
        """Partitions that have accepted records in this transaction. Later records for them need no waiting."""
        super().__init__(lambda: AsyncProducer(bootstrap, **others), self._outbox.carry)

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, tb: TracebackType | None) -> None:
        try:
            if error is None:
                self._call(_nothing)
        except BaseException as late:
            self._thread.close(late)
            raise
        self._thread.close(error)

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
        headers: Sequence[tuple[str, Buffer | None]] = (),
        partition: int | None = None,
        timestamp: int | None = None,
    ) -> RecordMetadata:
        """Send one record and wait until it is acknowledged."""
        return self.send_soon(topic, value, key=key, headers=headers, partition=partition, timestamp=timestamp).wait()

    def send_soon(
        self,
        topic: str,
        value: WriteV,
        *,
        key: WriteK | None = None,
        headers: Sequence[tuple[str, Buffer | None]] = (),
        partition: int | None = None,
        timestamp: int | None = None,
    ) -> Receipt:
        """Send one record, and return a receipt at once instead of waiting for the acknowledgement.

        If the record is refused, this call, the receipt or the next call raises the error.
        """
        key_bytes: Any = key
        value_bytes: Any = value
        if self._serializers is not None:
            key_bytes, value_bytes = self._serialize(self._serializers, topic, key, value)
        size = record_size(key_bytes, value_bytes, headers)
        parcel = Parcel(topic, value_bytes, key_bytes, headers, partition, timestamp, size)
        if (topic, partition) in self._known:
            self._outbox.put(parcel)
        else:
            self._call(lambda producer: self._outbox.take(producer, parcel))
            if parcel.error is not None:
                raise parcel.error
            self._known.add((topic, partition))
        return Receipt(self._thread, self._outbox, parcel)

    def _serialize(self, by: Serializers, topic: str, key: WriteK | None, value: WriteV) -> tuple[Any, Any]:
        """Serialize in this thread. Any lookup runs in the client's thread."""
        try:
            return by.apply(topic, key, value)
        except LookUpFirst as missing:
            first = missing
        return self._thread.call(lambda _: by.apply_after(first, topic, key, value))

    def flush(self) -> None:
        """Wait until every record that was sent is acknowledged or has failed."""
        self._call(lambda producer: producer.flush())

    @contextmanager
    def transaction(self) -> Iterator[None]:
        """A transaction that is committed at the end of the block, and aborted if the block fails.

        If the commit raises TimedOut, its outcome is unknown. Call `commit_transaction` until it returns.
        """
        self.begin_transaction()
        try:
            yield
            self._call(_nothing)
        except BaseException:
            self.abort_transaction()
            raise
        self.commit_transaction()

    def begin_transaction(self) -> None:
        """Begin a transaction. `transaction()` begins and ends it for you."""
        self._known.clear()
        self._call(lambda producer: producer.begin_transaction())

    def commit_transaction(self) -> None:
        """Commit the transaction. After TimedOut, call it again until it returns."""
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
        self, consumer: Consumer[Any, Any], offsets: Mapping[Place, int | OffsetAndMetadata] | None = None
    ) -> None:
        """Commit the consumer's offsets in the open transaction, by default those of all records that it has read."""
        chosen: Mapping[Place, int | OffsetAndMetadata]
        chosen = consumer.with_epochs(consumer.consumed_in_transaction()) if offsets is None else offsets
        self.send_offsets_of(*consumer.group_metadata, chosen)
        consumer.settle()

    def send_offsets_of(self, group: str, member: Generation, offsets: Mapping[Place, int | OffsetAndMetadata]) -> None:
        """Like `send_offsets`, for a consumer that runs elsewhere and gave you its `group_metadata`."""
        self._call(lambda producer: producer.send_offsets_of(group, member, offsets))


async def _nothing(_: object) -> None:
    """Does nothing: a call that only waits for all earlier ones."""


class Consumer(BlockingClient[AsyncConsumer[Any, Any]], Generic[ReadK, ReadV]):
    """Takes the arguments of `barnabas.client.Consumer`. Callbacks are async functions here too.

    Iterate to get records. `commit()` commits all records that you got, including the last one.
    """

    def __init__(self, bootstrap: str, **settings: Unpack[ConsumerSettings[ReadK, ReadV]]) -> None:
        others: dict[str, Any] = dict(settings)
        super().__init__(lambda: AsyncConsumer(bootstrap, **others))
        self._in_hand: list[ConsumerRecord[ReadK, ReadV]] = []
        """Records that have come from the thread and were not returned yet. The next one is the last."""
        self._given_out: dict[Place, int] = {}
        """The next offsets to read after the records in hand."""

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, tb: TracebackType | None) -> None:
        if error is None and self._in_hand:
            self._thread.look(self._give_back)  # otherwise they would be committed without being read
        self._thread.close(error)

    def _give_back(self, consumer: AsyncConsumer[Any, Any]) -> None:
        for place in {_place(record) for record in self._in_hand} & consumer.assignment:
            consumer.seek(*place, self._given_out[place])

    # Assignment and positions

    def assign(self, starts: Mapping[Place, Start], *, stop_at_end: bool = False) -> None:
        """Read these partitions, each from its start, and no others."""
        self._drop()
        self._thread.call(lambda consumer: consumer.assign(starts, stop_at_end=stop_at_end))

    def assign_committed(self, places: Iterable[Place]) -> None:
        """Read these partitions from the group's committed offsets, without being a member."""
        self._drop()
        self._thread.call(lambda consumer: consumer.assign_committed(places))

    @property
    def assignment(self) -> set[Place]:
        """The partitions that are read."""
        return self._thread.look(lambda consumer: consumer.assignment)

    def position(self, topic: str, partition: int) -> int:
        """The offset of the next record from this partition."""
        known = self._given_out.get((topic, partition))
        return self._thread.look(lambda consumer: consumer.position(topic, partition)) if known is None else known

    def seek(self, topic: str, partition: int, offset: int) -> None:
        """Continue reading at this offset."""
        self._drop((topic, partition))
        self._thread.look(lambda consumer: consumer.seek(topic, partition, offset))

    def pause(self, *places: Place) -> None:
        """Stop returning records of these partitions until `resume`."""
        for place in places:
            if (offset := self._given_out.get(place)) is not None:
                self.seek(*place, offset)
        self._thread.look(lambda consumer: consumer.pause(*places))

    def resume(self, *places: Place) -> None:
        """Return records of these partitions again."""
        self._thread.look(lambda consumer: consumer.resume(*places))

    def _drop(self, place: Place | None = None) -> None:
        """Drop the records in hand, of this partition or of all."""
        self._in_hand = [] if place is None else [each for each in self._in_hand if _place(each) != place]
        if place is None:
            self._given_out = {}
        else:
            self._given_out.pop(place, None)

    # The iteration

    def __iter__(self) -> Iterator[ConsumerRecord[ReadK, ReadV]]:
        """Iterate over single records."""
        while self._in_hand or self._fill():
            record = self._in_hand.pop()
            self._given_out[_place(record)] = record.offset + 1
            yield record

    def _fill(self) -> bool:
        """Get the next records. Returns False if there are no more."""
        records = self._thread.call(lambda consumer: consumer.next_batch(MAX_RECORDS))
        self._in_hand, self._given_out = (records or [])[::-1], {}
        for record in self._in_hand:
            self._given_out[_place(record)] = record.offset
        return records is not None

    def batches(
        self, max_records: int | None = None, max_wait: float | None = None
    ) -> Iterator[list[ConsumerRecord[ReadK, ReadV]]]:
        """Iterate over lists of records, as `barnabas.client.Consumer.batches` does."""
        while (records := self.next_batch(max_records, max_wait)) is not None:
            yield records

    def next_batch(
        self, max_records: int | None = None, max_wait: float | None = None
    ) -> list[ConsumerRecord[ReadK, ReadV]] | None:
        """The next list of `batches`, or None at the end of the iteration."""
        return self._rest() or self._thread.call(lambda consumer: consumer.next_batch(max_records, max_wait))

    def read(self, max_records: int = MAX_RECORDS, max_wait: float = 1.0) -> list[ConsumerRecord[ReadK, ReadV]]:
        """Up to `max_records` records as soon as there are any. Empty if none arrives within `max_wait` seconds."""
        return self._rest(max_records) or self._thread.call(lambda consumer: consumer.read(max_records, max_wait))

    def _rest(self, most: int | None = None) -> list[ConsumerRecord[ReadK, ReadV]]:
        """At most this many of the records that iterating had already fetched."""
        count = len(self._in_hand) if most is None else min(most, len(self._in_hand))
        rest = [self._in_hand.pop() for _ in range(count)]
        for record in rest:
            self._given_out[_place(record)] = record.offset + 1
        if not rest:
            self._given_out = {}
        return rest

    # The group

    def consumed(self) -> dict[Place, int]:
        """The offset of the next record to read in each partition."""
        read = self._thread.look(lambda consumer: consumer.consumed(with_record_in_hand=True))
        return read | self._given_out

    def consumed_in_transaction(self) -> dict[Place, int]:
        """See `barnabas.client.Consumer`."""
        return self._thread.look(lambda consumer: consumer.consumed_in_transaction()) | self._given_out

    def with_epochs(self, offsets: Mapping[Place, int]) -> dict[Place, OffsetAndMetadata]:
        """See `barnabas.client.Consumer`."""
        return self._thread.look(lambda consumer: consumer.with_epochs(offsets))

    def settle(self) -> None:
        """Note that a transaction has committed all records that were read."""
        self._thread.look(lambda consumer: consumer.settle())

    def rewind(self) -> None:
        """Go back to the committed offsets in all partitions, for example after an aborted transaction."""
        self._drop()
        self._thread.call(lambda consumer: consumer.rewind())

    @property
    def group_metadata(self) -> tuple[str, Generation]:
        """The group and this consumer's identity in it, which a transaction needs to commit offsets."""
        return self._thread.look(lambda consumer: consumer.group_metadata)

    def commit(self, offsets: Mapping[Place, int | OffsetAndMetadata] | None = None) -> None:
        """Commit these offsets, by default those of all records that you got."""
        chosen: Mapping[Place, int | OffsetAndMetadata]
        chosen = self.with_epochs(self.consumed()) if offsets is None else offsets
        self._thread.call(lambda consumer: consumer.commit(chosen))

    def committed(self, places: Iterable[Place]) -> dict[Place, OffsetAndMetadata]:
        """The group's committed offsets of these partitions. Partitions without one are left out."""
        return self._thread.call(lambda consumer: consumer.committed(places))

    def offsets(self, points: Mapping[Place, OffsetSpec]) -> dict[Place, int]:
        """Find the offset of "earliest", "latest", "max_timestamp" or a time in ms in each partition."""
        return self._thread.call(lambda consumer: consumer.offsets(points))

    def lag(self) -> dict[Place, int]:
        """The number of offsets between this consumer's position and the end of each assigned partition."""
        return self._thread.call(lambda consumer: consumer.lag())


def _place(record: ConsumerRecord[Any, Any]) -> Place:
    return record.topic, record.partition


class Admin(BlockingClient[AsyncAdmin]):
    """`admin.call(lambda admin: admin.create_topics([...]))`: any call of `barnabas.client.Admin`."""

    def __init__(self, bootstrap: str, **settings: Any) -> None:
        super().__init__(lambda: AsyncAdmin(bootstrap, **settings))

    def call(self, ask: Callable[[AsyncAdmin], Awaitable[T]]) -> T:
        """Make a call of the async admin client, and return its result."""
        return self._thread.call(ask)
