"""Keeps a task's windows open until the tasks that feed them have caught up. `runtime.upstream` finds out when."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

import msgspec

from barnabas.streams.steps.step import WindowedStep
from barnabas.streams.task.inputs import Inputs


class Clearance(msgspec.Struct, frozen=True):
    """Windows may go on to `time` when the task has processed its inputs up to `ends`, which is by topic."""

    time: int
    ends: dict[str, int]


class Pace:
    """It stores nothing. After a crash the steps stay at the time that they have committed, and ask again."""

    def __init__(self, steps: Sequence[WindowedStep], inputs: Inputs) -> None:
        self._steps: Final = steps
        self._inputs: Final = inputs
        self.clearance: Clearance | None = None
        for step in steps:
            step.limit_time(-1)

    def wanted_time(self) -> int | None:
        """The time for which the task needs a clearance."""
        if self.clearance is not None:
            return None
        return max((time for step in self._steps if (time := step.wanted_time()) is not None), default=None)

    @property
    def is_due(self) -> bool:
        """Whether the task has taken all the records that its clearance names."""
        return self.clearance is not None and all(
            (self._inputs.by_topic[topic].position or 0) >= end for topic, end in self.clearance.ends.items()
        )

    def go_on(self) -> None:
        """Close some of the windows that are cleared. All at once could have more results than fit into memory."""
        if self.clearance is not None and self.is_due:
            time = min(step.stride_to(self.clearance.time) for step in self._steps)
            if time == self.clearance.time:
                self.clearance = None
            for step in self._steps:
                step.limit_time(time)
