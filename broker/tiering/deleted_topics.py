"""Removes the objects of deleted topics.

Only the metadata log's word that a topic was deleted starts this, never a topic's absence. Each broker records the
topic in its log directories as soon as it learns of the deletion, so the intention survives a crash, a snapshot and a
bucket that is down. One broker begins at once, and the others soon find nothing left. A tombstone stays until a second
pass has removed what late requests have written.
"""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial
from math import inf
from typing import TYPE_CHECKING, Final

import trio

from barnabas.broker.tiering.descriptions import dated
from barnabas.protocol.types import parse_uuid, uuid_text
from barnabas.runtime.logging import get_logger
from barnabas.storage.bucket.errors import BucketError
from barnabas.storage.disk.checkpoint import CorruptCheckpoint, format_checkpoint, parse_checkpoint
from barnabas.storage.disk.disk import StorageError
from barnabas.storage.remote.decisions import LATE_REQUEST_MS
from barnabas.storage.remote.documents import encode
from barnabas.storage.remote.names import TOPIC, topic_folder
from barnabas.storage.remote.topic import TopicDescription

if TYPE_CHECKING:
    from barnabas.broker.metadata.loader import DeletedTopic
    from barnabas.broker.tiering.resources import Resources
    from barnabas.runtime.async_bucket import AsyncBucket
    from barnabas.storage.disk.waiting import Steps

log = get_logger(__name__)

FILE_NAME: Final = "remote-deletion-checkpoint"
_SIGNS: Final = frozenset({"remote.storage.enable", "remote.log.delete.on.disable"})
"""A topic with one of these settings may have objects."""
_TURN_SECONDS: Final = 10.0


class DeletedTopics:
    """`first_delay`: seconds from the broker's start to its first request."""

    def __init__(self, resources: Resources, bucket: AsyncBucket, first_delay: float) -> None:
        self._resources: Final = resources
        self._context: Final = resources.context
        self._bucket: Final = bucket
        self._first_delay = first_delay
        self._names: dict[bytes, str] = self._read()
        self._due: dict[bytes, float] = dict.fromkeys(self._names, -inf)
        self._swept: set[bytes] = set()
        self._is_recorded, self._is_writing = True, False
        self._added = trio.Event()

    def add(self, topics: Mapping[bytes, DeletedTopic]) -> None:
        """These topics were deleted."""
        new = {
            topic_id: topic.name
            for topic_id, topic in topics.items()
            if topic_id not in self._names and not _SIGNS.isdisjoint(topic.config_names)
        }
        if new:
            brokers = self._context.image().cluster.brokers.values()
            turn = sum(broker.active and broker.id < self._context.broker_id for broker in brokers)
            self._names |= new
            self._due |= dict.fromkeys(new, trio.current_time() + turn * _TURN_SECONDS)
            self._is_recorded = False
            self._write_tombstones()
            self._added.set()

    async def run(self) -> None:
        """Remove objects, for ever."""
        if self._due:
            await trio.sleep(self._first_delay)
        failures = 0
        while True:
            self._added = trio.Event()
            for topic_id in [each for each, due in self._due.items() if due <= trio.current_time()]:
                try:
                    await self._sweep(topic_id)
                except BucketError as error:
                    failures += 1
                    self._resources.counters[self._names[topic_id]].delete_errors += 1
                    self._resources.failed(self, f"the deleted topic {self._names[topic_id]}", str(error))
                    await trio.sleep(self._resources.pause_after(failures))
                else:
                    failures = 0
                    self._resources.recovered(self)
            self._write_tombstones()
            with trio.move_on_at(min(self._due.values(), default=inf)):
                await self._added.wait()

    async def _sweep(self, topic_id: bytes) -> None:
        if topic_id in self._context.image().topics.by_id:  # the controllers were restored from an earlier backup
            self._forget(topic_id)
            return
        folder, is_last = topic_folder(self._context.cluster_id, topic_id), topic_id in self._swept
        tombstone = f"{folder}/{TOPIC}"
        listed = await self._bucket.objects(folder)
        if listed and not is_last:
            description = TopicDescription(self._names[topic_id], deleted=True)
            await self._bucket.put(tombstone, encode(dated(description, self._context.image())))
        has_tombstone = bool(listed)
        while names := [each.name for each in listed if each.name != tombstone]:
            await self._bucket.delete(names)
            listed = await self._bucket.objects(folder, listed[-1].name)
        if not is_last:
            self._swept.add(topic_id)
            self._due[topic_id] = trio.current_time() + LATE_REQUEST_MS / 1000
            return
        if has_tombstone:
            await self._bucket.delete([tombstone])
            log.info("the objects of a deleted topic are removed", topic=self._names[topic_id])
        self._forget(topic_id)

    def _forget(self, topic_id: bytes) -> None:
        del self._names[topic_id], self._due[topic_id]
        self._swept.discard(topic_id)
        self._is_recorded = False

    def _read(self) -> dict[bytes, str]:
        names: dict[bytes, str] = {}
        for directory in self._context.directories.logs.online:
            try:
                data = directory.disk.read_file(FILE_NAME)
                names |= {parse_uuid(text): name for text, name in ([] if data is None else parse_checkpoint(data))}
            except (StorageError, CorruptCheckpoint, ValueError) as error:
                log.warning("a list of deleted topics is not used", directory=directory.path, reason=str(error))
        return names

    def _write_tombstones(self) -> None:
        if not self._is_recorded and not self._is_writing:
            self._context.background.start(self._write(), shield=True)

    def _write(self) -> Steps[None]:
        self._is_writing, has_failed = True, False
        while not self._is_recorded:
            data = format_checkpoint(f"{uuid_text(topic_id)} {name}" for topic_id, name in self._names.items())
            self._is_recorded = True
            for directory in self._context.directories.logs.online:
                try:
                    yield partial(directory.disk.write_file, FILE_NAME, data)
                except StorageError as error:
                    has_failed = True
                    self._context.replicas.storage_failed(error)
        self._is_writing, self._is_recorded = False, not has_failed
