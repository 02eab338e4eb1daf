"""Finds out whether the task that has a consumer's current record has finished it.

A service often reads in one task, cancels it, and closes the consumer in another. That block ends without an error,
but the record in hand may be half done.
"""

from __future__ import annotations

import asyncio
import logging
import sys
from collections.abc import Iterator
from functools import partial
from typing import Any, Final

from barnabas.client.columns import Columns
from barnabas.client.positions import ConsumerRecord

_log: Final = logging.getLogger("barnabas.client")
Task = asyncio.Task[Any]


def with_callers(task: Task) -> list[Task]:
    """The task, and those that have started it through `asyncio.wait_for`. From Python 3.12 on, that starts no task."""
    if sys.version_info < (3, 12):
        for wake in _callbacks(task):
            if isinstance(wake, partial) and getattr(wake.func, "__name__", "") == "_release_waiter":
                for step in _callbacks(wake.args[0]):
                    if isinstance(caller := getattr(step, "__self__", None), asyncio.Task):
                        return [task, *with_callers(caller)]
    return [task]


def _callbacks(future: Any) -> Iterator[object]:
    """Asyncio has no call for this, but Python 3.11 does not change any more."""
    return (callback for callback, _ in getattr(future, "_callbacks", None) or ())


def have_finished(readers: list[Task]) -> bool:
    """For the result of `with_callers`. If the last one has returned records, nobody knows who works on them."""
    last = readers[-1]
    return all(map(_has_finished, readers)) and not (last.done() and not last.exception() and _is_read(last.result()))


def _is_read(result: object) -> bool:
    one = result[-1] if isinstance(result, list) and result else result
    return isinstance(one, ConsumerRecord | Columns)


def _has_finished(reader: Task) -> bool:
    if reader.cancelling() or reader.cancelled():
        return False
    if not reader.done():
        return reader is asyncio.current_task()
    error = reader.exception()
    if error is not None and not isinstance(error, StopAsyncIteration):  # asyncio will not log it any more
        _log.warning("the task that read records has failed, so its last record is not committed", exc_info=error)
        return False
    return True
