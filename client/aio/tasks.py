"""A task of asyncio as the caller of a client.

`wait_for`, `shield`, `gather` and `wait` run a call in a task of its own. Asyncio does not say who waits for that task,
so this follows its callbacks. If they lead nowhere, the task stands for itself.
"""

from __future__ import annotations

import asyncio
import gc
import logging
import sys
from collections.abc import Iterator
from functools import partial
from types import FrameType
from typing import Any, Final

from barnabas.client.callers.caller import Caller
from barnabas.client.callers.frames import CallSite, End, is_raising, of_program, stack
from barnabas.client.columns import Columns
from barnabas.client.errors import ClientError
from barnabas.client.positions import ConsumerRecord

_log: Final = logging.getLogger("barnabas.client")
Task = asyncio.Task[Any]


class AsyncioTask(Caller):
    """A task that `wait_for` has started counts as its starter. From Python 3.12 on, they are the same task."""

    __slots__ = ("_heir", "_is_logged", "_tasks", "task")

    def __init__(self, task: Task) -> None:
        self.task: Final = task
        self._tasks: Final = [task]
        while (starter := _in_wait_for(self._tasks[-1])) is not None:
            self._tasks.append(starter)
        self.key = self._tasks[-1]
        self._is_logged = False
        waiting = (each for each in self.principals() if isinstance(each, asyncio.Task) and each not in self._tasks)
        self._heir: Final = next(waiting, None)
        """The task that waits for the records of `create_task(consumer.read())`."""

    def end(self) -> End:
        if not self.task.done():
            return End.NOT_YET
        tasks = [*self._tasks, self._heir] if self._heir is not None and self._has_returned_records() else self._tasks
        if any(task.done() and self._has_failed(task) for task in tasks):
            return End.FAILED
        return End.WELL if tasks[-1].done() else End.NOT_YET

    def is_followed_by(self, other: Caller) -> bool:
        """A task that only reads, and for which nobody waits yet, may be anybody's."""
        if self._heir is None or not self._has_returned_records() or not isinstance(other, AsyncioTask):
            return False
        only_reads = not any(of_program(stack(getattr(other.task.get_coro(), "cr_frame", None))))
        return self._heir in (other.key, other._heir) or (other._heir is None and only_reads)

    def _has_failed(self, task: Task) -> bool:
        if task.cancelling() or task.cancelled():
            return True
        if (error := task.exception()) is None or isinstance(error, StopAsyncIteration):
            return False
        if not self._is_logged and not (isinstance(error, ClientError) and task is not self.key):
            self._is_logged = True  # asyncio will not log the error any more
            _log.warning("a task that read records has failed", exc_info=error)
        return True

    def site(self) -> CallSite:
        return CallSite([*of_program(stack(sys._getframe(1))), *_frames_of(self._tasks[1:])])

    def serves_a_failing_task(self) -> bool:
        waiting = [each for each in self.principals()[1:] if isinstance(each, asyncio.Task)]
        return any(map(is_raising, _frames_of(waiting)))

    def is_in_doubt(self) -> bool:
        """If a task has returned records, nobody knows who works on them."""
        return bool(self._tasks[-1].cancelling()) or self._has_returned_records()

    def _has_returned_records(self) -> bool:
        task = self._tasks[-1]
        result = task.result() if task.done() and not self._has_failed(task) and task.exception() is None else None
        one = result[-1] if isinstance(result, list) and result else result
        return isinstance(one, ConsumerRecord | Columns)

    def principals(self) -> list[object]:
        found: list[object] = [self._tasks[0]]
        for future in found:
            found += [each for each in _woken_by(future) if each not in found]
        return found


def _frames_of(tasks: list[Task]) -> list[FrameType]:
    """The program's frames in these waiting tasks, the innermost first."""
    frames: list[FrameType] = []
    for task in reversed(tasks):
        waiting: Any = task.get_coro()
        while frame := getattr(waiting, "cr_frame", None) or getattr(waiting, "ag_frame", None):
            frames[:0] = of_program([frame])
            waiting = getattr(waiting, "cr_await", None) or getattr(waiting, "ag_await", None)
            if type(waiting).__name__ == "async_generator_asend":  # it has no attribute for its generator
                waiting = gc.get_referents(waiting)[0]
    return frames


def _callbacks(future: Any) -> list[tuple[Any, object]]:
    return getattr(future, "_callbacks", None) or []


def _in_wait_for(task: Task) -> Task | None:
    for wake, _ in _callbacks(task):
        if isinstance(wake, partial) and getattr(wake.func, "__name__", "") == "_release_waiter":
            return next((each for each in _woken_by(wake.args[0]) if isinstance(each, asyncio.Task)), None)
    return None


def _woken_by(future: object) -> Iterator[asyncio.Future[Any]]:
    for wake, _ in _callbacks(future):
        owner = getattr(wake, "__self__", None)
        near = [owner, getattr(owner, "_on_completed_fut", None), *getattr(wake, "args", ())]
        if getattr(wake, "__module__", "") == "asyncio.tasks" and getattr(wake, "__closure__", None):
            cells = zip(wake.__code__.co_freevars, wake.__closure__, strict=True)
            near += [cell.cell_contents for name, cell in cells if name in ("outer", "waiter")]
        yield from (each for each in near if isinstance(each, asyncio.Future))
