"""Describes what a session is doing, in the terms of the status topic."""

from __future__ import annotations

from collections.abc import Iterator

from barnabas.streams.runtime.restorer import Replica
from barnabas.streams.runtime.roster import Job
from barnabas.streams.runtime.session import Session
from barnabas.streams.status import InstanceState, InstanceStatus, TaskStatus


def state_of(session: Session) -> InstanceState:
    """An instance is running when all the active tasks of its share are."""
    group, jobs = session.context.group, session.roster.jobs
    active = {task: job for task, job in jobs.items() if job.role == "active"}
    if not group.assignment.peers or active.keys() != set(group.share.active):
        return "rebalancing"
    is_restoring = any(job.running is None for job in active.values()) or not session.global_tables.caught_up.is_set()
    return "restoring" if is_restoring else "running"


def waits_for(session: Session) -> str:
    """What holds up the whole instance, if anything does."""
    group = session.context.group
    if session.context.cluster.client_id in group.assignment.outdated:
        return "the same code as the youngest instance"
    if state_of(session) == "rebalancing":
        return session.processor.long_wait or (
            "the last owners of its tasks" if group.assignment.peers else "the group"
        )
    return session.processor.long_wait or session.global_tables.long_wait


def warning_of(session: Session) -> str:
    """Why the results may be wrong, or be lost."""
    topics = session.context.topics
    of_keys = topics.copartition_check.warning if topics.copartition_check else ""
    return " ".join(filter(None, [of_keys, session.processor.old_results.warning, topics.warning]))


def tasks_of(session: Session) -> list[TaskStatus]:
    """Its tasks in all roles."""
    lags = {tp: lag for tp, (lag, _) in session.intake.progress().items() if lag is not None}
    tasks = [_task(session, job, lags) for _, job in sorted(session.roster.jobs.items())]
    return tasks + [_global_task(replica) for replica in session.global_tables.replicas]


def _task(session: Session, job: Job, lags: dict[tuple[str, int], int]) -> TaskStatus:
    name, partition = job.id
    if job.running is None:
        return TaskStatus(
            sub_topology=name,
            partition=partition,
            role=job.role,
            is_restoring=job.role == "active",
            waits_for=job.waits_for or next(filter(None, (replica.waits_for for replica in job.replicas)), ""),
            restores=[replica.progress for replica in job.replicas],
        )
    task, watermarks = job.running.task, session.processor.watermarks[name]
    trouble = (watermarks.trouble or watermarks.long_wait) if partition in watermarks.needs else ""
    return TaskStatus(
        sub_topology=name,
        partition=partition,
        role=job.role,
        waits_for=trouble or (task.governor.held_by if watermarks.is_stuck else ""),
        lags={
            topic: lags[topic, partition] + task.buffered(topic) for topic in task.topics if (topic, partition) in lags
        },
        stream_time=task.stream_time,
        watermark=task.governor.time,
        held_by=trouble or task.governor.held_by,
    )


def _global_task(replica: Replica) -> TaskStatus:
    return TaskStatus(
        sub_topology=replica.topic_partition[0],
        partition=replica.topic_partition[1],
        role="global",
        is_restoring=not replica.caught_up.is_set(),
        waits_for=replica.waits_for,
        restores=[replica.progress],
    )


def rates(last: InstanceStatus, status: InstanceStatus, seconds: float) -> dict[str, float]:
    """The records that each step has received per second."""
    before = {name: step.received for name, step in last.steps.items()}
    return {name: round((step.received - before.get(name, 0)) / seconds, 1) for name, step in status.steps.items()}


def delays(status: InstanceStatus) -> Iterator[str]:
    """A line for the log about each restore, and about each wait."""
    if status.waits_for:
        yield f"waiting for {status.waits_for}"
    for task in status.tasks:
        name = f"{task.sub_topology}-{task.partition}"
        if task.waits_for:
            yield f"task {name} waits for {task.waits_for}"
        elif (task.is_restoring or task.role == "warmup") and (left := sum(each.remaining for each in task.restores)):
            yield f"task {name} has {left} offsets left to restore"
