"""What a worker writes to the results of its tasks.

The queue may deliver a task that is still running, as after a broker's restart. So a worker locks the task's row, and
keeps renewing the lock. A RUNNING row whose lock has expired shows that its worker has died.

An error of the database is never the task's. Each step is repeated until it succeeds, and is safe to repeat.
"""

from __future__ import annotations

import json
import logging
import time
from collections.abc import Callable, Collection
from traceback import format_exception
from typing import Any, Final, TypeVar

from django import db
from django.db.models import F, Q
from django.tasks import TaskResultStatus
from django.utils import timezone

from barnabas.backoff import ExponentialBackoff
from barnabas.client.queues.verdicts import Postponed
from barnabas.django.backend import TaskBackend
from barnabas.django.database import is_unlocked, lock_for, own_connection, own_rows
from barnabas.django.errors import TaskInterrupted
from barnabas.django.jobs import Job
from barnabas.django.models import StoredResult

T = TypeVar("T")
LOOK_AGAIN: Final = 2.0
"""Seconds after which a worker asks again for a task that another one has."""
MAX_DEATHS: Final = 3
"""A death costs the worker's other tasks a delivery too, and a queue allows five."""

_log: Final = logging.getLogger("barnabas.django")


class Results:
    """Methods that take a row change it in the database and in memory."""

    def __init__(self, backend: TaskBackend, worker_id: str, is_stopping: Callable[[], bool]) -> None:
        self._backend: Final = backend
        self._config: Final = backend.config
        self._worker_id: Final = worker_id
        self._is_stopping: Final = is_stopping

    def look_up(self, job: Job) -> StoredResult:
        """The job's row, which is created if it is missing. Raises Postponed if the worker stops during an outage."""

        def step() -> StoredResult:
            row: StoredResult | None = next(iter(own_rows().filter(id=job.id)), None)
            return row or own_rows().get_or_create(id=job.id, defaults=StoredResult.first_values(job, self._backend))[0]

        return self._repeat(step, may_postpone=True)

    def let_expire(self, row: StoredResult) -> None:
        """The record of a cancelled task has arrived."""
        expires_at = timezone.now() + self._config.result_ttl
        self._repeat(lambda: own_rows().filter(id=row.id).update(expires_at=expires_at), may_postpone=True)

    def take_over(self, row: StoredResult) -> None:
        """Note that the worker of this RUNNING task has died. Raises Postponed unless it has."""
        errors = row.with_error(TaskInterrupted, "the task's worker has died")
        abandoned = own_rows().filter(is_unlocked(), status=row.status, worker_ids=row.worker_ids)
        if not self._store(abandoned, row, TaskResultStatus.READY, errors=errors, deaths=row.deaths + 1):
            raise Postponed(LOOK_AGAIN)

    def begin(self, row: StoredResult) -> None:
        """Lock the row for an attempt. Raises Postponed if another worker, or a cancellation, came first."""
        now, worker_ids = timezone.now(), json.dumps([*json.loads(row.worker_ids), self._worker_id])
        free = (
            Q(worker_ids=row.worker_ids) if row.locked_until is None else is_unlocked() & Q(worker_ids=row.worker_ids)
        )
        unchanged = own_rows().filter(free | Q(worker_ids=worker_ids), is_cancelled=False)
        values = {"started_at": row.started_at or now, "last_attempted_at": now, "worker_ids": worker_ids}
        lock = lock_for(self._config.worker_timeout)
        if not self._store(unchanged, row, TaskResultStatus.RUNNING, lock, **values):
            raise Postponed(LOOK_AGAIN)

    def renew(self, ids: Collection[str]) -> None:
        """Keep the locks of the running tasks. It is called again soon, so it does not insist."""
        lock, expires_at = lock_for(self._config.worker_timeout), timezone.now() + self._config.result_ttl
        try:
            own_rows().filter(id__in=ids, locked_until__isnull=False).update(locked_until=lock, expires_at=expires_at)
        except db.Error as error:
            own_connection().close()
            _log.warning("cannot renew the locks of the running tasks now: %s", error)

    def succeed(self, row: StoredResult, value: str) -> None:
        """A success replaces whatever the row says."""
        self._store(own_rows(), row, TaskResultStatus.SUCCESSFUL, return_value=value)

    def fail(self, row: StoredResult, error: BaseException, *, is_last: bool = False) -> None:
        """End an attempt, unless another has begun since. With `is_last`, the next worker gives the task up."""
        errors = row.with_error(type(error), "".join(format_exception(error)))
        own = own_rows().filter(status=TaskResultStatus.RUNNING, worker_ids=row.worker_ids)
        self._store(own, row, TaskResultStatus.READY, errors=errors, deaths=MAX_DEATHS if is_last else row.deaths)

    def give_up(self, row: StoredResult, cause: str) -> bool:
        """The task is a dead letter. Returns whether that is news. `cause` counts if no attempt has told its own.

        A broker may give up a task that still runs, so the lock stays.
        """
        is_explained = row.status != TaskResultStatus.RUNNING and json.loads(row.errors)
        errors = row.errors if is_explained else row.with_error(TaskInterrupted, cause)
        unfinished = own_rows().filter(status__in=[TaskResultStatus.READY, TaskResultStatus.RUNNING])
        return self._store(unfinished, row, TaskResultStatus.FAILED, F("locked_until"), errors=errors, deaths=0)

    def delete_expired(self) -> None:
        try:
            own_rows().filter(is_unlocked(), expires_at__lte=timezone.now()).delete()
        except db.Error as error:
            own_connection().close()
            _log.warning("cannot delete expired results now: %s", error)

    def _store(self, among: Any, row: StoredResult, status: TaskResultStatus, lock: Any = None, **values: Any) -> bool:
        """Returns whether the row was among those."""
        now = timezone.now()
        has_ended = status in (TaskResultStatus.SUCCESSFUL, TaskResultStatus.FAILED)
        values |= {"status": status, "expires_at": now + self._config.result_ttl}
        values |= {"finished_at": now if has_ended else None}
        if not self._repeat(lambda: among.filter(id=row.id).update(locked_until=lock, **values)):
            return False
        for name, value in values.items():
            setattr(row, name, value)
        return True

    def _repeat(self, step: Callable[[], T], *, may_postpone: bool = False) -> T:
        """The first error is expected: servers close idle connections."""
        backoff, pause = ExponentialBackoff(0.25, 5.0), 0.0
        while True:
            try:
                return step()
            except db.Error as error:
                own_connection().close()
                if may_postpone and self._is_stopping():
                    raise Postponed(LOOK_AGAIN) from error
                if pause:
                    _log.warning("the worker waits for the database of results: %s", error)
            time.sleep(pause)
            pause = backoff.next()
