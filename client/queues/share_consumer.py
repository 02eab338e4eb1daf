"""The share consumer: `ShareConsumer(bootstrap, group="g", topics=["t"])`, and then `async for record in queue`."""

from __future__ import annotations

import re
from collections.abc import Awaitable, Callable, Iterable, Sequence
from contextlib import AbstractContextManager, AsyncExitStack, nullcontext
from functools import partial, wraps
from inspect import isawaitable
from math import inf
from types import TracebackType
from typing import TYPE_CHECKING, Any, Final, Generic, NoReturn, Self, Unpack, cast

import trio

from barnabas.client.arguments import nouns
from barnabas.client.arguments.checked import checked_arguments
from barnabas.client.arguments.rules import Rule, anything, interval, positive_seconds, whole, wrong
from barnabas.client.arguments.rules import handler as handler_rule
from barnabas.client.background import Background
from barnabas.client.callbacks import result_of
from barnabas.client.cluster import Bootstrap, Cluster, cluster_for
from barnabas.client.dead_letters.retry import Retry
from barnabas.client.deserializer import AnyDeserializer, Deserializer
from barnabas.client.errors import ConfigurationError
from barnabas.client.health import NOT_OPEN, ConsumerHealth, HealthCheck
from barnabas.client.positions import ConsumerRecord, K, V
from barnabas.client.queues.acquiring import Acquiring, AcquiringConfig
from barnabas.client.queues.handover import Handover
from barnabas.client.queues.jobs import Jobs
from barnabas.client.queues.leases import ACCEPT, REJECT, RELEASE, ShareRecord
from barnabas.client.queues.member import ShareMember
from barnabas.client.queues.running import Running
from barnabas.client.queues.taking import BatchLoop, RecordLoop, Taking
from barnabas.client.queues.tasks import ShareTasks
from barnabas.client.retries import next_round
from barnabas.client.security import SecuritySettings
from barnabas.client.settings import Init, settings_of
from barnabas.client.statistics import ShareConsumerStatistics
from barnabas.client.tracing import spans_for
from barnabas.client.wrong_loop import TrioClient
from barnabas.protocol.types import TopicPartition, uuid_text

if TYPE_CHECKING:
    from barnabas.client.spans import Spans

MAX_RECORDS: Final = 500
Handler = Callable[[ShareRecord[K, V]], Awaitable[object]]
"""An async function that processes one record."""
_TIMEOUT_AFTER_ERROR: Final = 5.0
_SESSION_TIMEOUT: Final = 45.0
"""The default of share groups. A member is not told its own group's."""
_OF_THE_GROUP: Final = frozenset({"auto_offset_reset", "isolation_level"})


def _topic_names(value: Any, name: str) -> Any:
    wanted = "a topic's name or a list of names (share groups have no patterns)"
    if isinstance(value, re.Pattern) or not (names := nouns.texts(value, name)):
        raise wrong(value, name, wanted)
    for each in names:
        try:
            nouns.subscription(each, name)
        except ConfigurationError:
            raise wrong(each, name, wanted) from None
    return names


RULES: Final[dict[str, Rule]] = {
    "topics": _topic_names,
    "max_records": whole(1),
    "max_wait": interval,
    "fetch_max_bytes": whole(1),
    "max_processing_time": positive_seconds,
    "concurrency": whole(1),
    "handler": handler_rule,
    "record": anything,
    "records": anything,
}


def _group_settings_refused(init: Init) -> Init:
    """A Consumer's arguments that a share group has as its own settings get an error that says so."""

    @wraps(init)
    def checked(*arguments: Any, **settings: Any) -> None:
        for name in _OF_THE_GROUP & settings.keys():
            setting = f"share.{name.replace('_', '.')}"
            raise ConfigurationError(
                f"{name} is a setting of the whole share group: `barnabas config alter group NAME "
                f"--set {setting}={settings[name]}`"
            )
        init(*arguments, **settings)

    return cast("Init", checked)


@partial(checked_arguments, own=RULES)
class ShareConsumer(TrioClient, Generic[K, V]):
    """Takes records from a share group, as from a work queue. Open it with `async with`.

    In `async for record in queue`, a body that finishes acknowledges its record. If the loop ends in the body, by an
    exception, a cancellation, `break` or `return`, the record is released. Its lock is renewed while the body runs.
    `stop` ends the loop after the body. Several tasks may each run such a loop.
    """

    @_group_settings_refused
    @settings_of("ShareConsumer")
    def __init__(
        self,
        bootstrap: Bootstrap | Cluster,
        *,
        group: str,
        topics: Iterable[str],
        key_deserializer: AnyDeserializer[K] | None = None,
        value_deserializer: AnyDeserializer[V] | None = None,
        max_records: int = MAX_RECORDS,
        prefetch: bool = True,
        max_processing_time: float = 300.0,
        fetch_max_wait: float = 0.5,
        fetch_max_bytes: int = 8 * 1024 * 1024,
        check_crcs: bool = True,
        request_timeout: float = 30.0,
        client_rack: str = "",
        client_id: str = "barnabas-share-consumer",
        tracing: bool | None = None,
        **security: Unpack[SecuritySettings],
    ) -> None:
        """Args; times in seconds, sizes in bytes:

        bootstrap: host:port, or several in a list or with commas; or an open Cluster, which stays open.
        group: the share group's name. Where it starts, and how long its locks last, are settings of the group.
        topics: one name or several. Topics that are created later count too.
        key_deserializer, value_deserializer: functions that turn bytes or None into keys and values. If one fails, the
            iteration raises UndecodableRecord. Its `record` is released when you iterate again, unless you reject it.
        max_records: the most records that one request acquires. The consumer asks for fewer if you are slow.
        prefetch: whether to acquire as many records in advance as you finish in a tenth of a second.
        max_processing_time: how long a record's lock is renewed. After that, a stuck handler loses its record.
        fetch_max_wait: how long a broker may wait for records before it responds.
        fetch_max_bytes: the most in one response. A single larger batch is still sent.
        check_crcs: whether the checksum of each batch is verified.
        request_timeout: how long a broker has for a response.
        client_rack: where this consumer runs, for the group's assignor.
        tracing: whether `traced` and `run` make OpenTelemetry spans. By default they do if the program has set a tracer
            provider.
        security: TLS and SASL, see SecuritySettings.
        """
        self._stack: Final = AsyncExitStack()
        self._owned: Final = not isinstance(bootstrap, Cluster)
        self.cluster: Final[Cluster] = cluster_for(bootstrap, client_id, request_timeout, security)
        if not group.strip():
            raise ConfigurationError("group is empty: give the share group a name")
        if not 0 <= fetch_max_wait < self.cluster.request_timeout:
            raise ConfigurationError(f"fetch_max_wait={fetch_max_wait:g}; it must be from 0 to below request_timeout")
        self._member: Final = ShareMember(group, uuid_text(self.cluster.rng.randbytes(16)), topics, client_rack)
        config = AcquiringConfig(
            group,
            self._member.id,
            max_records,
            max_processing_time,
            fetch_max_wait,
            fetch_max_bytes,
            check_crcs,
            prefetch,
        )
        self._acquiring: Final = Acquiring(config, self.cluster.view, self.cluster.rng.random)
        self._taking: Final[Taking[K, V]] = Taking(
            self._acquiring,
            Deserializer(key_deserializer, value_deserializer),
            partial(ShareTasks, self.cluster, self._member, self._acquiring),
        )
        self._jobs: Final = Jobs(self._acquiring.held)
        self._handover: Final = Handover(self.cluster, group, self._member.topics)
        self._health_check: Final = HealthCheck(
            session_timeout=_SESSION_TIMEOUT,
            request_timeout=self.cluster.request_timeout,
            max_poll_interval=max_processing_time,
        )
        self._was_opened = False
        self._find_spans: Final = partial(spans_for, tracing, self.cluster.client_id, group)
        self._spans: Spans | None = None

    async def __aenter__(self) -> Self:
        if self._was_opened:
            raise ConfigurationError("a share consumer can be opened only once: create a new one")
        self._was_opened = True
        self._spans = self._find_spans()
        async with AsyncExitStack() as stack:
            if self._owned:
                await stack.enter_async_context(self.cluster)
            nursery = await stack.enter_async_context(Background())
            self._taking.tasks.start(nursery)
            self._handover.start(nursery)
            nursery.start_soon(self._watch_health)
            self._stack.push_async_exit(stack.pop_all())
        self._taking.open()
        self._taking.tasks.outputs.watch_caller()
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, tb: TracebackType | None
    ) -> bool | None:
        self._taking.close()
        timeout_seconds = self.cluster.request_timeout
        try:
            await self._taking.tasks.close(
                timeout_seconds if kind is None else min(timeout_seconds, _TIMEOUT_AFTER_ERROR)
            )
        finally:
            ended = await self._stack.__aexit__(kind, error, tb)
        return ended

    # Taking records

    def __aiter__(self) -> RecordLoop[K, V]:
        return RecordLoop(self._taking, self._take)

    if not TYPE_CHECKING:

        def __iter__(self) -> NoReturn:
            raise TypeError("this ShareConsumer needs `async for`: for plain code, use barnabas.client.blocking")

    def batches(self, max_records: int = MAX_RECORDS, max_wait: float = 0.0) -> BatchLoop[K, V]:
        """Iterate over lists of at most `max_records` records that arrive within `max_wait` seconds after the first
        one. No list is empty. A body that finishes acknowledges the records that it has not released or rejected.
        """
        return BatchLoop(self._taking, self._take, max_records, max_wait)

    async def read(self, max_records: int = MAX_RECORDS, max_wait: float = 1.0) -> list[ShareRecord[K, V]]:
        """Return up to `max_records` records as soon as there are any, or none after `max_wait` seconds.

        Nothing acknowledges these records for you: call `acknowledge`, `release` or `reject` for each.
        """
        return await self._taking.take(max_records, until=trio.current_time() + max_wait)

    async def _take(self, limit: int, wait: float) -> list[ShareRecord[K, V]]:
        return await self._taking.take(limit, wait)

    async def run(self, handler: Handler[K, V], *, concurrency: int = 1, retry: Retry | None = None) -> None:
        """Call an async function for each record, up to `concurrency` at a time, until `stop` or a cancellation.

        A handler that returns acknowledges its record. If it raises an exception, `retry` decides when it is called
        again: by default for 15 minutes. The record stays locked meanwhile, and the workers go on with others. A policy
        that lasts longer sends the record again with a delay, so its topics must take delayed records.

        A record that is given up, or cannot be decoded, goes to the group's dead-letter topic with its exception. A
        group without one gets `dlq.GROUP`. If the brokers refuse that, the record stays in the queue and `run` raises
        its exception, unless stopping would use up one of a record's last deliveries.
        """
        running = self._running(handler, retry)
        await running.prepare()
        running.begin()
        try:
            async with trio.open_nursery() as nursery:
                nursery.start_soon(running.hand_over)
                for _ in range(concurrency):
                    nursery.start_soon(self._work, handler, running)
        except ExceptionGroup as group:  # the first error has ended the other workers
            raise group.exceptions[0] from group.exceptions[0].__cause__
        finally:
            running.end()

    def _running(self, handler: object, retry: Retry | None) -> Running:
        return Running(self._taking, self._jobs, self._handover, handler, retry or Retry())

    async def _work(self, handler: Callable[[ShareRecord[K, V]], object], running: Running) -> None:
        self._taking.tasks.outputs.watch_caller()
        job, task = None, trio.lowlevel.current_task()
        context = task.context.copy()
        unchanged = list(map(id, context.values()))
        try:
            while (job := running.step() or await running.take()) is not None:
                if list(map(id, task.context.values())) != unchanged:  # a new context costs a turn of the event loop
                    task.context = context.copy()
                    await trio.lowlevel.cancel_shielded_checkpoint()
                if not running.is_ready(job) and not await running.get_ready(job):
                    continue
                try:
                    with nullcontext() if self._spans is None else self._spans.processing(job.record):
                        if is_async := isawaitable(result := handler(job.record)):
                            await result_of(result)
                except Exception as error:  # noqa: BLE001 - the policy decides
                    await running.failed(job, error)
                    job = None  # its next attempt may be another worker's
                    continue
                if not is_async:
                    raise ConfigurationError("handler must be async: the blocking client runs plain functions")
                running.done(job)
        finally:
            running.abandon(job)

    def stop(self) -> None:
        """Take no more records. Each loop ends when its body has finished, and `run` returns after its handlers.

        `run` gives its other jobs back at once. It sends a copy of each that has failed or was delivered before.
        """
        self._taking.stop()

    # Outcomes

    def acknowledge(self, record: ConsumerRecord[Any, Any]) -> None:
        """The record is done, and the group will not deliver it again. A record's first outcome stands."""
        self._settle(record, ACCEPT)

    def release(self, record: ConsumerRecord[Any, Any]) -> None:
        """Give the record back. The group delivers it again, until it has reached `share.delivery.count.limit`."""
        self._settle(record, RELEASE)

    def reject(self, record: ConsumerRecord[Any, Any]) -> None:
        """The record cannot be processed. The group drops it, or copies it to its dead-letter topic."""
        self._settle(record, REJECT)

    def _settle(self, record: ConsumerRecord[Any, Any], kind: int) -> None:
        lease = getattr(record, "_lease", None)
        if not isinstance(record, ShareRecord) or lease is None or lease.owner is not self._acquiring.held:
            raise wrong(record, "record", "one record that this share consumer has returned")
        self._taking.check_open()
        self._taking.settle([record], kind)

    async def commit(self) -> None:
        """Wait until the brokers have stored all outcomes so far. A record whose body still runs has none yet.

        Raises AcknowledgementFailed if any outcome has failed since the last `commit`.
        """
        self._taking.check_open()
        await self._taking.tasks.commit()

    # Looking

    @property
    def assignment(self) -> set[TopicPartition]:
        """The partitions that this member takes records from. Other members may have the same ones."""
        return set(self._acquiring.assigned.values())

    def traced(self, records: ShareRecord[Any, Any] | Sequence[ShareRecord[Any, Any]]) -> AbstractContextManager[None]:
        """`with queue.traced(record):` continues the producer's trace in the block. `run` does that for you."""
        return nullcontext() if self._spans is None else self._spans.processing(records)

    def health(self) -> ConsumerHealth:
        """Whether heartbeats, fetches and the handlers of `run` all make progress, for example for a Kubernetes probe.

        An idle queue and busy workers are healthy, and a topic that does not exist is not. This never blocks and asks
        no broker, and any thread may call it.
        """
        if not self._taking.is_open:
            return NOT_OPEN
        tasks, view = self._taking.tasks, self.cluster.view
        return self._health_check.check(
            self._taking.now(),
            heartbeat=self._member.responses,
            fetches=dict.fromkeys(self._acquiring.unreadable, 0),
            record=None,
            callback=None,
            missing={name: -inf for name in tasks.missing if not view.has_partitions(name)},
            failure=tasks.failure,
            oldest_job=self._jobs.running_since,
        )

    async def _watch_health(self) -> None:
        while True:
            await trio.sleep_until(next_round(trio.current_time(), self._health_check.interval))
            self.health()

    def statistics(self) -> ShareConsumerStatistics:
        """A snapshot of this consumer's counters."""
        held = self._acquiring.held
        return ShareConsumerStatistics(
            self.cluster.statistics().brokers,
            records_buffered=len(held.buffer),
            records_in_progress=max(sum(len(lease.open) for lease in held.leases()) - len(held.buffer), 0),
            records_acquired=held.acquired,
            records_acknowledged=held.settled[ACCEPT],
            records_released=held.settled[RELEASE],
            records_rejected=held.settled[REJECT],
            acknowledgements_failed=held.failed,
            records_returned_unseen=held.unseen,
            records_waiting=self._jobs.waiting,
            records_given_up=self._jobs.given_up,
        )
