"""When a snapshot is due, and how much of the log and of older snapshots can go.

The limits are Kafka's. Two snapshots always stay, with the log from the older one on: if the newer one turns out to be
corrupt, nothing is lost.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final, NamedTuple

import msgspec

from barnabas.raft.log_view import EpochOffset

_WORTHWHILE: Final = 256 * 1024
"""Bytes of records after which a small snapshot is written, before Kafka's limit. This keeps startup quick."""
_TIMES_ITS_SIZE: Final = 4


class Kept(NamedTuple):
    """A snapshot on disk. `timestamp_ms` is that of the last record in it."""

    end: EpochOffset
    size: int
    timestamp_ms: int


class SegmentSize(NamedTuple):
    """A segment of the log."""

    base_offset: int
    size: int


class SnapshotLimits(msgspec.Struct, frozen=True, kw_only=True):
    """At most `max_bytes` of records and `max_seconds` lie between two snapshots.

    Data older than `retention_ms` is deleted, and so is the oldest data beyond `retention_bytes`. 0 seconds, or a
    negative retention, means no limit.
    """

    max_bytes: int = 20 * 1024 * 1024
    max_seconds: float = 3600.0
    retention_bytes: int = 100 * 1024 * 1024
    retention_ms: int = 7 * 24 * 3600 * 1000

    def is_due(self, new_bytes: int, seconds: float, last_size: int) -> bool:
        """Whether to write a snapshot this many bytes and seconds after the last one, which has `last_size` bytes."""
        if not new_bytes:
            return False
        enough = min(self.max_bytes, max(_WORTHWHILE, _TIMES_ITS_SIZE * last_size))
        return new_bytes >= enough or 0 < self.max_seconds <= seconds

    def new_start(self, snapshots: Sequence[Kept], segments: Sequence[SegmentSize], now_ms: int) -> EpochOffset | None:
        """The snapshot after which the log should begin from now on, or None to leave the log as it is.

        Both lists are oldest first. Only whole segments can be deleted. The log begins after the oldest snapshot that
        its first segment reaches, because a restart must find the same position.
        """
        total = sum(segment.size for segment in segments) + sum(snapshot.size for snapshot in snapshots)
        first = 0
        for number, target in enumerate(snapshots[:-1]):
            dropped = snapshots[number - 1] if number else target
            is_old = 0 <= self.retention_ms < now_ms - dropped.timestamp_ms
            if not is_old and not 0 <= self.retention_bytes < total:
                break
            total -= dropped.size if number else 0
            while first + 1 < len(segments) and segments[first + 1].base_offset <= target.end.offset:
                total -= segments[first].size
                first += 1
        if not first:
            return None
        return next(each.end for each in snapshots if each.end.offset >= segments[first].base_offset)
