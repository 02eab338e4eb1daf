"""Push queries, and pull queries on streams, which are push queries that stop at the end of their topic.

A query reads as its user, and only while its client waits for rows. Its tasks run in a thread of their own.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Collection, Mapping, Sequence
from contextlib import asynccontextmanager
from functools import partial
from typing import Any, Final

import trio
from msgspec.structs import replace

from barnabas.client.consumer import Consumer
from barnabas.client.errors import ClientError
from barnabas.client.positions import ConsumerRecord
from barnabas.protocol.types import TopicPartition
from barnabas.sql.engine.cautions import about_limits, cautions
from barnabas.sql.engine.commands.state import Origin
from barnabas.sql.engine.context import Context, Request
from barnabas.sql.engine.facts import check_open, check_registry, partitions_of
from barnabas.sql.engine.persistent.applications import KEYS_CURE, chained
from barnabas.sql.engine.results import MISSED, Row, Rows
from barnabas.sql.engine.statements.changes import begins_at_end
from barnabas.sql.engine.stops import FAILS_ON_UNREADABLE, Stopped, stopping
from barnabas.sql.engine.transient.pipeline import News, Pipeline, Turn
from barnabas.sql.engine.transient.troubles import TopicWatch, outlast
from barnabas.sql.errors import Remark, SqlError
from barnabas.sql.execution import build_push
from barnabas.sql.execution.guesses import Where, about_guesses, is_asked_for, wheres
from barnabas.sql.planning import PushQuery
from barnabas.sql.planning.pipeline import repartitioned
from barnabas.streams.app import App
from barnabas.streams.errors import LateRecord, MisplacedKeys, RecordError, UndecodableInput
from barnabas.streams.policies import Policy, Reported
from barnabas.streams.runtime.environment import Worker
from barnabas.streams.runtime.samples import OFFSETS, show
from barnabas.streams.runtime.stores import Folder
from barnabas.streams.runtime.watermarks import WatermarkPoller, Watermarks
from barnabas.streams.state import Backend, CacheBudget, Store
from barnabas.streams.steps.batch import RawColumns
from barnabas.streams.task.copartition_check import CopartitionCheck
from barnabas.streams.topology.nodes import StoreSpec
from barnabas.streams.topology.timing import Timing
from barnabas.streams.topology.topology import SubTopology, Topology
from barnabas.streams.watermark.survey import Offsets

_AT_ONCE: Final = 1000
_FETCH_WAIT: Final = 0.5
_SHORT_WAIT, _LONG_WAIT = 0.05, 1.0
"""Seconds. The short one holds while a task waits for a lag, which a fetch without records may bring."""
_LAST_WORDS: Final = 5.0
_SAMPLED: Final = 4
_FOLDER: Final = "push-queries"


@asynccontextmanager
async def open_push(request: Request, query: PushQuery, id: str) -> AsyncIterator[Rows]:
    """The query sees every record that is written after the block has begun."""
    check_registry(request.link, query.plan.sources)
    worker = request.context.environment.new_worker()
    consumer = Consumer[bytes | None, bytes | None](
        request.link.cluster,
        fetch_max_wait=_FETCH_WAIT,
        tracing=False,
    )
    push = _Push(request, query, id, worker, consumer)
    try:
        async with consumer:
            await push.start()
            yield push.rows
    finally:
        with trio.move_on_after(_LAST_WORDS, shield=True):
            await worker.run(push.remove_state)
        worker.close()


class _QueryWatermarkPoller(WatermarkPoller):
    """The query's own tasks and repartition topics are in its pipeline. The server asks about earlier queries."""

    def __init__(self, context: Context, pipeline: Pipeline) -> None:
        find_writers = partial(context.supervisor.writers_before, pipeline.topology.application)
        super().__init__(context.own.cluster, pipeline.topology, pipeline.counts, find_writers)
        self._pipeline: Final = pipeline

    async def offsets(self, application: str) -> Offsets:
        return self._pipeline.offsets if application == self.application else await super().offsets(application)

    async def ends(self, partitions: Sequence[TopicPartition]) -> dict[TopicPartition, int]:
        internal = self._pipeline.ends
        return await super().ends([tp for tp in partitions if tp not in internal]) | internal


class _Push:
    def __init__(
        self,
        request: Request,
        query: PushQuery,
        id: str,
        worker: Worker,
        consumer: Consumer[bytes | None, bytes | None],
    ) -> None:
        self._request: Final = request
        self._query: Final = query
        self._worker: Final = worker
        self._consumer: Final = consumer
        columns = [(column.name, column.type) for column in query.columns]
        self.rows: Final = Rows(id, "pull" if query.stops_at_end else "push", columns, self._fetch, query.limit)
        self.rows.identity = query.identity
        self._budget: Final = CacheBudget(max(request.properties["ksql.streams.statestore.cache.max.bytes"], 1))
        self._folder: Folder | None = None
        self._pipeline: Pipeline
        self._watch: TopicWatch
        self._watermarks: dict[str, Watermarks] = {}
        self._ends: dict[TopicPartition, int] = {}
        self._resumed: set[TopicPartition] = set()
        self._delivered: list[Row] = []
        self._last = Turn(has_worked=True)
        self._trimmed: Final[set[str]] = set()
        consumer._report_resets(self._on_missed_offsets)

    async def start(self) -> None:
        request, query, consumer = self._request, self._query, self._consumer
        await check_open(request.link, [source.topic for source in query.plan.sources])
        partitions = {source.topic: await partitions_of(request.link, source.topic) for source in query.plan.sources}
        counts = {name: len(each) for name, each in partitions.items()}
        self._watch = TopicWatch(request.link, counts)
        self.rows.doubts.append(await request.context.truncations.doubt(partitions, afresh=True))
        derived = request.context.commands.state.derived_inputs(query.plan)
        skipped = [] if query.stops_at_end else begins_at_end(request, query.plan, is_push=True)
        app = await self._worker.run(partial(self._app, query))
        if await self._has_misplaced_keys(app, counts, skipped):
            moved = replace(query, plan=replace(query.plan, steps=repartitioned(query.plan.steps)))
            app = await self._worker.run(partial(self._app, moved))
        self._pipeline = await self._worker.run(partial(self._build, app, counts, derived))
        self.rows.doubts.append(lambda: " ".join(self._pipeline.losses()))
        warnings = [*about_guesses(query.plan), *about_limits(query.plan)]
        if any(part.timing.gated or part.timing.paced for part in self._pipeline.topology.sub_topologies):
            warnings += cautions(request.context.commands.state, query.plan)
        self.rows.caution = " ".join(warnings)
        self.rows.forecast = " ".join(about_guesses(query.plan, of_nulls=True))
        poller = _QueryWatermarkPoller(request.context, self._pipeline)
        idle = max(request.properties["ksql.streams.max.task.idle.ms"], 0)
        ahead = request.properties["barnabas.sql.max.ahead.ms"]
        for part in self._pipeline.topology.sub_topologies:
            quiet = self._timing_of(self._pipeline.topology, part, self._pipeline.counts).quiet_after
            self._watermarks[part.name] = Watermarks(
                poller, part, quiet, idle, request.context.environment.clock, ahead
            )
        self._resumed = {tp for each in partitions.values() for tp in each}
        if query.stops_at_end:
            self._ends = await consumer.offsets(dict.fromkeys(sorted(self._resumed), "latest"))
        starts = await consumer.offsets(
            {tp: "latest" if tp[0] in skipped else "earliest" for tp in sorted(self._resumed)}
        )
        await consumer.assign(starts, stop_at_end=query.stops_at_end)

    def remove_state(self) -> None:
        if self._folder is not None:
            try:
                self._folder.rebuild()
            finally:
                self._folder.close()

    def _timing_of(self, topology: Topology, part: SubTopology, counts: Mapping[str, int]) -> Timing:
        properties = self._request.properties
        quiet, waits = properties["barnabas.sql.quiet.after.ms"], properties["barnabas.sql.wait.for.backlog"]
        return topology.timing_of(part, counts, quiet, waits_for_backlog=waits)

    def _on_missed_offsets(self, tp: TopicPartition, start: int, end: int) -> None:
        if end > start and (topic := tp[0]) not in self._trimmed:
            self._trimmed.add(topic)
            self.rows.doubts.append(lambda: f"Records of {topic} {MISSED}")

    async def _has_misplaced_keys(self, app: App, counts: Mapping[str, int], skipped: Collection[str]) -> bool:
        """By the first records of a few partitions. Before the first row, the plan can still change."""
        if (copartition_check := self._copartition_check(app.topology(), counts)) is None:
            return False
        partitions = [
            (it, number)
            for it in copartition_check.topics
            if it not in skipped
            for number in range(counts[it])[:_SAMPLED]
        ]
        starts = await self._consumer.offsets(dict.fromkeys(partitions, "earliest")) if partitions else {}
        try:
            for tp, start in starts.items():
                await show(self._request.link.cluster, self._worker, copartition_check, tp, start, start + OFFSETS)
        except MisplacedKeys:
            return True
        return False

    def _copartition_check(self, topology: Topology, counts: Mapping[str, int]) -> CopartitionCheck | None:
        is_checked = self._request.properties["barnabas.sql.input.keys"] == "check"
        return CopartitionCheck(topology, counts, f"{KEYS_CURE} and send the query again.") if is_checked else None

    async def _fetch(self) -> list[Row] | None:
        topics = (source.topic for source in self._query.plan.sources)
        await self._request.context.truncations.doubt(topics, afresh=False)
        ended_calls = self._last.calls
        for _, call in ended_calls:
            await call.function()
        found = {name: await it.poll() for name, it in self._watermarks.items() if it.due_at <= trio.current_time()}
        is_busy = self._last.has_worked or bool(ended_calls or found)
        records = await self._read(0.0 if is_busy else self._timeout_seconds())
        lags = self._lags()
        positions = {tp: each.position for tp, each in self._consumer.statistics().partitions.items()}
        self._last = await self._worker.run(partial(self._turn, News(records, lags, ended_calls, positions, found)))
        for name, watermarks in self._watermarks.items():
            watermarks.needs = self._last.needs.get(name, {})
        self.rows.held = self._last.held
        rows, self._delivered = self._delivered, []
        is_quiet = not (rows or self._last.has_worked or self._last.calls)
        is_done = self._query.stops_at_end and is_quiet and set(lags.values()) == {0} and self._pipeline.is_drained
        return None if is_done else rows

    def _timeout_seconds(self) -> float:
        longest = _SHORT_WAIT if self._query.stops_at_end or not self._pipeline.is_drained else _LONG_WAIT
        return min(longest, *(max(it.due_at - trio.current_time(), 0.0) for it in self._watermarks.values()))

    async def _read(self, seconds: float) -> list[RawColumns]:
        consumer, wanted = self._consumer, self._pipeline.hungry()
        if wanted != self._resumed:
            consumer.pause(consumer.assignment - wanted)
            consumer.resume(consumer.assignment & wanted)
            self._resumed = wanted
        found, room = list[RawColumns](), _AT_ONCE
        try:
            while room > 0 and (columns := await consumer.read_columns(room, 0.0 if found else seconds)) is not None:
                found.append(columns)
                room -= len(columns)
        except ClientError as error:
            await outlast(error)
        await self._watch.check()
        return found

    def _lags(self) -> dict[TopicPartition, int | None]:
        figures = self._consumer.statistics().partitions
        if not self._query.stops_at_end:
            return {tp: each.lag for tp, each in figures.items()}
        return {tp: max(end - (figures[tp].position or 0), 0) if tp in figures else 0 for tp, end in self._ends.items()}

    # These run in the worker.

    def _app(self, query: PushQuery) -> App:
        request = self._request
        on_undecodable, on_error = request.context.processing_log.policies(
            self.rows.id, request.properties, [source.topic for source in query.plan.sources]
        )
        conditions = wheres(query.plan, request.link.registry)
        bad: Policy = "stop" if on_undecodable == "stop" else self._counting(on_undecodable, conditions)
        skipped: Policy = self._counting(on_error)
        if query.plan.dialect.stops_at_failures:
            bad = skipped = stopping(query.plan, request.properties, conditions, self._counting(on_error).function)
        app = App("push", on_undecodable=bad, on_future=bad, on_error=skipped, on_late=skipped, on_null=skipped)
        build_push(query, app, self._deliver, request.link.registry, request.context.settings.connections.seals)
        return app

    def _build(self, app: App, partitions: Mapping[str, int], derived: Mapping[str, Origin]) -> Pipeline:
        request = self._request
        idle = request.properties["ksql.streams.max.task.idle.ms"]
        now = request.context.environment.clock()
        topology = chained(app, derived)
        if (copartition_check := self._copartition_check(topology, partitions)) is not None:
            self.rows.doubts.append(lambda: copartition_check.warning)
        return Pipeline(
            topology,
            app.policies,
            partitions,
            self._open_store,
            self._scratch,
            None if idle < 0 else idle,
            request.properties["barnabas.sql.max.ahead.ms"],
            partial(self._timing_of, topology),
            copartition_check,
            now,
        )

    def _counting(self, policy: Policy, conditions: Sequence[Where] = ()) -> Reported:
        def report(error: RecordError, record: ConsumerRecord | None) -> None:
            self.rows.count(error, is_asked_for=is_asked_for(conditions, error, record))
            if not self._request.context.settings.is_server:
                return  # the shell would show it twice
            if isinstance(policy, Reported) and self._request.session.user is None:
                policy.function(error, record)
            elif isinstance(policy, Reported):
                policy.function(_without_data(error), None)

        return Reported(report)

    def _open_store(self, spec: StoreSpec, partition: int) -> Store[Any, Any]:
        return spec.open(self._backend(spec.name, partition), self._budget)

    def _scratch(self, topic: str, partition: int) -> Backend:
        return self._backend(f"{topic} waiting", partition)

    def _backend(self, name: str, partition: int) -> Backend:
        """On disk, so that a large table cannot use up the server's memory."""
        if self._folder is None:
            context, memory = self._request.context, self._request.properties["barnabas.sql.rocksdb.bytes"]
            self._folder = context.environment.open_folder(context.state_dir, _FOLDER, memory)
            self._folder.rebuild()  # a server that was killed has left its state
        return self._folder.backend(name, partition)

    def _turn(self, news: News) -> Turn:
        try:
            turn = self._pipeline.turn(news, self._request.context.environment.clock())
        except Stopped as stop:
            way_out = f"\nTo skip such records, run SET '{FAILS_ON_UNREADABLE}'='false';" * stop.is_unreadable
            raise SqlError(f"The query has stopped at {stop.place}: {stop.reason}{way_out}") from None
        if self._budget.wants_commit and not turn.calls:
            self._pipeline.save()
        return turn

    def _deliver(self, rows: Sequence[Sequence[Any]], deleted: Sequence[bool]) -> None:
        self._delivered += map(Row, rows, deleted)


def _without_data(error: RecordError) -> RecordError:
    """A cause may quote a value, which the query's user may read, but the log's readers may not."""
    is_unreadable = isinstance(error, UndecodableInput)
    what = error.why.partition(":")[0] if is_unreadable and error.why.startswith("cannot read the") else "it has failed"
    what = "it is late" if isinstance(error, LateRecord) else what
    is_remark = isinstance(error.__cause__, Remark)
    why = f"{'it has a warning' if is_remark else what}: only the query's user is told why"
    kind = UndecodableInput if is_unreadable else RecordError
    bare = kind(why, error.step, error.topic, error.partition, error.offset)
    bare.__cause__ = Remark(why) if is_remark else None
    return bare
