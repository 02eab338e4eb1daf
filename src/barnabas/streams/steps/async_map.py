"""The map whose function is async.

Calls for different keys overlap. A key's next call starts when its last has ended. Results leave in the order in which
their records came, so the steps that follow see the same stream however long each call takes.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Hashable
from functools import partial
from typing import Any, Final

import msgspec

from barnabas.streams.steps.batch import Batch
from barnabas.streams.steps.stateless import Function
from barnabas.streams.steps.step import Context, Step

_HELD_FOR_EACH_CALL: Final = 4
"""Holding more records keeps calls going behind a slow one, but a commit must wait for them all."""


class _Job(msgspec.Struct, eq=False):
    record: Batch
    key: Hashable
    is_done: bool = False
    result: Any = None
    error: Exception | None = None


class AsyncMap(Step):
    """`identify` turns a key into something hashable. Records without a key have no order among their calls."""

    def __init__(
        self, context: Context, function: Function, concurrency: int, identify: Callable[[Any], Hashable]
    ) -> None:
        super().__init__(context)
        self._function: Final = function
        self._concurrency: Final = concurrency
        self._identify: Final = identify
        self._in_order: Final[deque[_Job]] = deque()
        self._behind: Final[dict[Hashable, deque[_Job]]] = {}
        """For each key with a job that runs or may start, its later jobs."""
        self._startable: Final[deque[_Job]] = deque()
        self._running = 0

    def room(self) -> int:
        return max(self._concurrency * _HELD_FOR_EACH_CALL - len(self._in_order), 0)

    def process(self, batch: Batch) -> None:
        batch, keys = self.apply(self._identity, batch, batch.keys)
        for record, key in zip(batch.singles(), keys, strict=True):
            job = _Job(record, key)
            self._in_order.append(job)
            if job.key in self._behind:
                self._behind[job.key].append(job)
            else:
                self._behind[job.key] = deque()
                self._startable.append(job)
        self._start_calls()

    def _identity(self, key: Any) -> Hashable:
        return object() if key is None else self._identify(key)

    def _start_calls(self) -> None:
        while self._startable and self._running < self._concurrency:
            job = self._startable.popleft()
            self._running += 1
            call = partial(self._function.of, job.record.keys[0], job.record.values[0])
            self.context.call(call, partial(self._ended, job))

    def _ended(self, job: _Job, result: Any, error: Exception | None) -> None:
        job.is_done, job.result, job.error = True, result, error
        self._running -= 1
        if self._behind[job.key]:
            self._startable.append(self._behind[job.key].popleft())
        else:
            del self._behind[job.key]
        while self._in_order and self._in_order[0].is_done:
            first = self._in_order.popleft()
            if first.error is None:
                self.forward(first.record.with_values([first.result]))
            else:
                self.context.failed(first.record, 0, first.error)
        self._start_calls()
