"""Finds remote segments for readers, keeps the recent indexes, and reports what cannot be read.

A replica's head may be old. That is safe: objects never change, and only the part of a head's history that the
replica's own log shares is used. If an object has gone since, a new head says whether it was meant to go.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from math import inf
from typing import TYPE_CHECKING, Final, TypeVar

import trio
from msgspec.structs import replace

from barnabas.runtime.logging import get_logger
from barnabas.storage.bucket.errors import BucketError, Missing
from barnabas.storage.disk.disk import StorageError
from barnabas.storage.remote.documents import CorruptObject
from barnabas.storage.remote.index import SegmentIndex
from barnabas.storage.remote.names import HEAD
from barnabas.storage.remote.segments import RemoteSegment

if TYPE_CHECKING:
    from barnabas.broker.tiering.reading.statistics import ReadStatistics
    from barnabas.broker.tiering.remote_log import RemoteLog, Served

log = get_logger(__name__)

T = TypeVar("T")

FAILURES: Final = (BucketError, CorruptObject, StorageError)
_KEPT_BYTES: Final = 16 << 20
"""The memory for indexes. The index of a gigabyte takes about 400 kB."""
_ABORTED_BYTES: Final = 200
"""The memory of one aborted transaction."""
_AT_ONCE: Final = 8
_HEADS_TRIED: Final = 3
_SAY_AGAIN_SECONDS: Final = 60.0


class Unreadable(Exception):
    """A read has failed, and the log says so. The text names the object."""


class Catalog:
    """Methods raise `FAILURES`, except `attempt`."""

    def __init__(self, statistics: ReadStatistics) -> None:
        self._statistics: Final = statistics
        self._kept: Final[dict[str, tuple[SegmentIndex, int]]] = {}
        """With their sizes, the least recently used first."""
        self._kept_bytes = 0
        self._coming: Final[dict[str, trio.Event]] = {}
        self._at_once: Final = trio.Semaphore(_AT_ONCE)
        self._said_at = -inf
        self._said: Final[set[str]] = set()

    async def attempt(self, remote: RemoteLog, work: Callable[[], Awaitable[T]]) -> T:
        """Do work that reads the bucket. Repeat it if it lacks an object and the head is old. Raises Unreadable."""
        try:
            for _ in range(_HEADS_TRIED - 1):
                before = remote.head
                try:
                    return await work()
                except Missing:
                    if await remote.read_head() == before:
                        raise
            return await work()
        except FAILURES as error:
            reason = self.report(remote, error)
        raise Unreadable(reason)

    def report(self, remote: RemoteLog, error: Exception) -> str:
        """Count a failure, and log it unless it was logged in the last minute. Returns its text."""
        reason = f"{remote.bucket.url}/{error}" if isinstance(error, CorruptObject) else str(error)
        if remote.partition.error:
            return reason  # the topic may have been deleted, with its objects
        corrupt = error.name if isinstance(error, CorruptObject | Missing) else ""
        self._statistics.errors += 1
        if corrupt:
            self._statistics.damaged += 1
            self._statistics.last_corrupt = corrupt
            remote.mark_corrupt(reason)
        if trio.current_time() >= self._said_at + _SAY_AGAIN_SECONDS:
            self._said_at = trio.current_time()
            self._said.clear()
        if corrupt not in self._said:  # all other failures count as one
            self._said.add(corrupt)
            event = "an object in the bucket is corrupt or missing" if corrupt else "remote records cannot be read"
            log.error(event, topic=remote.partition.topic, partition=remote.partition.index, reason=reason)
        return reason

    async def index_of(self, remote: RemoteLog, segment: RemoteSegment) -> SegmentIndex:
        """The segment's index. Readers that want the same one share a request."""
        name = remote.name_of(segment.index_key)
        while (coming := self._coming.get(name)) is not None:
            await coming.wait()
        kept = self._kept.pop(name, None)
        if kept is None:
            coming = self._coming[name] = trio.Event()
            try:
                index = await self._read_index(remote, segment)
            finally:
                del self._coming[name]
                coming.set()
            kept = index, 1024 + segment.index_size + _ABORTED_BYTES * len(index.aborted)
            self._kept_bytes += kept[1]
            while self._kept and self._kept_bytes > _KEPT_BYTES:
                self._kept_bytes -= self._kept.pop(next(iter(self._kept)))[1]
        self._kept[name] = kept
        return kept[0]

    async def _read_index(self, remote: RemoteLog, segment: RemoteSegment) -> SegmentIndex:
        async with self._at_once:
            self._statistics.requests += 1
            index = await remote.read_index(segment)
        self._statistics.bytes += segment.index_size
        if index.log_size != segment.log_size or not index.base_offset <= segment.start < index.end_offset:
            raise CorruptObject(remote.name_of(segment.index_key), "it describes another segment")
        return index

    def forget_all(self) -> None:
        """Give the memory back."""
        self._kept.clear()
        self._kept_bytes = 0


async def serving(remote: RemoteLog, offset: int) -> Served | None:
    """The segments from a remote offset on, or None if retention has removed it. Raises `FAILURES`."""
    served = await remote.serving(offset)
    if served is None and not is_deleted(remote, offset):
        reason = f"it is missing, or does not list offset {offset} of this replica's log"
        raise CorruptObject(remote.name_of(HEAD), reason)
    return served


def is_deleted(remote: RemoteLog, offset: int) -> bool:
    """Whether the offset is gone, by the log's start or by the head's. A replica's own start may follow later."""
    if offset < remote.partition.log.log_start_offset:
        return True
    return remote.head is not None and offset < remote.head.log.start and remote.known_to_serve(offset) is None


def in_lineage(segment: RemoteSegment, served: Served) -> RemoteSegment:
    """The segment without the records that an unclean election has taken from the replica's log."""
    return replace(segment, end=min(segment.end, served.end))
