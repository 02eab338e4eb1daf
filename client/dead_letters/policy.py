"""The policy for records that fail, and what it decides after each failure. No I/O."""

from __future__ import annotations

from dataclasses import KW_ONLY, dataclass
from datetime import timedelta
from math import inf
from typing import Any, Final

from barnabas.client.arguments import rules
from barnabas.client.dead_letters.retry import ErrorTypes, Retry, next_pause
from barnabas.client.errors import ConfigurationError
from barnabas.protocol.types import TopicPartition


@dataclass(frozen=True)
class DeadLetters:
    """A dead-letter topic, and how to retry before a record goes there. The other arguments are those of `Retry`.

    Without `attempts`, a record is tried for 15 minutes. With it, only the attempts count.
    """

    topic: str
    _: KW_ONLY
    attempts: int | None = None
    backoff: float | timedelta = Retry.backoff
    max_backoff: float | timedelta | None = None
    not_retried: ErrorTypes = ()
    fatal: ErrorTypes = ()

    def __post_init__(self) -> None:
        if not rules.text(self.topic, "topic"):
            raise ConfigurationError("the dead-letter topic needs a name")
        retry = retry_of(self)
        object.__setattr__(self, "not_retried", retry.not_retried)
        object.__setattr__(self, "fatal", retry.fatal)


def retry_of(policy: DeadLetters) -> Retry:
    """The retries that come before the dead letter."""
    longest = max(rules.seconds(Retry.max_backoff, "max_backoff"), rules.seconds(policy.backoff, "backoff"))
    return Retry(
        duration=Retry.duration if policy.attempts is None else inf,
        attempts=policy.attempts,
        backoff=policy.backoff,
        max_backoff=longest if policy.max_backoff is None else policy.max_backoff,
        not_retried=policy.not_retried,
        fatal=policy.fatal,
    )


def as_policy(value: Any, name: str) -> DeadLetters:
    """The rule for an argument: a policy, or the name of a topic."""
    if isinstance(value, str):
        return DeadLetters(value)
    if not isinstance(value, DeadLetters):
        raise rules.wrong(value, name, "a DeadLetters or the name of a topic")
    return value


class Attempts:
    """Counts the failures of the current record of each partition.

    A count outlives a rebalance. Otherwise a group that rebalances often would never be done with a bad record.
    """

    def __init__(self, retry: Retry) -> None:
        self._retry: Final = retry
        self._failures: Final[dict[TopicPartition, tuple[int, int]]] = {}
        """An offset, and how often it has failed."""
        self._since: Final[dict[TopicPartition, float]] = {}

    def failed(self, tp: TopicPartition, offset: int, error: BaseException, now: float) -> float | None:
        """Count a failure. Returns the seconds until the next attempt, or None if there is no next attempt."""
        count = self.count(tp, offset) + 1
        self._failures[tp] = (offset, count)
        if count == 1:
            self._since[tp] = now
        return next_pause(self._retry, error, failures=count, elapsed=self.elapsed(tp, now))

    def count(self, tp: TopicPartition, offset: int) -> int:
        """How often this record has failed."""
        failed_at, count = self._failures.get(tp, (offset, 0))
        return count if failed_at == offset else 0

    def elapsed(self, tp: TopicPartition, now: float) -> float:
        """The seconds since the first failure of the partition's record."""
        return now - self._since[tp]

    def forget(self, tp: TopicPartition) -> None:
        """The partition's record is finished."""
        self._failures.pop(tp, None)
