"""The table of results.

A log cannot be read by key, so results live in the project's database, which all its processes already share. The queue
alone says what must run: a worker makes a row again if it is missing.
"""

from __future__ import annotations

import json
from datetime import timedelta
from typing import Any, ClassVar, Final

from django.db import models, router
from django.tasks import TaskResult, TaskResultStatus
from django.tasks.base import DEFAULT_TASK_PRIORITY, TaskError
from django.utils import timezone

from barnabas.django.jobs import Job, find_task, for_django

_MAX_ERRORS: Final = 100
_ENDS: Final = (TaskResultStatus.SUCCESSFUL, TaskResultStatus.FAILED)
_Field = Any
"""Django has no types, and an instance has values in place of its fields."""


class StoredResult(models.Model):
    """The text fields hold JSON. PostgreSQL's own JSON types would refuse some strings."""

    _meta: ClassVar[Any]

    id: _Field = models.CharField(primary_key=True, max_length=32)
    job: _Field = models.TextField()
    status: _Field = models.CharField(max_length=16, default=TaskResultStatus.READY.value)
    started_at: _Field = models.DateTimeField(null=True)
    last_attempted_at: _Field = models.DateTimeField(null=True)
    finished_at: _Field = models.DateTimeField(null=True)
    expires_at: _Field = models.DateTimeField(db_index=True)
    worker_ids: _Field = models.TextField(default="[]")
    errors: _Field = models.TextField(default="[]")
    return_value: _Field = models.TextField(default="null")

    @classmethod
    def rows(cls) -> Any:
        """All rows, on the primary database. A replica may lag behind."""
        return cls._default_manager.using(router.db_for_write(cls))

    @classmethod
    def of(cls, job: Job, ttl: timedelta) -> StoredResult:
        """The job's row, which is created if it is missing."""
        due = for_django(job.run_after or job.enqueued_at)
        defaults = {"job": job.encode(), "expires_at": max(due, timezone.now()) + ttl}
        row: StoredResult = cls.rows().get_or_create(id=job.id, defaults=defaults)[0]
        return row

    def store(self, status: TaskResultStatus, ttl: timedelta) -> bool:
        """Save all changes, and return whether that was allowed.

        Two workers may have the same task. So nothing replaces a success, and a late error does not undo a failure.
        """
        now = timezone.now()
        self.status, self.expires_at = status, now + ttl
        self.finished_at = now if status in _ENDS else None
        values = {field.name: getattr(self, field.name) for field in self._meta.fields if not field.primary_key}
        final = _ENDS if status == TaskResultStatus.READY else [TaskResultStatus.SUCCESSFUL]
        if self.rows().filter(id=self.id).exclude(status__in=final).update(**values):
            return True
        return bool(self.rows().get_or_create(id=self.id, defaults=values)[1])

    def add_attempt(self, worker_id: str) -> None:
        self.last_attempted_at = timezone.now()
        self.started_at = self.started_at or self.last_attempted_at
        self.worker_ids = json.dumps([*json.loads(self.worker_ids), worker_id])

    def add_error(self, kind: type[BaseException], traceback: str) -> None:
        error = {"exception_class_path": f"{kind.__module__}.{kind.__qualname__}", "traceback": traceback}
        self.errors = json.dumps([*json.loads(self.errors), error][-_MAX_ERRORS:])

    def as_result(self, backend: str) -> TaskResult:
        """Raises UnknownTask."""
        job = Job.decode(self.job)
        run_after = job.run_after and for_django(job.run_after)
        task = find_task(job.task).using(
            backend=backend, queue_name=job.queue, run_after=run_after, priority=DEFAULT_TASK_PRIORITY
        )
        result = TaskResult(
            task=task,
            id=self.id,
            status=TaskResultStatus(self.status),
            enqueued_at=for_django(job.enqueued_at),
            started_at=self.started_at,
            last_attempted_at=self.last_attempted_at,
            finished_at=self.finished_at,
            args=job.args,
            kwargs=job.kwargs,
            backend=backend,
            errors=[TaskError(**error) for error in json.loads(self.errors)],
            worker_ids=json.loads(self.worker_ids),
        )
        object.__setattr__(result, "_return_value", json.loads(self.return_value))  # backends have no other way
        return result
