"""Keeps the tasks that feed windows through a repartition topic abreast in event time. A core.

In a backlog, one task could be hours ahead of the others. Its records would close windows, and theirs would be late.
So no task passes a timestamp that closes a window until the instance's other tasks have reached it, or have no records.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from math import inf
from typing import Final

from barnabas.streams.task.task import Task

PATIENCE: Final = 30.0
"""Seconds. A partition that cannot be read, or a long restore, must not halt the other tasks for ever."""


class Convoy:
    """The running tasks of one sub-topology. `closings` are those of `SubTopology`."""

    def __init__(self, closings: Sequence[Callable[[int], int]]) -> None:
        self._closings: Final = closings
        self.tasks: Final[list[Task]] = []
        self._reached = 0
        """No task is behind a closing that comes before this one."""
        self._waits_until = inf

    def next_deadline(self, now: float) -> float | None:
        """When the tasks stop waiting."""
        return self._waits_until if now < self._waits_until < inf else None

    def process(self, now: float, most: int, collect: Callable[[Task], None], *, is_whole: bool) -> int:
        """Let each task take up to `most` records, and return the most that one has taken.

        `collect` must take a task's outputs. `is_whole` is false while another task is being restored.
        """
        taken = dict.fromkeys(self.tasks, 0)
        heads = {task: task.next_timestamp(now) for task in self.tasks}
        while True:
            known = {task: head for task, head in heads.items() if head is not None and head < inf}
            is_blind = not is_whole or None in heads.values()
            if not is_blind:
                self._waits_until = inf
            if not known or (limit := self._limit(int(min(known.values())), now, is_blind)) is None:
                break
            before = sum(taken.values())
            for task, head in known.items():
                if head < limit:
                    taken[task] += task.process(now, most - taken[task], limit)
                    heads[task] = task.next_timestamp(now)
                    collect(task)
            if sum(taken.values()) == before:
                break
        return max(taken.values(), default=0)

    def _limit(self, oldest: int, now: float, is_blind: bool) -> int | None:
        """The timestamp that no task may take. None if all must wait for one whose next record is unknown."""
        limit = min(closing(oldest) for closing in self._closings)
        if not is_blind or now >= self._waits_until:
            self._reached = limit
        elif oldest < self._reached:
            self._waits_until = inf
        else:
            self._waits_until = min(self._waits_until, now + PATIENCE)
            return None
        return min(limit, self._reached)
