"""Tasks, and the lists in which messages and records carry them.

A task is one subtopology on one partition. Its active copy processes records. A standby copy only follows the task's
changelogs, so that it can take over quickly. The protocol also has warm-up copies. Apache Kafka 4.4 assigns none, and
neither does Barnabas: if a member or a record names one, it counts as a standby.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from itertools import groupby
from operator import itemgetter
from typing import Final, Protocol, TypeAlias, TypeVar

import msgspec

T = TypeVar("T")

Task: TypeAlias = tuple[str, int]
"""The subtopology's id and the partition."""


class Tasks(msgspec.Struct, frozen=True):
    """The tasks of one member."""

    active: frozenset[Task] = frozenset()
    standby: frozenset[Task] = frozenset()

    def __bool__(self) -> bool:
        return bool(self.active or self.standby)

    def overlaps(self, other: Tasks) -> bool:
        """Whether both have a task in the same role."""
        return not (self.active.isdisjoint(other.active) and self.standby.isdisjoint(other.standby))

    def is_within(self, other: Tasks) -> bool:
        """Whether the other has all these tasks in the same roles."""
        return self.active <= other.active and self.standby <= other.standby

    def __str__(self) -> str:
        active, standby = (" ".join(f"{a}_{b}" for a, b in sorted(tasks)) for tasks in (self.active, self.standby))
        return f"active [{active}] standby [{standby}]"


NO_TASKS: Final = Tasks()


class TaskIds(Protocol):
    """The tasks of one subtopology in a message or a record."""

    @property
    def subtopology_id(self) -> str:
        """The subtopology."""
        ...

    @property
    def partitions(self) -> Sequence[int]:
        """Its partitions."""
        ...


def tasks_of(active: Iterable[TaskIds], standby: Iterable[TaskIds], warmup: Iterable[TaskIds]) -> Tasks:
    """The tasks in the three lists of a message or a record."""
    return Tasks(_each(active), _each(standby) | _each(warmup))


def _each(lists: Iterable[TaskIds]) -> frozenset[Task]:
    return frozenset((ids.subtopology_id, partition) for ids in lists for partition in ids.partitions)


def by_subtopology(tasks: Iterable[Task]) -> list[tuple[str, list[int]]]:
    """Each subtopology with its partitions, all in order."""
    return [(name, [task[1] for task in found]) for name, found in groupby(sorted(tasks), itemgetter(0))]


def listed(tasks: Iterable[Task], task_ids: Callable[..., T]) -> list[T]:
    """The tasks as a list of a message's own `TaskIds`."""
    return [task_ids(subtopology_id=name, partitions=partitions) for name, partitions in by_subtopology(tasks)]
