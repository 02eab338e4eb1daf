"""Makes a task's steps follow its watermark. `streams.watermark` finds out where that is."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final, Literal

import msgspec

from barnabas.streams.state.timed import FOREVER
from barnabas.streams.steps.step import QUIET, Held, Step, WindowedStep
from barnabas.streams.task.checkpoint import Checkpoint
from barnabas.streams.task.inputs import Inputs
from barnabas.streams.task.memory import Memory
from barnabas.streams.task.ready import Counters
from barnabas.streams.topology.nodes import Node
from barnabas.streams.topology.timing import Timing


class Watermark(msgspec.Struct, frozen=True, kw_only=True):
    """All records up to `time` are before `ends`. Offsets are by topic."""

    time: int
    """FOREVER if the earlier tasks have passed on all that they had when the inputs ended at `cut`."""
    ends: dict[str, int]
    cut: dict[str, int]
    """It frees the records before these offsets, and those that are no newer than one of them."""
    wanted: int
    """Windows may go on to this time after those records."""
    held: int = FOREVER
    """The oldest result that an earlier task holds back. No window goes beyond it."""
    peers: Checkpoint = msgspec.field(default_factory=Checkpoint)
    """The newest times of all partitions."""
    held_by: str = ""
    shuffled: frozenset[str] = frozenset()
    """The topics to which several tasks write one key."""


class Need(msgspec.Struct, frozen=True):
    """Why a task wants a new watermark. It changes when the task has got records that make a new look worthwhile."""

    reason: Literal["records", "windows", "quiet"]
    time: int = -1
    """What its windows wait for."""
    arrived: int = 0
    cut: dict[str, int] = {}
    """Without mixed inputs: where the fetches have shown each to end. That saves the survey a request."""


class Governor:
    """It stores nothing. After a crash the steps stay at the time that they have committed, and it asks again."""

    def __init__(
        self,
        timing: Timing,
        steps: Mapping[Node, Step],
        counters: Mapping[str, Counters],
        inputs: Inputs,
        checkpoint: Checkpoint,
        memory: Memory,
        now: float,
    ) -> None:
        self._timing: Final = timing
        self._steps: Final = {
            node: it for node, it in steps.items() if node in timing.paced or node in timing.following
        }
        self._paced: Final = {node: it for node in timing.paced if isinstance(it := steps[node], WindowedStep)}
        self._counters: Final = counters
        self._inputs: Final = inputs
        self._checkpoint: Final = checkpoint
        self._memory: Final = memory
        self._heard: Final[dict[Node, tuple[int, float]]] = dict.fromkeys(timing.following, (0, now))
        """How many records each node has received, and since when."""
        self._caps: Final[dict[Node, int]] = {}
        self._current: Watermark | None = None
        self._next: Watermark | None = None
        self._is_fresh = False
        self._reached = -1
        self.held_by = ""
        """What keeps records waiting or windows open, if anything does."""
        for step in self._paced.values():
            step.limit_time(-1)

    @property
    def time(self) -> int:
        """The event time that the task has come to, or -1."""
        return self._reached if self._paced and self.held_by else max(self._reached, self._checkpoint.stream_time)

    @property
    def is_busy(self) -> bool:
        """Whether it has a watermark that is not used up."""
        return self._current is not None

    @property
    def is_due(self) -> bool:
        """Whether the task can go on without more records."""
        return self._is_fresh or (self._inputs.is_gate_shut and self._inputs.oldest_to_come() is not None)

    def need(self) -> Need | None:
        if self._current is not None:
            return None
        time = max((time for step in self._paced.values() if (time := step.wanted_time()) is not None), default=-1)
        if self._inputs.has_gated_records:
            return Need("records", time, self._inputs.arrived, {} if self._timing.mixed else self._inputs.known_ends)
        if time >= 0:
            return Need("windows", time)
        return Need("quiet") if any(self._steps[node].awaits_time for node in self._timing.following) else None

    def offer(self, watermark: Watermark) -> None:
        """Each is used up before the next, or a task that is behind would never reach any."""
        if self._current is None:
            self._begin(watermark)
        elif self._next is None or watermark.time >= self._next.time:
            self._next = watermark

    def go_on(self, now: float) -> None:
        """Move the steps' time. No call may be in flight. Windows close in strides, so that results fit into memory."""
        for node, (count, _) in self._heard.items():
            if (received := self._counters[node.name].received) != count:
                self._heard[node] = received, now
        watermark, self._is_fresh = self._current, False
        if watermark is None or (oldest := self._inputs.oldest_to_come()) is None:
            return
        self._memory.upstream = min(oldest, watermark.time, watermark.held)
        is_done = is_shut = self._inputs.is_gate_shut
        for node, step in self._steps.items():
            before = [held.oldest for it in self._timing.paced.get(node, ()) if (held := self._steps[it].held())]
            self._caps[node] = min([watermark.held, *before])
            safe = min(oldest, watermark.time, self._caps[node])
            # A join's faster side opens the gate for records of the slower one that the survey has not followed.
            time = min(safe, watermark.wanted) if is_shut or node.name in self._timing.two_clocks else safe
            if is_shut and self._is_quiet(node, now) and step.awaits_time:
                followed = min(safe, watermark.peers.time_of(step.time_mark))
                time, self._reached = max(time, followed), max(self._reached, followed)
                if node.follows_stream_time:
                    self._checkpoint.stream_time = max(self._checkpoint.stream_time, followed)
                step.follow(followed)
            if node in self._paced:
                is_done &= self._close(self._paced[node], time)
        if is_done:
            self._begin(None)
            need = self.need()
            self.held_by = watermark.held_by if need is not None and need.reason != "quiet" else ""
            self._begin(self._next)
            self._next = None

    def held(self) -> dict[str, Held]:
        """What the steps hold back, by their names. A result is never due while an earlier step's keeps it."""
        return {
            node.name: held if held.due <= self._caps.get(node, FOREVER) else Held(held.oldest, FOREVER, "")
            for node in self._timing.following
            if (held := self._steps[node].held()) is not None
        }

    def _begin(self, watermark: Watermark | None) -> None:
        self._current, self._is_fresh = watermark, watermark is not None
        if watermark is None:
            self._inputs.shut_gate()
        else:
            self._memory.expect(watermark.held)
            self._inputs.open_gate(watermark.time, watermark.ends, watermark.cut, watermark.shuffled)

    def _is_quiet(self, node: Node, now: float) -> bool:
        return node in self._heard and (self._timing.following[node] or now >= self._heard[node][1] + QUIET)

    def _close(self, step: WindowedStep, time: int) -> bool:
        """Returns whether the step has come all the way."""
        if (wanted := step.wanted_time()) is None:
            return True
        time = min(time, wanted)
        step.limit_time(stride := step.stride_to(time))
        self._reached = max(self._reached, stride)
        return stride == time
