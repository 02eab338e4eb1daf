"""The cleaner's map of a log's keys: the offset of the last record of each, in bounded memory.

Keys of up to 24 bytes are stored as they are. For longer keys a hash of 32 bytes is stored, so the size of the map does
not depend on its keys, and no two keys are confused (Kafka uses 16 bytes of MD5 for all). The size of an entry is
calculated, not measured: a bytes object, an int, and a slot of the dict just after it has grown.
"""

from __future__ import annotations

from hashlib import blake2b
from typing import Final

from barnabas.protocol.records.batch import RecordBatch
from barnabas.storage.compaction.records import raw_records

_LONGEST_KEY: Final = 24
_HASH_BYTES: Final = 32
_ENTRY_BYTES: Final = 184
"""The most that an entry takes in 64-bit CPython: 64 for the key, 32 for the offset, and 88 in the dict."""


class OffsetMap:
    """See the module's text. Filled in the order of offsets."""

    __slots__ = ("_capacity", "_offsets", "latest_offset")

    def __init__(self, max_bytes: int) -> None:
        self._offsets: dict[bytes, int] = {}
        self._capacity = max(max_bytes // _ENTRY_BYTES, 1)
        self.latest_offset = -1
        """The map has all keys of the log up to here, inclusive."""

    def __len__(self) -> int:
        return len(self._offsets)

    @property
    def utilization(self) -> float:
        """How full it is, 0 to 1."""
        return len(self._offsets) / self._capacity

    def add(self, batch: RecordBatch, start_offset: int) -> bool:
        """Add the keys of a batch from `start_offset` on. Returns False when there is no room for one.

        Raises CorruptRecords.
        """
        base = batch.base_offset
        for record in raw_records(bytes(batch.payload()), batch.records_count):
            offset, key = base + record[4], record[5]
            if key is not None and offset >= start_offset and not self.put(key, offset):
                return False
        return True

    def put(self, key: bytes, offset: int) -> bool:
        """A record with `key` is at `offset`. Returns False, and changes nothing, if there is no room for
        another key.
        """
        if len(key) > _LONGEST_KEY:
            key = blake2b(key, digest_size=_HASH_BYTES).digest()
        offsets = self._offsets
        if len(offsets) >= self._capacity and key not in offsets:
            return False
        offsets[key] = offset
        self.latest_offset = offset
        return True

    def get(self, key: bytes) -> int:
        """The last known offset of `key`, or -1."""
        if len(key) > _LONGEST_KEY:
            key = blake2b(key, digest_size=_HASH_BYTES).digest()
        return self._offsets.get(key, -1)
