"""What window and session stores share: rows in the order of time, an index by key, and expiry.

    data    0, time, key, suffix                          -> timestamp, value
    index   1, segment, length of key, key, time, suffix  -> 1

The time is a window's start or a session's end. The suffix tells apart the rows of one key and time. Both kinds of
rows begin with a time, so expiry deletes two spans, once for each segment of time. Until then, reads by key hide what
is older than the retention. As in Kafka Streams, the retention counts back from the latest time that was written.

Each expired row gets a tombstone in the changelog before the store deletes it. A restore deletes only by those, so
whoever owns the store next knows which rows the changelog still has.

Behind a repartition topic, windows far before that time may still be open. Such a store is *paced*: its retention
counts back from no later than a limit that its step sets. The limit is a row, so restores and standbys follow it too.
"""

from __future__ import annotations

import struct
from collections.abc import Iterable, Iterator, Sequence
from itertools import islice
from math import ceil
from typing import Final

from barnabas.streams.serdes import Serde
from barnabas.streams.state.backend import Backend
from barnabas.streams.state.cache import CacheBudget
from barnabas.streams.state.ordered import Row, Span
from barnabas.streams.state.store import K, Store, V, read_stamp, stamp

EARLIEST: Final = -(1 << 62)
FOREVER: Final = 1 << 62
DATA: Final = 0
INDEX: Final = 1
PRESENT: Final = b"\1"
BIAS: Final = 1 << 63
"""With this added, the bytes of negative times sort before those of positive ones."""
HEAD: Final = struct.Struct(">BQ")
_MIN_SEGMENT_MS: Final = 60_000
_FEW_SEGMENTS: Final = 4
_TOMBSTONES_AT_ONCE: Final = 20_000
"""Beyond twice the rows that a commit writes. Millions of windows may expire together, and a transaction must end."""
_LIMIT: Final = HEAD.pack(DATA, EARLIEST - 1 + BIAS)
"""The key of a paced store's limit. No span of time includes it."""


def latest_time(now: float, max_ahead: float | None) -> int:
    """The highest timestamp that may move time. The arguments are in seconds."""
    return FOREVER if max_ahead is None else int(min(1000 * (now + max_ahead), FOREVER))


def present_time(now: float, max_ahead: float | None) -> int:
    """The clock in ms, which time does not pass. Without `max_ahead`, nothing limits time."""
    return FOREVER if max_ahead is None else ceil(1000 * now)


def head(space: int, time: int) -> bytes:
    """The first 9 bytes of a row's key."""
    return HEAD.pack(space, time + BIAS)


def time_of(row_key: bytes) -> int:
    return int.from_bytes(row_key[1:9]) - BIAS


def time_span(space: int, earliest: int, latest: int) -> Span:
    """The rows with times in this range, both ends included."""
    earliest, latest = (min(max(time, EARLIEST), FOREVER) for time in (earliest, latest))
    return Span(head(space, earliest), head(space, latest + 1))


class TimedStore(Store[K, V]):
    """A store whose rows expire. With a retention of None they stay until they are deleted."""

    def __init__(
        self,
        name: str,
        key: Serde[K],
        value: Serde[V],
        backend: Backend | None,
        budget: CacheBudget | None,
        *,
        retention_ms: int | None,
        indexed: bool,
        suffix_size: int,
        is_paced: bool,
    ) -> None:
        self._is_paced: Final = is_paced
        self._furthest = EARLIEST
        """The time of the last restored row, which is after the store's own if that row came from the future."""
        super().__init__(name, key, value, backend, budget)
        self.retention_ms: Final = retention_ms
        self._retention: Final = FOREVER if retention_ms is None else min(retention_ms, FOREVER)
        self._segment_ms = max(self._retention // 2, _MIN_SEGMENT_MS)
        self._indexed: Final = indexed
        self._suffix_size: Final = suffix_size

    def aborted(self) -> None:
        super().aborted()
        self._limit = self._committed_limit()
        self._unswept = head(DATA, EARLIEST)
        """All rows before this key have their tombstones."""
        self._expired: Sequence[Span] = ()

    def attach(self, changelog_id: str) -> None:
        earlier, _, segment = self._backend.checkpoint.origin.rpartition(" ")
        is_same = self._indexed and f"{earlier} {self._segment_ms}" == f"{changelog_id} {self._layout()}"
        if is_same and segment.isdecimal() and self._segment_ms <= 2 * int(segment) <= 4 * self._segment_ms:
            self._segment_ms = int(segment)  # a small change of the grace is not worth a restore
        super().attach(changelog_id)
        last = self._cache.first(time_span(DATA, self._time + 1, FOREVER), reverse=True)
        self._furthest = EARLIEST if last is None else time_of(last[0])

    def is_beyond(self, latest: int) -> bool:
        return self.retention_ms is not None and (self._time > latest or (self._is_paced and self._limit > latest))

    def expire_up_to(self, time: int) -> None:
        """Raise the limit of a paced store."""
        if time > self._limit:
            self._limit = time
            self._cache.put(_LIMIT, stamp(time))

    def time_of_row(self, number: int, earliest: int, latest: int) -> int | None:
        """The time of the row that has so many before it in this range, if there is one."""
        if latest < earliest:
            return None
        row = next(islice(self._cache.scan(time_span(DATA, earliest, latest)), number, None), None)
        return None if row is None else time_of(row[0])

    @property
    def _horizon(self) -> int:
        """Where the retention ends."""
        return min(self._time, self._limit) - self._retention

    def _committed_limit(self) -> int:
        if not self._is_paced:
            return FOREVER
        row = self._backend.get(_LIMIT)
        return read_stamp(row)[0] if row else -1

    def _write(self, time: int, key: bytes, suffix: bytes, row: bytes) -> None:
        if time > self._time:
            self._time = time
        elif time < self._time - self._retention and row and time < self._horizon:
            return
        row_key = HEAD.pack(DATA, time + BIAS) + key + suffix
        if not row and self._sent[0] < time < self._time and time > self._furthest:
            # No row that was sent is this new. A session moves with each record, and would leave a tombstone for each.
            self._cache.forget(row_key)
            self._cache.forget(self._index_key(row_key))
            return
        self._cache.put(row_key, row)
        if self._indexed:
            self._cache.put(self._index_key(row_key), row and PRESENT)

    def _split(self, row_key: bytes) -> tuple[int, bytes, bytes]:
        """The time, key and suffix of a row of data."""
        end = len(row_key) - self._suffix_size
        return time_of(row_key), row_key[9:end], row_key[end:]

    def _index_key(self, row_key: bytes) -> bytes:
        time, key, suffix = self._split(row_key)
        return self._index_prefix(time // self._segment_ms, key) + row_key[:9] + suffix

    @staticmethod
    def _index_prefix(segment: int, key: bytes) -> bytes:
        return head(INDEX, segment) + len(key).to_bytes(4) + key

    def _rows_of(self, key: bytes, earliest: int, latest: int, reverse: bool) -> Iterator[Row]:
        """The rows of data of one key in the order of time, found through the index."""
        low, high = time_span(DATA, earliest, latest)
        assert high is not None
        first, last = earliest // self._segment_ms, min(latest, max(self._time, self._furthest)) // self._segment_ms
        for segment in self._segments(first, last, reverse):
            prefix = self._index_prefix(segment, key)
            for found, _ in self._cache.scan(Span(prefix + low, prefix + high), reverse=reverse):
                suffix = found[len(prefix) :]
                row_key = suffix[:9] + key + suffix[9:]
                if row := self._cache.get(row_key):
                    yield row_key, row

    def _segments(self, first: int, last: int, reverse: bool) -> Iterator[int]:
        """Those in this range that may have rows. A paced store can span years."""
        while last - first >= _FEW_SEGMENTS:
            if (row := self._cache.first(time_span(INDEX, first, last), reverse=reverse)) is None:
                return
            yield (segment := time_of(row[0]))
            first, last = (first, segment - 1) if reverse else (segment + 1, last)
        yield from range(last, first - 1, -1) if reverse else range(first, last + 1)

    def _layout(self) -> str:
        return f"{self.kind} {self._suffix_size} {self._segment_ms if self._indexed else 'unindexed'}"

    def _logged(self, rows: dict[bytes, bytes]) -> dict[bytes, bytes]:
        return {key: row for key, row in rows.items() if key[0] == DATA} if self._indexed else rows

    def _sweep(self, written: int, now: float) -> list[bytes]:
        """If time has jumped beyond the clock, the changelog keeps earlier rows, so that the jump can be undone."""
        most = _TOMBSTONES_AT_ONCE + 2 * written
        segment = self._horizon // self._segment_ms
        first_kept = segment * self._segment_ms
        if self.retention_ms is None or first_kept <= EARLIEST or (end := head(DATA, first_kept)) <= self._unswept:
            return []
        keys = [key for key, _ in islice(self._cache.scan(Span(self._unswept, end)), most)]
        if len(keys) == most:
            self._unswept = keys[-1] + b"\0"
        else:
            self._unswept = end
            self._expired = time_span(DATA, EARLIEST, first_kept - 1), time_span(INDEX, EARLIEST, segment - 1)
        has_jumped = first_kept - self._segment_ms > 1000 * now
        return [key for key in keys if time_of(key) > 1000 * now] if has_jumped else keys

    def _restore_time(self, rows: dict[bytes, bytes], bounds: Iterable[tuple[bytes | None, int]]) -> None:
        latest = dict(bounds)
        if (limit := rows.get(_LIMIT)) and read_stamp(limit)[0] > latest.get(_LIMIT, FOREVER):
            del rows[_LIMIT]
        plausible = (key for key in sorted(rows, reverse=True) if time_of(key) <= latest.get(key, FOREVER))
        self._time = max(self._time, time_of(next(plausible, _LIMIT)))
        self._furthest = max(self._furthest, time_of(max(rows, default=_LIMIT)))

    def _restored(self, rows: dict[bytes, bytes]) -> Iterable[Row]:
        """Expired rows too: they still need their tombstones."""
        if not self._indexed:
            return rows.items()
        return [*rows.items(), *((self._index_key(key), row and PRESENT) for key, row in rows.items() if key != _LIMIT)]

    def _take_expired(self) -> Sequence[Span]:
        expired, self._expired = self._expired, ()
        return expired
