"""The topics of requests that commit offsets: which exist, and the responses for those that do not."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Any, NamedTuple, Protocol, TypeVar

from barnabas.compiled import compiled
from barnabas.protocol.errors import ErrorCode

if TYPE_CHECKING:
    from barnabas.metadata.topics import TopicsImage


class Topic(Protocol):
    """A topic of OffsetCommit or TxnOffsetCommit, in the request or in the response."""

    name: str
    topic_id: bytes
    partitions: list[Any]


class Refused(NamedTuple):
    """Partitions of one topic for which offsets cannot be committed."""

    topic: Topic
    partitions: Sequence[int]
    error: ErrorCode


T = TypeVar("T", bound=Topic)


@compiled
def without_missing(wanted: list[T], topics: TopicsImage, *, by_id: bool) -> tuple[list[T], list[Refused]]:
    """The existing topics and partitions, with both name and id, and the refused ones."""
    known: list[T] = []
    refused: list[Refused] = []
    for topic in wanted:
        found = topics.by_id.get(topic.topic_id) if by_id else topics.by_name(topic.name)
        if found is None:
            unknown = ErrorCode.UNKNOWN_TOPIC_ID if by_id else ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
            refused.append(Refused(topic, indexes(topic), unknown))
            continue
        topic.name, topic.topic_id = found.name, found.id
        count = len(found.partitions)
        for part in topic.partitions:
            if not 0 <= part.partition_index < count:
                refused.append(_take_missing(topic, count))
                break
        if topic.partitions:
            known.append(topic)
    return known, refused


def _take_missing(topic: Topic, count: int) -> Refused:
    missing = [index for index in indexes(topic) if not 0 <= index < count]
    topic.partitions = [part for part in topic.partitions if 0 <= part.partition_index < count]
    return Refused(topic, missing, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)


def indexes(topic: Topic) -> list[int]:
    """The numbers of the topic's partitions in the request."""
    return [partition.partition_index for partition in topic.partitions]


def merged(refused: list[T], committed: list[T]) -> list[T]:
    """One response for each topic, with its refused partitions first."""
    known = {(topic.name, topic.topic_id): topic for topic in refused}
    for topic in committed:
        first = known.get((topic.name, topic.topic_id))
        if first is None:
            refused.append(topic)
        else:
            first.partitions += topic.partitions
    return refused
