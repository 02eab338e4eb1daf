"""The consumer for synchronous code. See `clients`."""

from __future__ import annotations

import sys
from collections.abc import Awaitable, Callable, Iterator
from contextlib import AbstractContextManager, suppress
from functools import partial
from typing import TYPE_CHECKING, Any, Generic, Self, TypeVar, Unpack

from barnabas.client.arguments import nouns
from barnabas.client.blocking.callbacks import in_threads
from barnabas.client.blocking.client_thread import BlockingClient
from barnabas.client.blocking.methods import looks, waits
from barnabas.client.columns import Columns
from barnabas.client.consumer.consumer import Consumer as AsyncConsumer
from barnabas.client.consumer.in_columns import MAX_IN_COLUMNS
from barnabas.client.consumer.iteration import MAX_RECORDS
from barnabas.client.consumer.observing import Traceable
from barnabas.client.errors import ClientClosed, ClientError
from barnabas.client.groups.member import Generation
from barnabas.client.offsets import Place
from barnabas.client.positions import ConsumerRecord

if TYPE_CHECKING:
    from barnabas.client.blocking.settings import ConsumerSettings, ReadK, ReadV
    from barnabas.client.cluster import Bootstrap
    from barnabas.client.dead_letters.policy import DeadLetters
else:
    ReadK, ReadV = (TypeVar(name) for name in ("ReadK", "ReadV"))

Records = TypeVar("Records", bound=list[Any] | Columns[Any, Any] | None)


class Consumer(BlockingClient[AsyncConsumer[Any, Any]], Generic[ReadK, ReadV]):
    """Takes the arguments of `barnabas.client.Consumer`. Only one thread at a time may iterate.

    A plain rebalance callback or method of an assignor runs in a thread of its own, and may call the consumer.
    """

    def __init__(self, bootstrap: Bootstrap, **settings: Unpack[ConsumerSettings[ReadK, ReadV]]) -> None:
        others = in_threads(settings, "on_assigned", "on_revoked", "on_lost")
        super().__init__(
            partial(AsyncConsumer, nouns.bootstrap(bootstrap, "bootstrap"), **others),
            why_not_in_child="two processes cannot share a consumer's partitions",
        )

    def close(self) -> None:
        """Do what the end of the `with` block does. While an exception is being handled, as in `finally`, the current
        record counts as not processed.
        """
        self._close(None if sys.exception() is None else ClientClosed("the consumer was closed after an error"))

    subscribe = looks(AsyncConsumer.subscribe)
    unsubscribe = looks(AsyncConsumer.unsubscribe)
    enforce_rebalance = looks(AsyncConsumer.enforce_rebalance)
    assign = waits(AsyncConsumer.assign)
    assign_committed = waits(AsyncConsumer.assign_committed)
    position = looks(AsyncConsumer.position)
    seek = looks(AsyncConsumer.seek)
    pause = looks(AsyncConsumer.pause)
    resume = looks(AsyncConsumer.resume)
    offsets = waits(AsyncConsumer.offsets)
    lag = waits(AsyncConsumer.lag)
    commit = waits(AsyncConsumer.commit)
    committed = waits(AsyncConsumer.committed)
    rewind = waits(AsyncConsumer.rewind)
    consumed = looks(AsyncConsumer.consumed)
    consumed_in_transaction = looks(AsyncConsumer.consumed_in_transaction)
    with_epochs = looks(AsyncConsumer.with_epochs)
    settle = looks(AsyncConsumer.settle)
    statistics = looks(AsyncConsumer.statistics)

    @property
    def assignment(self) -> set[Place]:
        """The partitions that are read."""
        return self._thread.look(lambda consumer: consumer.assignment)

    @property
    def group_metadata(self) -> tuple[str, Generation]:
        """The group and this consumer's identity in it, which a transaction needs to commit offsets."""
        return self._thread.look(lambda consumer: consumer.group_metadata)

    def handle(
        self, handler: Callable[[ConsumerRecord[ReadK, ReadV]], object], dead_letters: DeadLetters | str
    ) -> None:
        """Call `handler` in this thread with each record, as `barnabas.client.Consumer.handle` does."""
        from barnabas.client.blocking.handled import handle_records  # noqa: PLC0415 - saves 20 ms at start

        handle_records(self._thread, self, handler, dead_letters)

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> ConsumerRecord[ReadK, ReadV]:
        """The next record. It comes straight from the trio consumer, which therefore knows the one in hand."""
        thread = self._opened
        if thread is None or not thread.is_here:
            thread = self._thread
        reading = thread.client._reading
        while True:
            try:
                with thread.turn:
                    record = next(reading.batch, None)
            except ClientError:
                raise
            except BaseException:  # Ctrl-C, or whatever a signal handler raises, may have ended the batch's generator
                with suppress(ClientClosed):
                    thread.look(AsyncConsumer._read_again)
                raise
            if record is not None:
                return record
            try:
                thread.call(_next_batch)
            except StopAsyncIteration:
                raise StopIteration from None

    def batches(
        self, max_records: int | None = None, max_wait: float | None = None
    ) -> Iterator[list[ConsumerRecord[ReadK, ReadV]]]:
        """Iterate over lists of records, as `barnabas.client.Consumer.batches` does."""
        return iter(partial(self.next_batch, max_records, max_wait), None)

    def next_batch(
        self, max_records: int | None = None, max_wait: float | None = None
    ) -> list[ConsumerRecord[ReadK, ReadV]] | None:
        """The next list of `batches`, or None at the end of the iteration."""
        return self._take(lambda consumer: consumer.next_batch(max_records, max_wait))

    def read(self, max_records: int = MAX_RECORDS, max_wait: float = 1.0) -> list[ConsumerRecord[ReadK, ReadV]]:
        """Up to `max_records` records as soon as there are any. Empty if none arrives within `max_wait` seconds."""
        return self._take(lambda consumer: consumer.read(max_records, max_wait))

    def columns(self, max_records: int = MAX_IN_COLUMNS) -> Iterator[Columns[ReadK, ReadV]]:
        """Iterate over records as columns, as `barnabas.client.Consumer.columns` does."""
        return iter(partial(self.next_columns, max_records), None)

    def next_columns(self, max_records: int = MAX_IN_COLUMNS) -> Columns[ReadK, ReadV] | None:
        """The next item of `columns`, or None at the end of the iteration."""
        return self._take(lambda consumer: consumer.next_columns(max_records))

    def read_columns(self, max_records: int = MAX_IN_COLUMNS, max_wait: float = 1.0) -> Columns[ReadK, ReadV] | None:
        """Like `next_columns`, but also returns None if no record arrives within `max_wait` seconds."""
        return self._take(lambda consumer: consumer.read_columns(max_records, max_wait))

    def traced(self, records: Traceable) -> AbstractContextManager[None]:
        """`with consumer.traced(record):` continues the producer's trace in the block, as an OpenTelemetry span."""
        return self._thread.client.traced(records)

    def _take(self, ask: Callable[[AsyncConsumer[Any, Any]], Awaitable[Records]]) -> Records:
        """Get a list or columns. If the caller is interrupted too late to cancel that, they are read again."""
        thread = self._thread
        taken: list[Any] = []

        async def take(consumer: AsyncConsumer[Any, Any]) -> Records:
            records = await ask(consumer)
            if records:
                taken.append(records)
            return records

        try:
            return thread.call(take)
        except BaseException:
            if taken:
                with suppress(ClientClosed):
                    thread.look(partial(_give_back, taken[0]))
            raise


def _next_batch(consumer: AsyncConsumer[Any, Any]) -> Awaitable[bool]:
    return consumer._reading.next_batch()


def _give_back(records: list[ConsumerRecord[Any, Any]] | Columns[Any, Any], consumer: AsyncConsumer[Any, Any]) -> None:
    if isinstance(records, Columns):
        firsts = {(records.topic, records.partition): records.offsets[0]}
    else:
        firsts = {(record.topic, record.partition): record.offset for record in reversed(records)}
    for place in firsts.keys() & consumer.assignment:
        consumer.seek(*place, firsts[place])
