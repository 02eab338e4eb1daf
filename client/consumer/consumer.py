"""The consumer: `Consumer(bootstrap, group="g", topics=["t"])`, or `assign` to choose partitions yourself, and then
`async for record in consumer`.

The class holds no reading state itself. `Fetching` has the positions, `CurrentBatch` the records that the program works
on, and `Membership` the group.
"""

from __future__ import annotations

import logging
import re
import sys
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Mapping, Sequence
from contextlib import AbstractContextManager, AsyncExitStack, nullcontext, suppress
from dataclasses import replace
from functools import partial
from inspect import isawaitable
from math import inf
from types import TracebackType
from typing import TYPE_CHECKING, Any, Final, Generic, Literal, NoReturn, Self, TypeVar, Unpack

import trio

from barnabas.client.arguments import nouns
from barnabas.client.arguments.checked import checked_arguments
from barnabas.client.arguments.rules import check_has_run
from barnabas.client.background import Background
from barnabas.client.callers import signals
from barnabas.client.callers.caller import Caller, this_caller
from barnabas.client.callers.frames import CallSite, End, Loop
from barnabas.client.cluster import Bootstrap, Cluster, cluster_for
from barnabas.client.columns import Columns
from barnabas.client.consumer.current_batch import YIELD_AFTER, CurrentBatch, OffsetsRefused, warn_of_doubt
from barnabas.client.consumer.fetch_task import FetchConfig, FetchTask
from barnabas.client.consumer.fetcher import Fetching, FetchingConfig, OffsetReset
from barnabas.client.consumer.in_flight_records import Delivery, current_job
from barnabas.client.consumer.loops import Batches, RecordLoop
from barnabas.client.deserializer import AnyDeserializer, Deserializer, UndecodableRecord
from barnabas.client.errors import ClientClosed, ConfigurationError, RecordsDropped, TimedOut
from barnabas.client.health import NOT_OPEN, ConsumerHealth, HealthCheck
from barnabas.client.offsets import OffsetSpec, list_offsets, required_offsets
from barnabas.client.positions import UNKNOWN, ConsumerRecord, K, OffsetAndMetadata, Position, V, as_commits
from barnabas.client.retries import next_round
from barnabas.client.security import SecuritySettings
from barnabas.client.settings import check_at_least, settings_of
from barnabas.client.tracing import spans_for
from barnabas.client.wrong_loop import TrioClient
from barnabas.protocol.types import TopicPartition

if TYPE_CHECKING:
    from barnabas.client.consumer.group_membership import GroupProtocol, Membership, RebalanceCallback
    from barnabas.client.consumer.handling import Failures, Handling
    from barnabas.client.dead_letters.policy import DeadLetters
    from barnabas.client.dead_letters.retry import Retry
    from barnabas.client.groups.assignor import Assignor
    from barnabas.client.groups.member import Generation
    from barnabas.client.spans import Spans
    from barnabas.client.statistics import ConsumerStatistics, PartitionStatistics

T = TypeVar("T")
Topics = Iterable[str] | str | re.Pattern[str]
"""Several topic names, one name, or a pattern that must match whole names."""
Start = int | Literal["earliest", "latest"]
"""Where to begin: an offset, or the start or end of the log at the time of the call."""
Traceable = ConsumerRecord[Any, Any] | Columns[Any, Any] | Sequence[ConsumerRecord[Any, Any]]
"""A record, columns, or a list of records."""

_log: Final = logging.getLogger("barnabas.client")
MAX_RECORDS: Final = 500
MAX_IN_COLUMNS: Final = 1000
_MAX_TURNS: Final = 8
_AFTER_ERROR: Final = 1.0
"""Seconds to wait for producers when the program is stopping. Their own wait is still to come."""
_WAIT_AT_REST: Final = 5.0
_NO_TOPIC: Final = re.compile("(?!)")
"""Matches nothing. With `topics=[]` a consumer is a member that can commit, while `subscribe([])` leaves the group."""


@checked_arguments
class Consumer(TrioClient, Generic[K, V]):
    """Reads the partitions that its group assigns, or those that you choose with `assign`. Open it with `async with`.
    Several tasks may read at once. Each gets other records, and no commit passes one that is unfinished.

    The consumer fetches up to `max_buffered` bytes ahead. If a partition fails, the iteration first returns the records
    before the failure and then raises a ClientError. You can go on reading the other partitions.
    """

    cluster: Cluster
    _yields_early_by = inf
    """Between two batches, other tasks run this many seconds before they are due. Under trio, they always do."""

    @settings_of("Consumer")
    def __init__(
        self,
        bootstrap: Bootstrap | Cluster,
        *,
        topics: Topics | None = None,
        group: str | None = None,
        group_protocol: GroupProtocol = "classic",
        group_instance_id: str | None = None,
        group_remote_assignor: str | None = None,
        partition_assignment_strategy: Iterable[str | Assignor] = ("range", "cooperative-sticky"),
        session_timeout: float = 45.0,
        heartbeat_interval: float = 3.0,
        max_poll_interval: float = 300.0,
        enable_auto_commit: bool = True,
        auto_commit_interval: float = 5.0,
        on_assigned: RebalanceCallback | None = None,
        on_revoked: RebalanceCallback | None = None,
        on_lost: RebalanceCallback | None = None,
        auto_offset_reset: OffsetReset | None = None,
        isolation_level: Literal["read_uncommitted", "read_committed"] = "read_committed",
        key_deserializer: AnyDeserializer[K] | None = None,
        value_deserializer: AnyDeserializer[V] | None = None,
        fetch_min_bytes: int = 1,
        fetch_max_wait: float = 0.5,
        fetch_max_bytes: int = 8 * 1024 * 1024,
        max_partition_fetch_bytes: int = 1024 * 1024,
        max_buffered: int = 8 * 1024 * 1024,
        check_crcs: bool = True,
        request_timeout: float = 30.0,
        client_rack: str = "",
        client_id: str = "barnabas-consumer",
        tracing: bool | None = None,
        **security: Unpack[SecuritySettings],
    ) -> None:
        """Args, named as Kafka's settings; times in seconds, sizes in bytes:

        bootstrap: host:port, or several in a list or with commas; or an open Cluster, which stays open.
        group: the group's name. With `topics` the group's members share the partitions. Without `topics` you can
            `subscribe` later, or choose partitions with `assign`. The group then only keeps your commits.
        topics: names, or a compiled pattern that must match whole names. Topics that are created later count too.
        group_protocol: "classic", or "consumer": the protocol of KIP-848, in which the brokers assign partitions.
        group_instance_id: makes this a static member, which keeps its partitions while it restarts (KIP-345).
        group_remote_assignor: for the "consumer" protocol: "uniform" or "range", by default the broker's choice.
        partition_assignment_strategy: for the "classic" protocol, best first: range, roundrobin, sticky,
            cooperative-sticky, or your own Assignor. If all are cooperative, you keep reading during a rebalance.
        session_timeout, heartbeat_interval: for the "classic" protocol. With the other one the brokers decide.
        max_poll_interval: if you take longer to ask for the next record, the consumer leaves the group and others take
            its partitions. It rejoins when you ask again. A rebalance waits for you just as long.
        enable_auto_commit, auto_commit_interval: whether finished records are committed for you, and how often. The
            first `send_offsets` ends these commits. After an exception, closing commits nothing more.
        on_assigned, on_revoked, on_lost: functions that get partitions, plain or async. Called before the first record,
            after the last one (you can still commit), and when others may already have the partitions (`on_revoked` is
            the default for `on_lost`).
        auto_offset_reset: where to start without a committed offset, or when the offset is not in the log: "earliest",
            "latest", or "none" to raise an error. The default is "earliest", except that a consumer without a group
            first starts at the end. With "latest", a group still reads an added partition from its beginning.
        key_deserializer, value_deserializer: functions that turn bytes or None into keys and values. If one fails, the
            iteration raises UndecodableRecord, which has the record. Iterate again to continue after it.
        isolation_level: "read_committed" leaves out aborted transactions, and a partition ends where its first open
            transaction begins. "read_uncommitted" returns all records.
        fetch_min_bytes, fetch_max_wait: a broker responds when it has this many bytes, or after this time.
        fetch_max_bytes, max_partition_fetch_bytes: the most in one response, and for one partition in it. A single
            larger batch is still sent.
        max_buffered: bytes to fetch ahead. If one topic's backlog fills them, the other topics get as many again.
        check_crcs: whether the checksum of each batch is verified.
        request_timeout: how long a broker has for a response.
        client_rack: where this consumer runs. Leaders may then name a closer replica to read from (KIP-392).
        tracing: whether `traced` makes OpenTelemetry spans. By default it does if the program has set a tracer provider
            when it opens the consumer.
        security: TLS and SASL, see SecuritySettings.
        """
        self._stack: Final = AsyncExitStack()
        self._owned: Final = not isinstance(bootstrap, Cluster)
        self.cluster = cluster_for(bootstrap, client_id, request_timeout, security)
        self._first_start: Final[OffsetReset] = auto_offset_reset or "latest"
        """Where a consumer without a group begins."""
        auto_offset_reset = "earliest" if auto_offset_reset is None else auto_offset_reset
        if auto_offset_reset not in ("earliest", "latest", "none"):
            raise ConfigurationError(f'auto_offset_reset={auto_offset_reset!r}; it is "earliest", "latest" or "none"')
        if isolation_level not in ("read_uncommitted", "read_committed"):
            raise ConfigurationError(f'isolation_level={isolation_level!r}; "read_uncommitted" or "read_committed"')
        if not 0 <= fetch_max_wait < self.cluster.request_timeout:
            raise ConfigurationError(f"fetch_max_wait={fetch_max_wait:g}; it must be from 0 to below request_timeout")
        self._task: Callable[[], object] = trio.lowlevel.current_task
        """Returns the current task, more cheaply than `_caller`."""
        self._last_read: tuple[Delivery | None, Any] = None, None
        """Under trio it is cheaper still to ask whether the last reader's coroutine is running."""
        self._spans: Spans | None = None
        self._health_clock: Callable[[], float]
        """The event loop's clock, in a form that other threads can read."""
        self._was_opened = False
        self._handled_at_open: BaseException | None = None
        self._find_spans: Final = partial(spans_for, tracing, self.cluster.client_id, group)
        self._read_committed = isolation_level == "read_committed"
        self._fetching = Fetching(FetchingConfig(auto_offset_reset, max_buffered, check_crcs), self.cluster.rng.random)
        fetch = FetchConfig(
            reset_to=auto_offset_reset,
            min_bytes=fetch_min_bytes,
            max_wait_ms=int(fetch_max_wait * 1000),
            max_bytes=fetch_max_bytes,
            max_partition_bytes=max_partition_fetch_bytes,
            read_committed=self._read_committed,
            rack=client_rack,
        )
        self._fetch_task = FetchTask(fetch, self.cluster, self._fetching, self._something_arrived)
        self._reading: Final[CurrentBatch[K, V]] = CurrentBatch(
            self._fetching,
            Deserializer(key_deserializer, value_deserializer),
            self._user_came_back,
            self._fetch_task.wake,
        )
        self._membership = (
            None
            if group is None
            else self._make_membership(
                group=group,
                protocol=group_protocol,
                assignors=tuple(partition_assignment_strategy),
                remote_assignor=group_remote_assignor,
                instance_id=group_instance_id,
                session_timeout=session_timeout,
                heartbeat_interval=heartbeat_interval,
                max_poll_interval=max_poll_interval,
                auto_commit=enable_auto_commit,
                auto_commit_interval=auto_commit_interval,
                offset_reset=auto_offset_reset,
                read_committed=self._read_committed,
                rack=client_rack,
                on_assigned=on_assigned,
                on_revoked=on_revoked,
                on_lost=on_lost,
            )
        )
        self._health_check = HealthCheck(
            session_timeout=session_timeout,
            request_timeout=self.cluster.request_timeout,
            max_poll_interval=max_poll_interval,
        )
        if topics is not None:
            self.subscribe(topics or _NO_TOPIC)

    def _rest_when_idle(self) -> None:
        """Fetch seldom while no records come. A broker still responds at once when one does."""
        self._fetch_task.wait_at_rest = min(_WAIT_AT_REST, self.cluster.request_timeout / 4)

    def _report_resets(self, report: Callable[[TopicPartition, int, int], None]) -> None:
        """`report` gets an offset that is not in the log, and the one at which reading resumes."""
        self._fetch_task.on_reset = report

    def _has_its_share(self) -> bool:
        """Whether its group's rebalance is over. No callback says so if the consumer got no partition."""
        member = self._group().member
        return member is not None and member.settled

    def _release_records(self) -> None:
        """For a service that commits offsets of its own: a rebalance need not wait for the records that it has read."""
        self._reading.in_flight.keep_only(())

    def _stop_reading(self, error: BaseException | None) -> None:
        """The first step of closing. `error` may also be one that the caller is handling."""
        if self._reading.is_open:
            group = self._membership
            if error is None or error is self._handled_at_open:
                if self._reading.in_flight.close(self._caller()) and group is not None and group.commits_by_itself:
                    warn_of_doubt()
            elif group is not None and _is_failure(error):
                group.program_failed()
            self._reading.close()

    def _make_membership(self, **settings: Any) -> Membership:
        from barnabas.client.consumer.group_membership import (  # noqa: PLC0415 - saves 20 ms at start
            GroupConfig,
            Membership,
        )

        config = GroupConfig(**settings)
        config.validate()
        age = self.cluster.metadata_max_age
        return Membership(config, self.cluster, self._fetching, self._reading, metadata_max_age=age)

    async def __aenter__(self) -> Self:
        if self._was_opened and self._membership is not None:
            raise ConfigurationError("a consumer with a group can be opened only once: create a new one")
        self._spans = self._find_spans()
        self._was_opened, self._handled_at_open = True, sys.exception()
        if self._owned:
            await self._stack.enter_async_context(self.cluster)
        nursery = await self._stack.enter_async_context(Background())
        nursery.start_soon(self._fetch_task.run, nursery)
        if self._membership is not None:
            nursery.start_soon(self._membership.run)
        self._health_clock = trio.lowlevel.current_clock().current_time
        nursery.start_soon(self._watch_health)
        self._reading.open()
        self._watch_caller()
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, tb: TracebackType | None
    ) -> bool | None:
        self._stop_reading(error or sys.exception())
        try:
            if self._membership is not None:
                timeout_seconds = signals.GRACE if error is None else _AFTER_ERROR
                await self._membership.close(for_outputs=timeout_seconds)
        finally:
            self._fetch_task.end_sessions()
            ended = await self._stack.__aexit__(kind, error, tb)
        return ended

    # -- The subscription -------------------------------------------------------------------------------------------

    def subscribe(self, topics: Topics) -> None:
        """Read these topics from now on, and no others: names, or a compiled pattern.

        This returns at once, and no record of a dropped topic comes afterwards. The consumer gives up such partitions
        as in any rebalance: when you have finished the current record, it commits and calls `on_revoked`.
        """
        if self._membership is None:
            raise ConfigurationError("topics without a group: give a group, or assign partitions")
        if self._reading.is_manually_assigned:
            raise ConfigurationError("subscribe() cannot be used after assign(): create another consumer")
        self._membership.subscribe(topics)
        self._reading.subscribed = True
        self._fetching.topic_timeout = inf  # reading goes on without a deleted topic, which may be created again

    def unsubscribe(self) -> None:
        """Drop all topics as `subscribe` does, and leave the group. The iteration waits until you subscribe again."""
        if self._reading.is_manually_assigned:
            raise ConfigurationError("unsubscribe() cannot be used after assign(): assign no partitions instead")
        self.subscribe(())

    def enforce_rebalance(self, reason: str = "the consumer asked for a rebalance") -> None:
        """Start a rebalance, for example because your assignor has new user data. The brokers log the reason.

        This returns at once. If the group is rebalancing, another rebalance follows. Only for the classic protocol.
        """
        if self._membership is None or not self._reading.subscribed:
            raise ConfigurationError("enforce_rebalance() needs a consumer with a group and topics")
        self._membership.enforce_rebalance(reason)

    # -- Partitions and positions -----------------------------------------------------------------------------------

    async def assign(
        self, starts: Mapping[TopicPartition, Start] | Iterable[TopicPartition], *, stop_at_end: bool = False
    ) -> None:
        """Read these partitions, each (topic, number) from its start, and no others.

        Partitions in a list begin at the group's committed offsets, or else where `auto_offset_reset` says.
        With `stop_at_end` the iteration ends where the partitions end now. Raises ClientError if one does not exist.
        """
        self._check_not_subscribed("assign")
        chosen: Any = starts if isinstance(starts, Mapping) else await self._default_starts(starts)
        await self._assign(chosen, stop_at_end)

    async def _assign(self, starts: Mapping[TopicPartition, Start], stop_at_end: bool) -> None:
        wrong = [
            start for start in starts.values() if not isinstance(start, int) and start not in ("earliest", "latest")
        ]
        if wrong:
            raise ConfigurationError(f'a start of {wrong[0]!r}; it is an offset, "earliest" or "latest"')
        # `offsets` returns -1 for a time after the last record.
        starts = {tp: "latest" if start == -1 else start for tp, start in starts.items()}
        asked: dict[TopicPartition, OffsetSpec] = {tp: start for tp, start in starts.items() if isinstance(start, str)}
        for tp in starts:
            if tp not in asked:
                await self.cluster.check_partition(*tp)
        offsets = {tp: start for tp, start in starts.items() if isinstance(start, int)}
        ends = await self.offsets(dict.fromkeys(starts, "latest")) if stop_at_end else {}
        offsets |= await self.offsets(asked)
        self._assign_positions(Position(*tp, offsets[tp], ends.get(tp)) for tp in starts)

    async def _default_starts(self, partitions: Iterable[TopicPartition]) -> Mapping[TopicPartition, Start]:
        if self._membership is not None:
            return {tp: at.offset for tp, at in (await self._membership.starts(partitions)).items()}
        if self._first_start == "none":
            raise ConfigurationError('with auto_offset_reset="none", give each partition a start: {("orders", 0): 42}')
        return dict.fromkeys(partitions, self._first_start)

    async def assign_committed(self, places: Iterable[TopicPartition]) -> None:
        """Read these partitions from the group's committed offsets, without being a member."""
        self._check_not_subscribed("assign_committed")
        starts = await self._group().starts(places)
        self._assign_positions(Position(*tp, at.offset, epoch=at.leader_epoch) for tp, at in starts.items())

    def _assign_positions(self, positions: Iterable[Position]) -> None:
        self._check_not_subscribed("assign")  # another task may have subscribed meanwhile
        self._fetching.assign(positions)
        self._reading.in_flight.keep_only(())
        self._reading.changed()
        self._reading.is_manually_assigned = True
        self._fetch_task.wake()

    def _check_not_subscribed(self, what: str) -> None:
        if self._reading.subscribed:
            raise ConfigurationError(f"{what}() cannot be used with topics: the group assigns the partitions")

    @property
    def assignment(self) -> set[TopicPartition]:
        """The partitions that are read."""
        return self._fetching.assigned

    def position(self, topic: str, partition: int) -> int:
        """The offset of the next record from this partition. ConfigurationError if it is not assigned.

        TimedOut if the position is not known yet because no leader has said where "earliest" or "latest" is.
        """
        offset = self._fetching.position(topic, partition)
        if offset is None:
            raise ConfigurationError(f"{topic}-{partition} is not assigned")
        if offset == UNKNOWN:
            raise TimedOut(f"{topic}-{partition}: no leader has said yet where its log begins or ends")
        return offset

    def seek(self, topic: str, partition: int, offset: Start) -> None:
        """Continue reading at this offset. ConfigurationError if the partition is not assigned.

        "earliest" and "latest" are looked up in the background, as soon as the partition is not paused.
        """
        if (topic, partition) not in self.assignment:
            raise ConfigurationError(f"{topic}-{partition} is not assigned")
        if isinstance(offset, str):
            self._seek((topic, partition), UNKNOWN).reset_to = offset
        else:
            self._seek((topic, partition), offset)

    def pause(self, *places: TopicPartition | Iterable[TopicPartition]) -> None:
        """Stop returning records of these partitions until `resume`."""
        chosen = _flat(places)
        for tp in sorted(chosen - self.assignment):
            _log.warning("%s-%d is not assigned, so it is not paused", *tp)
        for tp in chosen:
            self._reading.put_back_unseen(tp)
        self._fetching.pause(chosen, paused=True)
        self._reading.changed()
        self._fetch_task.wake()

    def resume(self, *places: TopicPartition | Iterable[TopicPartition]) -> None:
        """Return records of these partitions again."""
        self._fetching.pause(_flat(places) - self._reading.leaving, paused=False)
        self._something_arrived()
        self._fetch_task.wake()

    async def offsets(self, points: Mapping[TopicPartition, OffsetSpec]) -> dict[TopicPartition, int]:
        """Find the offset of "earliest", "latest", "max_timestamp" or a time in ms in each partition.

        The offset is -1 if no record is that late, and `assign` then starts at the end. Raises ClientError if a
        partition fails.
        """
        return required_offsets(await list_offsets(self.cluster, points, read_committed=self._read_committed))

    async def lag(self) -> dict[TopicPartition, int]:
        """The number of offsets between this consumer's position and the end of each assigned partition."""
        read = self._fetching.offsets
        ends = await self.offsets(dict.fromkeys(read, "latest"))
        return {tp: max(ends[tp] - offset, 0) for tp, offset in read.items()}

    # -- Records and lists ------------------------------------------------------------------------------------------

    def __aiter__(self) -> RecordLoop[K, V]:
        return RecordLoop(self)

    if not TYPE_CHECKING:

        def __iter__(self) -> NoReturn:
            raise TypeError("this Consumer needs `async for` under trio: for plain code, use barnabas.client.blocking")

    async def __anext__(self) -> ConsumerRecord[K, V]:
        """The next record. Within a batch, this is a checkpoint only every 20 ms."""
        reading = self._reading
        now, frame = reading.now, sys._getframe(1)
        delivery, coroutine = self._last_read
        if coroutine is None or not coroutine.cr_running:
            task = self._task
            delivery = reading.in_flight.by_caller.get(task()) if reading.is_open else None
        if (
            delivery is not None
            and delivery.batch is reading.batch
            and now() < reading.yield_at
            and delivery.moves_to(frame)
        ):
            try:
                for record in reading.batch:
                    delivery.offset = record.offset
                    return record
            except BaseException as error:
                reading.interrupted(delivery, error)
                raise
        delivery = self._ask(None)
        self._last_read = delivery, getattr(delivery.caller.key, "coro", None)
        return await self._next_record(delivery)

    def drain(self) -> None:
        """Take no more records. Each loop ends when its body has finished, and `handle` and `run` return after their
        handlers. This call does not wait. Any thread or signal handler may make it, also before the consumer is open.
        """
        self._reading.drain()

    def batches(
        self, max_records: int | None = None, max_wait: float | None = None
    ) -> Batches[list[ConsumerRecord[K, V]]]:
        """Iterate over lists of records. No list is empty.

        Without arguments, each list is one batch of a producer, from one partition. With arguments, a list has at most
        `max_records` records (500), from all partitions, that arrive within `max_wait` seconds (0) after the first one.

        You have finished a list when you ask for the next one. Its records are not committed for you before that.
        """
        return Batches(partial(self._next_list, max_records, max_wait))

    async def next_batch(
        self, max_records: int | None = None, max_wait: float | None = None
    ) -> list[ConsumerRecord[K, V]] | None:
        """The next list of `batches`, or None at the end of the iteration."""
        return await self._next_list(max_records, max_wait, None)

    async def _next_list(
        self, max_records: int | None, max_wait: float | None, loop: Loop | None
    ) -> list[ConsumerRecord[K, V]] | None:
        if max_records is not None or max_wait is not None:
            limit, wait = max_records if max_records is not None else MAX_RECORDS, max_wait or 0.0
            check_at_least(max_records=(limit, 1), max_wait=(wait, 0))
        else:
            limit, wait = None, 0.0
        reading, delivery = self._reading, self._ask(loop)
        try:
            while limit is not None and wait:
                await self._take(delivery, reading.find_batch)
                await self._step(partial(reading.wait_for_more, limit, wait))
                if records := reading.take_list(limit, delivery):
                    return records
            return await self._take(delivery, partial(reading.take_list, limit))
        except StopAsyncIteration:
            return None

    async def read(self, max_records: int = MAX_RECORDS, max_wait: float = 1.0) -> list[ConsumerRecord[K, V]]:
        """Return up to `max_records` records as soon as there are any, like `poll` of other clients. The list is empty
        if no record arrives within `max_wait` seconds, or at the end of the iteration.
        """
        check_at_least(max_records=(max_records, 1), max_wait=(max_wait, 0))
        with suppress(StopAsyncIteration):
            return await self._take(self._ask(None), partial(self._reading.take_list, max_records), max_wait) or []
        return []

    # -- Columns ----------------------------------------------------------------------------------------------------

    def columns(self, max_records: int = MAX_IN_COLUMNS) -> AsyncIterator[Columns[K, V]]:
        """Iterate over records as columns. Each item has from 1 to `max_records` records of one partition.

        You have finished an item when you ask for the next one. Its records are not committed for you before that.
        """
        return Batches(partial(self._columns_within, max_records, inf))

    async def next_columns(self, max_records: int = MAX_IN_COLUMNS) -> Columns[K, V] | None:
        """The next item of `columns`, or None at the end of the iteration."""
        return await self._columns_within(max_records, inf)

    async def read_columns(self, max_records: int = MAX_IN_COLUMNS, max_wait: float = 1.0) -> Columns[K, V] | None:
        """Like `next_columns`, but also returns None if no record arrives within `max_wait` seconds."""
        return await self._columns_within(max_records, max_wait)

    def _fetched_columns(self, limit: int) -> Columns[K, V] | None:
        """For a service that reads bytes without an end, and lets other tasks run by itself."""
        return self._reading.take_columns(limit, self._ask(None))

    async def _next_fetch(self, seconds: float = inf) -> bool:
        """Wait for news, also those of a fetch without records. False if the time is up."""
        return await self._reading.wait(self._reading.next_change(), seconds)

    async def _columns_within(self, limit: int, wait: float, loop: Loop | None = None) -> Columns[K, V] | None:
        check_at_least(max_records=(limit, 1), max_wait=(wait, 0))
        with suppress(StopAsyncIteration):
            return await self._take(self._ask(loop), partial(self._reading.take_columns, limit), wait)
        return None

    # -- Handlers ---------------------------------------------------------------------------------------------------

    async def handle(self, handler: Callable[[ConsumerRecord[K, V]], object], dead_letters: DeadLetters | str) -> None:
        """Call `handler`, a plain or async function, with each record, until the iteration ends.

        If it raises an exception, try again as `dead_letters` says, and then write the record to the dead-letter topic.
        Undecodable records go there at once. A topic's name alone tries for 15 minutes. No record is committed for
        you before it is handled or in that topic. Raises ClientError, and the policy's `fatal` errors.
        """
        from barnabas.client.consumer.handling import Handling  # noqa: PLC0415 - saves the producer's import

        reading = self._reading
        handling = Handling(reading, self._failures(handler, dead_letters, None))
        with handling:
            await self._step(handling.failures.prepare)
            delivery = self._ask(handling.loop)
            while True:
                try:
                    is_due = delivery.batch is not reading.batch or reading.now() >= reading.yield_at
                    if is_due or (record := reading.take_another(delivery)) is None:
                        delivery = self._ask(handling.loop)
                        record = await self._next_record(delivery)
                except StopAsyncIteration:
                    return
                except UndecodableRecord as error:
                    await self._step(partial(handling.failures.undecodable, error))
                else:
                    await self._handle_one(handling, handler, record, delivery)

    async def _handle_one(
        self,
        handling: Handling,
        handler: Callable[[ConsumerRecord[K, V]], object],
        record: ConsumerRecord[K, V],
        delivery: Delivery,
    ) -> None:
        original = handling.original(record, delivery)
        while True:
            try:
                with self.traced(record):
                    if isawaitable(result := handler(record)):
                        result = await result
                break
            except Exception as error:  # noqa: BLE001 - it is raised, or goes into the dead letter
                if not await self._step(partial(handling.failed, delivery, original, error)):
                    return
        check_has_run(result, "handler")

    async def run(
        self,
        handler: Callable[[ConsumerRecord[K, V]], object],
        dead_letters: DeadLetters | str | None = None,
        *,
        concurrency: int = 1,
        retry: Retry | None = None,
    ) -> None:
        """Call `handler` with each record, up to `concurrency` at a time, until the iteration ends.

        Records with the same partition and key are handled in order, and with one handler all of a partition's are. No
        commit passes a record whose handler has not returned.

        A record that has failed waits for its next attempt, while other records use its handler. `retry` is `Retry()`
        by default, which tries for 15 minutes. Then the record goes to the topic `dead_letters`. Without a topic, the
        error cancels the other handlers and is raised here. Unfinished records are read again.
        """
        from barnabas.client.consumer.running import Running  # noqa: PLC0415 - saves the producer's import

        failures = self._failures(handler, dead_letters, retry)
        self._watch_caller()
        await Running(self._reading, self._caller(), handler, self.traced, failures, concurrency).run()

    def _failures(self, handler: object, dead_letters: DeadLetters | str | None, retry: Retry | None) -> Failures:
        from barnabas.client.consumer.handling import Failures  # noqa: PLC0415 - saves the producer's import

        group = None if self._membership is None else self._membership.group
        return Failures(self.cluster, self._reading, group, handler, dead_letters, retry)

    # -- Commits ----------------------------------------------------------------------------------------------------

    async def commit(self, offsets: Mapping[TopicPartition, int | OffsetAndMetadata] | None = None) -> None:
        """Commit these offsets, by default those of all records that you have read, including the current one.

        That default stops at the first record that another task or thread has not finished. During `run`, so do
        offsets that you give.
        Each offset is that of the next record to read. Raises CommitFailed if this consumer has left the group or lost
        the partition; BrokerError; TimedOut; RecordsDropped.
        """
        await self._commit(offsets, self._caller().site())

    async def _commit(self, offsets: Mapping[TopicPartition, int | OffsetAndMetadata] | None, site: CallSite) -> None:
        vouches = offsets is None and not self._is_cut_short(site)
        covered = self._reading.in_flight.vouched_for(self._caller())
        for delivery in covered:
            delivery.batch = None
        schedule = self._reading.in_flight.schedule
        if offsets is None:
            if schedule is not None and vouches:
                schedule.vouch(current_job.get(), None)
            chosen = self.with_epochs(self.consumed(with_record_in_hand=vouches))
        else:
            chosen = as_commits(offsets)
            if schedule is not None:
                schedule.vouch(current_job.get(), asked := {tp: at.offset for tp, at in chosen.items()})
                for tp, offset in schedule.allowed(asked).items():
                    if offset != asked[tp]:
                        chosen[tp] = replace(chosen[tp], offset=offset, leader_epoch=-1)
        ends = self.consumed()
        named = {tp: min(at.offset, ends[tp]) for tp, at in chosen.items() if offsets and tp in ends}
        passed = {tp for tp, at in named.items() if at == ends[tp]}
        read = self._fetching.offsets if vouches and schedule is None else {}  # `run` reads ahead of its handlers
        self._group().held_back = {tp: at for tp, at in read.items() if at > chosen[tp].offset}
        await self._group().commit(chosen)
        for tp in chosen:
            self._group().passed.pop(tp, None)
        for delivery in covered:
            for tp in delivery.firsts.keys() & named:
                delivery.firsts[tp] = max(delivery.firsts[tp], named[tp])
            delivery.is_committed |= vouches or (bool(passed) and delivery.starts().keys() <= passed)
            if vouches and delivery.loop is None:
                delivery.known_end = End.WELL
        self._reading.settle()

    def _is_cut_short(self, site: CallSite) -> bool:
        caller = self._caller()
        if site.is_interrupted or caller.is_in_signal_handler() or caller.serves_a_failing_task():
            return True
        delivery = self._reading.in_flight.by_caller.get(caller.key)
        return delivery is not None and delivery.has_failed_before(site)

    def with_epochs(self, offsets: Mapping[TopicPartition, int]) -> dict[TopicPartition, OffsetAndMetadata]:
        """Add leader epochs to offsets up to which this consumer has read.

        A consumer that resumes from them can then detect log truncation (KIP-320). In a group, the metadata records
        which partitions existed, as in the consumer's own commits.
        """

        epoch = self._fetching.epoch
        known = {tp: OffsetAndMetadata(at, leader_epoch=epoch(tp)) for tp, at in offsets.items()}
        return known if self._membership is None else self._membership.first_partitions.recorded_in(known)

    async def rewind(self) -> None:
        """Go back to the committed offsets in all partitions, for example after an aborted transaction. A partition
        without a committed offset goes back to where this consumer began.
        """
        committed = await self._group().committed(self._fetching.assigned)
        known = {tp: (at.offset, at.leader_epoch) for tp, at in committed.items()}
        for tp, (offset, epoch) in (self._fetching.starts | known).items():
            if tp in self._fetching.assigned:
                self._seek(tp, offset, epoch)
        self._reading.settle()

    async def committed(self, places: Iterable[TopicPartition]) -> dict[TopicPartition, OffsetAndMetadata]:
        """The group's committed offsets of these partitions. Partitions without one are left out."""
        return await self._group().committed(places)

    def consumed_in_transaction(self) -> dict[TopicPartition, int]:
        """The offsets to commit in the transaction that writes the results of the records read since the last commit.

        Raises CommitFailed if the consumer lost one of their partitions meanwhile, even if it has the partition again.
        Then abort the transaction. Raises ConfigurationError while another task or thread works on records.
        """
        self._reading.handed_out.check(f"group {self._group().identity[0]}")
        in_flight = self._reading.in_flight
        if any(in_flight.starts(in_flight.vouched_for(self._caller()))):
            if not self._reading.is_open:
                raise ClientClosed("the consumer was closed before its records were finished")
            raise OffsetsRefused(
                "another task, thread or loop has unfinished records, so the transaction would not match its offsets: "
                "read and commit in one task (use handle, not run), or pass the offsets"
            )
        return self.consumed(with_record_in_hand=True)

    async def _leave_commits_to_transactions(self) -> None:
        """The first step of `send_offsets`."""
        group = self._group()
        await group.end_automatic_commits()
        if group.passed:
            places = ", ".join(f"{topic}-{number}@{at}" for (topic, number), at in sorted(group.passed.items()))
            raise OffsetsRefused(
                f"an automatic commit has passed records before the first send_offsets ({places}), so an abort would "
                "lose them: set enable_auto_commit=False. The consumer has moved the group back where it still has "
                "the partition"
            )

    def settle(self) -> None:
        """Tell the consumer that a transaction has the offsets of all records that were read. That ends its automatic
        commits.
        """
        if self._membership is not None:
            self._membership.commits_by_itself = False
        for delivery in self._reading.in_flight.vouched_for(self._caller()):
            delivery.is_committed, delivery.batch = True, None
        self._reading.settle()

    @property
    def group_metadata(self) -> tuple[str, Generation]:
        """The group and this consumer's identity in it, which a transaction needs to commit offsets (KIP-447)."""
        return self._group().identity

    def consumed(self, *, with_record_in_hand: bool = True) -> dict[TopicPartition, int]:
        """The offset of the first unfinished record in each partition. `with_record_in_hand` counts the caller's
        current records as finished.
        """
        return self._reading.consumed(self._caller() if with_record_in_hand else None)

    # -- Health, statistics and traces ------------------------------------------------------------------------------

    def traced(self, records: Traceable) -> AbstractContextManager[None]:
        """`with consumer.traced(record):` continues the producer's trace in the block, as an OpenTelemetry span.

        The span for a list or for columns links to the records' traces. Does nothing unless the consumer traces.
        """
        return nullcontext() if self._spans is None else self._spans.processing(records)

    def health(self) -> ConsumerHealth:
        """Whether heartbeats, fetches and your work on records all make progress, for example for a Kubernetes probe.

        An idle topic and a rebalance are healthy, and a topic that does not exist is not. This never blocks and asks no
        broker, and any thread may call it.
        """
        if not self._reading.is_open:
            return NOT_OPEN
        return self._health_check.check(
            self._health_clock(),
            heartbeat=None if self._membership is None else self._membership.progress,
            fetches=self._fetching.progress,
            callback=None if self._membership is None else self._membership.running_callback,
            record=self._reading.progress,
            missing=self._group().missing if self._reading.subscribed else self._fetching.missing,
            failure=self._reading.failure,
        )

    async def _watch_health(self) -> None:
        """The consumers of our services rest when idle. They have health checks of their own."""
        while not self._fetch_task.wait_at_rest:
            await trio.sleep_until(next_round(trio.current_time(), self._health_check.interval))
            self.health()

    def statistics(self) -> ConsumerStatistics:
        """The consumer's figures, with its lag as the last fetches have shown it. No broker is asked."""
        from barnabas.client.statistics import ConsumerStatistics  # noqa: PLC0415 - saves 5 ms at start

        fetched, group = self._fetching.counts, self._membership
        return ConsumerStatistics(
            self.cluster.statistics().brokers,
            records_fetched=fetched.records,
            bytes_fetched=fetched.size,
            fetch_retries=fetched.retries,
            buffered_bytes=self._fetching.buffered,
            rebalances=0 if group is None else group.counts.rebalances,
            partitions_lost=0 if group is None else group.counts.partitions_lost,
            commits=0 if group is None else group.counts.commits,
            commits_failed=0 if group is None else group.counts.commits_failed,
            partitions={
                position.topic_partition: self._statistics_of(position) for position in self._fetching.positions
            },
            records_given_up=self._reading.given_up,
            offsets_missed=fetched.missed,
        )

    def _statistics_of(self, position: Position) -> PartitionStatistics:
        from barnabas.client.statistics import PartitionStatistics  # noqa: PLC0415 - saves 5 ms at start

        offset, start, high, stable = (None if at < 0 else at for at in (position.offset, *position.log_offsets))
        return PartitionStatistics(offset, start, high, stable, self._lag_of(position), position.paused)

    def _lags_and_positions(self) -> dict[TopicPartition, tuple[int | None, int | None]]:
        """A cheap part of `statistics`."""
        return {
            it.topic_partition: (self._lag_of(it), None if it.offset < 0 else it.offset)
            for it in self._fetching.positions
        }

    def _lag_of(self, position: Position) -> int | None:
        _, high, stable = position.log_offsets
        end = stable if self._read_committed else high
        return None if position.offset < 0 or end < 0 else max(end - position.offset, 0)

    # -- Reading for a caller ---------------------------------------------------------------------------------------

    def _group(self) -> Membership:
        if self._membership is None:
            raise ConfigurationError("this consumer has no group to commit to: give it one")
        return self._membership

    def _seek(self, tp: TopicPartition, offset: int, epoch: int = -1) -> Position:
        """The user's choice replaces the caller's own records, and those of loops that have ended."""
        in_flight = self._reading.in_flight
        failed = [delivery for delivery in in_flight.by_caller.values() if delivery.end() is End.FAILED]
        in_flight.forget(tp, in_flight.vouched_for(self._caller()) + failed)
        self._reading.put_back_unseen(tp)
        return self._reading.seek(tp, offset, epoch)

    def _watch_caller(self) -> None:
        if self._membership is not None:
            self._membership.outputs.watch_caller()

    def _ask(self, loop: Loop | None) -> Delivery:
        self._watch_caller()
        caller = self._caller()
        return self._reading.ask(caller, loop, caller.site())

    async def _take(self, delivery: Delivery, take: Callable[[Delivery], T | None], seconds: float = inf) -> T | None:
        """Wait until `take` finds something, but no longer than this. It may raise StopAsyncIteration."""
        reading = self._reading
        now = reading.now()
        if (late := now - reading.yield_at) >= -self._yields_early_by or seconds < inf:
            # A request takes several turns of the event loop, which slow work must not keep far apart.
            for _ in range(1 + int(min(max(late, 0) / YIELD_AFTER, _MAX_TURNS))):
                await self._checkpoint()
            reading.yield_at = reading.now() + YIELD_AFTER
        has_time = True
        while not (found := take(delivery)) and has_time and (seconds or reading.needs_look_up):
            left = now + seconds - reading.now()
            has_time = await self._step(partial(reading.wait, reading.next_change(), left)) and left > 0
            reading.yield_at = reading.now() + YIELD_AFTER
        return found

    async def _next_record(self, delivery: Delivery) -> ConsumerRecord[K, V]:
        record = await self._take(delivery, self._reading.next_record)
        assert record is not None
        return record

    async def _step(self, step: Callable[[], Awaitable[T]]) -> T:
        """Under asyncio, reading and handlers run in the caller's task, and only these steps run in trio."""
        return await step()

    def _caller(self) -> Caller:
        return this_caller()

    def _checkpoint(self) -> Awaitable[None]:
        return trio.lowlevel.checkpoint()  # noqa: ASYNC105 - an async method would cross to trio under asyncio

    def _user_came_back(self) -> None:
        if self._membership is not None:
            self._membership.user_came_back()

    def _something_arrived(self) -> None:
        self._reading.something_arrived()


def _is_failure(error: BaseException) -> bool:
    """Ctrl-C, a cancellation and a successful exit only stop the program."""
    if RecordsDropped.is_reported_by(error):
        return True
    if isinstance(error, BaseExceptionGroup):
        return any(map(_is_failure, error.exceptions))
    if isinstance(error, SystemExit):
        return bool(error.code)
    # A client that is cancelled or left open closes itself with a ClientClosed that nobody has raised.
    return isinstance(error, Exception) and not (isinstance(error, ClientClosed) and error.__traceback__ is None)


def _flat(groups: Iterable[TopicPartition | Iterable[TopicPartition]]) -> set[TopicPartition]:
    return {tp for group in groups for tp in nouns.topic_partitions(group, "places")}
