"""Calls functions at given times: one heap and one task for all timers. Setting and cancelling cost no task switch.

A process may stall because a signal stopped it, its virtual machine got no CPU time, or its event loop was far too
busy. The timers' task wakes at least every `WATCH_SECONDS`. If it wakes late, it records the stall before it makes the
calls that are due. Code that removes silent clients checks `woke_at` first, because the process could not hear from
them during the stall.
"""

from __future__ import annotations

from collections.abc import Callable
from heapq import heapify, heappop, heappush
from typing import Final, Protocol

import trio

from barnabas.compiled import compiled
from barnabas.net.portions import Portion

WATCH_SECONDS: Final = 2.0
STOOD_STILL: Final = 1.0
"""A longer delay than this, in seconds, means that the process stalled."""

_COMPACT_ABOVE: Final = 256


class Timer:
    """A call that is due at `deadline`, in seconds of trio's clock."""

    __slots__ = ("_number", "_timers", "call", "deadline")

    def __init__(self, deadline: float, number: int, call: Callable[[], None], timers: Timers) -> None:
        self.deadline: Final = deadline
        self.call: Callable[[], None] | None = call
        self._number = number
        self._timers = timers

    def cancel(self) -> None:
        """Do not make the call. Has no effect if it was made or cancelled before."""
        if self.call is not None:
            self.call = None
            self._timers._forget_one()

    @property
    def pending(self) -> bool:
        return self.call is not None

    def __lt__(self, other: Timer) -> bool:
        return (self.deadline, self._number) < (other.deadline, other._number)


class TimerSource(Protocol):
    """`Timers`, or a replacement in a test."""

    def woke_at(self, now: float) -> float: ...

    def call_at(self, deadline: float, call: Callable[[], None]) -> Timer: ...


@compiled
class Timers:
    """All timers of a process. `run` must be running for the calls to be made. Calls for the same time are made in the
    order in which they were set.

    If a call raises an exception, `run` ends. That is a bug, and the process must not go on without its timers.
    """

    def __init__(self) -> None:
        self._heap: list[Timer] = []
        self._cancelled = 0
        self._number = 0
        self._sleep: trio.CancelScope | None = None
        self._latest = float("inf")
        """The latest time at which `run` wakes, unless this process stalls."""
        self._woke_at = float("-inf")

    def __len__(self) -> int:
        """The number of timers that are still to be called."""
        return len(self._heap) - self._cancelled

    @compiled
    def woke_at(self, now: float) -> float:
        """The time at which this process last resumed after a stall. Minus infinity if it has never stalled.

        The value is correct even in tasks that run before the timers' own task.
        """
        if now - self._latest > STOOD_STILL and self._woke_at < self._latest:
            self._woke_at = now
        return self._woke_at

    def call_at(self, deadline: float, call: Callable[[], None]) -> Timer:
        """Call at `deadline` (trio.current_time()'s seconds), or as soon as possible when that is past."""
        self._number += 1
        timer = Timer(deadline, self._number, call, self)
        heappush(self._heap, timer)
        if self._sleep is not None and deadline < self._sleep.deadline:
            self._sleep.deadline = deadline
        return timer

    async def run(self) -> None:
        """Make the calls that are due, forever."""
        while True:
            now = trio.current_time()
            self.woke_at(now)
            self._call_due(now)
            self._latest = min(max(self._next_deadline(), now), now + WATCH_SECONDS)
            with trio.CancelScope(deadline=self._latest) as self._sleep:
                await trio.sleep_forever()
            self._sleep = None

    def _call_due(self, now: float) -> None:
        """Makes one portion of the calls. The others stay due."""
        heap, portion = self._heap, Portion()
        while heap and (heap[0].deadline <= now or heap[0].call is None):
            timer = heappop(heap)
            call, timer.call = timer.call, None
            if call is None:
                self._cancelled -= 1
            else:
                call()
                if portion.is_over():
                    return

    def _next_deadline(self) -> float:
        return self._heap[0].deadline if self._heap else float("inf")

    def _forget_one(self) -> None:
        """Cancelled timers stay in the heap until they make up most of it. Waiting fetches cancel almost all of their
        timers.
        """
        self._cancelled += 1
        if self._cancelled > _COMPACT_ABOVE and self._cancelled * 2 > len(self._heap):
            self._heap[:] = [
                timer for timer in self._heap if timer.call is not None
            ]  # in place, because `_call_due` may be using it
            heapify(self._heap)
            self._cancelled = 0
