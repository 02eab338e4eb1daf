"""The failures that a worker reports beside a task's own exceptions."""

from django.tasks.exceptions import InvalidTask, TaskException


class InvalidRecord(TaskException):
    """A record of the queue is not a call of a task. It is not retried."""


class InvalidReturnValue(TaskException, TypeError):
    """A task has returned something that is not JSON. It is not retried."""


class UnknownTask(InvalidTask):
    """This process has no task of that name. It is retried, because the next release may have the task."""


class TaskInterrupted(TaskException):
    """The task raised SystemExit or the like, or its worker died."""


class GiveUp(TaskException):
    """A task raises this to fail without another attempt."""


class TimeLimitExceeded(TaskException):
    """Raised in a task that has used up its `time_limit`. It is not retried."""


class TaskCancelled(TaskException):
    """The error in the result of a task that was cancelled."""
