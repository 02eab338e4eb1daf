"""Leaves a cut batch out of a fetch's records, so that a consumer's quota does not pay for bytes that it must drop."""

from __future__ import annotations

from typing import Final

from barnabas.storage.disk.disk import LogSlice

_PREFIX: Final = 12
"""The bytes of a batch's base offset and length."""
_MAX_BATCHES: Final = 16
"""After this many whole batches, one that is cut wastes little."""


def whole_batches(records: LogSlice) -> LogSlice:
    """The records up to the end of their last whole batch. Unchanged if finding it would wait for the disk."""
    size = 0
    for _ in range(_MAX_BATCHES):
        if size + _PREFIX > records.size:
            break
        prefix = records.file.try_read(records.offset + size, _PREFIX)
        if prefix is None:
            return records
        end = size + _PREFIX + int.from_bytes(prefix[8:], "big")
        if end > records.size:
            break
        size = end
    else:
        return records
    records.size = size or records.size
    return records
