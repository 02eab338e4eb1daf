"""The loop of a sink's task: read, convert, put, flush and commit.

These rules hold:

- An offset is committed only after `flush` has allowed it, and after the dead letters before it are written.
- While the sink cannot take a batch, all partitions are paused, so memory stays bounded. The loop still visits the
  consumer, so the task keeps its place in the group.
- A captured table that the sink cannot write waits alone. Its topic stays paused until the task starts again.
- A sink that applies changes commits with each offset what it has got of the table's snapshots (`sync_check.py`).
- The group takes partitions away from another trio task. That task and the loop take turns with the sink.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Collection, Mapping
from contextlib import AsyncExitStack, suppress
from math import inf
from shlex import quote
from typing import Any, Final

import trio
from msgspec import Struct

from barnabas.client.admin.admin import Admin
from barnabas.client.background import Background
from barnabas.client.cluster import Cluster
from barnabas.client.errors import ClientError, TimedOut
from barnabas.client.positions import OffsetAndMetadata
from barnabas.client.service_topics import is_open_to_patterns
from barnabas.connect.api import ConnectError, FatalError, RetriableError, SettingError, Sink, TopicPartition
from barnabas.connect.api.tables import HoldsTables, TableState
from barnabas.connect.changes.headers import COPY
from barnabas.connect.changes.target_table_state import is_empty_snapshot
from barnabas.connect.data import DataError, SinkRecord
from barnabas.connect.data.errors import MissingKey
from barnabas.connect.runtime.attempt import Attempt
from barnabas.connect.runtime.common_settings import SinkSettings
from barnabas.connect.runtime.contexts import SinkTaskContext
from barnabas.connect.runtime.dead_letters import DeadLetters
from barnabas.connect.runtime.keyless import NO_KEY, KeylessTopics
from barnabas.connect.runtime.pipeline import Conversion, Failure, KeptRecord, Raw, Stage
from barnabas.connect.runtime.reporter import Reporter
from barnabas.connect.runtime.sync_check import AppliesChanges, SyncCheck
from barnabas.protocol.acls import AclOperation
from barnabas.runtime.logging import get_logger
from barnabas.service.access.permissions import on_topic
from barnabas.service.own_topics import has_service_records
from barnabas.service.renamed_topics import belongs_to_service

_log: Final = get_logger(__name__)
_TICK: Final = 1.0
_METADATA_MAX_AGE_MS: Final = 30_000


class _Batch(Struct):
    """Records of one partition that were read, and not yet put."""

    topic_partition: TopicPartition
    end: int
    conversion: Conversion[Raw, SinkRecord]


async def run_sink(attempt: Attempt, settings: SinkSettings) -> None:
    """Run the task until it is to stop."""
    plan = attempt.plan
    async with AsyncExitStack() as stack:
        letters = None
        if settings.errors_deadletterqueue_topic_name:
            cluster = await stack.enter_async_context(attempt.cluster(plan.producer, "dlq-producer"))
            letters = DeadLetters(attempt, settings, await stack.enter_async_context(plan.producer.producer(cluster)))
            await letters.create_topic()
        reporter = await Reporter.open(attempt, plan.reports, stack) if plan.reports else None
        context = SinkTaskContext(attempt.surroundings())
        attempt.adopt(context)
        if await attempt.insist(attempt.plugin.start):
            cluster = context.cluster = await stack.enter_async_context(attempt.cluster(plan.consumer, "consumer"))
            if plan.consumer.client_id is None:
                await _evict_predecessor(attempt, cluster)
            loop = SinkLoop(attempt, settings, context, cluster, letters, reporter)
            if not settings.topics:
                (await stack.enter_async_context(Background())).start_soon(loop.follow_pattern, settings, cluster)
            await loop.run()


async def _evict_predecessor(attempt: Attempt, cluster: Cluster) -> None:
    """A task that died with its worker is still a member, and the group would wait until its session ends."""
    admin, group = Admin(cluster), attempt.plan.group
    try:
        described = (await admin.describe_groups([group]))[group]
        members = () if isinstance(described, ClientError) else described.members
        if dead := [member.member_id for member in members if member.client_id == cluster.client_id]:
            await admin.remove_members(group, dead)
    except ClientError as error:
        attempt.warn("a task may have to wait for its predecessor's session to end", error)


class SinkLoop:
    def __init__(
        self,
        attempt: Attempt,
        settings: SinkSettings,
        context: SinkTaskContext,
        cluster: Cluster,
        letters: DeadLetters | None,
        reporter: Reporter | None,
    ) -> None:
        self._attempt: Final = attempt
        self._sink: Final[Sink[Any]] = attempt.plugin
        self._context: Final = context
        self._letters: Final = letters
        self._reporter: Final = reporter
        self._consumer: Final = attempt.plan.consumer.consumer(
            cluster,
            attempt.plan.group,
            topics=settings.topics,
            on_assigned=self._assigned,
            on_revoked=self._revoked,
            on_lost=self._lost,
        )
        self._consumer._rest_when_idle()
        if not settings.topics:
            self._consumer.subscribe(())
        self._left_out: set[str] = set()
        self._named: Final = settings.topics
        self._suspects: Final[set[str]] = set()
        self._recognised: Final[dict[str, bool]] = {}
        """Whether a topic is a service's, once one of its records has looked so."""
        self._turn: Final = trio.Lock()
        self._unopened: set[TopicPartition] = set()
        self._batches: deque[_Batch] = deque()
        self._positions: Final[dict[TopicPartition, int]] = {}
        """The offset after the last record that the sink has taken."""
        self._committed: Final = context.committed
        self._paused: set[TopicPartition] = set()
        self._holds_tables: Final = isinstance(self._sink, HoldsTables)
        applies_changes = isinstance(self._sink, AppliesChanges) and self._sink.applies_changes
        self._sync: Final = SyncCheck(attempt, self._consumer) if applies_changes else None
        self._keyless: Final = KeylessTopics()
        self._waiting: Final[set[str]] = set()
        """The topics of the tables that wait."""
        self._interval: Final = attempt.worker.offset_flush_interval_ms / 1000
        self._commit_at = trio.current_time() + self._interval
        self._tick_at = trio.current_time() + _TICK
        self._retry_at = -inf
        self._failure: Exception | None = None
        self._is_over = False

    async def run(self) -> None:
        attempt, control = self._attempt, self._attempt.control
        async with self._consumer:
            try:
                while not control.stopping:
                    attempt.show("PAUSED" if control.paused else "RUNNING")
                    await self._read()
                    async with self._turn:
                        await self._work()
                async with self._turn:
                    await self._give_up(self._context.assignment, in_order=True)
            except Exception:
                # A sink that has failed is not asked to flush. But one without `flush` holds nothing back.
                if not attempt.overrides("flush", Sink):
                    await self._commit(self._positions)
                raise
            finally:
                self._is_over = True

    async def follow_pattern(self, settings: SinkSettings, cluster: Cluster) -> None:
        """Keep the consumer on the topics of `topics.regex`. The consumer itself would match in the worker's loop."""
        attempt, subscribed = self._attempt, list[str]()
        while not self._is_over:
            try:
                names = {topic.name for topic in await Admin(cluster).list_topics() if is_open_to_patterns(topic.name)}
                wanted = await self._readable(await attempt.converting.call(sorted, filter(settings.reads, names)))
            except ClientError as error:
                attempt.warn("new topics cannot be looked for", error)
            except SettingError as error:
                self._failure = error
                attempt.control.wake()
                return
            else:
                if wanted != subscribed and not self._is_over:
                    self._consumer.subscribe(subscribed := wanted)
            await trio.sleep((attempt.plan.consumer.metadata_max_age_ms or _METADATA_MAX_AGE_MS) / 1000)

    async def _readable(self, topics: list[str]) -> list[str]:
        """As for a consumer, a pattern does not match what is forbidden."""
        attempt = self._attempt
        not_closed = (topic for topic in topics if not (attempt.why_closed(topic) or self._recognised.get(topic)))
        wanted = [on_topic(AclOperation.READ, topic) for topic in not_closed]
        granted = await attempt.rights.granted(wanted)
        await attempt.rights.require(granted)
        readable = {each.name for each in granted}
        before, self._left_out = self._left_out, set(topics) - readable
        if new := sorted(self._left_out - before):
            _log.warning("topics.regex leaves out forbidden topics", connector=attempt.plan.name, topics=new)
        return sorted(readable)

    async def _read(self) -> None:
        attempt, consumer, now = self._attempt, self._consumer, trio.current_time()
        is_held = now < self._retry_at
        self._pause(consumer.assignment if is_held or self._batches or attempt.control.paused else self._unopened)
        if self._has_work() and not is_held:
            return
        until = self._retry_at if is_held else min(self._commit_at, self._tick_at)
        with attempt.control.until_woken():
            columns = await consumer.read_columns(
                attempt.plan.consumer.max_poll_records, min(max(until - now, 0), _TICK)
            )
            if columns is not None:
                attempt.statistics.records_read += len(columns)
                if has_service_records(columns.keys, columns.values):
                    self._suspects.add(columns.topic)
                attempt.listener.topic_used(columns.topic)
                if self._sync is not None:
                    self._sync.count(columns)
                conversion = attempt.pipeline.decoding(columns, keep_bytes=self._letters is not None)
                self._batches.append(_Batch((columns.topic, columns.partition), columns.offsets[-1] + 1, conversion))

    async def _drop_closed(self) -> None:
        """A pattern leaves a renamed topic of a service out at its next refresh. Until then its records end here."""
        cluster = self._consumer.cluster
        for topic in sorted(self._suspects - self._recognised.keys()):
            why = self._attempt.why_closed(topic, cluster.view.cluster_id, is_recognised=True)
            self._recognised[topic] = why is not None and await belongs_to_service(cluster, topic)
            if self._recognised[topic] and self._named:
                raise FatalError(why)
        self._batches = deque(each for each in self._batches if not self._recognised.get(each.topic_partition[0]))

    def _has_work(self) -> bool:
        """Whether something comes before more records, such as a call that has to be repeated."""
        has_batch = self._batches and not self._attempt.control.paused
        return bool(has_batch or self._unopened or self._context.wants_commit or self._retry_at > -inf)

    def _pause(self, partitions: Collection[TopicPartition]) -> None:
        """Have exactly these partitions paused, and those of the tables that wait."""
        paused = set(partitions)
        if self._waiting:
            paused.update(partition for partition in self._consumer.assignment if partition[0] in self._waiting)
        if wanted := paused - self._paused:
            self._consumer.pause(wanted)
        if freed := self._paused - paused:
            self._consumer.resume(freed)
        self._paused = paused

    async def _work(self) -> None:
        if self._failure is not None:
            raise self._failure
        await self._drop_closed()
        if trio.current_time() < self._retry_at:
            return
        try:
            if self._unopened:
                await self._open()
            if self._batches and not (self._attempt.control.paused or self._context.wants_commit):
                await self._put(self._batches[0])
            if trio.current_time() >= self._tick_at:
                await self._check_sync()
                await self._call(self._sink.tick)
                self._tick_at = trio.current_time() + _TICK
            if trio.current_time() >= self._commit_at or self._context.wants_commit:
                await self._flush()
        except RetriableError as error:
            self._retry_at = self._attempt.retry_time(error)
        else:
            self._retry_at = -inf
            self._attempt.recovered()

    async def _open(self) -> None:
        partitions = sorted(self._unopened)
        if self._attempt.overrides("open", Sink):
            try:
                await self._consumer.cluster.refresh({topic for topic, _ in partitions})  # for `context.topic_id`
            except ClientError as error:
                raise RetriableError(f"the topics cannot be described: {error}") from None
        self._context.assignment |= set(partitions)
        if self._sync is not None:
            await self._sync.open(partitions)
        await self._call(self._sink.open, partitions)
        self._unopened.difference_update(partitions)

    async def _check_sync(self) -> None:
        if self._sync is None:
            return
        busy = {batch.topic_partition for batch in self._batches}
        for partition in self._sync.captured:
            if partition not in busy and partition[0] not in self._waiting and partition in self._consumer.assignment:
                with suppress(TimedOut):
                    self._positions.update(self._keyless.reached(partition, self._consumer.position(*partition)))
        if await self._sync.step():
            self._commit_at = min(self._commit_at, trio.current_time() + _TICK)
        if self._attempt.control.is_hurried:
            self._attempt.control.is_hurried, self._commit_at = False, -inf

    async def _put(self, batch: _Batch) -> None:
        attempt, conversion = self._attempt, batch.conversion
        await attempt.convert(conversion)
        if self._sync is not None:
            await self._sync.show(batch.topic_partition[0])
        failures = [(batch.topic_partition, failure) for failure in conversion.failures]
        is_fatal = bool(failures) and not attempt.plan.common.tolerant
        if not is_fatal:
            await self._skip(failures)
            conversion.failures.clear()
        if not self._holds_tables:  # only a target table needs that news, and other sinks may refuse it as a truncation
            conversion.results[:] = [it for it in conversion.results if it.key is not None or not is_empty_snapshot(it)]
        else:
            await self._pass_over_keyless(batch.topic_partition[0], conversion.results)
        if conversion.results:
            try:
                await self._call(self._sink.put, conversion.results.copy())
            except (ConnectError, DataError) as error:
                first = conversion.results[0]
                if not (
                    _is_caused_by(error, DataError) and first.header(COPY.key) and self._may_wait(batch.topic_partition)
                ):
                    raise
                if attempt.overrides("flush", Sink):
                    self._positions.pop(batch.topic_partition, None)
                if not (_is_caused_by(error, MissingKey) and self._keyless.add(batch.topic_partition[0])):
                    await self._let_wait(batch.topic_partition, error)
                return
            attempt.statistics.records_written += len(conversion.results)
        if not self._batches or self._batches[0] is not batch:
            return  # the sink has rewound this partition
        self._positions.update(
            self._keyless.reached(batch.topic_partition, failures[0][1].record[0] if is_fatal else batch.end)
        )
        self._batches.popleft()
        if is_fatal:
            *_, headers = (failure := failures[0][1]).record
            if any(name == COPY.key for name, _ in headers) and self._may_wait(batch.topic_partition):
                attempt.statistics.record_errors += 1
                await self._let_wait(batch.topic_partition, failure.error)
                return
            try:
                await self._flush()  # so that a restart repeats nothing but the bad record
            finally:
                await self._skip(failures)

    async def _pass_over_keyless(self, topic: str, records: list[SinkRecord]) -> None:
        assert isinstance(self._sink, HoldsTables)
        records[:] = self._keyless.kept(topic, records)
        if topic in self._keyless:
            await self._attempt.call(self._sink.hold, topic, NO_KEY if self._keyless.lacks_key(topic) else None)

    def _may_wait(self, partition: TopicPartition) -> bool:
        """The task fails instead if it would have nothing left to do."""
        others = {topic for topic, _ in self._consumer.assignment} - self._waiting - {partition[0]}
        return bool(others) and self._holds_tables

    async def _let_wait(self, topic_partition: TopicPartition, error: Exception) -> None:
        """The error may quote a row, so only the log has it."""
        assert isinstance(self._sink, HoldsTables)
        attempt, (topic, partition) = self._attempt, topic_partition
        attempt.warn("a table waits, and the others go on", error, topic=topic, partition=partition)
        self._waiting.add(topic)
        self._drop_batches([each for each in self._consumer.assignment if each[0] == topic])
        reason = f"the sink cannot write a record in {topic}-{partition}: the worker's log says why. Mend that first"
        state = TableState("waiting", reason, f"barnabas connector restart {quote(attempt.plan.name)}")
        await attempt.call(self._sink.hold, topic, state)

    async def _call(self, method: Any, *arguments: object) -> Any:
        """Call the sink, and do what it has asked of its context."""
        try:
            result = await self._attempt.call(method, *arguments)
        except RetriableError:
            await self._heed()
            raise
        except Exception:
            if not self._attempt.plan.common.tolerant:
                await self._heed_reports()
            raise
        await self._heed()
        return result

    async def _heed(self) -> None:
        await self._heed_reports()
        while self._context.rewinds:
            partition, offset = self._context.rewinds.popleft()
            if partition in self._consumer.assignment:
                self._consumer.seek(*partition, offset)
                self._positions[partition] = offset
                self._drop_batches({partition})

    async def _heed_reports(self) -> None:
        if self._reporter is not None:
            await self._reporter.write()
        while self._context.drops:
            dropped = self._context.drops.popleft()
            self._record_skip((dropped.original_topic, dropped.original_partition))
            self._attempt.record_drop(
                f"offset {dropped.offset} of {dropped.original_topic}-{dropped.original_partition}"
            )
        reports, stage = self._context.reports, Stage("TASK_PUT", type(self._sink))
        failures = []
        while reports:
            record, error = reports.popleft()
            raw = record.raw if isinstance(record, KeptRecord) else None
            if raw is None and self._letters is not None:
                raise TypeError("context.report takes a record that `put` has given, or its `copy()`")
            partition = (record.original_topic, record.original_partition)
            failures.append((partition, Failure(raw or (record.offset, -1, None, None, ()), stage, error)))
        await self._skip(failures)

    async def _skip(self, failures: list[tuple[TopicPartition, Failure[Raw]]]) -> None:
        """Raises unless the connector tolerates bad records."""
        for (topic, partition), failure in failures:
            where = f"offset {failure.record[0]} of {topic}-{partition}"
            if not self._attempt.plan.common.tolerant:
                failure.error.add_note(f"at {where}")
            try:
                self._attempt.record_failure(failure, where, is_offset=True)
            except ConnectError:
                self._forget_from((topic, partition), failure.record[0])
                raise
            self._record_skip((topic, partition))
        if failures and self._letters is not None:
            try:
                await self._letters.write(failures)
            except ClientError:
                self._positions.clear()  # they may lie beyond a record that is now nowhere
                raise

    def _record_skip(self, partition: TopicPartition) -> None:
        if self._sync is not None:
            self._sync.record_skip(partition)

    def _forget_from(self, partition: TopicPartition, offset: int) -> None:
        if partition in self._positions:
            self._positions[partition] = min(self._positions[partition], offset)

    async def _flush(self) -> None:
        reached = dict(self._positions)
        self._context.wants_commit = False
        try:
            safe = await self._call(self._sink.flush, dict(reached))
        except RetriableError:
            self._context.wants_commit = True
            raise
        except Exception as error:
            self._attempt.statistics.flush_error = self._attempt.secrets.scrubbed(f"{type(error).__name__}: {error}")
            raise
        self._commit_at = trio.current_time() + self._interval
        allowed = reached if safe is None else safe
        if allowed or not reached:
            self._attempt.statistics.flush_error = None
        await self._commit(
            {partition: min(at, self._positions.get(partition, at)) for partition, at in allowed.items()}
        )

    async def _commit(self, offsets: Mapping[TopicPartition, int]) -> None:
        """If this fails, records may be read again, and the next commit may succeed."""
        attempt, assignment = self._attempt, self._context.assignment
        new = {
            partition: it
            for partition, at in offsets.items()
            if partition in assignment and (it := self._to_commit(partition, at))
        }
        if not new:
            return
        try:
            with trio.fail_after(attempt.worker.offset_flush_timeout_ms / 1000):
                await self._consumer.commit(new)
        except (ClientError, trio.TooSlowError) as error:
            attempt.statistics.commit_failures += 1
            attempt.warn("offsets are not committed yet", error)
        else:
            attempt.statistics.commits += 1
            self._committed.update((partition, at.offset) for partition, at in new.items())
            if self._sync is not None:
                self._sync.committed(new)

    def _to_commit(self, partition: TopicPartition, offset: int) -> OffsetAndMetadata | None:
        if self._sync is not None:
            return self._sync.to_commit(partition, offset, self._committed.get(partition))
        return None if self._committed.get(partition) == offset else OffsetAndMetadata(offset)

    def _drop_batches(self, partitions: Collection[TopicPartition]) -> None:
        self._batches = deque(batch for batch in self._batches if batch.topic_partition not in partitions)

    # The group's calls

    def _assigned(self, partitions: Collection[TopicPartition]) -> None:
        self._unopened.update(partitions)
        self._pause(self._paused | self._unopened)
        self._attempt.control.wake()

    async def _revoked(self, partitions: Collection[TopicPartition], *, in_order: bool = True) -> None:
        if self._is_over:
            return
        async with self._turn:
            try:
                if self._failure is None and not self._is_over:
                    await self._give_up(partitions, in_order=in_order)
            except Exception as error:  # noqa: BLE001 - the loop raises it
                self._failure = error
                self._positions.clear()
                self._attempt.control.wake()

    async def _lost(self, partitions: Collection[TopicPartition]) -> None:
        await self._revoked(partitions, in_order=False)

    async def _give_up(self, partitions: Collection[TopicPartition], *, in_order: bool) -> None:
        opened = sorted(self._context.assignment.intersection(partitions) - self._unopened)
        if opened and in_order:
            try:
                await self._flush()
            except RetriableError as error:
                self._attempt.warn("partitions are given up without a commit", error)
        if opened:
            await self._call(self._sink.close, opened)
        self._context.assignment -= set(partitions)
        self._waiting.intersection_update(topic for topic, _ in self._context.assignment)
        self._unopened.difference_update(partitions)
        self._paused.difference_update(partitions)
        self._drop_batches(partitions)
        if self._sync is not None:
            self._sync.close(partitions)
        for partition in partitions:
            self._keyless.forget(partition)
            self._positions.pop(partition, None)
            self._committed.pop(partition, None)


def _is_caused_by(error: Exception, kind: type[Exception]) -> bool:
    return isinstance(error, kind) or isinstance(error.__cause__, kind)
