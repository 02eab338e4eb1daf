"""The offset of each key's last record, for compaction. This is the twin of `_key_table.c`, which fits more keys.

Keys of up to 63 bytes are stored as they are. For longer keys a hash of 64 bytes is stored, so an entry has a largest
size, and no two keys are confused (Kafka uses 16 bytes of MD5 for all). The size of an entry is calculated, not
measured: a bytes object, an int, and a slot of the dict just after it has grown. Every entry counts as if it had the
longest key so far.
"""

from __future__ import annotations

from collections.abc import Sequence
from hashlib import blake2b
from itertools import compress, repeat
from operator import ge
from typing import Final, TypeAlias

from barnabas.protocol.records import loops
from barnabas.protocol.types import Buffer

Choice: TypeAlias = tuple[bytearray, int, bool, int]
"""For each record, whether it stays. Then the largest timestamp of those that stay, whether one of them is a tombstone,
and how many records go because they have no key.
"""

_LONGEST_KEY: Final = 63
_HASH_BYTES: Final = 64
_SHORT_KEY: Final = 24
_ENTRY_BYTES: Final = 160
"""The most that an entry takes in 64-bit CPython besides its key's bytes: 40 around those, 32 for the offset, and 88 in
the dict.
"""


class KeyTable:
    """It stays within `max_bytes`, but has room for at least one key. `secret` is 16 random bytes for its hashes.

    `put` and `choose` read up to `count` records as `loops.outline` does. They return the size and the number of those
    records, and a result.
    """

    __slots__ = ("_longest", "_max_bytes", "_offsets", "_secret")

    def __init__(self, max_bytes: int, secret: bytes, /) -> None:
        self._offsets: dict[bytes | None, int] = {}
        self._max_bytes = max_bytes
        self._secret = secret
        self._longest = _SHORT_KEY

    def utilization(self) -> float:
        """How full it is, 0 to 1."""
        return len(self._offsets) / self._capacity(self._longest)

    def put(
        self, data: Buffer, count: int, base_offset: int, start_offset: int, /
    ) -> tuple[int, int, tuple[int, bool]]:
        """Store the keys from `start_offset` on, until there is no room for one.

        The result is the last offset that was stored, or -1, and whether all had room.
        """
        end, (offsets, _, keys, _) = loops.outline(data, 0, count, base_offset, 0)
        if offsets and min(offsets) >= start_offset and self._put_all(keys, offsets):
            return end, len(keys), (offsets[-1], True)
        latest_offset = -1
        for key, offset in zip(keys, offsets, strict=True):
            if key is not None and offset >= start_offset:
                if not self._put(key, offset):
                    return end, len(keys), (latest_offset, False)
                latest_offset = offset
        return end, len(keys), (latest_offset, True)

    def choose(
        self, data: Buffer, count: int, base_offset: int, base_timestamp: int, latest_offset: int, expired: bool, /
    ) -> tuple[int, int, Choice]:
        """A record goes if its key has a later one. Up to `latest_offset`, so do records without a key, and tombstones
        if they have `expired`.
        """
        end, (offsets, timestamps, keys, tombstones) = loops.outline(data, 0, count, base_offset, base_timestamp)
        stays, keyless = self._are_last(keys, offsets), 0
        if not all(keys) or (expired and any(tombstones)):
            for index, key in enumerate(keys):
                if offsets[index] <= latest_offset and (key is None or (expired and tombstones[index])):
                    stays[index] = False
                    keyless += key is None
        max_timestamp = max(compress(timestamps, stays), default=-(1 << 63))
        return end, len(keys), (stays, max_timestamp, any(compress(tombstones, stays)), keyless)

    def _capacity(self, longest: int) -> int:
        return max(self._max_bytes // (_ENTRY_BYTES + longest), 1)

    def _put_all(self, keys: Sequence[bytes | None], offsets: Sequence[int]) -> bool:
        """Like `_put` for each key, but only if none is null or empty, and all are sure to fit."""
        stored = list(filter(None, keys))
        if len(stored) < len(keys):
            return False
        longest = max(self._longest, max(map(len, stored)))
        if longest > _LONGEST_KEY:
            stored, longest = list(map(self._shortened, stored)), _HASH_BYTES
        if len(self._offsets) + len(keys) > self._capacity(longest):
            return False
        self._offsets.update(zip(stored, offsets, strict=True))
        self._longest = longest
        return True

    def _put(self, key: bytes, offset: int) -> bool:
        key = self._shortened(key)
        longest = max(len(key), self._longest)
        if len(self._offsets) >= self._capacity(longest) and key not in self._offsets:
            return False
        self._offsets[key] = offset
        self._longest = longest
        return True

    def _are_last(self, keys: Sequence[bytes | None], offsets: Sequence[int]) -> bytearray:
        if self._longest == _HASH_BYTES:  # otherwise the table has no long key
            keys = [key and self._shortened(key) for key in keys]
        return bytearray(map(ge, offsets, map(self._offsets.get, keys, repeat(-1))))

    def _shortened(self, key: bytes) -> bytes:
        return key if len(key) <= _LONGEST_KEY else blake2b(key, digest_size=_HASH_BYTES, salt=self._secret).digest()
