"""Keeps the object `topic` of each tiered topic up to date. Any leader of a partition with remote records writes it."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Final

import trio
from msgspec.structs import replace

from barnabas.storage.bucket.errors import Conflict, Missing
from barnabas.storage.remote.documents import CorruptObject, decode, encode
from barnabas.storage.remote.names import TOPIC, topic_folder
from barnabas.storage.remote.topic import TopicDescription

if TYPE_CHECKING:
    from barnabas.metadata.image import MetadataImage
    from barnabas.runtime.async_bucket import AsyncBucket


class Descriptions:
    def __init__(self, bucket: AsyncBucket, cluster_id: str, image: Callable[[], MetadataImage]) -> None:
        self._bucket: Final = bucket
        self._cluster_id: Final = cluster_id
        self._image: Final = image
        self._written: dict[bytes, TopicDescription] = {}
        self._locks: dict[bytes, trio.Lock] = {}

    def is_current(self, topic_id: bytes) -> bool:
        """Whether this broker knows that the bucket has its description of the topic, or a newer one."""
        return self._written.get(topic_id) == _describe(self._image(), topic_id)

    async def write(self, topic_id: bytes) -> None:
        """Make the object current. Raises BucketError, also if it says that the topic was deleted since."""
        async with self._locks.setdefault(topic_id, trio.Lock()):
            image = self._image()
            wanted = _describe(image, topic_id)
            if wanted is None or self.is_current(topic_id):
                return
            name = self._name(topic_id)
            found, version = await self._read(name)
            is_newer = found is not None and (found.metadata_epoch, found.metadata_offset) > (image.epoch, image.offset)
            if found is not None and is_newer and found.deleted:
                raise Conflict(self._bucket.url, name, "the topic was deleted")
            if found is None or not (is_newer or replace(found, metadata_offset=-1, metadata_epoch=-1) == wanted):
                await self._bucket.swap(name, encode(dated(wanted, image)), version)
            if topic_id in self._locks:
                self._written[topic_id] = wanted

    def _name(self, topic_id: bytes) -> str:
        return f"{topic_folder(self._cluster_id, topic_id)}/{TOPIC}"

    async def _read(self, name: str) -> tuple[TopicDescription | None, str | None]:
        try:
            data, version = await self._bucket.get(name)
        except Missing:
            return None, None
        try:
            return decode(data, TopicDescription, name), version
        except CorruptObject:
            return None, version  # the metadata has all that it said

    def forget(self, topic_id: bytes) -> None:
        """This broker has no replica of the topic any more."""
        self._written.pop(topic_id, None)
        self._locks.pop(topic_id, None)


def dated(description: TopicDescription, image: MetadataImage) -> TopicDescription:
    """The description with the image's place in the metadata log."""
    return replace(description, metadata_offset=image.offset, metadata_epoch=image.epoch)


def _describe(image: MetadataImage, topic_id: bytes) -> TopicDescription | None:
    topic = image.topics.by_id.get(topic_id)
    if topic is None:
        return None
    first = topic.partitions[0]
    configs = dict(sorted(image.configs.of_topic(topic.name).items()))
    return TopicDescription(topic.name, len(topic), len(first.replicas) - len(first.adding_replicas), configs)
