"""What happens to a record that a step cannot process."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, fields
from typing import Literal, TypeAlias

from barnabas.client.positions import ConsumerRecord
from barnabas.streams.errors import FutureRecord, LateRecord, NullRecord, RecordError, TopologyError, UndecodableInput


@dataclass(frozen=True)
class DeadLetterTopic:
    """The policy that writes the input record to `topic`, with headers that say why, and goes on."""

    topic: str


@dataclass(frozen=True)
class Reported:
    """The policy that skips the record, and calls `function` with the error and the input record, if there is one.

    The call is not part of the commit, so it is repeated when the record is processed again.
    """

    function: Callable[[RecordError, ConsumerRecord | None], None]


Policy: TypeAlias = Literal["stop", "skip"] | DeadLetterTopic | Reported
"""Stop the application, skip and count the record, or write it to a dead-letter topic."""


@dataclass(frozen=True)
class Policies:
    """A policy for each kind of trouble."""

    on_undecodable: Policy = "stop"
    on_error: Policy = "stop"
    on_late: Policy = "skip"
    on_null: Policy = "skip"
    on_future: Policy = "skip"

    def __post_init__(self) -> None:
        for field in fields(self):
            policy = getattr(self, field.name)
            if policy not in ("stop", "skip") and not isinstance(policy, DeadLetterTopic | Reported):
                raise TopologyError(f'{field.name} must be "stop", "skip" or DeadLetterTopic(name), not {policy!r}')

    def of(self, error: RecordError) -> Policy:
        """The policy for this kind of error."""
        match error:
            case FutureRecord():
                return self.on_future
            case UndecodableInput():
                return self.on_undecodable
            case LateRecord():
                return self.on_late
            case NullRecord():
                return self.on_null
        return self.on_error

    @property
    def topics(self) -> list[str]:
        """The dead-letter topics."""
        policies = (self.on_undecodable, self.on_error, self.on_late, self.on_null, self.on_future)
        return sorted({policy.topic for policy in policies if isinstance(policy, DeadLetterTopic)})
