"""One connector or task on this worker, from its start to its end.

With exactly-once sources, two rules keep the tasks of an old generation from writing beside a new one (KIP-618):

- The connector fences the producers of all earlier tasks, and says so in the config topic. New tasks wait for that.
- A task confirms its generation after it has got its producer. So either it sees the new generation and stays down, or
  it had its producer before that generation began, and the connector fences it.
"""

from __future__ import annotations

from dataclasses import dataclass
from functools import partial
from itertools import chain
from math import inf
from typing import Final

import trio

from barnabas.client.errors import ClientError
from barnabas.connect.api import FatalError
from barnabas.connect.api.tables import TableState, TableSummary
from barnabas.connect.herder import decisions
from barnabas.connect.herder.config_records import Record, Restart, Signal, Target
from barnabas.connect.herder.config_state import Tasks
from barnabas.connect.herder.config_store import ConfigStore
from barnabas.connect.herder.groups import Group
from barnabas.connect.herder.jobs import Job
from barnabas.connect.herder.status_board import StatusBoard
from barnabas.connect.herder.statuses import State
from barnabas.connect.herder.table_claims import TableClaims, may_signal
from barnabas.connect.runtime.attempt import CaptureSource
from barnabas.connect.runtime.task import Listener
from barnabas.connect.runtime.worker import Worker
from barnabas.runtime.logging import get_logger
from barnabas.service.changes import Changes

log = get_logger(__name__)


@dataclass(frozen=True, slots=True)
class Parts:
    """What the parts of a herder know of each other."""

    worker: Worker
    configs: ConfigStore
    group: Group
    board: StatusBoard
    changes: Changes
    claims: TableClaims

    def holds(self, job: Job) -> bool:
        assignment = self.group.assignment
        return assignment is not None and job in assignment.jobs and self.configs.state.has(job)

    def predecessors_have_stopped(self, name: str) -> bool:
        """Whether every member of the group has stopped the connector's earlier tasks. Zombies are no members."""
        assignment, connector = self.group.assignment, self.configs.state.connectors.get(name)
        if assignment is None or connector is None:
            return False
        return connector.tasks.generation < assignment.settled_offset

    def awaits_fencing(self, name: str) -> bool:
        state = self.configs.state
        if not self.worker.settings.fences_tasks or name not in state.unfenced:
            return False
        return self.worker.kind(state.connectors[name].config) == "source"

    def runnable_tasks(self, name: str) -> Tasks | None:
        """The connector's tasks, if nothing earlier is in their way."""
        if not self.predecessors_have_stopped(name) or self.awaits_fencing(name):
            return None
        tasks = self.configs.state.connectors[name].tasks
        return None if tasks.are_javas else tasks


class ConnectorRun:
    """A connector moves no data. It splits the work into tasks, and fences their predecessors."""

    def __init__(self, job: Job, parts: Parts) -> None:
        self._job: Final = job
        self._name: Final = job.connector
        self._parts: Final = parts
        self._attempt = trio.CancelScope()
        self._is_stopping = False

    @property
    def is_wanted(self) -> bool:
        return not self._is_stopping and self._parts.holds(self._job)

    def restart(self) -> None:
        self._attempt.cancel()

    def stop(self) -> None:
        self._is_stopping = True
        self._attempt.cancel()

    async def run(self) -> None:
        while self.is_wanted:
            with trio.CancelScope() as self._attempt:
                await self._work_and_retry()

    async def _work_and_retry(self) -> None:
        worker, config = self._parts.worker, self._parts.configs.state.connectors[self._name].config
        for pause in chain(worker.restart_pauses(), [inf]):
            try:
                await self._work()
            except Exception as error:  # noqa: BLE001 - a plugin may raise anything, and the status shows it
                trace = worker.trace(error, config)
                log.error("a connector has failed", connector=self._name, exception=trace.rstrip())
                self._report("FAILED", trace)
            await trio.sleep(pause)

    async def _work(self) -> None:
        parts, name = self._parts, self._name
        connector, target = parts.configs.state.connectors[name], parts.configs.state.target_of(name)
        if target == "STARTED":
            configs = await parts.worker.task_configs(connector.config)
            await parts.configs.write(partial(decisions.publish_tasks, name, connector.version, configs))
        self._report("RUNNING" if target == "STARTED" else target)
        while True:
            await parts.changes.until(lambda: parts.awaits_fencing(name) and parts.predecessors_have_stopped(name))
            await self._fence_earlier_tasks()

    async def _fence_earlier_tasks(self) -> None:
        state = self._parts.configs.state
        connector, count = state.connectors[self._name], state.task_counts.get(self._name, 0)
        await self._parts.worker.fence(connector.config, count)
        await self._parts.configs.write(partial(decisions.end_fencing, self._name, connector.tasks.generation, count))

    def _report(self, state: State, trace: str | None = None) -> None:
        if self.is_wanted:
            config = self._parts.configs.state.connectors[self._name].config
            self._parts.board.report(self._job, state, trace, self._parts.worker.version(config))


class TaskRun(Listener):
    """One task of one generation."""

    def __init__(self, job: Job, tasks: Tasks, parts: Parts) -> None:
        self._job: Final = job
        self._generation: Final = tasks.generation
        self._parts: Final = parts
        self._version: Final = parts.worker.version(tasks.configs[job.task])
        self._task: Final = parts.worker.task(job.task, tasks.configs[job.task], self)
        self._wants_split = trio.Event()
        self._is_stopping = False
        self._target: Target = "STARTED"

    @property
    def is_wanted(self) -> bool:
        if self._is_stopping or not self._parts.holds(self._job):
            return False
        return self._parts.configs.state.connectors[self._job.connector].tasks.generation == self._generation

    def aim_at(self, target: Target) -> None:
        """A paused task stays paused if the connector has changed since: its successor has the new settings."""
        is_outdated = self._generation < self._parts.configs.state.connectors[self._job.connector].version
        if target != self._target and not (target == "STARTED" and is_outdated):
            self._target = target
            (self._task.resume if target == "STARTED" else self._task.pause)()

    def restart(self) -> None:
        self._task.restart()

    def signal(self, message: str) -> None:
        self._task.signal(message.encode())

    def stop(self) -> None:
        if not self._is_stopping:
            self._is_stopping = True
            self._task.stop()

    async def run(self) -> None:
        async with trio.open_nursery() as nursery:
            nursery.start_soon(self._pass_on_wishes)
            await self._task.run()
            nursery.cancel_scope.cancel()

    async def _pass_on_wishes(self) -> None:
        """The connector may run on another worker. It splits the work anew when it restarts."""
        while True:
            await self._wants_split.wait()
            self._wants_split = trio.Event()
            try:
                await self._parts.configs.write(lambda _: [Record(self._job.connector, Restart())])
            except ClientError as error:
                log.warning("the connector cannot be asked for new tasks", task=str(self._job), reason=str(error))
                self._wants_split.set()
                await trio.sleep(1)

    # The task calls these.

    def state_changed(self, state: State, trace: str | None) -> None:
        if self.is_wanted:
            self._parts.board.report(self._job, state, trace, self._version)

    def tables_changed(self, summary: TableSummary | None) -> None:
        if self.is_wanted:
            self._parts.board.report_tables(self._job, summary)

    def table_state(self, table: str, own: TableState) -> TableState:
        return self._parts.claims.state(self._job.connector, table, own)

    def last_equal(self, table: str) -> int:
        return self._parts.claims.standing(self._job.connector, table).equal_at

    def topic_used(self, topic: str) -> None:
        if self.is_wanted:
            self._parts.board.report_topic(self._job, topic)

    def sources_of(self, topic: str) -> list[str]:
        return [name for name, topics in self._parts.board.statuses.topics.items() if topic in topics]

    async def source(self, name: str) -> CaptureSource | None:
        connector, worker = self._parts.configs.state.connectors.get(name), self._parts.worker
        if connector is None or not await worker.captures(connector.config):
            return None
        return CaptureSource(self._may_signal(name), await worker.captured_tables(connector.config))

    async def signal_source(self, name: str, message: str) -> None:
        await self._parts.configs.write(lambda _: [Record(name, Signal(message))] if self._may_signal(name) else [])

    def _may_signal(self, name: str) -> bool:
        return may_signal(self._parts.configs.state, self._job.connector, name)

    def split_requested(self) -> None:
        self._wants_split.set()

    async def confirm(self) -> None:
        await self._parts.configs.catch_up()
        if not self.is_wanted:
            self.stop()
            raise FatalError(f"the task {self._job} is outdated, or belongs to another worker")
