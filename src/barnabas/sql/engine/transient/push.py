"""Push queries, and pull queries on streams, which are push queries that stop at the end of their topic.

A query reads as its user, and only while its client waits for rows. Its tasks run in a thread of their own.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import asynccontextmanager
from functools import partial
from typing import Any, Final

import trio

from barnabas.client.consumer import Consumer
from barnabas.client.errors import ClientError
from barnabas.client.positions import ConsumerRecord, Place
from barnabas.sql.engine.context import Request
from barnabas.sql.engine.facts import check_open, check_registry, places_of
from barnabas.sql.engine.results import Row, Rows
from barnabas.sql.engine.statements.changes import begins_at_end
from barnabas.sql.engine.transient.pipeline import News, Pipeline, Turn
from barnabas.sql.engine.transient.troubles import TopicWatch, outlast
from barnabas.sql.execution import build_push
from barnabas.sql.planning import PushQuery
from barnabas.streams.app import App
from barnabas.streams.errors import RecordError, UndecodableInput
from barnabas.streams.policies import Policy, Reported
from barnabas.streams.runtime.environment import Worker
from barnabas.streams.runtime.stores import Folder
from barnabas.streams.state import CacheBudget, Store
from barnabas.streams.steps.batch import RawColumns
from barnabas.streams.topology.nodes import StoreSpec

_AT_ONCE: Final = 1000
_FETCH_WAIT: Final = 0.5
_SHORT_WAIT, _LONG_WAIT = 0.05, 1.0
"""Seconds. The short one holds while a task waits for a lag, which a fetch without records may bring."""
_LAST_WORDS: Final = 5.0
_FOLDER: Final = "push-queries"


@asynccontextmanager
async def open_push(request: Request, query: PushQuery, id: str) -> AsyncIterator[Rows]:
    """The query sees every record that is written after the block has begun."""
    check_registry(request.link, query.plan.sources)
    worker = request.context.environment.new_worker()
    consumer = Consumer[bytes | None, bytes | None](
        request.link.cluster,
        isolation_level="read_committed",
        auto_offset_reset="earliest",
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
        self._budget: Final = CacheBudget(max(request.properties["ksql.streams.statestore.cache.max.bytes"], 1))
        self._folder: Folder | None = None
        self._pipeline: Pipeline
        self._watch: TopicWatch
        self._ends: dict[Place, int] = {}
        self._resumed: set[Place] = set()
        self._delivered: list[Row] = []
        self._last = Turn(has_worked=True)

    async def start(self) -> None:
        request, query, consumer = self._request, self._query, self._consumer
        await check_open(request.link, [source.topic for source in query.plan.sources])
        places = {source.topic: await places_of(request.link, source.topic) for source in query.plan.sources}
        counts = {name: len(each) for name, each in places.items()}
        self._watch = TopicWatch(request.link, counts)
        self._pipeline = await self._worker.run(partial(self._build, counts))
        skipped = [] if query.stops_at_end else begins_at_end(request, query.plan)
        self._resumed = {place for each in places.values() for place in each}
        if query.stops_at_end:
            self._ends = await consumer.offsets(dict.fromkeys(sorted(self._resumed), "latest"))
        starts = await consumer.offsets(
            {place: "latest" if place[0] in skipped else "earliest" for place in sorted(self._resumed)}
        )
        await consumer.assign(starts, stop_at_end=query.stops_at_end)

    def remove_state(self) -> None:
        if self._folder is not None:
            try:
                self._folder.rebuild()
            finally:
                self._folder.close()

    async def _fetch(self) -> list[Row] | None:
        answered = self._last.calls
        for _, call in answered:
            await call.function()
        is_busy = self._last.has_worked or bool(answered)
        records = await self._read(0.0 if is_busy else self._patience())
        lags = self._lags()
        self._last = await self._worker.run(partial(self._turn, News(records, lags, answered)))
        rows, self._delivered = self._delivered, []
        is_quiet = not (rows or self._last.has_worked or self._last.calls)
        is_done = self._query.stops_at_end and is_quiet and set(lags.values()) == {0} and self._pipeline.is_drained
        return None if is_done else rows

    def _patience(self) -> float:
        return _SHORT_WAIT if self._query.stops_at_end or not self._pipeline.is_drained else _LONG_WAIT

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

    def _lags(self) -> dict[Place, int | None]:
        figures = self._consumer.statistics().partitions
        if not self._query.stops_at_end:
            return {place: each.lag for place, each in figures.items()}
        return {
            place: max(end - (figures[place].position or 0), 0) if place in figures else 0
            for place, end in self._ends.items()
        }

    # These run in the worker.

    def _build(self, partitions: Mapping[str, int]) -> Pipeline:
        request = self._request
        on_undecodable, on_error = request.context.processing_log.policies(
            self.rows.id, request.properties, [*partitions]
        )
        app = App("push", on_undecodable=self._counting(on_undecodable), on_error=self._counting(on_error))
        build_push(self._query, app, self._deliver, request.link.registry)
        idle = request.properties["ksql.streams.max.task.idle.ms"]
        now = request.context.environment.clock()
        return Pipeline(app.topology(), app.policies, partitions, self._open_store, None if idle < 0 else idle, now)

    def _counting(self, policy: Policy) -> Policy:
        def report(error: RecordError, record: ConsumerRecord | None) -> None:
            self.rows.skipped += 1
            self.rows.first_trouble = self.rows.first_trouble or str(error)
            if isinstance(policy, Reported) and self._request.session.user is None:
                policy.function(error, record)
            elif isinstance(policy, Reported):
                policy.function(_without_data(error), None)

        return "stop" if policy == "stop" else Reported(report)

    def _open_store(self, spec: StoreSpec, partition: int) -> Store[Any, Any]:
        """On disk, so that a large table cannot use up the server's memory."""
        if self._folder is None:
            context, memory = self._request.context, self._request.properties["barnabas.sql.rocksdb.bytes"]
            self._folder = context.environment.open_folder(context.state_dir, _FOLDER, memory)
            self._folder.rebuild()  # a server that was killed has left its state
        return spec.open(self._folder.backend(spec.name, partition), self._budget)

    def _turn(self, news: News) -> Turn:
        turn = self._pipeline.turn(news, self._request.context.environment.clock())
        if self._budget.wants_commit and not turn.calls:
            self._pipeline.save()
        return turn

    def _deliver(self, rows: Sequence[Sequence[Any]], deleted: Sequence[bool]) -> None:
        self._delivered += map(Row, rows, deleted)


def _without_data(error: RecordError) -> RecordError:
    """A cause may quote a value, which the query's user may read, but the log's readers may not."""
    is_unreadable = isinstance(error, UndecodableInput)
    what = error.why.partition(":")[0] if is_unreadable and error.why.startswith("cannot read the") else "it has failed"
    kind = UndecodableInput if is_unreadable else RecordError
    return kind(f"{what}: only the query's user is told why", error.step, error.topic, error.partition, error.offset)
