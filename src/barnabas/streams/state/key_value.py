"""The store of tables and aggregates: a value and a timestamp for each key."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from barnabas.streams.state.backend import ABSENT
from barnabas.streams.state.ordered import Span
from barnabas.streams.state.store import K, Store, V, read_stamp, stamp


class KeyValueStore(Store[K, V]):
    """A row is `key -> timestamp, value`. Keys are in the order of their bytes. To put None is to delete."""

    kind = "key-value"

    def get(self, key: K) -> V | None:
        row = self._cache.get(self.key_serde.encode(key))
        return self.value_serde.decode(row[8:]) if row else None

    def entry(self, key: K) -> tuple[V, int] | None:
        """The value and its timestamp."""
        row = self._cache.get(self.key_serde.encode(key))
        return (self.value_serde.decode(row[8:]), read_stamp(row)[0]) if row else None

    def committed_entry(self, key: bytes) -> tuple[bytes, int] | None:
        """Like `entry` of a `committed_view`, without the cost of making one."""
        row = self._backend.get(key)
        return (row[8:], read_stamp(row)[0]) if row else None

    def get_all(self, keys: Sequence[K]) -> list[V | None]:
        """Like `get` for each key, but much quicker."""
        decode = self.value_serde.decode
        return [decode(row[8:]) if row else None for row in self._rows(keys)]

    def entries(self, keys: Sequence[K]) -> list[tuple[V, int] | None]:
        """Like `entry` for each key, but much quicker."""
        decode = self.value_serde.decode
        return [(decode(row[8:]), read_stamp(row)[0]) if row else None for row in self._rows(keys)]

    def prefetch(self, keys: Sequence[K]) -> None:
        """Bring these keys into the cache with one look-up."""
        self._rows(keys)

    def put(self, key: K, value: V | None, timestamp: int) -> None:
        row = ABSENT if value is None else stamp(timestamp) + self.value_serde.encode(value)
        self._cache.put(self.key_serde.encode(key), row)

    def delete(self, key: K) -> None:
        self._cache.put(self.key_serde.encode(key), ABSENT)

    def range(
        self, low: K | None = None, high: K | None = None, *, reverse: bool = False
    ) -> Iterator[tuple[K, V, int]]:
        """Key, value and timestamp of the keys from `low` to `high`, both included. None sets no bound."""
        encode = self.key_serde.encode
        return self._scan(
            Span(b"" if low is None else encode(low), None if high is None else encode(high) + b"\0"), reverse
        )

    def with_prefix(self, prefix: bytes) -> Iterator[tuple[K, V, int]]:
        """Key, value and timestamp of the keys whose bytes begin like this."""
        return self._scan(Span.of_prefix(prefix), False)

    def _rows(self, keys: Sequence[K]) -> list[bytes]:
        return self._cache.get_all(list(map(self.key_serde.encode, keys)))

    def _scan(self, span: Span, reverse: bool) -> Iterator[tuple[K, V, int]]:
        for key, row in self._cache.scan(span, reverse=reverse):
            yield self.key_serde.decode(key), self.value_serde.decode(row[8:]), read_stamp(row)[0]
