"""Decides when a thread of a worker may run its task."""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Final

from barnabas.client.queues.verdicts import Postponed
from barnabas.django.results import LOOK_AGAIN


class Turns:
    """One thread at a time has a task. A task that may be what kills workers runs alone, across all queues."""

    def __init__(self, is_stopping: Callable[[], bool]) -> None:
        self._is_stopping: Final = is_stopping
        self._changed: Final = threading.Condition()
        self._ids: Final[set[str]] = set()
        self._running = 0
        self._suspects = 0
        """Those that run alone, or wait to."""

    @contextmanager
    def with_task(self, task_id: str) -> Iterator[None]:
        """Raises Postponed if another thread has the task."""
        with self._changed:
            if task_id in self._ids:
                raise Postponed(LOOK_AGAIN)
            self._ids.add(task_id)
        try:
            yield
        finally:
            self._ids.remove(task_id)

    @contextmanager
    def turn(self, *, alone: bool) -> Iterator[None]:
        """Raises Postponed if the worker stops first."""
        with self._changed:
            self._suspects += alone
            while self._running if alone else self._suspects:
                if self._is_stopping():
                    self._suspects -= alone
                    raise Postponed(LOOK_AGAIN)
                self._changed.wait(1)
            self._running += 1
        try:
            yield
        finally:
            with self._changed:
                self._running -= 1
                self._suspects -= alone
                self._changed.notify_all()
