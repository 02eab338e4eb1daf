"""The record that asks for one call of a task, and how its task is found."""

from __future__ import annotations

import json
import re
import sys
from contextlib import suppress
from datetime import datetime
from functools import cached_property
from importlib import import_module
from typing import Annotated, Any, Final

import msgspec
from django.apps import apps
from django.conf import settings
from django.tasks import Task
from django.utils import timezone
from django.utils.json import normalize_json

from barnabas.django.errors import InvalidRecord, UnknownTask

ID: Final = re.compile(r"\A[0-9a-f]{32}\Z")
_Time = Annotated[datetime, msgspec.Meta(tz=True)]


class Job(msgspec.Struct, frozen=True, dict=True):
    """A record's value, as JSON. Releases share a queue, so a new field needs a default."""

    id: Annotated[str, msgspec.Meta(pattern=ID.pattern)]
    task: str
    queue: str
    args: list[Any]
    kwargs: dict[str, Any]
    enqueued_at: _Time
    run_after: _Time | None

    @cached_property
    def text(self) -> str:
        """In ASCII, which every database stores. Raises TypeError or ValueError if Django refuses an argument."""
        return self._as_json(ensure_ascii=True)

    def as_record(self) -> bytes:
        """Escapes would double the size of Chinese. Only a lone surrogate needs one, and Python's is also JSON's."""
        text = self._as_json(ensure_ascii=False) if "\\u" in self.text else self.text
        return text.encode(errors="backslashreplace")

    def _as_json(self, *, ensure_ascii: bool) -> str:
        """Unlike msgspec, `json` keeps every string and float that Django accepts."""
        times = {
            "enqueued_at": self.enqueued_at.isoformat(),
            "run_after": self.run_after and self.run_after.isoformat(),
        }
        fields = msgspec.structs.asdict(self) | times
        try:
            return json.dumps(fields, ensure_ascii=ensure_ascii, default=normalize_json)
        except TypeError:  # Django also accepts bytes as keys, but needs six times as long to visit every value
            return json.dumps(normalize_json(fields), ensure_ascii=ensure_ascii)

    @staticmethod
    def decode(value: bytes | str | None) -> Job:
        """msgspec is faster, but refuses NaN and lone surrogates."""
        with suppress(ValueError, RecursionError, msgspec.DecodeError):
            return msgspec.json.decode(value or "", type=Job)
        try:
            return msgspec.convert(json.loads(value or ""), Job)
        except (ValueError, RecursionError, msgspec.ValidationError) as error:
            raise InvalidRecord(f"the record is not a call of a task: {error}") from error


def for_django(time: datetime) -> datetime:
    """A project without USE_TZ has naive times."""
    return time if settings.USE_TZ else timezone.make_naive(time)


def find_task(path: str) -> Task:
    """The task with this dotted name. An import runs code, so a record may cause only those of the project."""
    module, _, name = path.rpartition(".")
    if module not in sys.modules:
        packages = [app.name for app in apps.get_app_configs()] + [str(settings.SETTINGS_MODULE).partition(".")[0]]
        if "__main__" in module or not f"{module}.".startswith(tuple(f"{package}." for package in packages)):
            raise UnknownTask(f"{path} is not in an installed app, the package of the settings, or an imported module")
    try:
        found = getattr(import_module(module), name, None)
    except ImportError as error:
        raise UnknownTask(f"{path} cannot be imported: {error}") from error
    if not isinstance(found, Task) or module == "__main__":
        raise UnknownTask(f"{path} is not a task: put @task on a function at the top level of an importable module")
    return found
