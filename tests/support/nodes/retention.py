"""Retention of one log by itself; on a broker `LogStarts` moves where it starts."""

from __future__ import annotations

from barnabas.storage.log.blocking_work import Removal
from barnabas.storage.log.partition_log import PartitionLog


def apply_retention(log: PartitionLog, high_watermark: int, now_ms: int) -> Removal:
    """Let go of the segments that retention does not keep."""
    start = log.retained_from(high_watermark, now_ms)
    if start == log.log_end_offset:
        log.roll(now_ms)
    return log.advance_log_start(start)
