"""The errors of a streams application."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import Final


class StreamsError(Exception):
    """The base class of the errors of a streams application."""


class TopologyError(StreamsError):
    """The application's steps cannot work as they are written, or on the topics and state that exist."""


class MisplacedKeys(StreamsError):
    """Equal keys of these `topics` are in different partitions, so a join, a grouping or a table would be wrong."""

    def __init__(self, why: str, topics: tuple[str, ...]) -> None:
        super().__init__(why)
        self.topics: Final = topics


class RecordError(StreamsError):
    """A step could not process a record, and the policy is to stop.

    `topic`, `partition` and `offset` name the input record. The topic and offset are None if a timer, a commit or the
    clock had made the record.
    """

    def __init__(self, why: str, step: str, topic: str | None, partition: int, offset: int | None) -> None:
        location = (
            f"partition {partition}" if topic is None else f"topic {topic}, partition {partition}, offset {offset}"
        )
        super().__init__(f"step {step}, {location}: {why}")
        self.why: Final = why
        self.step: Final = step
        self.topic: Final = topic
        self.partition: Final = partition
        self.offset: Final = offset


class UndecodableInput(RecordError):
    """A key, value or timestamp cannot be read. `__cause__` is the decoder's error."""


class FutureRecord(UndecodableInput):
    """A timestamp is more than `max_ahead` seconds ahead of the clock."""


class StepFailed(RecordError):
    """Your function raised an exception, or its result cannot be encoded. `__cause__` is that exception."""


class LateRecord(RecordError):
    """A record arrived after its window had closed."""


class NullRecord(RecordError):
    """A record has no key or no value, and the step needs one."""


class KeylessRecord(NullRecord):
    """A table or an aggregate cannot keep a record, because it has no key."""


class QueryError(StreamsError):
    """A query on a store cannot be answered."""


class StateUnavailable(QueryError):
    """A partition of the store is moving or restoring, or its owner does not respond. Try again later."""


class SchemaNotLookedUp(Exception):
    """A serde needs a schema from the registry. The task has `look_up` awaited, and then tries again."""

    def __init__(self, look_up: Callable[[], Awaitable[object]]) -> None:
        super().__init__("a schema must be looked up first")
        self.look_up: Final = look_up
