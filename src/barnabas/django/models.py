"""The tables of results and of periodic tasks.

A log cannot be read by key, so results live in the project's database, which all its processes already share. The queue
alone says what must run: a worker makes a row again if it is missing.
"""

# pyright: reportArgumentType=false
# Django has no types, so pyright takes the type of a field's default from the default's own default.

from __future__ import annotations

import json
from datetime import timedelta
from typing import Any, ClassVar, Final

from django.db import models, router
from django.tasks import TaskResult, TaskResultStatus
from django.tasks.base import DEFAULT_TASK_PRIORITY, TaskError
from django.utils import timezone

from barnabas.django.errors import TaskCancelled
from barnabas.django.jobs import Job, find_task, for_django

_MAX_ERRORS: Final = 100
_UNTIL_MET: Final = timedelta(days=3650)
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
    # The database has these defaults, so that processes of the previous release can still insert rows.
    backend: _Field = models.CharField(max_length=255, default="", db_default="")
    is_cancelled: _Field = models.BooleanField(default=False, db_default=False)
    deaths: _Field = models.IntegerField(default=0, db_default=0)
    """How many workers have died while they ran the task, since it was enqueued or last given up."""
    locked_until: _Field = models.DateTimeField(null=True)
    """By the database's clock. The worker that runs the task keeps moving it."""

    class Meta:
        verbose_name = "task result"

    @classmethod
    def rows(cls) -> Any:
        """All rows, on the primary database. A replica may lag behind."""
        return cls._default_manager.using(router.db_for_write(cls))

    @staticmethod
    def first_values(job: Job, backend: Any) -> dict[str, Any]:
        """Those of a job's new row."""
        due = max(for_django(job.run_after or job.enqueued_at), timezone.now())
        return {"job": job.text, "backend": backend.alias, "expires_at": due + backend.config.result_ttl}

    def with_error(self, kind: type[BaseException], traceback: str) -> str:
        """The value of `errors` with one more."""
        error = {"exception_class_path": f"{kind.__module__}.{kind.__qualname__}", "traceback": traceback}
        return json.dumps([*json.loads(self.errors), error][-_MAX_ERRORS:])

    def cancel(self) -> bool:
        """The row must outlast the task's record, so it expires only after a worker has met that."""
        now = timezone.now()
        changed = self._if(TaskResultStatus.READY).update(
            status=TaskResultStatus.FAILED,
            is_cancelled=True,
            errors=self.with_error(TaskCancelled, "the task was cancelled"),
            finished_at=now,
            expires_at=now + _UNTIL_MET,
        )
        return bool(changed or self.is_cancelled)

    def reopen(self, ttl: timedelta) -> None:
        """Make a FAILED result READY, unless a worker has been quicker."""
        untouched = self._if(TaskResultStatus.FAILED).filter(worker_ids=self.worker_ids, finished_at=self.finished_at)
        untouched.update(status=TaskResultStatus.READY, finished_at=None, expires_at=timezone.now() + ttl)

    def _if(self, status: TaskResultStatus) -> Any:
        return self.rows().filter(id=self.id, status=status)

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
            args=[],
            kwargs={},
            backend=backend,
            errors=[TaskError(**error) for error in json.loads(self.errors)],
            worker_ids=json.loads(self.worker_ids),
        )
        # The constructor takes no value. It would normalize the arguments, which costs more than all the rest.
        for name, value in ("_return_value", json.loads(self.return_value)), ("args", job.args), ("kwargs", job.kwargs):
            object.__setattr__(result, name, value)
        return result


class StoredSchedule(models.Model):
    """How far a periodic task has come. The worker that has locked the row enqueues the task for `due`."""

    key: _Field = models.CharField(primary_key=True, max_length=32)
    due: _Field = models.BigIntegerField()
    """In seconds since 1970. Without USE_TZ, a datetime would be ambiguous when daylight saving ends."""
    locked_until: _Field = models.DateTimeField(null=True)
