"""The OPTIONS of a backend, and those that a task has for itself."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from datetime import timedelta
from math import inf
from typing import Any, Final, TypeVar, Unpack

from barnabas.client import ConfigurationError, Retry
from barnabas.client.arguments import nouns, rules
from barnabas.client.cluster import Bootstrap
from barnabas.client.security import SecuritySettings
from barnabas.client.settings import settings_of
from barnabas.django.schedule import schedules_of

T = TypeVar("T")
_LONGEST_TTL: Final = timedelta(days=36500)
_OWN: Final = "_barnabas_options"


class Options:
    """Checks the options. docs/applications/django-tasks.md says what each means."""

    @settings_of("the backend")
    def __init__(
        self,
        *,
        bootstrap: Bootstrap | None = None,
        topic_prefix: str = "tasks.",
        retry: Retry = Retry(),  # noqa: B008 - it is frozen
        result_ttl: float | timedelta = timedelta(days=7),
        delivery_timeout: float | timedelta = 10.0,
        max_processing_time: float | timedelta = 3600.0,
        time_limit: float | timedelta = inf,
        worker_timeout: float | timedelta = 60.0,
        periodic: Mapping[str, Mapping[str, Any]] | None = None,
        **security: Unpack[SecuritySettings],
    ) -> None:
        if bootstrap is None:
            raise ConfigurationError("the backend needs the option 'bootstrap', with the host:port of a broker")
        self.bootstrap: Final = nouns.bootstrap(bootstrap, "bootstrap")
        self.topic_prefix: Final = rules.text(topic_prefix, "topic_prefix")
        self.retry: Final[Retry] = rules.instance_of(Retry)(retry, "retry")
        ttl = rules.positive_seconds(result_ttl, "result_ttl")
        self.result_ttl: Final = timedelta(seconds=min(ttl, _LONGEST_TTL.total_seconds()))
        self.delivery_timeout: Final = rules.positive_seconds(delivery_timeout, "delivery_timeout")
        self.max_processing_time: Final = rules.positive_seconds(max_processing_time, "max_processing_time")
        self.time_limit: Final = rules.positive_seconds(time_limit, "time_limit")
        silence = rules.positive_seconds(worker_timeout, "worker_timeout")
        self.worker_timeout: Final = min(silence, _LONGEST_TTL.total_seconds())
        self.periodic: Final = schedules_of({} if periodic is None else periodic)
        self.security: Final = security

    def topic(self, queue: str) -> str:
        """The name of a queue's topic, and of its share group."""
        return self.topic_prefix + queue

    def of_task(self, function: object) -> tuple[Retry, float]:
        """A task's policy and its time limit."""
        retry, time_limit = getattr(function, _OWN, (None, None))
        return retry or self.retry, time_limit or self.time_limit


def task_options(*, retry: Retry | None = None, time_limit: float | timedelta | None = None) -> Callable[[T], T]:
    """Gives a task its own values for the backend's options of these names. It may stand above or below `@task`."""
    retry = rules.optional(rules.instance_of(Retry))(retry, "retry")
    seconds = rules.optional(rules.positive_seconds)(time_limit, "time_limit")

    def decorate(task: T) -> T:
        setattr(getattr(task, "func", task), _OWN, (retry, seconds))
        return task

    return decorate
