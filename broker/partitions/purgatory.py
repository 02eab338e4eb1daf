"""Requests that wait with a timeout: acks=all produces and fetches without enough data.

Almost all of these requests end before their time limit, so ending early must be cheap. Requests of one kind have only
a few different limits (from the clients' configuration), and those with the same limit expire in the order in which
they came. So there is one queue for each limit. A request joins with an append, and is only marked when it ends early.
Marked requests are dropped when they reach the head of the queue, or when the queue has doubled. Each queue has one
timer, set to its head's time.

A pure core: `Purgatory` says when it must be called (`next_deadline`), and which requests have expired (`expire`).
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from typing import TYPE_CHECKING, Final, Protocol

from barnabas.compiled import compiled

if TYPE_CHECKING:
    from barnabas.server.timers import TimerSource

_SWEEP_ABOVE: Final = 1024
_EXPIRED_AT_ONCE: Final = 32
"""The others stay due, so the event loop's timers can pause between two calls."""


class Waiting(Protocol):
    """A request in the purgatory."""

    done: bool
    deadline: float

    def expire(self) -> None:
        """The wait has timed out: respond with whatever there is. Called once, and only while not `done`."""
        ...


@compiled
class _Queue:
    """The requests with one limit, in the order in which they came."""

    __slots__ = ("sweep_above", "waiting")

    def __init__(self) -> None:
        self.waiting: deque[Waiting] = deque()
        self.sweep_above = _SWEEP_ABOVE

    @compiled
    def add(self, waiting: Waiting) -> None:
        if self.waiting and self.waiting[0].done:
            self.waiting.popleft()
        if len(self.waiting) >= self.sweep_above:
            self.waiting = deque([other for other in self.waiting if not other.done])
            self.sweep_above = max(_SWEEP_ABOVE, 2 * len(self.waiting))
        self.waiting.append(waiting)

    def head(self) -> Waiting | None:
        """The first request that still waits. Those before it are dropped."""
        waiting = self.waiting
        while waiting:
            if not waiting[0].done:
                return waiting[0]
            waiting.popleft()
        return None


@compiled
class Purgatory:
    """Waiting requests by their time limit. Times are seconds."""

    __slots__ = ("_queues",)

    def __init__(self) -> None:
        self._queues: dict[float, _Queue] = {}

    def __len__(self) -> int:
        """The number of waiting requests. It counts them, so it is only for metrics and tests."""
        return sum(not waiting.done for queue in self._queues.values() for waiting in queue.waiting)

    @compiled
    def add(self, waiting: Waiting, limit: float, now: float) -> bool:
        """Let a request wait for `limit` seconds from now.

        Returns whether it is the first with this limit, so that a timer must be set.
        """
        waiting.deadline = now + limit
        queue = self._queues.get(limit)
        is_new = queue is None
        if queue is None:
            queue = self._queues[limit] = _Queue()
        queue.add(waiting)
        return is_new

    def next_deadline(self, limit: float) -> float | None:
        """When the first request with this limit expires. None if none is left, and the queue is gone."""
        queue = self._queues.get(limit)
        head = queue.head() if queue is not None else None
        if head is None:
            self._queues.pop(limit, None)
            return None
        return head.deadline

    def expire(self, limit: float, now: float) -> list[Waiting]:
        """Remove the first few requests with this limit that have expired, in the order in which they came."""
        queue, expired = self._queues.get(limit), []
        while queue is not None and (head := queue.head()) is not None and head.deadline <= now:
            expired.append(queue.waiting.popleft())
            if len(expired) == _EXPIRED_AT_ONCE:
                break
        return expired


@compiled
class TimedPurgatory:
    """The purgatory with its timers."""

    __slots__ = ("_clock", "_purgatory", "_timers")

    def __init__(self, timers: TimerSource, clock: Callable[[], float]) -> None:
        self._timers: Final = timers
        self._clock: Final = clock
        self._purgatory = Purgatory()

    def __len__(self) -> int:
        return len(self._purgatory)

    @compiled
    def add(self, waiting: Waiting, limit: float) -> None:
        """Let a request wait for `limit` seconds from now. Then its `expire` is called, unless it is `done`."""
        if self._purgatory.add(waiting, limit, self._clock()):
            self._set_timer(limit)

    def _set_timer(self, limit: float) -> None:
        deadline = self._purgatory.next_deadline(limit)
        if deadline is not None:
            self._timers.call_at(deadline, lambda: self._run(limit))

    def _run(self, limit: float) -> None:
        for waiting in self._purgatory.expire(limit, self._clock()):
            if not waiting.done:  # the previous one may have ended it
                waiting.expire()
        self._set_timer(limit)
