"""Verifies a share of the chunks that a run builds on, and fetches a corrupt or lost one from the cluster again.

If the cluster sends the same bytes, they replace the object, and all points that have it are sound again.
"""

from __future__ import annotations

import sys
from collections.abc import MutableMapping, Sequence

from barnabas.backup.format import Chunk, Topic, checksum, chunk_name
from barnabas.backup.saving.copying import NOT_SAVED, Bounds, Cleaning, PartitionCopy
from barnabas.backup.saving.fetching import Fetcher, TopicDeleted
from barnabas.backup.saving.logs import AT_ONCE
from barnabas.backup.saving.points import due_for_check
from barnabas.backup.store import Lost, Store
from barnabas.client.cluster import Cluster
from barnabas.client.errors import ClientError
from barnabas.operations.events import Notice, Report
from barnabas.operations.tier.access import BucketFailed, for_all
from barnabas.protocol.records.batch import CorruptRecords

_Place = tuple[Topic, int, Chunk]


class Repairs:
    """`sizes` has the objects in the bucket. While a chunk is corrupt, it is taken out, so no new point has it."""

    def __init__(self, store: Store, sizes: MutableMapping[str, int], report: Report) -> None:
        self._store, self._sizes, self._report = store, sizes, report
        self._damaged: dict[str, _Place] = {}

    async def verify(self, topics: Sequence[Topic], run: int, within_runs: int) -> None:
        places = {
            chunk_name(topic.name, number, chunk): (topic, number, chunk)
            for topic in topics
            for number, partition in enumerate(topic.partitions)
            for chunk in partition.chunks
        }
        listed = {name: it[2].size for name, it in places.items() if self._sizes.get(name) == it[2].size}
        unread: list[BucketFailed] = []

        async def check(name: str) -> None:
            if unread:
                return
            try:
                await self._store.checked(name, listed[name], places[name][2].checksum)
            except Lost:
                del self._sizes[name]
            except BucketFailed as error:  # such as an object in an archive. The new point matters more.
                unread.append(error)

        await for_all(due_for_check(listed, run, within_runs), check, at_once=AT_ONCE)
        if unread:
            self._report(Notice(f"the run could not verify its share of the chunks: {unread[0]}"))
        self._damaged = {name: it for name, it in places.items() if self._sizes.get(name) != it[2].size}

    async def save_again(self, cluster: Cluster) -> list[str]:
        """Returns a sentence for each partition that stays corrupt in earlier points."""
        spoilt: dict[str, str] = {}
        unreachable: set[str] = set()
        fetcher = Fetcher(cluster)
        for name, (topic, number, chunk) in self._damaged.items():
            partition, data, why = f"{topic.name}-{number}", None, "the cluster no longer has the same records"
            try:
                if partition not in unreachable:
                    data = await _fetch_again(fetcher, topic, number, chunk)
            except (ClientError, CorruptRecords) as error:
                unreachable.add(partition)
                why = str(error)
            if data is None:
                text = f"earlier points lack records of {partition}: {name} is corrupt or lost, and {why}"
                spoilt.setdefault(partition, text)
            else:
                await self._store.bucket.put(name, data)
                self._sizes[name] = chunk.size
                self._report(Notice(f"{self._store.url}/{name} was corrupt or lost, and is saved again"))
        return list(spoilt.values())


async def _fetch_again(fetcher: Fetcher, topic: Topic, number: int, chunk: Chunk) -> bytes | None:
    """The chunk's very bytes, or None."""
    moved: list[str] = []
    copy = PartitionCopy(NOT_SAVED, Bounds(chunk.start, chunk.end, 0), Cleaning(False, sys.maxsize), moved.append)
    data = bytearray()
    while copy.fetch_offset is not None and len(data) < chunk.size and not moved:
        try:
            await fetcher.advance(topic, number, copy)
        except TopicDeleted:
            return None
        if (unstored := copy.unstored()) is not None:
            data += b"".join(unstored.pieces)
            copy.stored(Chunk(unstored.start, unstored.end, chunk.run, chunk.serial, 0, ""))
    return bytes(data) if len(data) == chunk.size and checksum(data) == chunk.checksum else None
