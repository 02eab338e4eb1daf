"""The mirror links in the cluster's image, with the topics that they copy."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

import msgspec
from msgspec.structs import replace

from barnabas.metadata.maps import Map
from barnabas.metadata.mirror_records import (
    MirrorLinkRecord,
    MirrorPartitionRecord,
    MirrorState,
    MirrorTopicRecord,
    RemoveMirrorLinkRecord,
)

KNOWS_LINKS: Final = "barnabas.mirror.links"
"""A name among the features of a node's registration: the controllers of 0.6 demand it. It never gets a level."""

MirrorRecord = MirrorLinkRecord | RemoveMirrorLinkRecord | MirrorTopicRecord | MirrorPartitionRecord


def acl_prefix(link: MirrorLinkRecord) -> bytes:
    """The first bytes in the ids of the ACLs that the link has copied. A link removes only those."""
    return link.link_id[:8]


class MirrorsImage(msgspec.Struct, frozen=True):
    """Links by name, topics by id, and partitions by their topic's id and their index."""

    links: Map[str, MirrorLinkRecord] = msgspec.field(default=Map())
    topics: Map[bytes, MirrorTopicRecord] = msgspec.field(default=Map())
    partitions: Map[bytes, Map[int, MirrorPartitionRecord]] = msgspec.field(default=Map())

    def is_read_only(self, topic_id: bytes) -> bool:
        """Whether only a link may write to the topic."""
        topic = self.topics.get(topic_id)
        return topic is not None and topic.state != MirrorState.WRITABLE

    def topics_of(self, link: str) -> list[MirrorTopicRecord]:
        """The link's topics in any state, ordered by id."""
        return [self.topics[topic_id] for topic_id in sorted(self.topics) if self.topics[topic_id].link == link]

    def partition(self, topic_id: bytes, index: int) -> MirrorPartitionRecord:
        """The state of a mirrored topic's partition."""
        known = self.partitions.get(topic_id)
        found = None if known is None else known.get(index)
        return found or MirrorPartitionRecord(topic_id=topic_id, partition_id=index)

    def changed_by(self, record: MirrorRecord) -> MirrorsImage:
        """The image after one more record."""
        match record:
            case MirrorLinkRecord():
                return replace(self, links=self.links.set(record.name, record))
            case RemoveMirrorLinkRecord():
                former = {topic.topic_id: replace(topic, link="") for topic in self.topics_of(record.name)}
                return replace(self, links=self.links.delete(record.name), topics=self.topics.update(former))
            case MirrorTopicRecord():
                return replace(self, topics=self.topics.set(record.topic_id, record))
            case MirrorPartitionRecord():
                known = self.partitions.get(record.topic_id, Map()).set(record.partition_id, record)
                return replace(self, partitions=self.partitions.set(record.topic_id, known))

    def without_topic(self, topic_id: bytes) -> MirrorsImage:
        """The image after any topic was deleted."""
        if topic_id not in self.topics:
            return self
        partitions = self.partitions.delete(topic_id) if topic_id in self.partitions else self.partitions
        return replace(self, topics=self.topics.delete(topic_id), partitions=partitions)

    def records(self) -> Iterator[MirrorRecord]:
        """The links, and then each topic with its partitions."""
        yield from (self.links[name] for name in sorted(self.links))
        for topic_id in sorted(self.topics):
            yield self.topics[topic_id]
            known = self.partitions.get(topic_id, Map())
            yield from (known[index] for index in sorted(known))
