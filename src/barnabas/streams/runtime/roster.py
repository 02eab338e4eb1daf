"""An instance's standby tasks, and its active tasks while they restore their state.

An active task is prepared in this order, and each step needs the one before:

1. Fetch the committed offsets. The coordinator responds only when the last owner's transaction has ended.
2. Ask where the changelogs end. All changes that belong to those offsets are before these ends.
3. Read the changelogs from the stores' own offsets to these ends.

The same steps recover from a failed commit, so there is no other way to rewind.
"""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial
from typing import Any, Final

import trio

from barnabas.client.positions import OffsetAndMetadata
from barnabas.protocol.types import TopicPartition
from barnabas.streams.assignment.plan import TaskId
from barnabas.streams.assignment.protocol import Span
from barnabas.streams.runtime.context import Context
from barnabas.streams.runtime.cycle import Running
from barnabas.streams.runtime.global_tables import GlobalTables
from barnabas.streams.runtime.logs import log_spans
from barnabas.streams.runtime.restorer import Replica
from barnabas.streams.runtime.settings import OffsetReset
from barnabas.streams.runtime.waiting import Waiter, log
from barnabas.streams.state import Store
from barnabas.streams.state.timed import latest_time
from barnabas.streams.status import Role
from barnabas.streams.steps.batch import RawColumns
from barnabas.streams.topology.topology import SubTopology

_WARMUP_POLL_INTERVAL: Final = 0.5


class Job(Waiter):
    """One task in one role."""

    def __init__(self, part: SubTopology, partition: int, role: Role) -> None:
        super().__init__()
        self.part: Final = part
        self.partition: Final = partition
        self.role: Role = role
        self.stores: dict[str, Store[Any, Any]] = {}
        self.replicas: list[Replica] = []
        self.starts: dict[TopicPartition, OffsetAndMetadata] = {}
        self.is_prepared = False
        self.running: Running | None = None
        self.scope: Final = trio.CancelScope()
        self.ended: Final = trio.Event()

    @property
    def id(self) -> TaskId:
        return self.part.name, self.partition

    def __str__(self) -> str:
        return f"{self.part.name}-{self.partition}"


class Roster:
    """Start `run`. The main loop calls the other methods, between two commits."""

    def __init__(self, context: Context, global_tables: GlobalTables) -> None:
        self._context: Final = context
        self._global_tables: Final = global_tables
        self._parts: Final = {part.name: part for part in context.program.topology.sub_topologies}
        self._nursery: trio.Nursery
        self.jobs: Final[dict[TaskId, Job]] = {}

    @property
    def prepared(self) -> list[Job]:
        """The active tasks that can start."""
        return [job for job in self.jobs.values() if job.is_prepared and job.running is None]

    async def run(self, task_status: trio.TaskStatus[None]) -> None:
        """Until cancelled. Asks for a rebalance when the tasks that should move here are warm."""
        async with trio.open_nursery() as self._nursery:
            task_status.started()
            group, asked_after = self._context.group, None
            while True:
                if not group.share.warmup:
                    await group.rebalanced.wait()
                await trio.sleep(_WARMUP_POLL_INTERVAL)
                warmups = group.share.warmup
                if warmups and group.assignment is not asked_after and all(map(self._is_warm, warmups)):
                    asked_after = group.assignment
                    group.consumer.enforce_rebalance("tasks have warmed up")

    async def follow(self, roles: Mapping[TaskId, Role]) -> None:
        """Have exactly these tasks. Those that are no longer active must have stopped."""
        roles = {task: role for task, role in roles.items() if role == "active" or self._parts[task[0]].stores}
        for task, job in list(self.jobs.items()):
            if task not in roles or (roles[task] == "active") != (job.role == "active"):
                await self._end(job)
            if task not in roles:
                keys = [(name, job.partition) for name in job.part.stores]
                await self._context.worker.run(partial(self._context.stores.close, keys))
        for task, role in sorted(roles.items()):
            if task not in self.jobs:
                self.jobs[task] = Job(self._parts[task[0]], task[1], role)
                self._nursery.start_soon(self._do, self.jobs[task])
            self.jobs[task].role = role

    async def demote_all(self) -> None:
        """Forget where the active tasks were. Their stores stay open, with what they have committed."""
        await self.follow({task: "warmup" if job.role == "active" else job.role for task, job in self.jobs.items()})

    async def start(self, job: Job) -> Running:
        """Make the core of a task that is prepared."""
        committed = {topic: at for (topic, _), at in job.starts.items()}
        stores = self._global_tables.stores | job.stores
        task = await self._context.worker.run(
            partial(self._context.new_task, job.part, job.partition, stores, committed)
        )
        if task.has_rewound:
            log.warning("the time of task %s had jumped into the future, and was set back", job)
        job.running = Running(
            task, {replica.topic_partition: job.stores[replica.store] for replica in job.replicas}, committed
        )
        return job.running

    def _is_warm(self, task: TaskId) -> bool:
        job = self.jobs.get(task)
        if job is None or not job.replicas:
            return False
        return (
            2 * sum(each.progress.remaining for each in job.replicas) <= self._context.program.settings.acceptable_lag
        )

    async def _end(self, job: Job) -> None:
        del self.jobs[job.id]
        job.scope.cancel()
        await job.ended.wait()

    async def _do(self, job: Job) -> None:
        with job.scope:
            if job.role == "active":
                await self._prepare(job)
            else:
                with self._context.restorer.following(await self._open_stores(job)):
                    await trio.sleep_forever()
        job.ended.set()

    async def _prepare(self, job: Job) -> None:
        job.starts = await job.insist("the committed offsets", partial(self._starts, job))
        with self._context.restorer.following(await self._open_stores(job)):
            for replica in job.replicas:
                await replica.caught_up.wait()
        for done in (replica.progress for replica in job.replicas):
            if done.position > done.start + 1:  # a commit's marker follows even a store that is up to date
                log.info("restored %s-%d from offset %d to %d", done.store, job.partition, done.start, done.position)
        with job.waiting("the global tables"):
            await self._global_tables.caught_up.wait()
        job.is_prepared = True
        self._context.wakeup.set()

    async def _starts(self, job: Job) -> dict[TopicPartition, OffsetAndMetadata]:
        consumer, partitions = self._context.group.consumer, self._context.topics.layout.inputs(job.id)
        committed = await consumer.committed(partitions)
        new, ask = [tp for tp in partitions if tp not in committed], self._context.program.first_offsets
        given = await ask() if new and ask else {}
        fresh = await consumer.offsets({tp: self._begin_of(*tp) for tp in new if tp not in given})
        fresh |= {tp: given[tp] for tp in new if tp in given}
        return committed | {tp: OffsetAndMetadata(offset) for tp, offset in fresh.items()}

    def _begin_of(self, topic: str, partition: int) -> OffsetReset:
        """A repartition topic, or a partition that was added later, gets records before its reader first starts."""
        was_there = partition < self._context.topics.first_counts.get(topic, 0)
        return self._context.program.settings.auto_offset_reset if was_there else "earliest"

    async def _open_stores(self, job: Job) -> list[Replica]:
        context = self._context
        partitions = {name: (context.program.topology.changelog(name), job.partition) for name in job.part.stores}
        spans = await job.insist("the changelogs' ends", partial(log_spans, context.cluster, list(partitions.values())))
        job.replicas = [await self._open_store(job, name, tp, spans[tp]) for name, tp in partitions.items()]
        return job.replicas

    async def _open_store(self, job: Job, name: str, tp: TopicPartition, span: Span) -> Replica:
        context, spec = self._context, job.part.stores[name]
        topic_id = context.topics.ids[tp[0]]
        store = await context.worker.run(partial(context.stores.open, spec, job.partition, topic_id, span))

        async def apply(columns: RawColumns, position: int) -> None:
            # By the time of writing, so that a row from the future is still known as one when its day comes near.
            bounds = map(latest_time(0, context.program.settings.max_ahead).__add__, columns.timestamps)
            await context.worker.run(partial(store.restore, columns.keys, columns.values, position, bounds))

        job.stores[name] = store
        start, end = span
        return Replica(name, tp, store.offset or start, end, apply, is_strict=job.role == "active")
