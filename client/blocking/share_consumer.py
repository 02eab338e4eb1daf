"""The share consumer for synchronous code. The client's thread renews the locks while your code blocks."""

from __future__ import annotations

import threading
from collections.abc import Awaitable, Callable, Iterable, Iterator, Sequence
from contextlib import AbstractContextManager, nullcontext
from contextvars import copy_context
from copy import copy
from functools import partial
from typing import TYPE_CHECKING, Any, Final, Generic, Self, TypeVar, TypeVarTuple, Unpack

from barnabas import system
from barnabas.client.arguments import nouns
from barnabas.client.arguments.rules import check_has_ended, optional, plain_function
from barnabas.client.arguments.table import RETRY
from barnabas.client.blocking.client_thread import BlockingClient, ClientThread
from barnabas.client.dead_letters.retry import Retry
from barnabas.client.health import NOT_OPEN, ConsumerHealth
from barnabas.client.positions import ConsumerRecord
from barnabas.client.queues.leases import ACCEPT, ShareRecord
from barnabas.client.queues.running import Running
from barnabas.client.queues.share_consumer import (
    MAX_RECORDS,
    RULES,
)
from barnabas.client.queues.share_consumer import ShareConsumer as AsyncShareConsumer
from barnabas.client.statistics import ShareConsumerStatistics
from barnabas.protocol.types import TopicPartition

if TYPE_CHECKING:
    from barnabas.client.blocking.share_settings import ReadK, ReadV, ShareConsumerSettings
    from barnabas.client.cluster import Bootstrap
else:
    ReadK, ReadV = TypeVar("ReadK"), TypeVar("ReadV")

Handler = Callable[[ShareRecord[ReadK, ReadV]], object]
"""A plain function that processes one record."""
T = TypeVar("T")
Ts = TypeVarTuple("Ts")
_Client = AsyncShareConsumer[Any, Any]
_Records = list[ShareRecord[Any, Any]]


class ShareConsumer(BlockingClient[_Client], Generic[ReadK, ReadV]):
    """Takes the arguments of `barnabas.client.ShareConsumer`. Several threads may each run a loop over it."""

    def __init__(
        self,
        bootstrap: Bootstrap,
        *,
        group: str,
        topics: Iterable[str],
        **settings: Unpack[ShareConsumerSettings[ReadK, ReadV]],
    ) -> None:
        others: dict[str, Any] = {"group": group, "topics": RULES["topics"](topics, "topics"), **settings}
        super().__init__(
            partial(AsyncShareConsumer, nouns.bootstrap(bootstrap, "bootstrap"), **others),
            why_not_in_child="two processes cannot share a member's records",
        )
        self._was_stopped = False

    def __iter__(self) -> Iterator[ShareRecord[ReadK, ReadV]]:
        return _RecordLoop(self)

    def batches(
        self, max_records: int = MAX_RECORDS, max_wait: float = 0.0
    ) -> Iterator[list[ShareRecord[ReadK, ReadV]]]:
        """Iterate over lists of records, as `barnabas.client.ShareConsumer.batches` does."""
        limit = MAX_RECORDS if max_records is None else RULES["max_records"](max_records, "max_records")
        return _BatchLoop(self, limit, RULES["max_wait"](max_wait or 0.0, "max_wait"))

    def read(self, max_records: int = MAX_RECORDS, max_wait: float = 1.0) -> list[ShareRecord[ReadK, ReadV]]:
        """Up to `max_records` records as soon as there are any. Call `acknowledge`, `release` or `reject` for each."""
        return _take(self._thread, lambda client: client.read(max_records, max_wait))

    def run(self, handler: Handler[ReadK, ReadV], *, concurrency: int = 1, retry: Retry | None = None) -> None:
        """Call a plain function for each record, in `concurrency` threads, until `stop`.

        A handler that returns acknowledges its record. `barnabas.client.ShareConsumer.run` says what happens if it
        raises an exception. Ctrl-C waits for the running handlers, and a second Ctrl-C does not.
        """
        RULES["handler"](plain_function(handler, "handler"), "handler")
        thread = self._thread
        running = thread.client._running(handler, optional(RETRY)(retry, "retry"))
        concurrency = RULES["concurrency"](concurrency, "concurrency")
        _call(thread, running.prepare)
        with thread.turn:
            running.begin()
        try:
            self._run_workers(handler, running, concurrency)
        finally:
            with thread.turn:
                running.end()

    def _run_workers(self, handler: Handler[ReadK, ReadV], running: Running, concurrency: int) -> None:
        errors: list[BaseException] = []
        parts: list[Callable[[], None]] = [partial(self._work, handler, running)] * concurrency
        parts.append(partial(_call, self._thread, running.hand_over))
        client = self._thread.client
        stop = client._taking.stop

        def work(part: Callable[[], None], has_ended: threading.Event) -> None:
            try:
                part()
            except BaseException as error:  # noqa: BLE001 - raised in the thread that waits for it
                errors.append(error)
                stop()
            finally:
                has_ended.set()

        started: list[threading.Event] = []
        try:
            for part in parts:
                event = threading.Event()
                threading.Thread(
                    target=copy_context().run, args=(work, part, event), name="barnabas-handler", daemon=True
                ).start()
                started.append(event)
            for event in started:
                system.wait_for(event.wait)
        finally:
            stop()
            for event in started:
                system.wait_for(event.wait)
            client._acquiring.is_stopped = self._was_stopped  # after an error, the caller may run it again
        if errors:
            raise errors[0]

    def _work(self, handler: Handler[ReadK, ReadV], running: Running) -> None:
        thread, job = self._thread, None
        thread.client._taking.tasks.outputs.watch_caller()
        spans = thread.client._spans
        try:
            while True:
                with thread.turn:
                    job = running.step()
                    is_ready = job is not None and running.is_ready(job)
                if job is None:
                    if (job := _call(thread, running.take)) is None:
                        return
                    with thread.turn:
                        is_ready = running.is_ready(job)
                if not is_ready and not _call(thread, running.get_ready, job):
                    continue
                try:
                    with nullcontext() if spans is None else spans.processing(job.record):
                        result = copy_context().run(handler, job.record)
                except Exception as error:  # noqa: BLE001 - the policy decides
                    _call(thread, running.failed, job, error)
                    continue
                check_has_ended(result, "handler")
                with thread.turn:
                    running.done(job)
        finally:
            with thread.turn:
                running.abandon(job)

    def stop(self) -> None:
        """Take no more records. Each loop ends when its body has finished. A signal handler may call this."""
        self._was_stopped = True
        if (thread := self._opened) is not None and thread.is_here:
            thread.client.stop()

    def _start(self) -> None:
        super()._start()
        self._thread.client._taking.tasks.outputs.watch_caller()
        if self._was_stopped:
            self.stop()

    def _close(self, error: BaseException | None) -> None:
        try:
            super()._close(error)
        finally:
            self._was_stopped = False

    def acknowledge(self, record: ConsumerRecord[Any, Any]) -> None:
        """The record is done, and the group will not deliver it again. A record's first outcome stands."""
        with (thread := self._thread).turn:
            thread.client.acknowledge(record)

    def release(self, record: ConsumerRecord[Any, Any]) -> None:
        """Give the record back. The group delivers it again, until it has reached `share.delivery.count.limit`."""
        with (thread := self._thread).turn:
            thread.client.release(record)

    def reject(self, record: ConsumerRecord[Any, Any]) -> None:
        """The record cannot be processed. The group drops it, or copies it to its dead-letter topic."""
        with (thread := self._thread).turn:
            thread.client.reject(record)

    def commit(self) -> None:
        """Wait until the brokers have stored all outcomes so far. Raises AcknowledgementFailed."""
        self._thread.call(AsyncShareConsumer.commit)

    @property
    def assignment(self) -> set[TopicPartition]:
        """The partitions that this member takes records from. Other members may have the same ones."""
        return self._thread.call_sync(lambda client: client.assignment)

    def traced(self, records: ShareRecord[Any, Any] | Sequence[ShareRecord[Any, Any]]) -> AbstractContextManager[None]:
        """`with queue.traced(record):` continues the producer's trace in the block. `run` does that for you."""
        return self._thread.client.traced(records)

    def health(self) -> ConsumerHealth:
        """As `barnabas.client.ShareConsumer.health`. Any thread may call this, and it waits for no other."""
        thread = self._opened
        return thread.client.health() if thread is not None and thread.is_here else NOT_OPEN

    def statistics(self) -> ShareConsumerStatistics:
        """A snapshot of this consumer's counters."""
        return self._thread.call_sync(AsyncShareConsumer.statistics)


def _settle(thread: ClientThread[_Client], records: _Records, kind: int) -> None:
    with thread.turn:
        thread.client._taking.settle(records, kind)


def _call(thread: ClientThread[_Client], method: Callable[[*Ts], Awaitable[T]], *arguments: *Ts) -> T:
    return thread.call(lambda _: method(*arguments))


def _take(thread: ClientThread[_Client], ask: Callable[[_Client], Awaitable[_Records]]) -> _Records:
    """Get a list of records. If the caller is interrupted too late to cancel that, they go back into the buffer."""
    taken: _Records = []
    thread.client._taking.tasks.outputs.watch_caller()

    async def take(client: _Client) -> None:
        taken.extend(await ask(client))

    try:
        thread.call(take)
    except BaseException:
        if taken:
            with thread.turn:
                thread.client._taking.put_back(taken)
        raise
    return taken


class _Loop:
    """One `for`. When it is dropped, it releases the records that its body has not finished."""

    def __init__(self, queue: ShareConsumer[Any, Any]) -> None:
        self._records: _Records = []
        self._queue: Final = queue
        self._thread: Final = queue._thread
        self._taking: Final = self._thread.client._taking

    def __iter__(self) -> Self:
        """Each loop gets its own, so that it cannot acknowledge the records of another."""
        loop = copy(self)
        self._records = []
        return loop

    def __del__(self) -> None:
        if self._records and self._thread.is_here:
            self._taking.abandon(self._records)


class _RecordLoop(_Loop):
    def __next__(self) -> ShareRecord[Any, Any]:
        records = self._records
        thread = self._thread if self._thread.is_here else self._queue._thread
        with thread.turn:
            record = self._taking.step(records.pop() if records else None)
        if record is not None:
            records.append(record)
        else:
            records += _take(thread, lambda client: client._take(1, 0.0))
            if not records:
                raise StopIteration
        return records[0]


class _BatchLoop(_Loop):
    def __init__(self, queue: ShareConsumer[Any, Any], limit: int, wait: float) -> None:
        super().__init__(queue)
        self._ask: Final[Callable[[_Client], Awaitable[_Records]]] = lambda client: client._take(limit, wait)

    def __next__(self) -> _Records:
        thread = self._queue._thread
        _settle(thread, self._records, ACCEPT)
        self._records = _take(thread, self._ask)
        if not self._records:
            raise StopIteration
        return list(self._records)
