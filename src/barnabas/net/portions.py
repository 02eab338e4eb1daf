"""The one way to do long work on a node's event loop: in portions, with other tasks and requests in between.

    async for partition in in_portions(list(partitions)):
        ...

If many tasks each have one costly step, they pass it to a `SharedPortion`.

Work that waits for the disk goes to a thread instead (`runtime/environment.py`).
"""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Callable, Iterable
from contextvars import copy_context
from typing import Final, Generic, TypeVar

import trio

T = TypeVar("T")

_SECONDS: Final = 0.005
_MAX_STEPS: Final = 256
"""This ends a portion under a simulated clock too, which stands still while a task runs."""


class Portion:
    """The share of one turn of the event loop that a piece of work may take. It begins when it is made."""

    __slots__ = ("_clock", "_ends_at", "_steps_left")

    def __init__(self, clock: Callable[[], float] = trio.current_time) -> None:
        self._clock: Final = clock
        self._begin()

    def _begin(self) -> None:
        self._ends_at, self._steps_left = self._clock() + _SECONDS, _MAX_STEPS

    def is_over(self) -> bool:
        """Call it once for each step."""
        self._steps_left -= 1
        return self._steps_left < 0 or self._clock() >= self._ends_at

    async def pause_if_over(self) -> None:
        """Call it once for each step. After a pause, the next portion begins."""
        if self.is_over():
            await trio.lowlevel.checkpoint()
            self._begin()


class in_portions(Generic[T]):
    """Anything may change between two items, so iterate over a copy or a persistent map."""

    __slots__ = ("_items", "_portion")

    def __init__(self, items: Iterable[T]) -> None:
        self._items = iter(items)
        self._portion = Portion()

    def __aiter__(self) -> in_portions[T]:
        return self

    async def __anext__(self) -> T:
        await self._portion.pause_if_over()
        try:
            return next(self._items)
        except StopIteration:
            raise StopAsyncIteration from None


class SharedPortion:
    """Runs the steps of many tasks in the order of their arrival. Together they take one portion of each turn."""

    __slots__ = ("_errors", "_is_working", "_steps")

    def __init__(self) -> None:
        self._steps: Final[OrderedDict[trio.lowlevel.Task, Callable[[], None]]] = OrderedDict()
        self._errors: Final[dict[trio.lowlevel.Task, Exception]] = {}
        self._is_working = False

    async def run(self, step: Callable[[], None]) -> None:
        """Wait until `step` has run, in another task. Its exception is raised here."""
        task = trio.lowlevel.current_task()
        self._steps[task] = step
        if not self._is_working:
            self._is_working = True
            trio.lowlevel.spawn_system_task(self._work, context=copy_context())

        def abort(_: object) -> trio.lowlevel.Abort:
            del self._steps[task]
            return trio.lowlevel.Abort.SUCCEEDED

        await trio.lowlevel.wait_task_rescheduled(abort)
        if task in self._errors:
            raise self._errors.pop(task)

    async def _work(self) -> None:
        portion = Portion()
        while self._steps:
            task, step = self._steps.popitem(last=False)
            try:
                step()
            except Exception as error:  # noqa: BLE001 - `run` raises it
                self._errors[task] = error
            trio.lowlevel.reschedule(task)
            await portion.pause_if_over()
        self._is_working = False
