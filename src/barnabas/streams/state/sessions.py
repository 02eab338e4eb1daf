"""The store of session windows: values by key, start and end."""

from __future__ import annotations

from collections.abc import Iterator

from barnabas.streams.serdes import Serde
from barnabas.streams.state.backend import ABSENT, Backend
from barnabas.streams.state.cache import CacheBudget
from barnabas.streams.state.store import K, V, stamp
from barnabas.streams.state.timed import BIAS, DATA, EARLIEST, FOREVER, TimedStore, head, time_span


def _suffix(start: int) -> bytes:
    return (start + BIAS).to_bytes(8)


def _start(suffix: bytes) -> int:
    return int.from_bytes(suffix) - BIAS


class SessionStore(TimedStore[K, V]):
    """A value for each session. A session's end is also its timestamp. To put None is to delete."""

    kind = "session"

    def __init__(
        self,
        name: str,
        key: Serde[K],
        value: Serde[V],
        backend: Backend | None = None,
        budget: CacheBudget | None = None,
        *,
        retention_ms: int | None,
        is_paced: bool = False,
    ) -> None:
        super().__init__(
            name, key, value, backend, budget, retention_ms=retention_ms, indexed=True, suffix_size=8, is_paced=is_paced
        )

    @property
    def oldest_end(self) -> int:
        """Sessions that end before this have expired."""
        return self._horizon

    def get(self, key: K, start: int, end: int) -> V | None:
        row = self._cache.get(head(DATA, end) + self.key_serde.encode(key) + _suffix(start))
        return self.value_serde.decode(row[8:]) if row and end >= self.oldest_end else None

    def put(self, key: K, start: int, end: int, value: V | None) -> None:
        row = ABSENT if value is None else stamp(end) + self.value_serde.encode(value)
        self._write(end, self.key_serde.encode(key), _suffix(start), row)

    def delete(self, key: K, start: int, end: int) -> None:
        self.put(key, start, end, None)

    def find(
        self, key: K, earliest_end: int = EARLIEST, latest_start: int = FOREVER, *, reverse: bool = False
    ) -> Iterator[tuple[int, int, V]]:
        """Start, end and value of the key's sessions that touch this range of time, in the order of their ends."""
        earliest_end = max(earliest_end, self.oldest_end)
        for row_key, row in self._rows_of(self.key_serde.encode(key), earliest_end, FOREVER, reverse):
            end, _, suffix = self._split(row_key)
            if (start := _start(suffix)) <= latest_start:
                yield start, end, self.value_serde.decode(row[8:])

    def between(
        self, earliest_end: int = EARLIEST, latest_end: int = FOREVER, *, reverse: bool = False
    ) -> Iterator[tuple[K, int, int, V]]:
        """Key, start, end and value of all sessions that end in this range, by end and then by key.

        Expired sessions stay in here at least until the next commit, so that a step can emit their final results.
        """
        for row_key, row in self._cache.scan(time_span(DATA, earliest_end, latest_end), reverse=reverse):
            end, key, suffix = self._split(row_key)
            yield self.key_serde.decode(key), _start(suffix), end, self.value_serde.decode(row[8:])
