"""The store of tables that remember their past, so that a join can ask what a key's value was at a given time.

    data    0, length of key, key, time  -> timestamp, 1, value     or, for a deletion:  timestamp, 0
    index   1, time, key                 -> 1

A version stays while it is the key's latest, however old it is, so no span of rows expires as a whole. The index lists
versions by time instead. Once a version is older than the history, those before it are deleted, with tombstones.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from itertools import groupby
from math import inf
from typing import Final, Generic, NamedTuple

from barnabas.streams.serdes import Serde
from barnabas.streams.state.backend import ABSENT, Backend
from barnabas.streams.state.cache import CacheBudget
from barnabas.streams.state.ordered import Row, Span
from barnabas.streams.state.store import Changes, K, Store, V, read_stamp, stamp
from barnabas.streams.state.timed import BIAS, DATA, EARLIEST, FOREVER, INDEX, PRESENT, head, time_of, time_span

LATEST: Final = -1
"""What `put` returns for a version that no other follows."""
_MAX_PRUNED: Final = 20_000
"""Keys in one commit. A leap in time must not fill the memory with tombstones."""
_VALUE: Final = b"\1"
_DELETION: Final = b"\0"


class Version(NamedTuple, Generic[V]):
    value: V
    timestamp: int


def _row_key(key: bytes, time: int) -> bytes:
    return bytes([DATA]) + len(key).to_bytes(4) + key + (time + BIAS).to_bytes(8)


def _split(row_key: bytes) -> tuple[bytes, int]:
    return row_key[5:-8], int.from_bytes(row_key[-8:]) - BIAS


def _versions(key: bytes, earliest: int, latest: int) -> Span:
    return Span(_row_key(key, earliest), _row_key(key, min(latest, FOREVER) + 1))


class VersionedStore(Store[K, V]):
    """Each key's values over the last `history_ms`, counted back from the latest timestamp that was put (KIP-889)."""

    kind = "versioned"

    def __init__(
        self,
        name: str,
        key: Serde[K],
        value: Serde[V],
        backend: Backend | None = None,
        budget: CacheBudget | None = None,
        *,
        history_ms: int,
    ) -> None:
        super().__init__(name, key, value, backend, budget)
        self.history_ms: Final = history_ms
        self._kept_from = FOREVER
        self._pruned_until = EARLIEST

    def get(self, key: K, at: int | None = None) -> V | None:
        version = self.entry(key, at)
        return None if version is None else version.value

    def entry(self, key: K, at: int | None = None) -> Version[V] | None:
        """The version that was valid at this time, or the latest. Before the history, only the latest is known."""
        latest = FOREVER if at is None or at < self._horizon else at
        found = self._cache.first(_versions(self.key_serde.encode(key), EARLIEST, latest), reverse=True)
        version = None if found is None else self._version(found[1])
        return None if version is None or (at is not None and version.timestamp > at) else version

    def has_forgotten(self, time: int) -> bool:
        return time < self._horizon

    def put(self, key: K, value: V | None, timestamp: int) -> int | None:
        """Add a version, or with None a deletion. Returns the timestamp of the next version, or `LATEST`.

        A version that is older than the history is not stored, and the result is None.
        """
        if timestamp < self._time - self.history_ms:
            return None
        encoded = self.key_serde.encode(key)
        content = _DELETION if value is None else _VALUE + self.value_serde.encode(value)
        self._cache.put(_row_key(encoded, timestamp), stamp(timestamp) + content)
        self._cache.put(head(INDEX, timestamp) + encoded, PRESENT)
        self._time = max(self._time, timestamp)
        if timestamp == self._time:
            return LATEST
        following = self._cache.first(_versions(encoded, timestamp + 1, FOREVER))
        return LATEST if following is None else _split(following[0])[1]

    def latest(self) -> Iterator[tuple[K, V, int]]:
        """Key, value and timestamp of each key's latest version. Shorter keys come first."""
        rows = self._cache.scan(Span.of_prefix(bytes([DATA])))
        for key, versions in groupby(rows, lambda row: _split(row[0])[0]):
            if version := self._version(max(versions)[1]):
                yield self.key_serde.decode(key), version.value, version.timestamp

    def keep_from(self, time: int) -> None:
        """Until the next call, the history begins no later than at this time, or than it does now."""
        self._kept_from = min(time, self._time - self.history_ms)

    def changes(self, now: float = inf) -> Changes:
        self._prune()
        return super().changes(now)

    def aborted(self) -> None:
        super().aborted()
        self._pruned_until = EARLIEST

    @property
    def _horizon(self) -> int:
        return min(self._time - self.history_ms, self._kept_from)

    def _version(self, row: bytes) -> Version[V] | None:
        return Version(self.value_serde.decode(row[9:]), read_stamp(row)[0]) if row[8:9] == _VALUE else None

    def _prune(self) -> None:
        """Delete the versions that no time within the history can see."""
        newest: dict[bytes, int] = {}
        for index_key, _ in self._cache.scan(time_span(INDEX, self._pruned_until, self._horizon - 1)):
            if len(newest) == _MAX_PRUNED:
                break
            newest[index_key[9:]] = self._pruned_until = time_of(index_key)
            self._cache.put(index_key, ABSENT)
        for key, time in newest.items():
            for row_key, row in self._cache.scan(_versions(key, EARLIEST, time)):
                if _split(row_key)[1] < time or row[8:] == _DELETION:
                    self._cache.put(row_key, ABSENT)

    def _logged(self, rows: dict[bytes, bytes]) -> dict[bytes, bytes]:
        return {key: row for key, row in rows.items() if key[0] == DATA}

    def _restore_time(self, rows: dict[bytes, bytes], bounds: Iterable[tuple[bytes | None, int]]) -> None:
        latest = dict(bounds)
        self._time = max([self._time, *(time for key in rows if (time := _split(key)[1]) <= latest.get(key, FOREVER))])

    def _restored(self, rows: dict[bytes, bytes]) -> Iterable[Row]:
        index = []
        for row_key, row in rows.items():
            key, time = _split(row_key)
            index.append((head(INDEX, time) + key, row and PRESENT))
        return [*rows.items(), *index]
