"""The topics of a member of a consumer group: those that it names, and those that match its pattern.

A subscription has only names. Their ids come from the cluster's image, and topics that do not exist are ignored until
they do. The group keeps a hash of all topics that its members subscribe to (KIP-1101). Leaders and ISRs change all the
time, and the hash shows whether a metadata change requires a new assignment. The hash covers everything that an
assignor could use: names, ids, numbers of partitions, and the racks of their replicas. It differs from Apache Kafka's,
but only the coordinator compares it.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from hashlib import blake2b

import msgspec

from barnabas.metadata.image import MetadataImage
from barnabas.metadata.topics import Topic

_HASH_BYTES = 8


class ResolvedPattern(msgspec.Struct, frozen=True):
    """The topics that matched a pattern in the metadata at `version` (an offset), looked up at `timestamp_ms`."""

    topics: frozenset[str]
    version: int
    timestamp_ms: int


class SubscribedTopics(msgspec.Struct, frozen=True):
    """The ids of the topics of one subscription, looked up on demand."""

    image: MetadataImage
    names: frozenset[str]
    pattern: frozenset[str] = frozenset()

    @classmethod
    def of(
        cls,
        image: MetadataImage,
        names: frozenset[str],
        pattern: str | None,
        patterns: Mapping[str, ResolvedPattern],
    ) -> SubscribedTopics:
        """The topics with these names, and those that match this pattern. A pattern that was not looked up yet matches
        none.
        """
        resolved = patterns.get(pattern) if pattern else None
        return cls(image, names, frozenset() if resolved is None else resolved.topics)

    def __contains__(self, topic_id: object) -> bool:
        topic = self.image.topics.by_id.get(topic_id) if isinstance(topic_id, bytes) else None
        return topic is not None and (topic.name in self.names or topic.name in self.pattern)

    def __iter__(self) -> Iterator[bytes]:
        ids = self.image.topics.ids
        return (ids[name] for name in sorted(self.names | self.pattern) if name in ids)


class MetadataHashes:
    """Hashes of topics, kept until the topics change."""

    def __init__(self) -> None:
        self._topics: dict[str, tuple[Topic, bytes]] = {}

    def of(self, names: Iterable[str], image: MetadataImage) -> int:
        """The hash of all these topics as a signed 64-bit integer, or 0 if none of them exists."""
        found = [topic for name in sorted(names) if (topic := image.topics.by_name(name)) is not None]
        if not found:
            return 0
        together = blake2b(b"".join(self._topic(topic, image) for topic in found), digest_size=_HASH_BYTES)
        return int.from_bytes(together.digest(), "big", signed=True)

    def forget(self, name: str) -> None:
        """The topic was deleted."""
        self._topics.pop(name, None)

    def _topic(self, topic: Topic, image: MetadataImage) -> bytes:
        known = self._topics.get(topic.name)
        if known is not None and known[0] is topic:
            return known[1]
        value = _topic_hash(topic, image)
        self._topics[topic.name] = (topic, value)
        return value


def _topic_hash(topic: Topic, image: MetadataImage) -> bytes:
    brokers = image.cluster.brokers
    racks = [
        sorted(brokers[broker_id].rack or "" for broker_id in partition.replicas if broker_id in brokers)
        for partition in topic
    ]
    facts = repr((topic.name, topic.id, len(topic), racks))
    return blake2b(facts.encode(), digest_size=_HASH_BYTES).digest()
