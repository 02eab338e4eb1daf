"""Reads all objects of a backup's points, and checks them. A chunk that several points share is read once."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from barnabas.backup.format import CATALOG, Chunk, Point, chunk_name, metadata_name
from barnabas.backup.saving.logs import AT_ONCE
from barnabas.backup.store import Store
from barnabas.operations.events import Notice, Progress, Report, ignore
from barnabas.operations.tier.access import BucketFailed, for_all
from barnabas.protocol.records.batch import CorruptRecords, iter_batches


@dataclass(frozen=True, slots=True)
class Problem:
    """What is wrong, and the points that it spoils."""

    text: str
    points: Sequence[int]


@dataclass(frozen=True, slots=True)
class Verified:
    """`size` is the number of bytes in the `chunks` that were read."""

    points: int
    chunks: int
    size: int
    problems: Sequence[Problem]
    sound_points: Sequence[int]


async def verify_backup(store: Store, report: Report = ignore) -> Verified:
    """A run may go on meanwhile. The points that it removes do not count."""
    numbers = [each.number for each in await store.points()]
    if await store.catalog() is None:
        report(Notice(f"{store.url} has lost its {CATALOG}. The next run writes it again from the points' manifests."))
    spoilt: defaultdict[str, list[int]] = defaultdict(list)
    users: dict[tuple[str, int, Chunk], int] = {}  # each chunk's points, as one bit for each of `numbers`
    for index, number in enumerate(numbers):
        try:
            point = await store.point(number)
            for key in _chunks(point):
                users[key] = users.get(key, 0) | 1 << index
            if point.metadata is not None:
                await store.checked(metadata_name(number), point.metadata.size, point.metadata.checksum)
        except BucketFailed as error:
            spoilt[str(error)].append(number)
    total, done = sum(chunk.size for _, _, chunk in users), 0

    async def check(key: tuple[str, int, Chunk]) -> None:
        nonlocal done
        try:
            _check_batches(await store.chunk(*key), key[2])
        except (BucketFailed, CorruptRecords) as error:
            text = str(error) if isinstance(error, BucketFailed) else f"{store.url}/{chunk_name(*key)}: {error}"
            spoilt[text] += [number for index, number in enumerate(numbers) if users[key] >> index & 1]
        done += key[2].size
        report(Progress(done, total))

    await for_all(list(users), check, at_once=AT_ONCE)
    report(Progress(total, total, is_last=True))
    remaining = {each.number for each in await store.points()}
    problems = [Problem(text, sorted(remaining.intersection(found))) for text, found in sorted(spoilt.items())]
    sound = sorted(remaining.intersection(numbers).difference(*spoilt.values()))
    return Verified(len(numbers), len(users), total, [each for each in problems if each.points], sound)


def _chunks(point: Point) -> Iterator[tuple[str, int, Chunk]]:
    for topic in point.topics:
        for number, partition in enumerate(topic.partitions):
            end = min(partition.start, partition.chunks[0].start) if partition.chunks else partition.start
            starts = [*(chunk.start for chunk in partition.chunks), partition.end]
            if starts != [end, *(chunk.end for chunk in partition.chunks)]:
                raise BucketFailed(f"the chunks of {topic.name}-{number} do not cover its offsets")
            yield from ((topic.name, number, chunk) for chunk in partition.chunks)


def _check_batches(data: bytes, chunk: Chunk) -> None:
    position, size = chunk.start, 0
    for batch in iter_batches(data):
        if (batch.base_offset if size else batch.last_offset) < position or not batch.verify_crc():
            raise CorruptRecords(f"the batch at offset {batch.base_offset} is corrupt or out of order")
        position, size = batch.next_offset, size + batch.size
    if (position, size) != (chunk.end, chunk.size):
        raise CorruptRecords(f"its batches end at offset {position}, and not at {chunk.end}")
