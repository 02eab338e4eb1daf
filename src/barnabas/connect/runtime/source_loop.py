"""The loop of a source's task: poll, convert, hand over to the delivery, and tell the source what has arrived."""

from __future__ import annotations

import dataclasses
from collections.abc import AsyncIterator, Iterator, Sequence
from contextlib import AbstractAsyncContextManager, asynccontextmanager, nullcontext
from math import inf
from typing import Any, Final

import trio

from barnabas.client.admin.admin import Admin
from barnabas.client.background import Background
from barnabas.client.cluster import Cluster
from barnabas.client.errors import BrokerError, ClientError
from barnabas.client.offsets import OffsetSpec, required_offsets
from barnabas.connect.api import FatalError, Offsets, RetriableError, Source
from barnabas.connect.api.signals import SignalledSource
from barnabas.connect.changes.events import is_change_event
from barnabas.connect.clients.settings import CodecProducer
from barnabas.connect.data import SourceRecord
from barnabas.connect.runtime.attempt import Attempt
from barnabas.connect.runtime.common_settings import SourceSettings
from barnabas.connect.runtime.compaction import compacted
from barnabas.connect.runtime.contexts import Boundary, SourceTaskContext
from barnabas.connect.runtime.delivery import (
    Acknowledged,
    AtLeastOnce,
    Batch,
    Delivery,
    ExactlyOnce,
    Written,
    transaction_interval,
)
from barnabas.connect.runtime.guarantee import is_refusal, obstacle
from barnabas.connect.runtime.keys import KeySchemas
from barnabas.connect.runtime.offsets.offset_copier import OffsetCopier
from barnabas.connect.runtime.offsets.table import OffsetStore, WriteOffsets, check_flat, lasting
from barnabas.connect.runtime.offsets.topic import TopicStore
from barnabas.connect.runtime.pipeline import Conversion, Encoded, Failure, Stage, runs_of
from barnabas.connect.runtime.positions import offsets_of, polled_records
from barnabas.connect.runtime.signals import SignalReader
from barnabas.connect.transforms.fields import Unmasked
from barnabas.protocol.errors import ErrorCode
from barnabas.runtime.logging import get_logger
from barnabas.service.topics import create_if_missing

_AFTER_NEW_KEYS: Final = "run `barnabas connector snapshot`, unless the connector repairs the table itself"

_log: Final = get_logger(__name__)


def transactional_id(group: str | None, connector: str, task: int) -> str:
    """Kafka's, so that a worker fences Java's tasks too."""
    return f"{group}-{connector}-{task}"


async def run_source(
    attempt: Attempt, settings: SourceSettings, store: OffsetStore, secondary: OffsetStore | None
) -> None:
    """Run the task until it is to stop. Offsets that are in the `store` go to the `secondary` store a little later."""
    plan = attempt.plan
    async with (
        attempt.cluster(plan.producer, "producer") as cluster,
        _producer_of(attempt, settings, cluster) as (producer, once, caveat),
        _writer_of(store) as write_offsets,
        nullcontext() if secondary is None else _writer_of(secondary) as write_secondary,
        Background() as nursery,
    ):
        delivery: Delivery
        if once:
            assert isinstance(store, TopicStore)
            delivery = ExactlyOnce(attempt, producer, store, once)
        else:
            delivery = AtLeastOnce(attempt, producer, write_offsets)
        await delivery.open(nursery)
        offsets = await store.read(plan.name)
        if getattr(attempt.plugin, "needs_offsets_of_others", False):
            others = [theirs for name, theirs in (await store.lasting_offsets()).items() if name != plan.name]
            attempt.plugin.inherit(others)
        if plan.sends_messages:
            attempt.plugin.sends_messages = True
        defines_transactions = once is not None and once.transaction_boundary == "connector"
        context = SourceTaskContext(attempt.surroundings(), defines_transactions=defines_transactions)
        attempt.adopt(context)
        copier = None if write_secondary is None else OffsetCopier(attempt, write_secondary)
        if copier is not None:
            copier.add(lasting(offsets))  # a crash may have come before their copy
            await copier.copy()
            delivery.on_stored = copier.add
            nursery.start_soon(copier.run)
        if await attempt.insist(attempt.plugin.start, offsets):
            if plan.signals is not None:
                nursery.start_soon(SignalReader(attempt, plan.signals, attempt.plugin.inbox).run)
            await SourceLoop(attempt, context, delivery, offsets, caveat).run()
        if copier is not None:
            await copier.copy()


@asynccontextmanager
async def _producer_of(
    attempt: Attempt, settings: SourceSettings, cluster: Cluster
) -> AsyncIterator[tuple[CodecProducer, SourceSettings | None, str]]:
    """With the settings of its first transaction, which has begun. Or else with what the status says of their lack."""
    plan, is_auto = attempt.plan, attempt.worker.exactly_once_source_support == "auto"
    why = obstacle(attempt, settings) if is_auto else ""
    if attempt.worker.exactly_once or (is_auto and not why):
        settings = dataclasses.replace(settings, transaction_boundary="poll") if is_auto else settings
        identity = transactional_id(attempt.worker.group_id, plan.name, attempt.number)
        async with plan.producer.producer(cluster, identity, transaction_interval(attempt, settings)) as producer:
            try:
                await producer.begin_transaction()  # fences the task's predecessor, and ends its transaction
            except ClientError as error:
                if not (is_auto and is_refusal(error)):
                    raise
                why = f"the cluster refuses the transactional id {identity} ({error})"
                attempt.warn("a source writes at least once, because it gets no transactions", error)
            else:
                yield producer, settings, ""
                return
    async with plan.producer.producer(cluster) as producer:
        yield producer, None, why and f"A crash can repeat records, because {why}."


def _writer_of(store: OffsetStore) -> AbstractAsyncContextManager[WriteOffsets]:
    return store.writer() if isinstance(store, TopicStore) else nullcontext(store.write)


async def _has_records(admin: Admin, topic: str) -> bool:
    found = (await admin.describe_topics([topic]))[topic]
    if isinstance(found, BrokerError):
        if found.code == ErrorCode.UNKNOWN_TOPIC_OR_PARTITION:
            return False
        raise found

    async def total(point: OffsetSpec) -> int:
        listed = await admin.list_offsets({(topic, number): point for number in found.partitions})
        return sum(required_offsets(listed).values())

    return await total("earliest") < await total("latest")


class SourceLoop:
    def __init__(
        self, attempt: Attempt, context: SourceTaskContext, delivery: Delivery, stored: Offsets, caveat: str
    ) -> None:
        self._caveat: Final = caveat
        self._attempt: Final = attempt
        self._source: Final[Source[Any]] = attempt.plugin
        self._context: Final = context
        self._delivery: Final = delivery
        self._hears_of_records: Final = attempt.overrides("acknowledged", Source)
        self._on_key_change: Final[str | None] = getattr(attempt.plugin, "on_key_change", None)
        self._keys: Final = KeySchemas(stored)
        if self._on_key_change and any(step.transform.plugin.__name__ == "ValueToKey" for step in attempt.plan.steps):
            keys = "those that ValueToKey makes; use message.key.columns"
            _log.warning("DDL may move some keys to other partitions", connector=attempt.plan.name, keys=keys)
        self._examined_topics: Final[set[str]] = set()
        self._waiting: Final[set[str]] = set()
        """The topics of the tables whose events are left out."""
        self._known_topics: Final[set[str]] = set()
        self._boundaries: Final[dict[int, Boundary]] = {}
        """Those that follow a record, by the record's identity."""
        self._retry_at = -inf

    async def run(self) -> None:
        try:
            while not self._attempt.control.stopping:
                await self._turn()
        except Exception:
            try:
                await self._delivery.close(failed=True)
            except ClientError as error:
                self._attempt.warn("a failed task could not tidy up", error)
            raise
        await self._delivery.close(failed=False)
        await self._tell_news()

    async def _turn(self) -> None:
        attempt, delivery, control = self._attempt, self._delivery, self._attempt.control
        note = getattr(self._source, "status_note", "")
        attempt.statistics.note = attempt.secrets.scrubbed(f"{note} {self._caveat}".strip()) if note else self._caveat
        attempt.show("PAUSED" if control.paused else "RUNNING")
        await delivery.tend()
        await self._tell_news()
        if control.stopping:
            return
        if control.paused or delivery.is_full:
            await control.wait(delivery.due)
        elif trio.current_time() < self._retry_at:
            await control.wait(min(delivery.due, self._retry_at))
        elif not await self._poll() and not delivery.news:
            await control.wait(min(delivery.due, trio.current_time() + self._source.poll_interval))

    async def _poll(self) -> bool:
        """Returns whether there were records."""
        attempt = self._attempt
        try:
            polled = await attempt.call(self._source.poll, interruptible=True)
        except RetriableError as error:
            self._context.take_requests()
            self._retry_at = attempt.retry_time(error)
            return False
        attempt.recovered()
        requests = self._context.take_requests()
        if polled is None and attempt.control.stopping:
            return False  # it was interrupted, so its requests may speak of records that it never returned
        records = polled_records(polled)
        attempt.statistics.records_read += len(records)
        for reported in requests.errors:
            attempt.record_failure(Failure(None, Stage("TASK_POLL", type(self._source)), reported), "none")
        *earlier, (last, commits) = self._split(records, requests.boundaries)
        for part, part_commits in earlier:
            await self._write(part, Offsets(), part_commits)
        if last or requests.offsets or commits is not None:
            await self._write(last, requests.offsets, commits)
        return bool(records)

    def _split(
        self, records: Sequence[SourceRecord], boundaries: Sequence[Boundary]
    ) -> Iterator[tuple[Sequence[SourceRecord], bool | None]]:
        """The records up to each of the source's boundaries, and whether it commits there."""
        self._boundaries.update({id(each.after): each for each in boundaries})
        at_end, start = self._boundaries.pop(id(None), None), 0
        for end, record in enumerate(records if self._boundaries else (), 1):
            if (boundary := self._boundaries.pop(id(record), None)) is None:
                continue
            if end == len(records) and at_end is None:
                at_end = boundary  # so that the offsets of `advance` join this transaction
            else:
                yield records[start:end], boundary.commits
                start = end
        yield records[start:], None if at_end is None else at_end.commits

    async def _write(self, records: Sequence[SourceRecord], advanced: Offsets, commits: bool | None) -> None:
        offsets = offsets_of(records)
        offsets.update(advanced)
        for partition, offset in offsets:
            check_flat(partition)
            check_flat(offset or {})
        records = self._unless_waiting(records)
        rekeyed = self._keys.keep(records, offsets) if self._on_key_change else ()
        while True:
            await self._convert(conversion := self._attempt.pipeline.encoding(records))
            if not (conversion.failures and await self._let_table_wait(conversion.failures[0], offsets)):
                break
            records = self._unless_waiting(records)
        for failure in conversion.failures:
            self._attempt.record_failure(failure, repr(failure.record))
            self._delivery.news.append(failure)
        if (topics := (effects := self._attempt.pipeline.effects).new_topics) and hasattr(self._source, "routed"):
            effects.new_topics = {}
            await self._attempt.call(self._attempt.plugin.routed, topics)
        if hasattr(self._source, "routed"):
            await self._key_truncations(conversion.results)
        runs = list(runs_of(conversion.results))
        if self._keys.unknown and not self._examined_topics.issuperset(run.topic for run in runs):
            await self._report_unknown_keys(conversion.results)
        for topic in dict.fromkeys(run.topic for run in runs):
            await self._prepare(topic)
        for topic in rekeyed:
            await self._report_new_keys(topic, conversion.results)
        skipped = {id(failure.record) for failure in conversion.failures}
        heard = [record for record in records if id(record) not in skipped] if self._hears_of_records else ()
        batch = Batch(heard, runs, offsets, commits)
        if isinstance(self._source, SignalledSource):
            batch.is_awaited, self._source.inbox.has_response = self._source.inbox.has_response, False
            batch.is_awaited |= bool(lasting(offsets))
        await self._delivery.write(batch)

    async def _key_truncations(self, events: list[Encoded]) -> None:
        """A compacted topic refuses a record without a key, so a truncate event gets an empty one there."""
        attempt = self._attempt
        for at, (topic, partition, key, value, headers, timestamp, record) in enumerate(events):
            if key is None and is_change_event(None, record.value) and record.value["op"] == "t":
                await self._prepare(topic)
                async with attempt.cluster(attempt.plan.producer, "adminclient") as cluster:
                    if await compacted(cluster, [topic]):
                        events[at] = topic, partition, b"", value, headers, timestamp, record

    def _unless_waiting(self, records: Sequence[SourceRecord]) -> Sequence[SourceRecord]:
        return [each for each in records if each.topic not in self._waiting] if self._waiting else records

    async def _let_table_wait(self, failure: Failure[SourceRecord], offsets: Offsets) -> bool:
        """A source that can snapshot a table again may leave out its events meanwhile, so that the others go on."""
        attempt = self._attempt
        if attempt.plan.tolerant or (leave_out := getattr(attempt.plugin, "leave_out", None)) is None:
            return False
        why = str(failure.error) if isinstance(failure.error, Unmasked) else ""
        if (others := await attempt.call(leave_out, failure.record, failure.stage.name, why)) is None:
            return False
        attempt.statistics.record_errors += 1
        attempt.warn("a table waits, and the others go on", failure.error, topic=failure.record.topic)
        offsets.update(others)
        self._waiting.add(failure.record.topic)
        return True

    async def _report_unknown_keys(self, encoded: Sequence[Encoded]) -> None:
        """A source need not have the right to read its topics, so it cannot compare the keys."""
        attempt = self._attempt
        topics = {each[0] for each in encoded if each[-1].topic in self._keys.unknown} - self._examined_topics
        if not topics:
            return
        self._examined_topics.update(topics)
        async with attempt.cluster(attempt.plan.producer, "adminclient") as cluster:
            for topic in sorted(topics):
                try:
                    if await _has_records(Admin(cluster), topic):
                        _log.warning(
                            "a topic's earlier keys are unknown, so DDL may have moved rows to other partitions",
                            connector=attempt.plan.name,
                            topic=topic,
                            cure=f"if a key column has changed, {_AFTER_NEW_KEYS}",
                        )
                except ClientError as error:
                    attempt.warn("a topic may have earlier keys, which DDL may have changed", error, topic=topic)

    async def _report_new_keys(self, origin: str, encoded: Sequence[Encoded]) -> None:
        attempt = self._attempt
        if self._on_key_change == "fail":
            async with attempt.cluster(attempt.plan.producer, "adminclient") as cluster:
                for topic in {each[0] for each in encoded if each[-1].topic == origin}:
                    if len((await cluster.topic(topic, create=True)).partitions) > 1:
                        raise FatalError(
                            f"The key of {topic} has other columns or types now, so a row's events would change their "
                            "partition and lose their order. Set key.change.handling.mode=warn until the task has "
                            f"caught up. Then {_AFTER_NEW_KEYS}."
                        )
        _log.warning(
            "a key has other columns or types now, so copies and compaction may keep outdated rows",
            connector=attempt.plan.name,
            topic=origin,
            cure=_AFTER_NEW_KEYS,
        )

    async def _convert(self, conversion: Conversion[SourceRecord, Any]) -> None:
        attempt = self._attempt
        while True:
            try:
                await attempt.convert(conversion)
            except RetriableError as error:
                if not await attempt.sleep_until(attempt.retry_time(error)):
                    raise
            else:
                return attempt.recovered()

    async def _prepare(self, topic: str) -> None:
        attempt, plan = self._attempt, self._attempt.plan
        if topic not in self._known_topics:
            await attempt.require_writable(topic)
            groups = (group for group in plan.topic_groups if group.covers(topic))
            if plan.topic_groups and (group := await attempt.converting.call(next, groups, None)):
                async with attempt.cluster(plan.admin, "adminclient") as cluster:
                    await create_if_missing(cluster, topic, group.partitions, group.replicas, group.configs)
            self._known_topics.add(topic)
        attempt.listener.topic_used(topic)

    async def _tell_news(self) -> None:
        attempt, source = self._attempt, self._source
        while self._delivery.news:
            match self._delivery.news.popleft():
                case Acknowledged(records):
                    await attempt.insist(source.acknowledged, records)
                case Written(records, landed):
                    await attempt.insist(source.written, records, landed)
                case Failure(record, _, error):
                    await attempt.insist(source.rejected, record, error)
                case offsets if attempt.overrides("committed", Source):
                    await attempt.insist(source.committed, offsets)
