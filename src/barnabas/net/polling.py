"""Serves a node's readable sockets while trio waits for events, so that a request costs no turn of trio's loop.

This is the only use of trio's private attributes in a node. The poller takes the place of trio's epoll, and watches it
from an epoll of its own. It returns to trio as soon as a task can run, a deadline has passed, or trio has an event.

Without epoll, or with a release of trio that we have not tried, each socket's task makes the same calls instead
(`transport.serve_in_task`). So do the simulation and all programs other than nodes.

A call from the poller runs in no task. It may start, wake and cancel tasks, but cannot ask for the current one.
"""

from __future__ import annotations

import os
import select
from collections import deque
from collections.abc import Callable
from typing import Any, Final, Protocol

import trio

from barnabas.compiled import compiled

_TRIED: Final = ("0.30.", "0.31.", "0.32.", "0.33.", "0.34.", "0.35.")
_EVENTS_AT_ONCE: Final = 256
_LONGEST_WAIT: Final = 3600.0

current: Final[trio.lowlevel.RunVar[Poller | None]] = trio.lowlevel.RunVar("poller", None)


def obstacle() -> str | None:
    """Why nodes must wake a task for each read. None if they need not."""
    if os.environ.get("BARNABAS_PLAIN_TRIO", "0") not in ("", "0"):
        return "BARNABAS_PLAIN_TRIO is set"
    if not hasattr(select, "epoll"):
        return "this system has no epoll"
    return None if trio.__version__.startswith(_TRIED) else f"trio {trio.__version__} is newer than this release"


def install() -> None:
    """Give this run of trio a poller, if it can have one. The run must have a real clock, and must not be a guest."""
    if obstacle() is None and current.get() is None:
        current.set(Poller(trio.lowlevel.current_task()._runner))


class Turns(Protocol):
    """Learns when the poller serves sockets, which trio's instruments take for waiting."""

    def begin(self) -> None: ...
    def end(self) -> None: ...


@compiled
class _Reader:
    __slots__ = ("error", "is_released", "readable", "task")

    def __init__(self, readable: Callable[[], bool]) -> None:
        self.readable: Final = readable
        self.task: Final = trio.lowlevel.current_task()
        self.error: Exception | None = None
        self.is_released = False


@compiled
class Poller:
    def __init__(self, runner: Any) -> None:
        self.is_serving = False
        self.afterwards: Final[deque[Callable[[], None]]] = deque()
        """Calls to make once all readable sockets were served. Add only while `is_serving`. They must not raise."""
        self.turns: Turns | None = None
        self._runner: Final = runner
        self._readers: Final[dict[int, _Reader]] = {}
        self._called: _Reader | None = None
        self._trios: Final[select.epoll] = runner.io_manager._epoll
        self._trios_fd: Final = self._trios.fileno()
        self._own: Final = select.epoll()
        self._own.register(self._trios_fd, select.EPOLLIN)
        self.register, self.modify, self.unregister = self._trios.register, self._trios.modify, self._trios.unregister
        runner.io_manager._epoll = self

    async def serve(self, fd: int, readable: Callable[[], bool]) -> None:
        """Call `readable` whenever the socket is, until it returns False or raises, or until `release`."""
        self._own.register(fd, select.EPOLLIN)
        reader = self._readers[fd] = _Reader(readable)

        def abort(_: object) -> trio.lowlevel.Abort:
            self._forget(fd, reader)
            # A call that cancels its own task may still raise, and the task must get that.
            return trio.lowlevel.Abort.FAILED if reader is self._called else trio.lowlevel.Abort.SUCCEEDED

        await trio.lowlevel.wait_task_rescheduled(abort)
        if reader.error is not None:
            try:
                raise reader.error
            finally:
                reader.error = None  # its traceback has this frame
        await trio.lowlevel.checkpoint_if_cancelled()

    def release(self, fd: int) -> None:
        """End `serve`, because the socket is about to be closed."""
        if (reader := self._readers.get(fd)) is not None:
            self._forget(fd, reader)
            if reader is not self._called:
                trio.lowlevel.reschedule(reader.task)

    def _forget(self, fd: int, reader: _Reader) -> None:
        if not reader.is_released:
            reader.is_released = True
            del self._readers[fd]
            self._own.unregister(fd)

    @compiled
    def poll(self, timeout: float, most: int) -> list[tuple[int, int]]:
        """trio's wait for its events."""
        runner, readers, afterwards, turns = self._runner, self._readers, self.afterwards, self.turns
        while events := self._own.poll(timeout if timeout < _LONGEST_WAIT else _LONGEST_WAIT, _EVENTS_AT_ONCE):
            self.is_serving, trio_has_events = True, False
            if turns is not None:
                turns.begin()
            for fd, _ in events:
                reader = self._called = readers.get(fd)
                if reader is None:
                    trio_has_events = trio_has_events or fd == self._trios_fd
                    continue
                try:
                    if reader.readable() and not reader.is_released:
                        continue
                except Exception as error:  # noqa: BLE001 - `serve` raises it
                    reader.error = error
                self._forget(fd, reader)
                trio.lowlevel.reschedule(reader.task)
            self._called = None
            while afterwards:
                afterwards.popleft()()
            self.is_serving = False
            if turns is not None:
                turns.end()
            if trio_has_events:  # asked only now, because the calls may have closed sockets that trio watched
                return self._trios.poll(0, most)
            if runner.runq or (timeout := runner.deadlines.next_deadline() - runner.clock.current_time()) <= 0:
                break
        return []

    def close(self) -> None:
        """The run of trio has ended."""
        self._own.close()
        self._trios.close()
