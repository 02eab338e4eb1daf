"""Results in Django's admin, which imports this module if the project has it."""

from __future__ import annotations

import json
from typing import Any, ClassVar

from django.contrib import admin, messages
from django.contrib.auth import get_permission_codename
from django.tasks import DEFAULT_TASK_BACKEND_ALIAS, task_backends
from django.tasks.exceptions import InvalidTaskBackend, TaskResultDoesNotExist
from django.utils import timezone
from django.utils.html import format_html_join

from barnabas.client import ClientError
from barnabas.django.backend import TaskBackend
from barnabas.django.jobs import Job, for_django
from barnabas.django.models import StoredResult


class ResultAdmin(admin.ModelAdmin):
    """Rows cannot be edited or deleted: they keep tasks from running twice, or after they were cancelled."""

    list_display = ("id", "task", "queue", "status", "is_cancelled", "attempts", "enqueued_at", "finished_at")
    list_filter = ("status", "is_cancelled")
    search_fields = ("job",)
    ordering = ("-expires_at",)
    fields = (*list_display, "started_at", "arguments", "return_value", "tracebacks")
    actions: ClassVar[Any] = ("run_again", "cancel")

    def get_queryset(self, request: Any) -> Any:
        return StoredResult.rows().filter(expires_at__gt=timezone.now()).order_by(*self.ordering)

    def has_add_permission(self, request: Any, obj: Any = None) -> bool:
        return False

    has_change_permission = has_delete_permission = has_add_permission

    def has_act_permission(self, request: Any) -> Any:
        return request.user.has_perm(f"{self.opts.app_label}.{get_permission_codename('change', self.opts)}")

    def task(self, row: StoredResult) -> str:
        return Job.decode(row.job).task

    def queue(self, row: StoredResult) -> str:
        return Job.decode(row.job).queue

    def attempts(self, row: StoredResult) -> int:
        return len(json.loads(row.worker_ids))

    def enqueued_at(self, row: StoredResult) -> Any:
        return for_django(Job.decode(row.job).enqueued_at)

    def arguments(self, row: StoredResult) -> str:
        job = Job.decode(row.job)
        return ", ".join([*map(repr, job.args), *(f"{name}={value!r}" for name, value in job.kwargs.items())])

    def tracebacks(self, row: StoredResult) -> Any:
        """The newest first."""
        texts = (error["traceback"].encode(errors="backslashreplace").decode() for error in json.loads(row.errors))
        return format_html_join("", "<pre>{}</pre>", [(text,) for text in texts][::-1])

    def run_again(self, request: Any, rows: Any) -> None:
        self._act(request, rows, TaskBackend.run_again, "will run again", "have not failed, or were cancelled")

    def cancel(self, request: Any, rows: Any) -> None:
        self._act(request, rows, TaskBackend.cancel, "are cancelled", "are running, or have ended")

    def _act(self, request: Any, rows: Any, action: Any, outcome: str, obstacle: str) -> None:
        done = skipped = 0
        try:
            for row in rows:
                if action(task_backends[row.backend or DEFAULT_TASK_BACKEND_ALIAS], row.id):
                    done += 1
                    self.log_change(request, row, action.__name__.replace("_", " "))
                else:
                    skipped += 1
        except (ClientError, InvalidTaskBackend, TaskResultDoesNotExist) as error:
            self.message_user(request, f"Stopped by {type(error).__name__}: {error}", messages.ERROR)
        self.message_user(request, f"Tasks that {outcome}: {done}.")
        if skipped:
            self.message_user(request, f"Left alone, because they {obstacle}: {skipped}.", messages.WARNING)


admin.action(ResultAdmin.run_again, description="Run the selected tasks again", permissions=["act"])
admin.action(ResultAdmin.cancel, description="Cancel the selected tasks", permissions=["act"])
admin.site.register(StoredResult, ResultAdmin)
