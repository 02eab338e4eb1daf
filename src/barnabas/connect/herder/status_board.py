"""Writes the statuses of this worker's connectors and tasks to the status topic, and reads those of the others."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator, Mapping
from typing import Final

import trio
from msgspec import UNSET
from msgspec.structs import replace

from barnabas.client.errors import ClientError
from barnabas.connect.api.tables import TableSummary
from barnabas.connect.herder.config_state import ConfigState
from barnabas.connect.herder.groups import Group
from barnabas.connect.herder.jobs import Job
from barnabas.connect.herder.statuses import (
    Pair,
    State,
    Status,
    Statuses,
    standing_record,
    status_record,
    topic_forgotten,
    topic_used,
)
from barnabas.connect.runtime.verify.standing import Standing
from barnabas.runtime.logging import get_logger
from barnabas.service.changes import Changes
from barnabas.service.topic_log import Log

log = get_logger(__name__)

_PAUSE: Final = 1.0
_LONGEST_TRACE: Final = 32 * 1024


class StatusBoard:
    """A report never waits. `publish` writes whatever the log lacks, so a lost or late record mends itself."""

    def __init__(
        self, log: Log, worker_id: str, configs: ConfigState, group: Group, changes: Changes, *, tracks_topics: bool
    ) -> None:
        self.statuses: Final = Statuses()
        self.own: Final[dict[Job, Status]] = {}
        """The jobs that run here."""
        self._log: Final = log
        self._worker_id: Final = worker_id
        self._configs: Final = configs
        self._group: Final = group
        self._changes: Final = changes
        self._tracks_topics: Final = tracks_topics
        self._ended: Final[set[Job]] = set()
        self._new_topics: Final[dict[str, set[Job]]] = {}
        self._is_writing = False
        self._written: Final = Changes()
        self._updating: Final = trio.Lock()

    async def follow(self, task_status: trio.TaskStatus[None]) -> None:
        await self._log.follow(self._replay, task_status)

    def report(self, job: Job, state: State, trace: str | None = None, version: str | None = None) -> None:
        self.own[job] = Status(
            state=state,
            trace=trace and trace[-_LONGEST_TRACE:].encode(errors="backslashreplace").decode(),
            worker_id=self._worker_id,
            generation=self._group.generation,
            version=version,
            tables=self.own[job].tables if job in self.own else UNSET,
        )
        self._changes.announce()

    def report_tables(self, job: Job, summary: TableSummary | None) -> None:
        status = self.own.get(job) or Status(
            state="UNASSIGNED", worker_id=self._worker_id, generation=self._group.generation
        )
        self.own[job] = replace(status, tables=summary or UNSET)
        self._changes.announce()

    def report_end(self, job: Job) -> None:
        if self.own.pop(job, None) is not None:
            self._ended.add(job)
        self._changes.announce()

    def report_topic(self, job: Job, topic: str) -> None:
        if self._tracks_topics and topic not in self.statuses.topics.get(job.connector, ()):
            self._new_topics.setdefault(topic, set()).add(job)
            self._changes.announce()

    async def forget_topics(self, connector: str) -> None:
        await self._log.catch_up()
        await self._log.append([topic_forgotten(topic, connector) for topic in self.statuses.topics.get(connector, ())])

    async def update_standings(self, sink: str, decide: Callable[[], Mapping[str, Standing]]) -> None:
        """Raises ClientError. If two workers write at once, the loser's doubts are heard again."""
        async with self._updating:
            known = self.statuses.standings.get(sink, {})
            if pairs := [standing_record(sink, table, it) for table, it in decide().items() if it != known.get(table)]:
                await self._log.append(pairs)

    async def publish(self) -> None:
        """Run until cancelled."""
        while True:
            self._is_writing = True
            while pairs := [*self._corrections(), *self._news(), *self._removals()]:
                try:
                    await self._log.append(pairs)
                except ClientError as error:
                    log.warning("statuses cannot be written", reason=str(error))
                    await trio.sleep(_PAUSE)
            self._is_writing = False
            self._written.announce()
            await self._changes.next()

    async def flush(self) -> None:
        """Wait until the log has all that was reported."""
        await self._written.until(lambda: not (self._ended or self._is_writing))

    def _corrections(self) -> Iterator[Pair]:
        """A job that is assigned to this worker, but does not run yet, is UNASSIGNED, as Kafka calls it."""
        assignment = self._group.assignment
        for job in sorted(filter(self._configs.has, assignment.jobs)) if assignment else ():
            shown = self.statuses.jobs.get(job)
            wanted = self.own.get(job, None if shown is None else _unassigned(shown))
            if wanted != shown:
                yield status_record(job, wanted)

    def _news(self) -> Iterator[Pair]:
        """Each is written only once. If it is lost, the next worker of the job, or its next record, mends that."""
        for job in sorted(self._ended - self.own.keys()):
            shown = self.statuses.jobs.get(job)
            if shown is not None and shown.worker_id == self._worker_id and self._configs.has(job):
                yield status_record(job, _unassigned(shown))
        for topic, jobs in self._new_topics.items():
            yield from (topic_used(topic, job, time.time_ns() // 1_000_000) for job in sorted(jobs))
        self._ended.clear()
        self._new_topics.clear()

    def _removals(self) -> Iterator[Pair]:
        """The leader removes what belongs to deleted connectors and tasks."""
        if self._group.is_leader:
            yield from (status_record(job, None) for job in self.statuses.jobs if not self._configs.has(job))
            for connector in sorted(self.statuses.topics.keys() - self._configs.connectors.keys()):
                yield from (topic_forgotten(topic, connector) for topic in sorted(self.statuses.topics[connector]))
            for sink in sorted(self.statuses.standings.keys() - self._configs.connectors.keys()):
                yield from (standing_record(sink, table, None) for table in sorted(self.statuses.standings[sink]))

    def _replay(self, key: bytes | None, value: bytes | None, offset: int) -> None:
        self.statuses.replay(key, value)
        self._changes.announce()


def _unassigned(status: Status) -> Status:
    return replace(status, state="UNASSIGNED", trace=None, tables=UNSET)
