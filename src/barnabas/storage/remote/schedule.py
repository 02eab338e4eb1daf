"""When a tiered log's segments go to the bucket, and when its records expire in both tiers together."""

from __future__ import annotations

from collections.abc import Sequence
from math import inf
from typing import NamedTuple

from barnabas.storage.config import LogConfig
from barnabas.storage.remote.head import Head, History
from barnabas.storage.remote.segments import Entry, Pages, RemoteSegment, Run, after, entries_of, first_unexpired


class LocalSegment(NamedTuple):
    """A local segment, or the part of it that the bucket lacks."""

    end: int
    bytes: int
    max_timestamp: int
    appended_ms: int = 0


def is_due(config: LogConfig, segment: LocalSegment, later_bytes: int, now_ms: int) -> bool:
    """Whether a closed segment has waited for `remote.copy.lag.ms` or `.bytes`. -1 stands for the local retention."""
    lag_ms, lag_bytes = config.remote_copy_lag_ms, config.remote_copy_lag_bytes
    lag_ms = config.effective_local_retention_ms if lag_ms == -1 else lag_ms
    lag_bytes = config.effective_local_retention_bytes if lag_bytes == -1 else lag_bytes
    age_ms = now_ms - segment.max_timestamp
    return (lag_ms >= 0 and not 0 <= age_ms < lag_ms) or 0 <= lag_bytes <= later_bytes


def next_deadline_ms(head: Head, local: Sequence[LocalSegment], config: LogConfig, now_ms: int) -> float:
    """Before this time no segment becomes due or expires, unless the log, the head or the settings change."""
    if head.abandoned or head.set_aside:
        return now_ms
    segments: list[Entry | LocalSegment] = [*head.log.entries[:1], *local]
    times = [each.max_timestamp for each in segments] + [each.appended_ms for each in segments if each.appended_ms]
    waits = (config.retention_ms, config.effective_local_retention_ms, config.remote_copy_lag_ms)
    return min((time + wait for time in times for wait in waits if wait >= 0 and time + wait >= now_ms), default=inf)


def oldest_retained_timestamp(config: LogConfig, now_ms: int) -> int | None:
    """Segments with only earlier records have expired. None if there is no limit."""
    return now_ms - config.retention_ms if config.delete and config.retention_ms >= 0 else None


def retained_from(remote: History, local: Sequence[LocalSegment], config: LogConfig, now_ms: int, pages: Pages) -> int:
    """The log's start under `retention.ms` and `retention.bytes`. `local` follows `remote`. Raises PageNeeded."""
    start = remote.start
    if (oldest := oldest_retained_timestamp(config, now_ms)) is not None:
        start = max(start, _by_age(remote, local, oldest, pages))
    if config.delete and config.retention_bytes >= 0:
        start = max(start, _by_size(remote, local, config.retention_bytes, pages))
    return start


def _by_age(remote: History, local: Sequence[LocalSegment], oldest_timestamp: int, pages: Pages) -> int:
    kept = first_unexpired(remote.entries, remote.start, pages, oldest_timestamp)
    if kept is not None:
        return kept.start
    start = remote.end
    for segment in local:
        if max(segment.max_timestamp, segment.appended_ms) >= oldest_timestamp:
            break
        start = segment.end
    return start


def _by_size(remote: History, local: Sequence[LocalSegment], max_bytes: int, pages: Pages) -> int:
    """Whole segments go, as long as the rest has at least `max_bytes`.

    This counts from the newest segment on, so the expired segments in an old page make no difference.
    """
    needed = max_bytes
    for segment in reversed(local):
        if needed <= 0:
            return segment.end
        needed -= segment.bytes
    return _start_of_last(after(remote.entries, remote.start), needed, pages) if needed > 0 else remote.end


def _start_of_last(run: Run, needed: int, pages: Pages) -> int:
    for entry in reversed(run):
        if entry.bytes >= needed:
            return (
                entry.start
                if isinstance(entry, RemoteSegment)
                else _start_of_last(entries_of(entry, pages), needed, pages)
            )
        needed -= entry.bytes
    return 0
