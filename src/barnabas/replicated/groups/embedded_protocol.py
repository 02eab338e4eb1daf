"""Reads and writes the parts of JoinGroup and SyncGroup that are normally for classic members only. A coordinator needs
them when a group has members of both protocols (KIP-848), and to know which topics a classic group reads.

Both begin with an int16, the version. If the version is newer than ours, the data is read as our newest version, which
is a prefix of it. Functions raise `MalformedMessage`.
"""

from __future__ import annotations

from collections.abc import Iterable
from struct import Struct
from typing import Final, TypeVar

from barnabas.metadata.image import MetadataImage
from barnabas.protocol import codec
from barnabas.protocol.errors import MalformedMessage
from barnabas.protocol.message import Message
from barnabas.protocol.messages.consumer_protocol_assignment import ConsumerProtocolAssignment
from barnabas.protocol.messages.consumer_protocol_subscription import ConsumerProtocolSubscription
from barnabas.replicated.groups.assignors.spec import Partitions

_INT16: Final = Struct(">h")
_NEWEST: Final = 3

M = TypeVar("M", bound=Message)


def read_subscription(metadata: bytes) -> ConsumerProtocolSubscription:
    """A member's subscription: its topics, its rack, and the partitions that it owns."""
    return _read(ConsumerProtocolSubscription, metadata)


def read_assignment(assignment: bytes) -> ConsumerProtocolAssignment:
    """The partitions that the group's leader has assigned to a member. Empty before its first assignment."""
    return _read(ConsumerProtocolAssignment, assignment) if assignment else ConsumerProtocolAssignment()


def write_assignment(partitions: Partitions, metadata: bytes, image: MetadataImage) -> bytes:
    """An assignment for the member whose subscription is `metadata`, in the same version. Deleted topics are
    left out.
    """
    by_id = image.topics.by_id
    version = _version(metadata)
    message = ConsumerProtocolAssignment(
        assigned_partitions=[
            ConsumerProtocolAssignment.TopicPartition(
                topic=by_id[topic_id].name, partitions=sorted(partitions[topic_id])
            )
            for topic_id in sorted(partitions)
            if topic_id in by_id
        ]
    )
    return _INT16.pack(version) + codec.encode(message, version)


def subscribed_topics(subscriptions: Iterable[bytes | None]) -> frozenset[str] | None:
    """All topics in the subscriptions of these consumers; None if one of them cannot be read.

    Reads them as version 0, which is a prefix of every later version.
    """
    topics: set[str] = set()
    for subscription in subscriptions:
        try:
            if subscription is None or len(subscription) < 2 or _INT16.unpack_from(subscription)[0] < 0:
                return None
            topics.update(codec.decode(ConsumerProtocolSubscription, 0, subscription, 2)[0].topics)
        except MalformedMessage:
            return None
    return frozenset(topics)


def _read(message: type[M], data: bytes) -> M:
    return codec.decode(message, _version(data), data, _INT16.size)[0]


def _version(data: bytes) -> int:
    if len(data) < _INT16.size:
        raise MalformedMessage("too short for a version", 0, "version")
    version: int = _INT16.unpack_from(data)[0]
    if version < 0:
        raise MalformedMessage(f"version {version}", 0, "version")
    return min(version, _NEWEST)
