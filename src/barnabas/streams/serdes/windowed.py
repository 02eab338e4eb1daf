"""The key of a windowed result, and the bytes that Kafka Streams' windowed serdes give it."""

from __future__ import annotations

import struct
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Final, Generic, TypeVar

from barnabas.streams.serdes.serde import Serde

K = TypeVar("K")
K_co = TypeVar("K_co", covariant=True)

_START: Final = struct.Struct(">q")
_END_AND_START: Final = struct.Struct(">qq")


@dataclass(frozen=True, slots=True)
class Windowed(Generic[K_co]):
    """A key in a window. `start` and `end` are in ms since 1970, like the timestamps of records."""

    key: K_co
    start: int
    end: int


def window_keys(inner: Serde[K], size_ms: int) -> Serde[Windowed[K]]:
    """The key and then the window's start, as Java's TimeWindowedSerializer writes them."""
    return _WindowedSerde(inner, size_ms)


def session_keys(inner: Serde[K]) -> Serde[Windowed[K]]:
    """The key and then the session's end and start, as Java's SessionWindowedSerializer writes them."""
    return _WindowedSerde(inner, None)


def size_of_times(serde: Serde[Any]) -> int:
    """The bytes that follow the inner key in Java's formats. 0 for any other format."""
    if not isinstance(serde, _WindowedSerde):
        return 0
    return (_END_AND_START if serde._size_ms is None else _START).size


class _WindowedSerde(Serde[Windowed[K]]):
    """Windows without a size are sessions."""

    def __init__(self, inner: Serde[K], size_ms: int | None) -> None:
        super().__init__(f"{'session' if size_ms is None else 'window'} of {inner.name}", self._encode, self._decode)
        self._inner: Final = inner
        self._size_ms: Final = size_ms

    def for_topic(self, topic: str, *, is_key: bool) -> Serde[Windowed[K]]:
        return _WindowedSerde(self._inner.for_topic(topic, is_key=is_key), self._size_ms)

    def for_store(self, *, is_key: bool) -> Serde[Any]:
        return _WindowedSerde(self._inner.for_store(is_key=is_key), self._size_ms)

    def _with_inner(self, change: Callable[[Serde[Any]], Serde[Any]]) -> Serde[Any]:
        return _WindowedSerde(self._inner._with_inner(change), self._size_ms)

    def _encode(self, at: Windowed[K]) -> bytes:
        if at.key is None:
            raise ValueError("Java's format for windows cannot hold the key None: group by a value that stands for it")
        times = _END_AND_START.pack(at.end, at.start) if self._size_ms is None else _START.pack(at.start)
        return self._inner.encode(at.key) + times

    def _decode(self, data: bytes) -> Windowed[K]:
        if self._size_ms is None:
            key, (end, start) = data[:-16], _END_AND_START.unpack(data[-16:])
        else:
            key, (start,) = data[:-8], _START.unpack(data[-8:])
            end = start + self._size_ms
        return Windowed(self._inner.decode(key), start, end)
