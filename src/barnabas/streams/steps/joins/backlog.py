"""Records that wait in a store until the stream's time has passed them."""

from __future__ import annotations

from typing import Any, Final

from msgspec import msgpack

from barnabas.streams.serdes.serde import Envelope, Serde
from barnabas.streams.state import WindowStore
from barnabas.streams.state.timed import FOREVER
from barnabas.streams.steps.batch import Batch, Headers

Waiting = tuple[Any, Headers]

_decode_waiting: Final = msgpack.Decoder(tuple[bytes, Headers]).decode


def with_headers(serde: Serde[Any]) -> Serde[Waiting]:
    """The format of a backlog's values."""
    return Envelope(serde.for_store(is_key=False), _with_headers)


def _with_headers(stored: Serde[Any]) -> Serde[Waiting]:
    def encode(waiting: Waiting) -> bytes:
        value, headers = waiting
        return msgpack.encode((stored.encode(value), headers))

    def decode(data: bytes) -> Waiting:
        value, headers = _decode_waiting(data)
        return stored.decode(value), headers

    return Serde(f"{stored.name} with headers", encode, decode)


class Backlog:
    """Needs a window store with duplicates and without a retention."""

    def __init__(self, store: WindowStore[Any, Waiting]) -> None:
        self._store: Final = store
        self._oldest = 0
        """No record is older. Scans start here, and so do not pass over deleted rows again and again."""

    def add(self, key: Any, value: Any, timestamp: int, headers: Headers) -> None:
        self._store.put(key, timestamp, (value, headers), timestamp)
        self._oldest = min(self._oldest, timestamp)

    def discard(self, key: Any, timestamp: int) -> None:
        """Forget the key's records of this time."""
        if timestamp >= self._oldest:
            self._store.delete(key, timestamp)

    @property
    def may_have_records(self) -> bool:
        return self._oldest < FOREVER

    def oldest(self) -> int | None:
        """The timestamp of the first record."""
        found = self.time_of_record(0, FOREVER - 1)
        self._oldest = FOREVER if found is None else found
        return found

    def time_of_record(self, number: int, latest: int) -> int | None:
        """The timestamp of the record that has so many before it, unless that is after `latest`."""
        return self._store.time_of_row(number, self._oldest, latest)

    def take_until(self, latest: int) -> Batch:
        """Remove the records up to this time. They come in the order of time, then of key, then of arrival."""
        taken = Batch.without_source([], [], [])
        if latest < self._oldest:
            return taken
        for key, timestamp, (value, headers), _ in list(self._store.between(self._oldest, latest)):
            if (taken.timestamps[-1:], taken.keys[-1:]) != ([timestamp], [key]):  # one deletion takes all duplicates
                self._store.delete(key, timestamp)
            taken.keys.append(key)
            taken.values.append(value)
            taken.timestamps.append(timestamp)
            taken.headers.append(headers)
            taken.offsets.append(-1)
        self._oldest = latest + 1
        return taken
