"""The cleaner's map of a log's keys: the offset of the last record of each, in bounded memory."""

from __future__ import annotations

import os
from collections.abc import Iterator
from typing import TYPE_CHECKING

from barnabas.protocol.records.batch import RecordBatch
from barnabas.protocol.records.loops import COMPILED_KEY_TABLE

if TYPE_CHECKING:
    from barnabas.protocol.records.key_table import Choice

if COMPILED_KEY_TABLE:
    from barnabas.protocol.records._key_table import KeyTable  # pyright: ignore[reportMissingModuleSource]
else:
    from barnabas.protocol.records.key_table import KeyTable


class OffsetMap:
    """Filled in the order of offsets. Its methods raise CorruptRecords."""

    __slots__ = ("_table", "latest_offset")

    def __init__(self, max_bytes: int) -> None:
        # No result depends on the secret, so the simulation need not choose it.
        self._table = KeyTable(max_bytes, os.urandom(16))
        self.latest_offset = -1
        """The map has all keys of the log up to here, inclusive."""

    @property
    def utilization(self) -> float:
        """How full it is, 0 to 1."""
        return self._table.utilization()

    def add(self, batch: RecordBatch, start_offset: int) -> bool:
        """Add the keys of a batch from `start_offset` on. Returns False when there is no room for one."""
        for _, (latest_offset, had_room) in batch.walk(self._table.put, batch.base_offset, start_offset):
            if latest_offset >= 0:
                self.latest_offset = latest_offset
            if not had_room:
                return False
        return True

    def choose(self, batch: RecordBatch, expired: bool) -> Iterator[tuple[memoryview, Choice]]:
        """The batch's records in portions, and which of them stay. Records after `latest_offset` always do.

        `expired`: the time of its tombstones is over.
        """
        return batch.walk(self._table.choose, batch.base_offset, batch.base_timestamp, self.latest_offset, expired)
