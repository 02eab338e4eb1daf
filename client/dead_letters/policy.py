"""The policy for records that fail, and what it decides after each failure. A core."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import KW_ONLY, dataclass
from datetime import timedelta
from typing import Any, Final

from barnabas.client.arguments import rules
from barnabas.client.errors import ConfigurationError
from barnabas.client.positions import Place

ErrorTypes = type[Exception] | Iterable[type[Exception]]


def _error_type(value: Any, name: str) -> type[Exception]:
    if not isinstance(value, type) or not issubclass(value, Exception):
        raise rules.wrong(value, name, "a subclass of Exception")
    return value


@dataclass(frozen=True)
class DeadLetters:
    """What `Consumer.handle` does with a record whose handler raises an exception. Times are in seconds.

    Args:
        topic: the dead-letter topic.
        attempts: how often the handler is called for one record, the first call included.
        backoff: the pause after the first failure. Each later pause is twice as long.
        max_backoff: the longest pause.
        not_retried: errors that another attempt cannot mend. The record goes to the topic at once.
        fatal: errors that are not the record's fault. `handle` raises them, and the record is read again later.
    """

    topic: str
    _: KW_ONLY
    attempts: int = 3
    backoff: float | timedelta = 0.5
    max_backoff: float | timedelta = 60.0
    not_retried: ErrorTypes = ()
    fatal: ErrorTypes = ()

    def __post_init__(self) -> None:
        if not rules.text(self.topic, "topic"):
            raise ConfigurationError("the dead-letter topic needs a name")
        rules.whole(1)(self.attempts, "attempts")
        for name in ("backoff", "max_backoff"):
            rules.interval(getattr(self, name), name)
        if rules.seconds(self.backoff, "backoff") > rules.seconds(self.max_backoff, "max_backoff"):
            raise ConfigurationError(f"backoff={self.backoff} is above max_backoff={self.max_backoff}: raise that too")
        for name in ("not_retried", "fatal"):
            object.__setattr__(self, name, tuple(rules.several(_error_type)(getattr(self, name), name)))


def as_policy(value: Any, name: str) -> DeadLetters:
    """The rule for an argument: a policy, or the name of a topic."""
    if isinstance(value, str):
        return DeadLetters(value)
    if not isinstance(value, DeadLetters):
        raise rules.wrong(value, name, "a DeadLetters or the name of a topic")
    return value


def leaves(error: BaseException) -> Iterator[BaseException]:
    """The error itself, or the errors in an exception group."""
    if isinstance(error, BaseExceptionGroup):
        for each in error.exceptions:
            yield from leaves(each)
    else:
        yield error


class Attempts:
    """Counts the failures of the current record of each partition.

    A count outlives a rebalance. Otherwise a group that rebalances often would never be done with a bad record.
    """

    def __init__(self, policy: DeadLetters, always_fatal: tuple[type[Exception], ...]) -> None:
        self._most: Final = policy.attempts
        self._first_pause: Final = rules.seconds(policy.backoff, "backoff")
        self._longest_pause: Final = rules.seconds(policy.max_backoff, "max_backoff")
        self._not_retried: Final = tuple(rules.several(_error_type)(policy.not_retried, "not_retried"))
        self._fatal: Final = (*always_fatal, *rules.several(_error_type)(policy.fatal, "fatal"))
        self._failures: Final[dict[Place, tuple[int, int]]] = {}
        """An offset, and how often it has failed."""

    def is_fatal(self, error: BaseException) -> bool:
        """Whether this error ends the handling of all records."""
        return any(isinstance(each, self._fatal) for each in leaves(error))

    def failed(self, place: Place, offset: int, error: BaseException) -> float | None:
        """Count a failure. Returns the seconds until the next attempt, or None if there is no next attempt."""
        count = self.count(place, offset) + 1
        self._failures[place] = (offset, count)
        if count >= self._most or any(isinstance(each, self._not_retried) for each in leaves(error)):
            return None
        return min(self._first_pause * 2.0 ** min(count - 1, 64), self._longest_pause)

    def count(self, place: Place, offset: int) -> int:
        """How often this record has failed."""
        failed_at, count = self._failures.get(place, (offset, 0))
        return count if failed_at == offset else 0

    def forget(self, place: Place) -> None:
        """The partition's record is in the dead-letter topic."""
        self._failures.pop(place, None)
