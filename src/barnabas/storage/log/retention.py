"""Chooses the old segments that a log may delete: by age, by size, and below a raised start offset."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import takewhile
from typing import Final

from msgspec.structs import replace

from barnabas.storage.config import LogConfig
from barnabas.storage.segments.segment import Segment

_HOUR_MS: Final = 3_600_000


def expired_segments(
    segments: Sequence[Segment], config: LogConfig, high_watermark: int, end_offset: int, now_ms: int
) -> int:
    """The number of segments, from the oldest on, that have expired under `retention.bytes` and `retention.ms`. This
    may be all of them.

    A segment's age counts from its newest timestamp, or from its last append if that is later (`append_times.py`).
    Segments that reach beyond the high watermark stay, and so do all segments of a topic that is only compacted.
    """
    if not config.delete:
        return 0
    return max(
        _by_size(segments, config, high_watermark, end_offset),
        _by_age(segments, config, high_watermark, end_offset, now_ms),
    )


def expired_with_remote_part(
    segments: Sequence[Segment], config: LogConfig, high_watermark: int, end_offset: int, now_ms: int
) -> int:
    """Like `expired_segments`, but only those that expire together with all earlier records, whatever the bucket has.

    So retention goes on while the bucket is down. Old timestamps in a local segment say nothing about the records
    before it. But these were written before the segment was made or opened.
    """
    if not config.delete:
        return 0
    remote_latest = segments[0].created_ms + min(config.message_timestamp_after_max_ms, _HOUR_MS)
    is_old = now_ms - remote_latest > config.retention_ms
    by_age = _by_age(segments, config, high_watermark, end_offset, now_ms) if is_old else 0
    return max(_by_size(segments, config, high_watermark, end_offset), by_age)


def locally_expired_segments(
    segments: Sequence[Segment], config: LogConfig, high_watermark: int, end_offset: int, now_ms: int
) -> int:
    """Like `expired_segments`, under `local.retention.bytes` and `local.retention.ms`.

    These also apply with an empty `cleanup.policy`, under which the bucket keeps everything. A segment is at least
    as old as the next one, so a timestamp in the future does not hold it, and all later ones, on the disk. Nor does
    a late append: the bucket keeps those records, and a backfill may be larger than the disk.
    """
    local = replace(
        config,
        cleanup_policy=config.cleanup_policy or ("delete",),
        retention_ms=config.effective_local_retention_ms,
        retention_bytes=config.effective_local_retention_bytes,
    )
    if not local.delete:
        return 0
    count = _by_size(segments, local, high_watermark, end_offset)
    if local.retention_ms >= 0:
        replicated = segments[: _replicated(segments, high_watermark, end_offset)]
        oldest_ms = now_ms - local.retention_ms
        count = max(count, len(list(takewhile(lambda each: newest_timestamp(each) < oldest_ms, replicated))))
        for number, later in enumerate(segments[1 : len(replicated) + 1], 1):
            if now_ms - later.created_ms <= local.retention_ms:
                break
            count = max(count, number)
    return count


def _replicated(segments: Sequence[Segment], high_watermark: int, end_offset: int) -> int:
    """The number of segments with records that end at the high watermark or before."""
    count = 0
    for number, segment in enumerate(segments):
        last = number + 1 == len(segments)
        if (end_offset if last else segments[number + 1].base_offset) > high_watermark or (last and not segment.size):
            break
        count += 1
    return count


def _by_size(segments: Sequence[Segment], config: LogConfig, high_watermark: int, end_offset: int) -> int:
    if config.retention_bytes < 0:
        return 0
    excess, count = sum(segment.size for segment in segments) - config.retention_bytes, 0
    for segment in segments[: _replicated(segments, high_watermark, end_offset)]:
        excess -= segment.size
        if excess < 0:
            break
        count += 1
    return count


def _by_age(segments: Sequence[Segment], config: LogConfig, high_watermark: int, end_offset: int, now_ms: int) -> int:
    if config.retention_ms < 0:
        return 0
    count = 0
    for segment in segments[: _replicated(segments, high_watermark, end_offset)]:
        appended_ms = segment.appended_ms
        if appended_ms - now_ms > max(config.retention_ms, _HOUR_MS):
            # A clock that was far ahead for a while must not keep this segment, and all later ones, for years.
            appended_ms = segments[min(count + 1, len(segments) - 1)].created_ms
        latest = max(segment.read_max_timestamp(), appended_ms) if appended_ms else newest_timestamp(segment)
        if now_ms - latest <= config.retention_ms:
            break
        count += 1
    return count


def newest_timestamp(segment: Segment) -> int:
    """If no record has one, the time when the segment was made or opened."""
    latest = segment.read_max_timestamp()
    return latest if latest >= 0 else segment.created_ms
