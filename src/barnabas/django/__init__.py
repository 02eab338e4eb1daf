"""A backend for Django's tasks, and the app that has its results and its commands."""

from __future__ import annotations

import sys
from importlib.util import find_spec

from barnabas.installation import install_command

if sys.version_info[:2] < (3, 12):
    raise ImportError("barnabas.django needs Python 3.12 or newer, as Django 6 does")
if not find_spec("django") or not find_spec("django.tasks"):
    raise ModuleNotFoundError(f"barnabas.django needs Django 6: {install_command('django')}", name="django.tasks")

from barnabas.django.backend import TaskBackend
from barnabas.django.errors import (
    GiveUp,
    InvalidRecord,
    InvalidReturnValue,
    TaskCancelled,
    TaskInterrupted,
    TimeLimitExceeded,
    UnknownTask,
)
from barnabas.django.options import task_options

__all__ = [
    "GiveUp",
    "InvalidRecord",
    "InvalidReturnValue",
    "TaskBackend",
    "TaskCancelled",
    "TaskInterrupted",
    "TimeLimitExceeded",
    "UnknownTask",
    "task_options",
]
