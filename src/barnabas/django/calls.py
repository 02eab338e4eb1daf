"""Calls tasks, and holds them to their time limits.

A task is told by an exception in its thread, which Python raises between two statements. One that does not end then, or
that waits in C code, can only be ended with its process.
"""

from __future__ import annotations

import asyncio
import ctypes
import json
import signal
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from inspect import iscoroutinefunction
from math import ceil, inf
from typing import Any, Final

from asgiref.sync import async_to_sync
from django import db
from django.tasks import TaskContext, TaskResult
from django.utils.json import normalize_json

from barnabas import system
from barnabas.django.errors import InvalidReturnValue, TaskInterrupted, TimeLimitExceeded
from barnabas.django.models import StoredResult

GRACE: Final = 10.0
"""Seconds that a task has for ending, after it was told."""
_LONGEST_ALARM: Final = 1 << 30


@dataclass(eq=False)
class Call:
    row: StoredResult
    deadline: float = inf
    thread: int = field(default_factory=threading.get_ident)
    began: float = field(default_factory=time.monotonic)
    must_be_told: bool = False
    is_being_told: bool = False


class Calls:
    """The attempts that have locked their rows."""

    def __init__(self) -> None:
        self._lock: Final = threading.Lock()
        self._calls: Final[set[Call]] = set()
        self._has_alarm = False

    @property
    def all(self) -> list[Call]:
        with self._lock:
            return list(self._calls)

    @contextmanager
    def of(self, row: StoredResult) -> Iterator[Call]:
        with self._lock:
            self._calls.add(call := Call(row))
        try:
            yield call
        finally:
            with self._lock:
                self._calls.remove(call)

    def run(self, call: Call, result: TaskResult, time_limit: float) -> str:
        """Returns the task's value as JSON."""
        task = result.task
        args = [TaskContext(task_result=result), *result.args] if task.takes_context else result.args
        try:
            if time_limit == inf:
                value = task.call(*args, **result.kwargs)
            else:
                value = self._run_limited(call, task, args, result.kwargs, time_limit)
        except Exception:
            raise
        except BaseException as error:  # it would end the worker, and then each other one
            raise TaskInterrupted(f"the task raised {error!r}") from error
        try:
            return json.dumps(normalize_json(value))
        except (TypeError, ValueError, RecursionError) as error:
            raise InvalidReturnValue(f"{task.module_path} has run, but its value is not JSON: {error}") from error

    def _run_limited(self, call: Call, task: Any, args: list[Any], kwargs: dict[str, Any], seconds: float) -> Any:
        """The exception may arrive anywhere until the inner `finally` has ended, so that part takes no lock."""
        self._set_deadline(call, deadline := time.monotonic() + seconds)
        try:
            if iscoroutinefunction(task.func):
                return async_to_sync(_within)(seconds, task.func, args, kwargs)
            try:
                call.must_be_told = True
                return task.call(*args, **kwargs)
            finally:
                call.must_be_told = False
                while call.is_being_told:
                    time.sleep(0.001)
                _raise_in(call.thread, None)
        finally:
            self._set_deadline(call, inf)
            if time.monotonic() >= deadline:
                db.connections.close_all()  # one may be in the middle of a query

    def _set_deadline(self, call: Call, deadline: float) -> None:
        with self._lock:
            call.deadline = deadline
            self._set_alarm()

    def enforce_limits(self) -> list[Call]:
        """Tell the tasks whose time is up. Returns those that have not ended in time after that."""
        now = time.monotonic()
        with self._lock:
            for call in self._calls:
                call.is_being_told = True
                if call.must_be_told and now >= call.deadline:
                    call.must_be_told, call.deadline = False, now
                    _raise_in(call.thread, TimeLimitExceeded)
                call.is_being_told = False
            self._set_alarm()
            return [call for call in self._calls if now >= call.deadline + GRACE]

    def _set_alarm(self) -> None:
        """A task that holds the GIL, as a regular expression can, keeps all Python from running. SIGALRM needs none."""
        deadline = min((call.deadline for call in self._calls), default=inf)
        if system.IS_UNIX and (deadline < inf or self._has_alarm):
            self._has_alarm = deadline < inf
            left = min(max(deadline - time.monotonic(), 0) + 6 * GRACE, _LONGEST_ALARM)
            signal.alarm(ceil(left) if self._has_alarm else 0)


async def _within(seconds: float, function: Any, args: list[Any], kwargs: dict[str, Any]) -> Any:
    limit = asyncio.timeout(seconds)
    try:
        async with limit:
            return await function(*args, **kwargs)
    except TimeoutError as error:
        if limit.expired():
            raise TimeLimitExceeded from error
        raise


def _raise_in(thread: int, kind: type[Exception] | None) -> None:
    """None takes back an exception that the thread has not raised yet."""
    ctypes.pythonapi.PyThreadState_SetAsyncExc(ctypes.c_ulong(thread), kind and ctypes.py_object(kind))
