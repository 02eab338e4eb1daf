"""Adds up the reports of an application's instances. Pure.

Anybody who may write the status topic can put anything into it. Numbers are therefore brought into a sane range here,
and whoever shows a text must escape it.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Sequence
from typing import Final, TypeVar

from msgspec import Struct

from barnabas.streams.losses import losses_of
from barnabas.streams.status import Deployment, InstanceStatus, Restore, StepStatus, TaskStatus
from barnabas.streams.topology.description import Description, StepDescription

N = TypeVar("N", int, float)

_LARGEST: Final = 1 << 62
_BY_URGENCY: Final = ("failed", "restoring", "rebalancing", "starting", "running", "silent")
_COUNTS: Final = (
    "received",
    "undecodable",
    "failed",
    "late",
    "null",
    "dead_letters",
    "out_of_order",
    "missed",
    "unmatched",
)


class Progress(Struct, frozen=True):
    """Of a restore, in offsets of changelogs."""

    done: int
    remaining: int

    @property
    def fraction(self) -> float:
        return self.done / (self.done + self.remaining) if self.remaining else 1.0


class StepRow(Struct, frozen=True, kw_only=True):
    """A step in all instances. `rate` is in records a second. Only a source has a `lag`, while all its tasks run."""

    name: str
    kind: str
    sub_topology: str
    parents: tuple[str, ...]
    topic: str | None
    stores: tuple[str, ...]
    rate: float
    lag: int | None
    received: int
    undecodable: int
    failed: int
    late: int
    null: int
    dead_letters: int
    out_of_order: int
    missed: int
    unmatched: int

    @property
    def faults(self) -> str:
        """The records that it could not process, or not in order, as in "3 late, 1 failed"."""
        return ", ".join(
            f"{count:,} {name.replace('_', ' ')}" for name in _COUNTS[1:] if (count := getattr(self, name))
        )


class StoreRow(Struct, frozen=True):
    """A store. `restore` covers the partitions that cannot run until they are restored."""

    name: str
    kind: str
    holds: str
    changelog: str | None
    partitions: int | None
    restore: Progress | None


class TaskRow(Struct, frozen=True):
    """A task in one instance. A standby's `restore` says how far it is behind."""

    sub_topology: str
    partition: int
    role: str
    instance: str
    lag: int | None
    restore: Progress | None
    waits_for: str
    watermark: int | None = None


class InstanceRow(Struct, frozen=True):
    """A process. It is "silent" if its reports have stopped. `reported_ago` is in seconds."""

    name: str
    host: str
    state: str
    address: str | None
    reported_ago: float
    active_tasks: int
    commits: int
    failed_commits: int
    waits_for: str
    error: str
    warning: str


class Overview(Struct, frozen=True, kw_only=True):
    """An application. `rate` and `lag` are those of the user's input topics. Only live instances count."""

    name: str
    state: str
    guarantee: str
    inputs: list[str]
    repartitions: list[str]
    rate: float
    lag: int | None
    restore: Progress | None
    instances: list[InstanceRow]
    tasks: list[TaskRow]
    steps: list[StepRow]
    stores: list[StoreRow]
    losses: dict[str, str] = {}
    """What steps lose to event time, each with what helps."""
    dead_letters: list[str] = []
    """The topics that get the records which steps give up."""


def overview_of(name: str, deployment: Deployment, instances: Iterable[InstanceStatus], now: float) -> Overview:
    """`now` is in seconds since 1970."""
    description, instances = deployment.description, sorted(instances, key=lambda instance: instance.name)
    live = [instance for instance in instances if is_live(instance, now)]
    tasks = [task for instance in live for task in instance.tasks]
    restores = [restore for task in tasks if task.is_restoring for restore in task.restores]
    repartitions = {topic for topic, read in description.topics.items() if read.name_in_code is not None}
    steps = _steps(description, live, _lags(description, tasks))
    sources = [step for step in steps if step.kind == "source" and step.topic not in repartitions]
    lags = [step.lag for step in sources if step.lag is not None]
    rows = [_instance(instance, now) for instance in instances]
    return Overview(
        name=name,
        state=_state(rows),
        guarantee=deployment.guarantee,
        inputs=sorted(description.topics.keys() - repartitions),
        repartitions=sorted(repartitions),
        rate=round(sum(step.rate for step in sources), 1),
        lag=sum(lags) if lags and len(lags) == len(sources) else None,
        restore=_progress(restores),
        instances=rows,
        tasks=sorted(
            (_task(task, instance) for instance in live for task in instance.tasks),
            key=lambda task: (task.sub_topology, task.partition, task.role),
        ),
        steps=steps,
        stores=_stores(description, restores),
        losses={loss.problem: loss.cure.python for loss in losses_of(it.steps for it in live)},
        dead_letters=list(deployment.dead_letters),
    )


def is_live(instance: InstanceStatus, now: float) -> bool:
    """Whether its process seems to run."""
    return instance.state not in ("stopped", "failed") and not instance.is_silent(now)


def _sane(number: N) -> N:
    return type(number)(min(max(number, 0), _LARGEST))


def _state(instances: Sequence[InstanceRow]) -> str:
    states = {instance.state for instance in instances}
    return next((state for state in _BY_URGENCY if state in states), "stopped")


def _instance(status: InstanceStatus, now: float) -> InstanceRow:
    return InstanceRow(
        status.name,
        status.host,
        "silent" if status.is_silent(now) and status.state != "failed" else status.state,
        status.address,
        round(_sane(now - status.reported_at), 1),
        sum(task.role == "active" for task in status.tasks),
        _sane(status.commits),
        _sane(status.failed_commits),
        status.waits_for,
        status.error,
        status.warning,
    )


def _task(task: TaskStatus, instance: InstanceStatus) -> TaskRow:
    lag = sum(map(_sane, task.lags.values())) if task.lags else None
    progress = _progress(task.restores)
    watermark = None if task.watermark < 0 else _sane(task.watermark)
    return TaskRow(
        task.sub_topology,
        _sane(task.partition),
        task.role,
        instance.name,
        lag,
        progress,
        task.waits_for or task.held_by,
        watermark,
    )


def _progress(restores: Sequence[Restore]) -> Progress | None:
    if not restores:
        return None
    done = sum(_sane(restore.position - restore.start) for restore in restores)
    return Progress(done, sum(_sane(restore.remaining) for restore in restores))


def _lags(description: Description, tasks: Iterable[TaskStatus]) -> dict[str, int]:
    """By topic. A sum that lacks a partition would look better than it is, so such a topic is left out."""
    known: defaultdict[str, dict[int, int]] = defaultdict(dict)
    for task in tasks:
        behind = task.lags
        if task.role == "global":
            behind = {task.sub_topology: sum(restore.remaining for restore in task.restores)}
        for topic, lag in behind.items():
            known[topic][task.partition] = max(_sane(lag), known[topic].get(task.partition, 0))
    topics = description.topics.items()
    return {name: sum(known[name].values()) for name, topic in topics if len(known[name]) == topic.partitions}


def _steps(description: Description, instances: Iterable[InstanceStatus], lags: dict[str, int]) -> list[StepRow]:
    reports: defaultdict[str, list[StepStatus]] = defaultdict(list)
    for instance in instances:
        for name, report in instance.steps.items():
            reports[name].append(report)
    return [_step(step, reports.pop(step.name, []), lags) for step in description.steps]


def _step(step: StepDescription, reports: Sequence[StepStatus], lags: dict[str, int]) -> StepRow:
    return StepRow(
        name=step.name,
        kind=step.kind,
        sub_topology=step.sub_topology,
        parents=step.parents,
        topic=step.topic,
        stores=step.stores,
        rate=round(sum((_sane(report.rate) for report in reports), 0.0), 1),
        lag=lags.get(step.topic or "") if step.kind == "source" else None,
        **{name: sum(_sane(getattr(report, name)) for report in reports) for name in _COUNTS},
    )


def _stores(description: Description, restores: Iterable[Restore]) -> list[StoreRow]:
    of_store: defaultdict[str, list[Restore]] = defaultdict(list)
    for restore in restores:
        of_store[restore.store].append(restore)
    return [
        StoreRow(
            name, it.kind, it.holds, it.changelog, it.partitions and _sane(it.partitions), _progress(of_store[name])
        )
        for name, it in description.stores.items()
    ]
