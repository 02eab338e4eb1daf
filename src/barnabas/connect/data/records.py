"""Records on their way between a connector and a topic."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple, Self

from barnabas.connect.data.schema import Schema


class Header(NamedTuple):
    """One header of a record. Several may have the same key."""

    key: str
    value: Any
    schema: Schema | None = None


@dataclass(slots=True)
class Record:
    """The part of a record that transforms see. A value of `None` is a tombstone."""

    topic: str
    value: Any
    key: Any = None
    value_schema: Schema | None = None
    key_schema: Schema | None = None
    headers: Sequence[Header] = ()
    partition: int | None = None
    timestamp: int | None = None
    """Milliseconds since 1970."""

    def copy(self) -> Self:
        """A record whose attributes may be set without changing this one. Both share the key and the value."""
        return type(self)(*(getattr(self, name) for name in self.__match_args__))

    def header(self, key: str) -> Header | None:
        """The last header with this key."""
        return next((header for header in reversed(self.headers) if header.key == key), None)


@dataclass(slots=True)
class SourceRecord(Record):
    """A record that a source has read. Without a `partition`, the producer chooses one."""

    source_partition: Mapping[str, Any] | None = None
    """Which part of the source it comes from, for example `{"filename": "a.log"}`."""
    source_offset: Mapping[str, Any] | None = None
    """Where the source goes on after this record, for example `{"position": 4096}`."""
    compression: str | None = None
    """A codec for the record's topic, such as "lz4". The producer's `compression.type` wins if it is set."""

    def copy(self) -> Self:
        """A record whose attributes may be set without changing this one."""
        return type(self)(
            self.topic,
            self.value,
            self.key,
            self.value_schema,
            self.key_schema,
            self.headers,
            self.partition,
            self.timestamp,
            self.source_partition,
            self.source_offset,
            self.compression,
        )


@dataclass(slots=True)
class SinkRecord(Record):
    """A record that a sink is to write.

    Transforms may change `topic` and `partition`. A sink that keeps offsets uses `original_topic` and
    `original_partition`, which say where the record was read.
    """

    offset: int = 0
    original_topic: str = ""
    original_partition: int = -1

    def __post_init__(self) -> None:
        if not self.original_topic:
            self.original_topic = self.topic
            self.original_partition = self.partition or 0

    def copy(self) -> Self:
        """A record whose attributes may be set without changing this one."""
        return type(self)(
            self.topic,
            self.value,
            self.key,
            self.value_schema,
            self.key_schema,
            self.headers,
            self.partition,
            self.timestamp,
            self.offset,
            self.original_topic,
            self.original_partition,
        )
