"""Whether retention explains another replica's start. Its segments may end at other offsets than this one's."""

from __future__ import annotations

from barnabas.protocol.errors import WireError
from barnabas.protocol.records.batch import CorruptRecords
from barnabas.storage.log.partition_log import PartitionLog
from barnabas.storage.log.timestamps import offset_for_timestamp


def has_expired_before(log: PartitionLog, offset: int, now_ms: int) -> bool:
    """Only local records count, and unreadable ones have not expired."""
    config = log.config
    try:
        if next(log.read_batches(log.local_start_offset, offset), None) is None:
            return True
        if config.delete and config.retention_ms >= 0:
            kept = offset_for_timestamp(log, max(now_ms - config.retention_ms, 0))
            if kept is None or kept.offset >= offset:
                return True
    except (CorruptRecords, WireError):
        return False
    return is_full_from(log, offset)


def is_full_from(log: PartitionLog, offset: int) -> bool:
    """Whether the local records from `offset` on reach `retention.bytes`."""
    if not (log.config.delete and 0 <= log.config.retention_bytes <= log.size):
        return False
    earlier = sum(each.end_before(offset) for each in log.segments if each.base_offset < offset)
    return log.size - earlier >= log.config.retention_bytes
