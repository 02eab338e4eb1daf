"""Runs slow work in threads, and deferred work as soon as the event loop is free.

The replica manager uses the interface `Background`. `EventLoopBackground` implements it on trio: one task makes the
deferred calls, and each piece of work in a thread has a task of its own.
"""

from __future__ import annotations

import errno
import os
from collections import deque
from collections.abc import Callable
from typing import Protocol, TypeAlias, TypeVar

import trio

from barnabas.broker.disk_thread import DiskThread
from barnabas.compiled import compiled
from barnabas.net import polling
from barnabas.runtime.environment import Threads, in_thread
from barnabas.runtime.logging import get_logger
from barnabas.runtime.steps import start_steps, take_steps
from barnabas.storage.disk.disk import StorageError
from barnabas.storage.disk.waiting import Steps

log = get_logger(__name__)

T = TypeVar("T")
InThread: TypeAlias = Callable[[Callable[[], object], Callable[[], None], Callable[[StorageError], None]], None]


class Background(Protocol):
    """Runs slow and deferred work. Calls come back on the event loop."""

    def soon(self, call: Callable[[], None]) -> None:
        """Make this call after the tasks that can run now have run.

        So the requests that several of them make are handled together.
        """
        ...

    def in_thread(
        self, work: Callable[[], object], then: Callable[[], None], failed: Callable[[StorageError], None]
    ) -> None:
        """Run `work` in a thread, then call `then`, or `failed` if it raised a StorageError or found no memory."""
        ...

    def own_thread(self, name: str) -> InThread:
        """An `in_thread` for one piece of work at a time, which never queues behind other work."""
        ...

    def start(self, steps: Steps[None], *, shield: bool = False) -> None:
        """Take the first portion of the steps now, and the others later. With `shield`, they outlast a stop."""
        ...

    async def take(self, steps: Steps[T]) -> T:
        """Take the steps in the caller's task."""
        ...


@compiled
class EventLoopBackground:
    """Background work on trio; `nursery` holds a task for each piece of work in a thread."""

    def __init__(self, nursery: trio.Nursery, threads: Threads = in_thread, *, at_once: int = 8) -> None:
        self._nursery = nursery
        self._threads = threads
        self._limiter = trio.CapacityLimiter(at_once)
        self._calls: deque[Callable[[], None]] = deque()
        self._parked: trio.lowlevel.Task | None = None
        self._poller: polling.Poller | None = None
        self._failure: Exception | None = None
        self._own_threads: dict[str, DiskThread] = {}

    def configure(self, at_once: int) -> None:
        """Allow this many pieces of work to run in threads at the same time."""
        self._limiter.total_tokens = at_once

    @compiled
    def soon(self, call: Callable[[], None]) -> None:
        self._calls.append(call)
        if self._poller is not None and self._poller.is_serving and self._parked is not None:
            self._poller.afterwards.append(self._make_calls)
        else:
            self._wake()

    @compiled
    def _make_calls(self) -> None:
        try:
            while self._calls and self._failure is None:
                self._calls.popleft()()
        except Exception as error:  # noqa: BLE001 - `run` raises it
            self._failure = error
            self._wake()

    def _wake(self) -> None:
        if self._parked is not None:
            trio.lowlevel.reschedule(self._parked)
            self._parked = None

    def in_thread(
        self, work: Callable[[], object], then: Callable[[], None], failed: Callable[[StorageError], None]
    ) -> None:
        self._nursery.start_soon(self._work, self._limited, work, then, failed)

    def own_thread(self, name: str) -> InThread:
        poller = polling.current.get()
        if poller is not None and name not in self._own_threads:
            try:
                self._own_threads[name] = DiskThread()
            except (OSError, RuntimeError) as error:
                log.warning("the journal has no thread of its own, and is slower", reason=str(error))
            else:
                self._nursery.start_soon(self._own_threads[name].serve, poller)
        if name in self._own_threads:
            return self._own_threads[name].run
        return lambda work, then, failed: self._nursery.start_soon(self._work, self._threads, work, then, failed)

    def start(self, steps: Steps[None], *, shield: bool = False) -> None:
        start_steps(self._nursery, self._limited, steps, shield=shield)

    async def take(self, steps: Steps[T]) -> T:
        return await take_steps(self._limited, steps)

    async def _limited(self, work: Callable[[], T], /) -> T:
        async with self._limiter:
            return await self._threads(work)

    async def run(self) -> None:
        """Make the calls that `soon` got, for ever. An exception in one of them is a bug, and ends this task."""
        self._poller = polling.current.get()
        while True:
            self._make_calls()
            if self._failure is not None:
                raise self._failure
            self._parked = trio.lowlevel.current_task()
            await trio.lowlevel.wait_task_rescheduled(self._abort)

    def _abort(self, _: object) -> trio.lowlevel.Abort:
        self._parked = None
        return trio.lowlevel.Abort.SUCCEEDED

    async def _work(
        self,
        threads: Threads,
        work: Callable[[], object],
        then: Callable[[], None],
        failed: Callable[[StorageError], None],
    ) -> None:
        try:
            await threads(work)
        except StorageError as error:
            failed(error)
        except MemoryError:
            failed(StorageError("a disk thread", "", OSError(errno.ENOMEM, os.strerror(errno.ENOMEM))))
        else:
            then()
