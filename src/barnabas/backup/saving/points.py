"""Decides what a recovery point reuses from the previous run, what it verifies, and what `--keep` deletes. Pure."""

from __future__ import annotations

import zlib
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final

from msgspec.structs import replace

from barnabas.backup.format import CHUNKS, Group, Partition, Point, PointSummary, Topic, chunk_name, run_of
from barnabas.backup.saving.copying import NOT_SAVED, SMALL_BYTES, Cleaning
from barnabas.topic_settings import default_of

_LEAST_SHARE_BYTES: Final = 32 << 20


def cleaning_of(*versions: Topic) -> Cleaning:
    """The worst case of a topic's settings, at the last run and now."""
    return Cleaning(
        any("compact" in (topic.config("cleanup.policy") or "") for topic in versions),
        min(int(topic.config("delete.retention.ms") or default_of("delete.retention.ms")) for topic in versions),
        all(topic.name.endswith("-repartition") and topic.config("retention.ms") == "-1" for topic in versions),
    )


def continued(topic: Topic, old: Topic | None, sizes: Mapping[str, int]) -> tuple[list[Partition], list[str]]:
    """The saved partitions that the run can continue, and warnings. `sizes` has the objects in the bucket."""
    partitions, warnings = [NOT_SAVED] * len(topic.partitions), list[str]()
    if old is not None and old.id != topic.id:
        warnings.append(f"topic {topic.name} was recreated, so only earlier points have its old records")
    elif old is not None:
        for number, saved in enumerate(old.partitions[: len(partitions)]):
            if all(sizes.get(chunk_name(topic.name, number, chunk)) == chunk.size for chunk in saved.chunks):
                partitions[number] = saved
            else:
                warnings.append(f"{topic.name}-{number} has lost objects in the backup, so it is saved again")
    return partitions, warnings


def within_records(groups: Iterable[Group], topics: Iterable[Topic]) -> Iterator[Group]:
    """The groups with their offsets in these topics. A truncation may have left an offset beyond its log's end."""
    ends = {(topic.name, number): each.end for topic in topics for number, each in enumerate(topic.partitions)}
    for group in groups:
        known = (each for each in group.offsets if (each.topic, each.partition) in ends)
        offsets = tuple(replace(each, offset=min(each.offset, ends[each.topic, each.partition])) for each in known)
        if offsets or group.configs:
            yield replace(group, offsets=offsets)


def kept(points: Sequence[PointSummary], keep_ms: int | None, at_ms: int | None = None) -> tuple[PointSummary, ...]:
    """The newest point, the newest complete one, and those of the last `keep_ms` before `at_ms` or the newest."""
    if keep_ms is None or not points:
        return tuple(points)
    complete = next((each for each in reversed(points) if not each.missing), None)
    since = (points[-1].finished_ms if at_ms is None else at_ms) - keep_ms
    return tuple(each for each in points if each is complete or each is points[-1] or each.finished_ms >= since)


def deciding(points: Sequence[PointSummary]) -> Sequence[PointSummary]:
    """The oldest points, up to the first complete one that is not kept for that alone.

    A later point has only chunks of the last of these, or of later runs. So their manifests show which older chunks
    are needed, and a run need not read hundreds of manifests.
    """
    complete = [index for index, each in enumerate(points) if not each.missing]
    return points[: complete[0] + 1] if len(complete) > 1 else points


def is_whole(point: Point, sizes: Mapping[str, int]) -> bool:
    """Whether `sizes` has all its chunks."""
    return all(
        sizes.get(chunk_name(topic.name, number, chunk)) == chunk.size
        for topic in point.topics
        for number, partition in enumerate(topic.partitions)
        for chunk in partition.chunks
    )


def all_chunks(names: Iterable[str]) -> Iterator[str]:
    return (name for name in names if name.startswith(f"{CHUNKS}/"))


def due_for_check(sizes: Mapping[str, int], run: int, within_runs: int) -> list[str]:
    """The chunks that this run verifies. Any `within_runs` runs in a row verify all, and a small backup takes fewer.

    The number of shares is a power of two. So a chunk keeps its turn when that number changes with the backup's size.
    """
    cost = sum(max(size, SMALL_BYTES) for size in sizes.values())
    shares = 1 << (max(1, min(within_runs, cost // _LEAST_SHARE_BYTES)).bit_length() - 1)
    return [name for name in sizes if zlib.crc32(name.encode()) % shares == run % shares]


def garbage(names: Iterable[str], needed: set[str], last_run: int) -> list[str]:
    """The objects of runs up to `last_run` that are not needed. Objects of other programs stay."""
    return [name for name in names if name not in needed and (run := run_of(name)) is not None and run <= last_run]
