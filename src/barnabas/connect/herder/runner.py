"""Makes this worker run the jobs that it holds, and no others."""

from __future__ import annotations

from typing import Final

import trio

from barnabas.connect.api.signals import STORE_OFFSETS
from barnabas.connect.herder.config_records import ConnectorConfig, Record, Restart, Signal, TargetState
from barnabas.connect.herder.jobs import Job
from barnabas.connect.herder.runs import ConnectorRun, Parts, TaskRun


class Runner:
    """It never waits for a job, so one that hangs holds up only its own successor."""

    def __init__(self, parts: Parts) -> None:
        self._parts: Final = parts
        self._runs: Final[dict[Job, ConnectorRun | TaskRun]] = {}
        self._is_ending = False

    async def run(self) -> None:
        """Run until cancelled, which drops the jobs at once."""
        async with trio.open_nursery() as nursery:
            while True:
                self._reconcile(nursery)
                await self._parts.changes.next()

    async def settle(self) -> None:
        """Wait until the tasks that are no longer wanted have stopped."""
        await self._parts.changes.until(lambda: all(run.is_wanted for job, run in self._runs.items() if job.is_task))

    async def stop(self) -> None:
        """Stop all jobs in good order, and start no more."""
        self._is_ending = True
        self._parts.changes.announce()
        await self._parts.changes.until(lambda: not self._runs)

    def obey(self, record: Record) -> None:
        """Act on a new record of the config topic."""
        match record.value:
            case ConnectorConfig() | TargetState() if run := self._runs.get(Job(record.name)):
                run.restart()
            case Signal(message):
                for job, run in self._runs.items():
                    is_meant = job.connector == record.name and (job.task == 0 or message == STORE_OFFSETS)
                    if is_meant and isinstance(run, TaskRun):
                        run.signal(message)
            case Restart() as request:
                for job, run in self._runs.items():
                    status = self._parts.board.own.get(job)
                    has_failed = status is not None and status.state == "FAILED"
                    if job.connector == record.name and request.covers(job, has_failed=has_failed):
                        run.restart()

    def _reconcile(self, nursery: trio.Nursery) -> None:
        assignment = None if self._is_ending else self._parts.group.assignment
        for job in sorted(assignment.jobs - self._runs.keys()) if assignment else ():
            if (new := self._new_run(job)) is not None:
                self._runs[job] = new
                nursery.start_soon(self._keep, job, new)
        for job, run in self._runs.items():
            if self._is_ending or not run.is_wanted:
                run.stop()
            elif isinstance(run, TaskRun):
                run.aim_at(self._parts.configs.state.target_of(job.connector))

    def _new_run(self, job: Job) -> ConnectorRun | TaskRun | None:
        if not self._parts.holds(job):
            return None
        if not job.is_task:
            return ConnectorRun(job, self._parts)
        tasks = self._parts.runnable_tasks(job.connector)
        return None if tasks is None else TaskRun(job, tasks, self._parts)

    async def _keep(self, job: Job, run: ConnectorRun | TaskRun) -> None:
        try:
            await run.run()
        finally:
            del self._runs[job]
            self._parts.board.report_end(job)
