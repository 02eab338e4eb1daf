"""The backend, which enqueues tasks and reads their results."""

from __future__ import annotations

import os
import threading
import uuid
from collections.abc import Mapping, Sequence
from datetime import UTC, datetime, timedelta
from importlib import import_module
from typing import Any, Final

from django.apps import apps
from django.core import checks
from django.tasks import Task, TaskResult, TaskResultStatus
from django.tasks.backends.base import BaseTaskBackend
from django.tasks.exceptions import InvalidTask, InvalidTaskBackend, TaskResultDoesNotExist
from django.tasks.signals import task_enqueued
from django.utils import timezone

from barnabas.client import ClientError, ConfigurationError
from barnabas.client.blocking import Producer
from barnabas.client.delays.records import LONGEST_DELAY
from barnabas.django.jobs import ID, Job, find_task, for_django
from barnabas.django.options import Options

_producers: Final[dict[str, Producer]] = {}
"""By their settings. Django makes a backend for each thread, and under ASGI for each request."""
_opening: Final[dict[int, threading.Lock]] = {}
"""By process, because a fork may copy a lock that is held."""


class TaskBackend(BaseTaskBackend):
    """Sends Django's tasks to queues, from which `manage.py task_worker` runs them."""

    supports_defer = True
    supports_async_task = True
    supports_get_result = True
    supports_priority = False

    def __init__(self, alias: str, params: Mapping[str, Any]) -> None:
        super().__init__(alias, params)
        try:
            self.config: Final = Options(**self.options)
        except ConfigurationError as error:
            raise InvalidTaskBackend(f"TASKS[{alias!r}]['OPTIONS']: {error}") from None

    def check(self, **kwargs: Any) -> list[checks.Error]:
        """Django's system check."""
        if apps.is_installed("barnabas.django"):
            return []
        return [checks.Error(f"TASKS[{self.alias!r}] needs 'barnabas.django' in INSTALLED_APPS.", id="barnabas.E001")]

    def validate_task(self, task: Task) -> None:
        """Django documents a timedelta as `run_after`, but its own check fails on one."""
        if isinstance(task.run_after, timedelta):
            task.using(run_after=timezone.now())  # validates the copy
        else:
            super().validate_task(task)

    def enqueue(self, task: Task, args: Sequence[Any], kwargs: Mapping[str, Any]) -> TaskResult:
        """Return when all in-sync replicas have the task. After a ClientError, the task may still run."""
        self.validate_task(task)
        find_task(task.module_path)
        now = datetime.now(UTC)
        run_after = task.run_after
        if run_after is not None:
            run_after = now + run_after if isinstance(run_after, timedelta) else run_after.astimezone(UTC)
            if (run_after - now).total_seconds() > LONGEST_DELAY:
                raise InvalidTask(f"run_after is {for_django(run_after)}, but may be at most a year away")
        job = Job(uuid.uuid4().hex, task.module_path, task.queue_name, list(args), dict(kwargs), now, run_after)
        row = _results().rows().create(id=job.id, **_results().first_values(job, self))
        result = row.as_result(self.alias)
        try:
            self.send(job)
        except ClientError:
            row.delete()
            raise
        task_enqueued.send(type(self), task_result=result)
        return result

    def get_result(self, result_id: str) -> TaskResult:
        """Raises TaskResultDoesNotExist, also if the result has expired."""
        return self._row(result_id).as_result(self.alias)

    def cancel(self, result_id: str) -> bool:
        """Let a task that waits never run, and make its result FAILED with TaskCancelled.

        Returns False if the task is running or has ended. Raises TaskResultDoesNotExist.
        """
        return bool(self._row(result_id).cancel())

    def run_again(self, result_id: str) -> bool:
        """Enqueue a task that has failed once more, with the same result. Returns False if it has not failed, or was
        cancelled. Raises TaskResultDoesNotExist and ClientError.
        """
        row = self._row(result_id)
        if row.status != TaskResultStatus.FAILED or row.is_cancelled:
            return False
        self.send(Job.decode(row.job))  # first, or a crash would leave a READY result without a record
        row.reopen(self.config.result_ttl)
        return True

    def send(self, job: Job) -> None:
        """Write the job to its queue."""
        at = job.run_after if job.run_after and job.run_after > datetime.now(UTC) else None
        self._producer().send(self.config.topic(job.queue), job.as_record(), key=job.id.encode(), at=at)

    def _row(self, result_id: str) -> Any:
        if ID.match(str(result_id)):
            for row in _results().rows().filter(id=result_id, expires_at__gt=timezone.now()):
                return row
        raise TaskResultDoesNotExist(result_id)

    def _producer(self) -> Producer:
        """A producer gets new connections after a fork, and closes when its process exits."""
        config = self.config
        key = repr((config.bootstrap, config.delivery_timeout, config.security))
        with _opening.setdefault(os.getpid(), threading.Lock()):
            if key not in _producers:
                producer = Producer(config.bootstrap, delivery_timeout=config.delivery_timeout, **config.security)
                _producers[key] = producer.open()
        return _producers[key]


def _results() -> Any:
    """Django imports this module before models can be defined."""
    return import_module("barnabas.django.models").StoredResult
