"""What happens to a record that a step cannot process."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, fields, replace
from typing import Any, Literal, TypeAlias

from barnabas.client.positions import ConsumerRecord
from barnabas.streams.errors import (
    FutureRecord,
    KeylessRecord,
    LateRecord,
    NullRecord,
    RecordError,
    TopologyError,
    UndecodableInput,
)


@dataclass(frozen=True)
class DeadLetterTopic:
    """The policy that writes the input record to `topic`, with headers that say why, and goes on.

    Without a `topic` it is `<application>-dead-letters`, which the application creates.
    """

    topic: str = ""


def dead_letter_topic(application: str) -> str:
    """The name of an application's own dead-letter topic."""
    return f"{application}-dead-letters"


@dataclass(frozen=True)
class Reported:
    """The policy that skips the record, and calls `function` with the error and the input record, if there is one.

    The call is not part of the commit, so it is repeated when the record is processed again.
    """

    function: Callable[[RecordError, ConsumerRecord | None], None]


@dataclass(frozen=True)
class Decided:
    """The policy that asks `function` for each record's policy. The function also does the logging."""

    function: Callable[[RecordError, ConsumerRecord | None], Literal["stop", "skip"] | DeadLetterTopic]
    topics: tuple[str, ...] = ()
    """The dead-letter topics that it may choose, by their full names."""
    stops: bool = False
    """Whether it stops at the failure of a step."""


Policy: TypeAlias = Literal["stop", "skip"] | DeadLetterTopic | Reported | Decided
"""Stop the application, skip and count the record, or write it to a dead-letter topic."""


@dataclass(frozen=True)
class Policies:
    """A policy for each kind of trouble."""

    on_undecodable: Policy
    on_error: Policy
    on_late: Policy
    on_null: Policy
    on_future: Policy
    on_keyless: Policy
    skipped: frozenset[tuple[str, int, int]] = frozenset()
    """The topic, partition and offset of input records that no task reads."""

    def __post_init__(self) -> None:
        for name, policy in self._by_name().items():
            if policy not in ("stop", "skip") and not isinstance(policy, DeadLetterTopic | Reported | Decided):
                raise TopologyError(f'{name} must be "stop", "skip" or DeadLetterTopic(name), not {policy!r}')

    def named_for(self, application: str) -> Policies:
        """With the application's own dead-letter topic wherever none is named."""
        own: Any = DeadLetterTopic(dead_letter_topic(application))
        return replace(self, **{name: own for name, policy in self._by_name().items() if policy == DeadLetterTopic()})

    def of(self, error: RecordError) -> Policy:
        """The policy for this kind of error."""
        match error:
            case FutureRecord():
                return self.on_future
            case UndecodableInput():
                return self.on_undecodable
            case LateRecord():
                return self.on_late
            case KeylessRecord():
                return self.on_keyless
            case NullRecord():
                return self.on_null
        return self.on_error

    @property
    def topics(self) -> list[str]:
        """The dead-letter topics."""
        return sorted({topic for policy in self._by_name().values() for topic in topics_of(policy)})

    @property
    def stops_at_errors(self) -> bool:
        """Whether the failure of a step stops the application."""
        return self.on_error.stops if isinstance(self.on_error, Decided) else self.on_error == "stop"

    def _by_name(self) -> dict[str, Policy]:
        return {field.name: getattr(self, field.name) for field in fields(self) if field.name.startswith("on_")}


def topics_of(policy: Policy) -> tuple[str, ...]:
    """Where it may write dead letters."""
    if isinstance(policy, Decided):
        return policy.topics
    return (policy.topic,) if isinstance(policy, DeadLetterTopic) else ()
