"""The store of windowed aggregates and of joins between streams: values by key and time."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from barnabas.streams.serdes import Serde
from barnabas.streams.state.backend import ABSENT, Backend
from barnabas.streams.state.cache import CacheBudget
from barnabas.streams.state.ordered import Row
from barnabas.streams.state.store import K, V, read_stamp, stamp
from barnabas.streams.state.timed import BIAS, DATA, EARLIEST, FOREVER, HEAD, TimedStore, head, time_of, time_span


class WindowStore(TimedStore[K, V]):
    """A value and a timestamp for each key and start of a window. To put None is to delete.

    With `duplicates`, each put adds a value, and only `fetch` and `between` read them. `indexed=False` halves the
    writes, but makes `fetch` look into every window: it suits windows that all keys share, such as tumbling ones.
    """

    kind = "window"

    def __init__(
        self,
        name: str,
        key: Serde[K],
        value: Serde[V],
        backend: Backend | None = None,
        budget: CacheBudget | None = None,
        *,
        retention_ms: int | None,
        duplicates: bool = False,
        indexed: bool = True,
        is_paced: bool = False,
    ) -> None:
        super().__init__(
            name,
            key,
            value,
            backend,
            budget,
            retention_ms=retention_ms,
            indexed=indexed or duplicates,
            suffix_size=8 if duplicates else 0,
            is_paced=is_paced,
        )
        self.duplicates = duplicates

    @property
    def oldest_start(self) -> int:
        """Windows that start before this have expired."""
        return self._horizon + 1

    def get(self, key: K, start: int) -> V | None:
        entry = self.entry(key, start)
        return None if entry is None else entry[0]

    def entry(self, key: K, start: int) -> tuple[V, int] | None:
        """The value and its timestamp."""
        if start <= self._time - self._retention and start <= self._horizon:
            return None
        row = self._cache.get(HEAD.pack(DATA, start + BIAS) + self.key_serde.encode(key))
        return (self.value_serde.decode(row[8:]), read_stamp(row)[0]) if row else None

    def entries(self, keys: Sequence[K], starts: Sequence[int]) -> list[tuple[V, int] | None]:
        """Like `entry` for each key and start, but much quicker."""
        decode, oldest = self.value_serde.decode, self.oldest_start
        return [
            (decode(row[8:]), read_stamp(row)[0]) if row and start >= oldest else None
            for row, start in zip(self._rows(keys, starts), starts, strict=True)
        ]

    def prefetch(self, keys: Sequence[K], starts: Sequence[int]) -> None:
        """Bring these windows into the cache with one look-up."""
        self._rows(keys, starts)

    def put(self, key: K, start: int, value: V | None, timestamp: int) -> None:
        if value is None:
            self.delete(key, start)
            return
        row, suffix = stamp(timestamp) + self.value_serde.encode(value), b""
        if self.duplicates:
            suffix = self._sequence.to_bytes(8)
            self._sequence += 1
        self._write(start, self.key_serde.encode(key), suffix, row)

    def put_all(self, keys: Sequence[bytes], start: int, values: Sequence[V], timestamps: Sequence[int]) -> None:
        """Like `put` for many encoded keys of one window, but much quicker. Only for a store without an index."""
        assert not self._indexed
        if keys and start >= self._horizon:
            self._time = max(self._time, start)
            row_keys = map(head(DATA, start).__add__, keys)
            rows = map(bytes.__add__, map(stamp, timestamps), map(self.value_serde.encode, values))
            self._cache.put_all(dict(zip(row_keys, rows, strict=True)))

    def delete(self, key: K, start: int) -> None:
        """Delete the window, with all its duplicates."""
        encoded = self.key_serde.encode(key)
        if not self.duplicates:
            self._write(start, encoded, b"", ABSENT)
            return
        for row_key, _ in self._rows_of(encoded, start, start, False):
            self._write(*self._split(row_key), ABSENT)

    def fetch(
        self, key: K, earliest: int = EARLIEST, latest: int = FOREVER, *, reverse: bool = False, with_edge: bool = False
    ) -> Iterator[tuple[int, V, int]]:
        """Start, value and timestamp of the key's windows that start in this range, both ends included.

        `with_edge` also gives one that is exactly as old as the retention.
        """
        find = self._rows_of if self._indexed else self._rows_in_each_window
        earliest = max(earliest, self.oldest_start - with_edge)
        for row_key, row in find(self.key_serde.encode(key), earliest, latest, reverse):
            yield time_of(row_key), self.value_serde.decode(row[8:]), read_stamp(row)[0]

    def between(
        self, earliest: int = EARLIEST, latest: int = FOREVER, *, reverse: bool = False
    ) -> Iterator[tuple[K, int, V, int]]:
        """Key, start, value and timestamp of all windows that start in this range, by start and then by key.

        Expired windows stay in here at least until the next commit, so that a step can emit their final results.
        """
        for row_key, row in self._cache.scan(time_span(DATA, earliest, latest), reverse=reverse):
            start, key, _ = self._split(row_key)
            yield self.key_serde.decode(key), start, self.value_serde.decode(row[8:]), read_stamp(row)[0]

    def _rows(self, keys: Sequence[K], starts: Sequence[int]) -> list[bytes]:
        encode, heads = self.key_serde.encode, {start: head(DATA, start) for start in set(starts)}
        return self._cache.get_all([heads[start] + encode(key) for key, start in zip(keys, starts, strict=True)])

    def _rows_in_each_window(self, key: bytes, earliest: int, latest: int, reverse: bool) -> Iterator[Row]:
        while first := self._cache.first(time_span(DATA, earliest, latest), reverse=reverse):
            start = time_of(first[0])
            row_key = head(DATA, start) + key
            if row := self._cache.get(row_key):
                yield row_key, row
            earliest, latest = (earliest, start - 1) if reverse else (start + 1, latest)

    def _restored(self, rows: dict[bytes, bytes]) -> Iterable[Row]:
        if self.duplicates and rows:
            self._sequence = max(self._sequence, int.from_bytes(max(key[-8:] for key in rows)) + 1)
        return super()._restored(rows)
