"""The retry policy of both kinds of consumer, and what it decides after each failure. No I/O."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from datetime import timedelta
from typing import Any

from barnabas.backoff import pause_after
from barnabas.client.arguments import rules
from barnabas.client.errors import ConfigurationError

ErrorTypes = type[Exception] | Iterable[type[Exception]]


@dataclass(frozen=True, kw_only=True)
class Retry:
    """How a consumer retries a record whose handler raises an exception. Times are in seconds.

    Args:
        duration: how long to try, from the record's first failure. `math.inf` never gives up.
        attempts: the most calls of the handler for one record, the first included. By default only `duration` counts.
        backoff: the pause after the first failure. Each later pause is twice as long.
        max_backoff: the longest pause.
        not_retried: errors that another attempt cannot mend. The record is given up at once.
        fatal: errors that end `run`. It raises them, and the record is delivered again later.
    """

    duration: float | timedelta = 900.0
    attempts: int | None = None
    backoff: float | timedelta = 0.5
    max_backoff: float | timedelta = 30.0
    not_retried: ErrorTypes = ()
    fatal: ErrorTypes = ()

    def __post_init__(self) -> None:
        for name in ("duration", "backoff", "max_backoff"):
            rules.interval(getattr(self, name), name)
        if self.attempts is not None:
            rules.whole(1)(self.attempts, "attempts")
        if rules.seconds(self.backoff, "backoff") > rules.seconds(self.max_backoff, "max_backoff"):
            raise ConfigurationError(f"backoff={self.backoff} is above max_backoff={self.max_backoff}: raise that too")
        for name in ("not_retried", "fatal"):
            object.__setattr__(self, name, _error_types(getattr(self, name), name))


def is_fatal(retry: Retry, error: BaseException, always: tuple[type[Exception], ...] = ()) -> bool:
    """Whether this error ends the handling of all records."""
    return _has(error, (*always, *_error_types(retry.fatal, "fatal")))


def next_pause(retry: Retry, error: BaseException, *, failures: int, elapsed: float) -> float | None:
    """The seconds until a record's next attempt, or None to give it up.

    `failures` includes this one, and `elapsed` counts from the first. The last pause ends when `duration` does.
    """
    left = rules.seconds(retry.duration, "duration") - elapsed
    is_used_up = left <= 0 or (retry.attempts is not None and failures >= retry.attempts)
    if is_used_up or _has(error, _error_types(retry.not_retried, "not_retried")):
        return None
    first, longest = rules.seconds(retry.backoff, "backoff"), rules.seconds(retry.max_backoff, "max_backoff")
    return min(pause_after(failures - 1, first, longest), left)


def leaves(error: BaseException) -> Iterator[BaseException]:
    """The error itself, or the errors in an exception group."""
    if isinstance(error, BaseExceptionGroup):
        for each in error.exceptions:
            yield from leaves(each)
    else:
        yield error


def _has(error: BaseException, types: tuple[type[Exception], ...]) -> bool:
    return any(isinstance(each, types) for each in leaves(error))


def _error_types(value: Any, name: str) -> tuple[type[Exception], ...]:
    return tuple(rules.several(_error_type)(value, name))


def _error_type(value: Any, name: str) -> type[Exception]:
    if not isinstance(value, type) or not issubclass(value, Exception):
        raise rules.wrong(value, name, "a subclass of Exception")
    return value
