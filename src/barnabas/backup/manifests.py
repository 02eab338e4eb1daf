"""What follows from the manifests of points. Pure."""

from __future__ import annotations

from collections.abc import Iterator

from barnabas.backup.format import Point, PointSummary, chunk_name, run_of


def summary_of(point: Point, host: str, added: int) -> PointSummary:
    return PointSummary(
        number=point.number,
        cluster_id=point.cluster_id,
        started_ms=point.started_ms,
        finished_ms=point.finished_ms,
        host=host,
        topics=len(point.topics),
        size=sum(partition.size for topic in point.topics for partition in topic.partitions),
        added=added,
        missing=len(point.missing),
        has_metadata=point.metadata is not None,
        is_inexact=bool(point.inexact),
    )


def chunk_names(point: Point) -> Iterator[str]:
    for topic in point.topics:
        for number, partition in enumerate(topic.partitions):
            yield from (chunk_name(topic.name, number, chunk) for chunk in partition.chunks)


def is_continued_by(point: Point, later: Point) -> bool:
    """Whether `later` has only chunks of this point or of later runs, as the removal of old objects needs."""
    return all((run_of(name) or 0) > point.number for name in set(chunk_names(later)).difference(chunk_names(point)))
