"""The consumer for synchronous code. See `clients`."""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, suppress
from functools import partial
from typing import TYPE_CHECKING, Generic, TypeVar, Unpack

from barnabas.client.arguments import nouns, rules
from barnabas.client.arguments.table import RETRY
from barnabas.client.blocking.callbacks import in_threads
from barnabas.client.blocking.loops import Batches, Reading, RecordLoop, take
from barnabas.client.blocking.methods import calls_sync, waits
from barnabas.client.callers.frames import CallSite
from barnabas.client.columns import Columns
from barnabas.client.consumer.consumer import MAX_IN_COLUMNS, MAX_RECORDS, Traceable
from barnabas.client.consumer.consumer import Consumer as AsyncConsumer
from barnabas.client.errors import ClientClosed
from barnabas.client.groups.member import Generation
from barnabas.client.health import NOT_OPEN, ConsumerHealth
from barnabas.client.positions import ConsumerRecord
from barnabas.protocol.types import TopicPartition

if TYPE_CHECKING:
    from barnabas.client.blocking.settings import ConsumerSettings, ReadK, ReadV
    from barnabas.client.cluster import Bootstrap
    from barnabas.client.dead_letters.policy import DeadLetters
    from barnabas.client.dead_letters.retry import Retry
else:
    ReadK, ReadV = (TypeVar(name) for name in ("ReadK", "ReadV"))


class Consumer(Reading, Generic[ReadK, ReadV]):
    """Takes the arguments of `barnabas.client.Consumer`. Several threads may read at once.

    A plain rebalance callback or method of an assignor runs in a thread of its own, and may call the consumer.
    """

    def __init__(self, bootstrap: Bootstrap, **settings: Unpack[ConsumerSettings[ReadK, ReadV]]) -> None:
        others = in_threads(settings, "on_assigned", "on_revoked", "on_lost")
        self._is_draining = False
        super().__init__(
            partial(AsyncConsumer, nouns.bootstrap(bootstrap, "bootstrap"), **others),
            why_not_in_child="two processes cannot share a consumer's partitions",
        )

    def _start(self) -> None:
        super()._start()
        self._thread.client._watch_caller()
        if self._is_draining:
            self.drain()

    def _before_closing(self, error: BaseException | None) -> None:
        self._last, self._is_draining, error = None, False, error or self._handled()
        with suppress(ClientClosed):
            self._thread.call_sync(lambda consumer: consumer._stop_reading(error), CallSite.here())

    subscribe = calls_sync(AsyncConsumer.subscribe)
    unsubscribe = calls_sync(AsyncConsumer.unsubscribe)
    enforce_rebalance = calls_sync(AsyncConsumer.enforce_rebalance)
    assign = waits(AsyncConsumer.assign)
    assign_committed = waits(AsyncConsumer.assign_committed)
    position = calls_sync(AsyncConsumer.position)
    seek = calls_sync(AsyncConsumer.seek)
    pause = calls_sync(AsyncConsumer.pause)
    resume = calls_sync(AsyncConsumer.resume)
    offsets = waits(AsyncConsumer.offsets)
    lag = waits(AsyncConsumer.lag)
    commit = waits(AsyncConsumer.commit, with_site=True)
    committed = waits(AsyncConsumer.committed)
    rewind = waits(AsyncConsumer.rewind)
    consumed = calls_sync(AsyncConsumer.consumed)
    consumed_in_transaction = calls_sync(AsyncConsumer.consumed_in_transaction)
    with_epochs = calls_sync(AsyncConsumer.with_epochs)
    settle = calls_sync(AsyncConsumer.settle)
    _leave_commits_to_transactions = waits(AsyncConsumer._leave_commits_to_transactions)
    statistics = calls_sync(AsyncConsumer.statistics)

    @property
    def assignment(self) -> set[TopicPartition]:
        """The partitions that are read."""
        return self._thread.call_sync(lambda consumer: consumer.assignment)

    @property
    def group_metadata(self) -> tuple[str, Generation]:
        """The group and this consumer's identity in it, which a transaction needs to commit offsets."""
        return self._thread.call_sync(lambda consumer: consumer.group_metadata)

    def handle(
        self, handler: Callable[[ConsumerRecord[ReadK, ReadV]], object], dead_letters: DeadLetters | str
    ) -> None:
        """Call `handler` in this thread with each record, as `barnabas.client.Consumer.handle` does."""
        from barnabas.client.blocking.handled import handle_records  # noqa: PLC0415 - saves 20 ms at start

        handle_records(self._thread, handler, dead_letters)

    def run(
        self,
        handler: Callable[[ConsumerRecord[ReadK, ReadV]], object],
        dead_letters: DeadLetters | str | None = None,
        *,
        concurrency: int = 1,
        retry: Retry | None = None,
    ) -> None:
        """Call a plain function with each record, in `concurrency` threads, as `barnabas.client.Consumer.run` does.

        After an error or Ctrl-C it waits for the running handlers. A second Ctrl-C does not wait.
        """
        from barnabas.client.blocking.running import run_in_threads  # noqa: PLC0415 - saves 20 ms at start

        rules.handler(rules.plain_function(handler, "handler"), "handler")
        retry = rules.optional(RETRY)(retry, "retry")
        concurrency = rules.optional(rules.whole(1))(concurrency, "concurrency") or 1
        thread = self._thread
        run_in_threads(thread, handler, thread.client._failures(handler, dead_letters, retry), concurrency)

    def health(self) -> ConsumerHealth:
        """As `barnabas.client.Consumer.health`. Any thread may call this, and it waits for no other."""
        thread = self._opened
        return thread.client.health() if thread is not None and thread.is_here else NOT_OPEN

    def drain(self) -> None:
        """Take no more records, as `barnabas.client.Consumer.drain` does. A signal handler may call this."""
        self._is_draining = True
        if (thread := self._opened) is not None and thread.is_here:
            thread.client.drain()

    def __iter__(self) -> Iterator[ConsumerRecord[ReadK, ReadV]]:
        return RecordLoop(self)

    def __next__(self) -> ConsumerRecord[ReadK, ReadV]:
        """The next record."""
        return self._next_for(sys._getframe(1))

    def batches(
        self, max_records: int | None = None, max_wait: float | None = None
    ) -> Iterator[list[ConsumerRecord[ReadK, ReadV]]]:
        """Iterate over lists of records, as `barnabas.client.Consumer.batches` does."""
        return Batches(self, lambda consumer: consumer.batches(max_records, max_wait))

    def next_batch(
        self, max_records: int | None = None, max_wait: float | None = None
    ) -> list[ConsumerRecord[ReadK, ReadV]] | None:
        """The next list of `batches`, or None at the end of the iteration."""
        return take(self._thread, lambda consumer: consumer.next_batch(max_records, max_wait))

    def read(self, max_records: int = MAX_RECORDS, max_wait: float = 1.0) -> list[ConsumerRecord[ReadK, ReadV]]:
        """Up to `max_records` records as soon as there are any. Empty if none arrives within `max_wait` seconds."""
        return take(self._thread, lambda consumer: consumer.read(max_records, max_wait))

    def columns(self, max_records: int = MAX_IN_COLUMNS) -> Iterator[Columns[ReadK, ReadV]]:
        """Iterate over records as columns, as `barnabas.client.Consumer.columns` does."""
        return Batches(self, lambda consumer: consumer.columns(max_records))

    def next_columns(self, max_records: int = MAX_IN_COLUMNS) -> Columns[ReadK, ReadV] | None:
        """The next item of `columns`, or None at the end of the iteration."""
        return take(self._thread, lambda consumer: consumer.next_columns(max_records))

    def read_columns(self, max_records: int = MAX_IN_COLUMNS, max_wait: float = 1.0) -> Columns[ReadK, ReadV] | None:
        """Like `next_columns`, but also returns None if no record arrives within `max_wait` seconds."""
        return take(self._thread, lambda consumer: consumer.read_columns(max_records, max_wait))

    def traced(self, records: Traceable) -> AbstractContextManager[None]:
        """`with consumer.traced(record):` continues the producer's trace in the block, as an OpenTelemetry span."""
        return self._thread.client.traced(records)
