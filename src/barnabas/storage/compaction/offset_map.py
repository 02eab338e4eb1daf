"""The cleaner's map of a log's keys: the offset of the last record of each, in bounded memory.

Keys of up to 63 bytes are stored as they are. For longer keys a hash of 64 bytes is stored, so an entry has a largest
size, and no two keys are confused (Kafka uses 16 bytes of MD5 for all). The size of an entry is calculated, not
measured: a bytes object, an int, and a slot of the dict just after it has grown. Every entry counts as if it had the
longest key so far.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from hashlib import blake2b
from itertools import repeat
from typing import Final

from barnabas.protocol.records.batch import RecordBatch

_LONGEST_KEY: Final = 63
_HASH_BYTES: Final = 64
_SHORT_KEY: Final = 24
_ENTRY_BYTES: Final = 160
"""The most that an entry takes in 64-bit CPython besides its key's bytes: 40 around those, 32 for the offset, and 88 in
the dict.
"""


class OffsetMap:
    """See the module's text. Filled in the order of offsets."""

    __slots__ = ("_longest", "_max_bytes", "_offsets", "latest_offset")

    def __init__(self, max_bytes: int) -> None:
        self._offsets: dict[bytes | None, int] = {}
        self._max_bytes = max_bytes
        self._longest = _SHORT_KEY
        self.latest_offset = -1
        """The map has all keys of the log up to here, inclusive."""

    def __len__(self) -> int:
        return len(self._offsets)

    @property
    def utilization(self) -> float:
        """How full it is, 0 to 1."""
        return len(self._offsets) / self._capacity(self._longest)

    def _capacity(self, longest: int) -> int:
        return max(self._max_bytes // (_ENTRY_BYTES + longest), 1)

    def add(self, batch: RecordBatch, start_offset: int) -> bool:
        """Add the keys of a batch from `start_offset` on. Returns False when there is no room for one.

        Raises CorruptRecords.
        """
        for offsets, _, keys, _ in batch.outlines():
            if batch.base_offset >= start_offset and self._put_all(keys, offsets):
                continue
            for key, offset in zip(keys, offsets, strict=True):
                if key is not None and offset >= start_offset and not self.put(key, offset):
                    return False
        return True

    def _put_all(self, keys: Sequence[bytes | None], offsets: Sequence[int]) -> bool:
        """Like `put` for each key, but only if none is null or empty, and all are sure to fit."""
        stored = list(filter(None, keys))
        if len(stored) < len(keys):
            return False
        longest = max(self._longest, max(map(len, stored)))
        if longest > _LONGEST_KEY:
            stored, longest = list(map(_shortened, stored)), _HASH_BYTES
        if len(self._offsets) + len(keys) > self._capacity(longest):
            return False
        self._offsets.update(zip(stored, offsets, strict=True))
        self._longest, self.latest_offset = longest, offsets[-1]
        return True

    def put(self, key: bytes, offset: int) -> bool:
        """A record with `key` is at `offset`. Returns False, and changes nothing, if there is no room for
        another key.
        """
        key = _shortened(key)
        longest = max(len(key), self._longest)
        if len(self._offsets) >= self._capacity(longest) and key not in self._offsets:
            return False
        self._offsets[key] = offset
        self._longest, self.latest_offset = longest, offset
        return True

    def get_all(self, keys: Sequence[bytes | None]) -> Iterator[int]:
        """The last known offset of each key, or -1."""
        if self._longest == _HASH_BYTES:  # otherwise the map has no long key
            keys = [key and _shortened(key) for key in keys]
        return map(self._offsets.get, keys, repeat(-1))


def _shortened(key: bytes) -> bytes:
    return key if len(key) <= _LONGEST_KEY else blake2b(key, digest_size=_HASH_BYTES).digest()
