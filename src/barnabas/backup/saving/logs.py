"""Copies the logs of one run into the bucket, a few partitions at a time."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from itertools import count
from typing import Final

import trio
from msgspec.structs import replace

from barnabas.backup.format import Chunk, Partition, Topic, checksum, chunk_name
from barnabas.backup.saving.copying import Bounds, Cleaning, PartitionCopy, Unstored, small_tail
from barnabas.backup.saving.fetching import Fetcher, TopicDeleted
from barnabas.backup.saving.points import cleaning_of, continued
from barnabas.backup.saving.survey import Survey
from barnabas.backup.store import Store
from barnabas.client.cluster import Cluster
from barnabas.client.errors import ClientError
from barnabas.operations.events import Notice, Progress, Report
from barnabas.operations.tier.access import BucketFailed, for_all
from barnabas.protocol.records.batch import CorruptRecords
from barnabas.protocol.types import TopicPartition

AT_ONCE: Final = 4
"""Each partition that is being copied holds about one chunk in memory."""


class _Bytes:
    """A `Source` for the bucket."""

    def __init__(self, data: bytes | memoryview) -> None:
        self._view = memoryview(data)

    def read(self, position: int, size: int) -> memoryview:
        return self._view[position : position + size]


class Logs:
    """At any time, `topics` has only chunks that are in the bucket."""

    def __init__(self, store: Store, run: int, survey: Survey, report: Report) -> None:
        self._store, self._run, self._survey, self._report = store, run, survey, report
        self._topics: dict[str, Topic] = {}
        self._partitions: dict[str, list[Partition]] = {}
        self._cleaning: dict[str, Cleaning] = {}
        self._finished: set[TopicPartition] = set()
        self._serials = count()
        self._copied = self._total = 0
        self._written: dict[str, int] = {}
        self.added = 0
        """Bytes written."""

    def plan(self, topics: Sequence[Topic], old: Mapping[str, Topic], sizes: Mapping[str, int]) -> None:
        """Plan to copy these topics. `old` is what was last saved, and `sizes` has the objects of earlier runs."""
        self._topics, self._partitions = {topic.name: topic for topic in topics}, {}
        self._finished, self._copied, sizes = set(), 0, {**sizes, **self._written}
        for name, topic in self._topics.items():
            self._cleaning[name] = cleaning_of(topic, old.get(name, topic))
            self._partitions[name], warnings = continued(topic, old.get(name), sizes)
            for text in warnings:
                self._report(Notice(text))

    def topics(self) -> Iterator[Topic]:
        return (replace(topic, partitions=tuple(self._partitions[name])) for name, topic in self._topics.items())

    def is_finished(self, topic: Topic) -> bool:
        return all((topic.name, number) in self._finished for number in range(len(topic.partitions)))

    async def copy(self, cluster: Cluster, bounds: Mapping[TopicPartition, Bounds]) -> None:
        """A partition that cannot be read makes its topic missing. A failure of the bucket ends the run."""
        self._total = sum(_remaining(self._partitions[name][number], it) for (name, number), it in bounds.items())
        idle = [Fetcher(cluster) for _ in range(AT_ONCE)]

        async def copy_one(place: TopicPartition) -> None:
            fetcher, name = idle.pop(), place[0]
            try:
                if name in self._topics and ("topic", name) not in self._survey.missing:
                    await self._copy(fetcher, self._topics[name], place[1], bounds[place])
            except (ClientError, CorruptRecords) as error:
                self._survey.lacks("topic", name, error)
            except TopicDeleted:
                if self._topics.pop(name, None) is not None:
                    self._report(Notice(f"topic {name} was deleted during the run, so the point does not have it"))
            idle.append(fetcher)

        await for_all(list(bounds), copy_one, at_once=AT_ONCE)
        self._report(Progress(self._total, self._total, is_last=True))

    async def _copy(self, fetcher: Fetcher, topic: Topic, number: int, bounds: Bounds) -> None:
        name, partitions = topic.name, self._partitions[topic.name]

        def warn(text: str) -> None:
            self._report(Notice(f"{name}-{number}: {text}"))

        copy = PartitionCopy(partitions[number], bounds, self._cleaning[name], warn)
        while copy.fetch_offset is not None:
            await fetcher.advance(topic, number, copy)
            if (unstored := copy.unstored()) is not None:
                copy.stored(await self._write(name, number, unstored))
                self._copied += _remaining(partitions[number], bounds) - _remaining(copy.saved, bounds)
                self._report(Progress(max(self._copied, 0), self._total))
                partitions[number], unstored = copy.saved, None  # frees the chunk before the next fetch
        partitions[number] = copy.finish()
        if tail := small_tail(copy.saved):
            partitions[number] = await self._merged(name, number, copy.saved, tail)
        self._finished.add((name, number))
        await trio.lowlevel.checkpoint()

    async def _merged(self, topic: str, number: int, partition: Partition, tail: Sequence[Chunk]) -> Partition:
        try:
            pieces = [memoryview(await self._store.chunk(topic, number, chunk)) for chunk in tail]
        except BucketFailed as error:
            self._survey.lacks("topic", topic, f"{error}. If that lasts, save all records again with a full run")
            return partition
        chunk = await self._write(topic, number, Unstored(tail[0].start, tail[-1].end, pieces))
        return replace(partition, chunks=(*partition.chunks[: -len(tail)], chunk))

    async def _write(self, topic: str, number: int, content: Unstored) -> Chunk:
        data = content.pieces[0] if len(content.pieces) == 1 else b"".join(content.pieces)
        chunk = Chunk(content.start, content.end, self._run, next(self._serials), len(data), checksum(data))
        await self._store.bucket.put_file(chunk_name(topic, number, chunk), _Bytes(data), len(data))
        self._written[chunk_name(topic, number, chunk)] = len(data)
        self.added += len(data)
        return chunk


def _remaining(saved: Partition, bounds: Bounds) -> int:
    return max(0, bounds.end - max(saved.end, bounds.start))
