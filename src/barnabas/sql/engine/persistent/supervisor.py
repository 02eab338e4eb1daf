"""Runs this server's instance of each persistent query, and starts it again when it fails.

A query that a record has stopped would only meet that record again. So it waits for a statement.
"""

from __future__ import annotations

import dataclasses
from collections import deque
from collections.abc import Collection, Mapping
from functools import partial
from typing import Final, NamedTuple

import trio

from barnabas.backoff import pause_after
from barnabas.client.errors import ClientError
from barnabas.protocol.types import TopicPartition
from barnabas.runtime.logging import get_logger
from barnabas.service.access.owners import OwnerRights, Owners
from barnabas.service.access.permissions import AccessError
from barnabas.service.changes import Changes
from barnabas.service.renamed_topics import belongs_to_service
from barnabas.sql.catalog import QueryPlan
from barnabas.sql.engine.commands.log import CommandLog
from barnabas.sql.engine.commands.state import Origin, Persistent, needs_of_owner, topics_of
from barnabas.sql.engine.persistent.applications import KEYS_CURE, application_of, chained
from barnabas.sql.engine.persistent.cleanup import clean_up, with_leftovers
from barnabas.sql.engine.processing_log import ProcessingLog
from barnabas.sql.engine.settings import EngineSettings, Properties
from barnabas.sql.engine.stops import Stopped
from barnabas.sql.engine.users import Link
from barnabas.sql.errors import SqlError
from barnabas.streams.errors import StreamsError, TopologyError
from barnabas.streams.runtime.environment import Environment
from barnabas.streams.runtime.instance import Instance
from barnabas.streams.runtime.topics import Program
from barnabas.streams.topology.description import describe
from barnabas.streams.topology.timing import reachable
from barnabas.streams.topology.topology import Topology
from barnabas.streams.watermark.writers import Writer, writers_in

log = get_logger(__name__)

_KEPT_FAILURES: Final = 10
_USUAL_REPLICAS: Final = 3


class Failure(NamedTuple):
    """`at` is in seconds since 1970."""

    at: float
    message: str


class Run:
    """One query on this server, from its creation to its clean-up."""

    def __init__(self, query: Persistent) -> None:
        self.query = query
        self.instance: Instance | None = None
        self.topology: Topology | None = None
        self.derived: dict[str, Origin] = {}
        self.writers: list[Writer] | None = None
        self.failures: Final = deque[Failure](maxlen=_KEPT_FAILURES)
        self.restarts = 0
        self.is_failing = False
        """From a failure until the next start has passed its checks."""
        self.stop: Stopped | None = None
        self.attempt = trio.CancelScope()

    @property
    def state(self) -> str:
        return "ERROR" if self.is_failing else "PAUSED" if self.query.is_paused else "RUNNING"

    def follow(self, query: Persistent) -> None:
        """A new plan needs a new instance."""
        if query.number != self.query.number or (self.stop and query.resumes != self.query.resumes):
            self.attempt.cancel()
            self.forget_stop()
        self.query = query
        if self.instance is not None:
            (self.instance.pause if query.is_paused else self.instance.resume)()

    def forget_stop(self) -> None:
        if self.stop is not None:
            self.stop, self.is_failing = None, False


class Supervisor:
    """Set `address`, and start `run`. When that is cancelled, the instances commit and leave their groups."""

    def __init__(
        self,
        settings: EngineSettings,
        environment: Environment,
        own: Link,
        commands: CommandLog,
        processing_log: ProcessingLog,
        state_dir: str,
    ) -> None:
        self._settings: Final = settings
        self._environment: Final = environment
        self._own: Final = own
        self._commands: Final = commands
        self._processing_log: Final = processing_log
        self._state_dir: Final = state_dir
        self.owners: Final = Owners(own.admin.describe_acls, own.admin.describe_users)
        self.address: str | None = None
        """Where this server serves the pull queries of the others."""
        self.runs: Final[dict[str, Run]] = {}
        """By application."""
        self._changes: Final = Changes()
        self._nursery: trio.Nursery

    async def run(self, task_status: trio.TaskStatus[None]) -> None:
        leftovers = await with_leftovers(self._own.admin, set(self._commands.state.ended), self._state_dir)
        async with trio.open_nursery() as self._nursery:
            for application in leftovers:
                self._nursery.start_soon(clean_up, self._own.admin, application, self._state_dir)
            self.reconcile()
            task_status.started()
            while True:
                self.reconcile()
                await self._commands.changes.next()

    def reconcile(self) -> None:
        """Start and stop queries, so that they match the commands that were replayed."""
        wanted = {query.launch.application: query for query in self._commands.state.queries.values()}
        for application, run in self.runs.items():
            if application not in wanted:
                run.attempt.cancel()
        for application, query in wanted.items():
            if application not in self.runs:
                self.runs[application] = Run(query)
                self._nursery.start_soon(self._keep_running, application)
            run, derived = self.runs[application], self._commands.state.derived_inputs(query.plan)
            run.follow(query)
            if derived != run.derived:  # INSERT INTO has begun to write one of its inputs
                run.derived = derived
                run.attempt.cancel()

    async def writers_before(self, reader: str, topics: Collection[str]) -> list[Writer]:
        """Those of the queries that lead to these topics, except for one application. Raises StreamsError."""
        queries = [(it.plan.target.topic, it) for it in self._commands.state.queries.values() if it.plan.target]
        before = reachable(
            topics, lambda topic: (s.topic for to, it in queries if to == topic for s in it.plan.sources)
        )
        found: list[Writer] = []
        for topic, query in queries:
            if (topic in topics or topic in before) and query.launch.application != reader:
                run = self.runs.get(query.launch.application)
                if run is None or run.writers is None:
                    raise StreamsError(f"the query {query.plan.id} has not started")
                found += run.writers
        return found

    async def cleaned_up(self, applications: list[str]) -> None:
        """Until these terminated queries have stopped on all servers, and their topics are gone."""
        await self._changes.until(lambda: self.runs.keys().isdisjoint(applications))

    async def replaced(self, application: str) -> None:
        """Until this server has stopped running an older plan of the query."""
        if (run := self.runs.get(application)) is not None:
            await self._changes.until(lambda: run.instance is None or not run.attempt.cancel_called)

    async def _keep_running(self, application: str) -> None:
        run, properties = self.runs[application], self._settings.properties
        first, longest = (properties[f"ksql.query.retry.backoff.{end}.ms"] for end in ("initial", "max"))
        retries = 0
        while application not in self._commands.state.ended:
            began = trio.current_time()
            with trio.CancelScope() as run.attempt:
                run.forget_stop()
                await self._run_until_failure(run)
                if run.stop is not None:
                    await trio.sleep_forever()
                retries = 0 if trio.current_time() - began > longest else retries
                await trio.sleep(pause_after(retries, first, longest) if retries else first)
                retries, run.restarts = retries + 1, run.restarts + 1
        await clean_up(self._own.admin, application, self._state_dir)
        del self.runs[application]
        self._changes.announce()

    async def _run_until_failure(self, run: Run) -> None:
        query_id, name = run.query.plan.id, self._environment.host
        try:
            for topic in sorted(topics_of(run.query.plan)):
                if await belongs_to_service(self._own.cluster, topic):
                    raise SqlError(f"The topic {topic} belongs to a service. Terminate this query.")
            rights = OwnerRights(self.owners, run.query.launch.owner)
            instance = run.instance = await self._new_instance(run)
            run.follow(run.query)
            async with (
                rights.watched(needs_of_owner(run.query.plan, run.query.launch.remedy)),
                instance.in_trio() as ended,
            ):
                run.is_failing, name = False, instance.name
                await ended.wait()
        except Exception as error:  # noqa: BLE001 - logged and shown: one query must not end the others
            expected = isinstance(error, ClientError | StreamsError | SqlError | AccessError)
            (log.error if expected else log.exception)("a query has failed", query=query_id, reason=str(error))
            self._processing_log.report_failure(query_id, name, error)
            run.failures.append(Failure(self._environment.clock(), _explained(error)))
            run.is_failing, run.stop = True, error if isinstance(error, Stopped) else None
        finally:
            run.instance = None
            self._changes.announce()

    async def _new_instance(self, run: Run) -> Instance:
        query, settings = run.query, self._settings
        brokers = len((await self._own.cluster.refresh([])).nodes)
        properties = Properties(query.launch.properties, settings.properties)
        app = application_of(
            query.launch.application,
            query.plan,
            properties,
            self._own.registry,
            self._processing_log,
            seals=settings.connections.seals,
            state_dir=self._state_dir,
            replicas=settings.properties["ksql.internal.topic.replicas"] or min(brokers, _USUAL_REPLICAS) or None,
            topic_configs=query.launch.topic_configs,
            remedy=query.launch.remedy,
        )
        run.topology = chained(app, run.derived)
        run.writers = writers_in(describe(run.topology))
        report = partial(self._processing_log.report_refusal, query.plan.id, run.topology.inputs)
        on_refused = None if properties["ksql.fail.on.production.error"] else report
        program = Program(
            run.topology,
            dataclasses.replace(app.policies, skipped=frozenset(query.launch.remedy.skipped)),
            (),
            app.settings,
            partial(self._first_offsets, query),
            on_refused,
            partial(self.writers_before, app.name),
            _cure(query.plan),
            on_missed=lambda error: self._processing_log.report(query.plan.id, error, None),
            has_users_classes=False,
        )
        instance = Instance(program, settings.connections.bootstrap, settings.connections.security, self._environment)
        instance.address = self.address
        return instance

    async def _first_offsets(self, query: Persistent) -> Mapping[TopicPartition, int]:
        """The group may also lack offsets because another server has cleaned up after a TERMINATE that this one has
        not seen yet. To begin again would then repeat all results.
        """
        await self._commands.catch_up()
        if query.launch.application in self._commands.state.ended or self._commands.state.corruption:
            await trio.sleep_forever()
        return {(topic, partition): offset for topic, partition, offset in query.launch.starts}


def _cure(plan: QueryPlan) -> str:
    """Only the topic of AS SELECT is the query's own, and may be deleted."""
    if plan.is_insert:
        return f"{KEYS_CURE} then terminate the query, and start it again. The rows that it has written stay."
    result = "the table" if plan.target is None else "the query's result with DELETE TOPIC"
    return f"{KEYS_CURE} then drop {result}, and create it again from 'earliest'."


def _explained(error: Exception) -> str:
    """The advice of streams is for those who can edit the program."""
    if isinstance(error, TopologyError) and (why := str(error).partition("cannot go on from its last start: ")[2]):
        return f"The query cannot go on: {why.partition('. ')[0]}. Terminate it, and create it again."
    return str(error) or repr(error)
