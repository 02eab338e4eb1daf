"""Enqueues periodic tasks. Every worker does, and a row for each schedule lets one of them win.

A time's job has the same id in all workers. If one dies after sending it, another sends it again, and its result keeps
it from running twice.
"""

from __future__ import annotations

import logging
from collections.abc import Sequence
from datetime import UTC, datetime
from typing import Final

from django import db
from django.tasks.signals import task_enqueued

from barnabas.client import ClientError
from barnabas.django.backend import TaskBackend
from barnabas.django.database import is_unlocked, lock_for, own_connection, own_rows
from barnabas.django.jobs import Job, find_task
from barnabas.django.models import StoredResult, StoredSchedule
from barnabas.django.schedule import Schedule

_log: Final = logging.getLogger("barnabas.django")


class Periodic:
    """The schedules whose tasks belong to these topics. Raises InvalidTask."""

    def __init__(self, backend: TaskBackend, topics: Sequence[str]) -> None:
        self._backend: Final = backend
        self._queues: Final[dict[Schedule, str]] = {}
        self._due: Final[dict[Schedule, int]] = {}
        """As last read. A row's time only grows."""
        for schedule in backend.config.periodic:
            backend.validate_task(task := find_task(schedule.task))
            if backend.config.topic(task.queue_name) in topics:
                self._queues[schedule] = task.queue_name

    def enqueue_due(self, now: float) -> None:
        """What fails is left for the next call."""
        for schedule in self._queues:
            try:
                if now >= self._due.get(schedule, 0):
                    self._enqueue_if_due(schedule, now)
            except (db.Error, ClientError) as error:
                own_connection().close()
                _log.warning("cannot enqueue the periodic task %r now: %s", schedule.name, error)

    def _enqueue_if_due(self, schedule: Schedule, now: float) -> None:
        config, rows, following = self._backend.config, own_rows(StoredSchedule), schedule.next_after(now)
        key = schedule.key(config.topic_prefix)
        due = self._due[schedule] = rows.get_or_create(key=key, defaults={"due": following})[0].due
        row = rows.filter(key=key, due=due)
        lock = lock_for(min(config.delivery_timeout, 3600) + config.worker_timeout)
        if due <= now and row.filter(is_unlocked()).update(locked_until=lock):
            try:
                self._enqueue(schedule, due)
            except ClientError:
                row.update(locked_until=None)
                raise
            row.update(due=following, locked_until=None)

    def _enqueue(self, schedule: Schedule, due: int) -> None:
        backend, job_id = self._backend, schedule.key(self._backend.config.topic_prefix, due)
        now = datetime.now(UTC)
        job = Job(job_id, schedule.task, self._queues[schedule], schedule.args, schedule.kwargs, now, None)
        row = own_rows().get_or_create(id=job.id, defaults=StoredResult.first_values(job, backend))[0]
        if row.started_at is None:
            backend.send(job)
            task_enqueued.send_robust(type(backend), task_result=row.as_result(backend.alias))
            db.close_old_connections()
