"""The task or thread that makes a call. For asyncio and blocking clients, a task of trio acts for it."""

from __future__ import annotations

import sys
import threading
from abc import ABC, abstractmethod
from collections.abc import Awaitable, Callable
from contextvars import ContextVar
from inspect import CO_COROUTINE, CO_VARARGS
from math import inf
from types import FrameType, NoneType
from typing import Any, Final, TypeVar

import trio

from barnabas.client.callers.frames import GENERATORS, End, end_of_function
from barnabas.client.callers.paths import RUNNERS, Trail, trail_of, will_raise_again

T = TypeVar("T")
_MOST_WALKS: Final = 100
_acting: Final[ContextVar[tuple[trio.lowlevel.Task, Caller, bool] | None]] = ContextVar("caller", default=None)


class Caller(ABC):
    """Two callers are the same if they have the same `key`."""

    __slots__ = ("key",)
    key: object

    @abstractmethod
    def end(self) -> End:
        """NOT_YET, WELL or FAILED."""

    def trail(self) -> Trail:
        """Where it reads now."""
        return trail_of(sys._getframe(1))

    def waits_at(self) -> Trail:
        """Where it has made the call that the client works on. Empty if that is unknown."""
        return self.trail()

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
        return any(map(_got_frame_below, self._frames()))

    def waits_at(self) -> Trail:
        return _trail_to_client(self._frames())

    def _frames(self) -> list[FrameType]:
        return _stack_of(threading.main_thread().ident or 0)


def _got_frame_below(frame: FrameType) -> bool:
    """A signal's handler gets the frame that it interrupts."""
    code = frame.f_code
    if frame.f_back is None or (code.co_argcount < 2 and not code.co_flags & CO_VARARGS):
        return False
    values = frame.f_locals
    arguments = [values.get(name) for name in code.co_varnames[: code.co_argcount + code.co_kwonlyargcount + 1]]
    return any((each[-1] if type(each) is tuple and each else each) is frame.f_back for each in arguments)


class _ThreadJob(Caller):
    """The function that a thread was given. The thread of a pool lives on after it."""

    def __init__(self) -> None:
        self._thread: Final = threading.get_ident()
        outermost_first = reversed(_stack(sys._getframe(1)))  # a cycle with this frame would keep loops alive
        self.key = self._frame = next(
            each for each in outermost_first if each.f_globals.get("__name__", "").partition(".")[0] not in RUNNERS
        )

    def end(self) -> End:
        is_running = self._frame in _stack_of(self._thread)
        return End.NOT_YET if is_running else end_of_function(self._frame)

    def waits_at(self) -> Trail:
        return _trail_to_client(_stack_of(self._thread))

    def is_in_doubt(self) -> bool:
        """If the job was only the read, nobody knows who works on its records."""
        return _is_of_client(self._frame)


def _is_of_client(frame: FrameType) -> bool:
    return str(frame.f_globals.get("__name__")).startswith("barnabas.client.")


def _trail_to_client(frames: list[FrameType]) -> Trail:
    """The thread may still be inside the code of trio that hands its call over."""
    return trail_of(next(filter(_is_of_client, frames), None))


def _stack_of(thread: int) -> list[FrameType]:
    """The thread runs on meanwhile. A generator that yields forgets its caller, so such a walk must begin again."""
    for _ in range(_MOST_WALKS):
        frames = _stack(sys._getframe(1) if thread == threading.get_ident() else sys._current_frames().get(thread))
        if not frames or not frames[-1].f_code.co_flags & (GENERATORS | CO_COROUTINE):
            return frames
    return []


def _stack(frame: FrameType | None) -> list[FrameType]:
    frames = []
    while frame is not None:
        frames.append(frame)
        frame = frame.f_back
    return frames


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


def is_interrupted() -> bool:
    """Whether the caller is in the `finally` or `except` of Ctrl-C, of a cancellation, or of an uncaught error."""
    if (acting := _acting.get()) and trio.lowlevel.in_trio_task() and acting[0] is trio.lowlevel.current_task():
        return acting[2]
    if isinstance(error := sys.exception(), Exception) and error.__traceback__ is not None:
        handler = error.__traceback__.tb_frame
        return will_raise_again(handler.f_code, handler.f_lasti)
    return not isinstance(error, (NoneType, Exception, SystemExit, GeneratorExit))


def acting_for(caller: Caller, interrupted: bool, ask: Callable[[], Awaitable[T]]) -> Awaitable[T]:
    """Make this call for the caller, in a task of trio that does nothing else."""
    _acting.set((trio.lowlevel.current_task(), caller, interrupted))
    return ask()
