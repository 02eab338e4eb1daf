"""The task or thread that makes a call. For asyncio and blocking clients, a task of trio acts for it."""

from __future__ import annotations

import gc
import sys
import threading
from abc import ABC, abstractmethod
from collections.abc import Awaitable, Callable
from contextvars import ContextVar
from inspect import CO_COROUTINE
from math import inf
from operator import call
from types import FrameType
from typing import Any, Final, TypeVar

import trio

from barnabas.client.callers.frames import GENERATORS, CallSite, End, end_of_function, is_from, is_signal_handler, stack

T = TypeVar("T")
_MAX_WALKS: Final = 100
_acting: Final[ContextVar[tuple[trio.lowlevel.Task, Caller, CallSite | None] | None]] = ContextVar(
    "caller", default=None
)


class Caller(ABC):
    """Two callers are the same if they have the same `key`."""

    __slots__ = ("key",)
    key: object

    @abstractmethod
    def end(self) -> End:
        """NOT_YET, WELL or FAILED."""

    def site(self) -> CallSite:
        """Where it makes the call that the client works on."""
        acting = _acting.get()
        if acting and acting[2] and trio.lowlevel.in_trio_task() and acting[0] is trio.lowlevel.current_task():
            return acting[2]
        return CallSite.here()

    def serves_a_failing_task(self) -> bool:
        """Whether a task waits for it while an exception is on its way out."""
        return False

    def timeouts(self) -> list[trio.CancelScope]:
        """The scopes around it now that can end its work without an error."""
        return []

    def is_in_doubt(self) -> bool:
        """Whether its records may be unfinished although it has not failed."""
        return self.is_in_signal_handler()

    def is_in_signal_handler(self) -> bool:
        return False

    def is_followed_by(self, other: Caller) -> bool:
        """Whether it has only read for another task, and that one now reads again through `other`."""
        return False

    def principals(self) -> list[object]:
        """The keys of this caller, and of those that do nothing but wait for its end."""
        return [self.key]


class TrioTask(Caller):
    __slots__ = ("_frame", "_task")

    def __init__(self, task: Any) -> None:
        self.key = self._task = task
        self._frame: Final[FrameType] = task.coro.cr_frame

    def end(self) -> End:
        return End.NOT_YET if self._task.coro.cr_frame is not None else end_of_function(self._frame)

    def timeouts(self) -> list[trio.CancelScope]:
        found, status = [], getattr(self._task, "_cancel_status", None)
        while (scope := getattr(status, "_scope", None)) is not None:
            if scope.deadline < inf:
                found.append(scope)
            status = getattr(status, "parent", None)
        return found

    def principals(self) -> list[object]:
        found = [self._task]
        while (nursery := found[-1].parent_nursery) and getattr(nursery, "_parent_waiting_in_aexit", False):
            found.append(nursery.parent_task)
        return found


class _MainThread(Caller):
    def __init__(self) -> None:
        self.key = self

    def end(self) -> End:
        """Exit handlers also run after an uncaught exception."""
        return End.FAILED if hasattr(sys, "last_value") and not threading.main_thread().is_alive() else End.NOT_YET

    def is_in_signal_handler(self) -> bool:
        return any(map(is_signal_handler, _stack_of(threading.main_thread().ident or 0)))


class _ThreadJob(Caller):
    """The function that a thread was given. The thread of a pool lives on after it."""

    def __init__(self) -> None:
        self._thread: Final = threading.get_ident()
        frames = stack(sys._getframe(1))  # a cycle with this frame would keep loops alive
        self.key = self._frame = next(each for each in reversed(list(frames)) if not is_from(each))

    def end(self) -> End:
        is_running = self._frame in _stack_of(self._thread)
        return End.NOT_YET if is_running else end_of_function(self._frame)

    def is_in_doubt(self) -> bool:
        """If the job was only the read, nobody knows who works on its records."""
        return is_from(self._frame, "barnabas.client.")


def _top_frame(thread: int) -> FrameType | None:
    """Python 3.11 can deadlock if it collects garbage while it lists the frames (CPython's issue 106883).

    The three calls are one step for the interpreter, so no other thread turns the collector on between them.
    """
    steps: list[Callable[[], Any]] = [gc.isenabled, gc.disable, sys._current_frames]
    was_enabled, _, frames = map(call, steps)
    if was_enabled:
        gc.enable()
    frame: FrameType | None = frames.get(thread)
    frames.clear()  # it has this very frame, and that cycle would keep loops alive
    return frame


def _stack_of(thread: int) -> list[FrameType]:
    """The thread runs on meanwhile. A generator that yields forgets its caller, so such a walk must begin again."""
    for _ in range(_MAX_WALKS):
        frames = list(stack(sys._getframe(1) if thread == threading.get_ident() else _top_frame(thread)))
        if not frames or not frames[-1].f_code.co_flags & (GENERATORS | CO_COROUTINE):
            return frames
    return []


_MAIN_THREAD: Final = _MainThread()


def this_thread() -> Caller:
    """The caller of a blocking client."""
    return _MAIN_THREAD if threading.current_thread() is threading.main_thread() else _ThreadJob()


def this_caller() -> Caller:
    """The caller of a trio client."""
    try:
        task = trio.lowlevel.current_task()
    except RuntimeError:  # a plain method, called outside trio
        return this_thread()
    acting = _acting.get()
    return acting[1] if acting is not None and acting[0] is task else TrioTask(task)


def acting_for(caller: Caller, ask: Callable[[], Awaitable[T]], site: CallSite | None = None) -> Awaitable[T]:
    """Make this call for the caller, in a task of trio that does nothing else."""
    _acting.set((trio.lowlevel.current_task(), caller, site))
    return ask()
