"""Which clusters and topics a bucket holds. This needs no cluster."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial

from barnabas.operations.errors import InvalidInput
from barnabas.operations.tier.access import bucket_failures, folders_in, for_all, read_document, read_head
from barnabas.operations.wording import listed
from barnabas.protocol.types import parse_uuid
from barnabas.runtime.async_bucket import AsyncBucket
from barnabas.storage.remote.documents import CorruptObject
from barnabas.storage.remote.head import Head
from barnabas.storage.remote.names import TOPIC, cluster_folder
from barnabas.storage.remote.topic import TopicDescription


@dataclass(frozen=True, slots=True)
class StoredPartition:
    """The records of a partition in the bucket: the offsets from `start_offset` up to, but without, `end_offset`."""

    partition: int
    start_offset: int = 0
    end_offset: int = 0
    bytes: int = 0
    segments: int = 0
    latest_timestamp: int | None = None
    """Of its records, in ms."""
    leader_epoch: int = -1
    """Of the last leader that wrote to the bucket."""
    restored_from: str | None = None
    """The `folder` of the topic that this one is a copy of."""
    error: str | None = None
    """Why the partition's head cannot be read."""


@dataclass(frozen=True, slots=True)
class StoredTopic:
    """A topic in a bucket. `name` is None if its description is missing or corrupt, as during a restore."""

    cluster_id: str
    topic_id: str
    name: str | None = None
    replication_factor: int = 0
    settings: Mapping[str, str] = field(default_factory=dict)
    partitions: Sequence[StoredPartition] = ()
    is_deleted: bool = False
    """Whether the topic was deleted, so that its objects are gone or going."""
    error: str | None = None
    """Why its description cannot be read."""

    @property
    def folder(self) -> str:
        """Where its objects are, below the bucket's prefix."""
        return f"{self.cluster_id}/{self.topic_id}"

    @property
    def bytes(self) -> int:
        """The size of its records."""
        return sum(each.bytes for each in self.partitions)


async def bucket_contents(
    bucket: AsyncBucket, topics: Collection[str] = (), *, cluster_id: str | None = None
) -> list[StoredTopic]:
    """The topics in the bucket, by cluster and name. `topics` are names or topic ids, and none means all.

    Raises InvalidInput if one of them, or the cluster, is not there.
    """
    topics = [topics] if isinstance(topics, str) else topics
    cluster_id = None if cluster_id is None else cluster_folder(cluster_id)
    with bucket_failures():
        clusters = await folders_in(bucket, "")
        if cluster_id is not None and cluster_id not in clusters:
            raise InvalidInput(f"{bucket.url} has no cluster {cluster_id}; it has {listed(clusters) or 'none'}")
        folders = [
            StoredTopic(cluster, topic_id)
            for cluster in (clusters if cluster_id is None else [cluster_id])
            for topic_id in await folders_in(bucket, cluster)
            if _is_id(topic_id)
        ]
        found = await for_all(folders, partial(_described, bucket))
        if unknown := set(topics) - {key for each in found for key in (each.name, each.topic_id)}:
            raise InvalidInput(f"{bucket.url} has no topic {listed(sorted(unknown))}")
        chosen = [each for each in found if not topics or each.name in topics or each.topic_id in topics]
        chosen = await for_all(chosen, partial(_with_heads, bucket), at_once=4)
    # Under too short a prefix, a cluster's folder looks like that of a topic with nothing in it.
    chosen = [each for each in chosen if each.name is not None or each.error or each.partitions]
    return sorted(chosen, key=lambda each: (each.cluster_id, each.name or "", each.topic_id))


def stored_partition(number: int, head: Head) -> StoredPartition:
    """What this head says."""
    log = head.log
    latest = None if log.max_timestamp < 0 else log.max_timestamp
    return StoredPartition(
        number, log.start, log.end, log.bytes, log.count, latest, head.leader_epoch, head.restored_from or None
    )


def _is_id(text: str) -> bool:
    try:
        parse_uuid(text)
    except ValueError:
        return False
    return True


async def _described(bucket: AsyncBucket, topic: StoredTopic) -> StoredTopic:
    try:
        found = await read_document(bucket, f"{topic.folder}/{TOPIC}", TopicDescription)
    except CorruptObject as error:
        return replace(topic, error=str(error))
    if found is None:
        return topic
    return replace(
        topic,
        name=found.name,
        replication_factor=found.replication_factor,
        settings=found.configs,
        partitions=[StoredPartition(number) for number in range(found.partitions)],
        is_deleted=found.deleted,
    )


async def _with_heads(bucket: AsyncBucket, topic: StoredTopic) -> StoredTopic:
    """The description may be older than the last partitions, so their folders count too."""
    present = {int(name) for name in await folders_in(bucket, topic.folder) if name.isascii() and name.isdecimal()}

    async def read(number: int) -> StoredPartition:
        try:
            head = await read_head(bucket, f"{topic.folder}/{number}") if number in present else None
        except CorruptObject as error:
            return StoredPartition(number, error=str(error))
        return stored_partition(number, head or Head())

    return replace(topic, partitions=await for_all(sorted({*range(len(topic.partitions)), *present}), read))
