"""Determines which logs in this broker's directories the metadata assigns to it, and which it has taken away."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from barnabas.broker.metadata.cache import MetadataCache
from barnabas.broker.metadata.loader import MetadataLoader
from barnabas.metadata.records import DIRECTORY_LOST
from barnabas.metadata.uploads import UNKNOWN_UPLOADS, Uploaded
from barnabas.storage.config import LogConfig


class LogOwnership:
    def __init__(
        self, broker_id: int, cache: MetadataCache, loader: MetadataLoader, is_heir: Callable[[], bool]
    ) -> None:
        """`is_heir`: see `RestoredMetadata.is_heir`."""
        self._broker_id: Final = broker_id
        self._cache: Final = cache
        self._loader: Final = loader
        self._is_heir: Final = is_heir

    def wanted_topic_id(self, topic: str, partition: int) -> bytes | None:
        """The topic's id, if the newest image assigns the partition to this broker."""
        found = self._cache.image.topics.by_name(topic)
        state = None if found is None else found.partitions.get(partition)
        return state.topic_id if state is not None and self._broker_id in state.replicas else None

    def assigned_directory(self, topic: str, partition: int) -> bytes | None:
        """The id of the log directory that has this broker's replica, according to the newest image."""
        found = self._cache.image.topics.by_name(topic)
        state = None if found is None else found.partitions.get(partition)
        if state is not None and self._broker_id in state.emptied:
            return DIRECTORY_LOST  # the disk with its records may be back
        return None if state is None else state.directory(self._broker_id)

    def uploaded(self, topic: str, partition: int, config: LogConfig) -> int | None:
        """See `LogLoad.uploaded`."""
        image = self._cache.image
        state = image.topics.partition(self.wanted_topic_id(topic, partition) or b"", partition)
        if state is None or not config.remote_storage_enable:
            return 0
        is_known = image.features.records_uploads and state.uploaded != UNKNOWN_UPLOADS
        return Uploaded(*state.uploaded).end if is_known else None

    def is_given_up(self, topic: str, partition: int, topic_id: bytes) -> bool:
        """Whether the metadata log says that this replica should be deleted. Copies under other names do not count."""
        if self._loader.deleted_name(topic_id) == topic:
            return True
        topics = self._cache.image.topics
        state = topics.partition(topic_id, partition)
        is_removed = state is not None and self._broker_id in state.removed and topics.by_id[topic_id].name == topic
        return is_removed and self._is_heir()
