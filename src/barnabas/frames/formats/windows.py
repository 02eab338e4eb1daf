"""The keys of windowed results, as streams, SQL and Kafka Streams write them.

A window's start follows the key, as 8 bytes. A session has its end and then its start there. Nothing marks such a key,
so the sample decides: each of its keys must end in a plausible time.
"""

from __future__ import annotations

from collections.abc import Sequence
from struct import Struct
from typing import Final

import pyarrow as pa

from barnabas.frames.arrays import struct_of
from barnabas.frames.formats.decoder import Decoder, Format, Headers, LookUp, Problems
from barnabas.schemas.json.inference import Doubt
from barnabas.schemas.null_keys import ZERO_BYTE, zero_is_null

_TIME: Final = pa.timestamp("ms", "UTC")
_PLAUSIBLE: Final = range(315_532_800_000, 4_102_444_800_000)
"""From 1980 to 2100."""
_TAILS: Final = {("window_end", "window_start"): Struct(">qq"), ("window_start",): Struct(">q")}


class KeyDecoder:
    """A key with a window is a struct of `key` and the window's bounds."""

    part: Final = "key"

    def __init__(self, format: Format, look_up: LookUp | None) -> None:
        self._inner: Final = Decoder(format, look_up, is_key=True)
        self._bounds: tuple[str, ...] | None = () if format == "bytes" else None
        self._zero_is_null = format != "bytes"

    @property
    def type(self) -> pa.DataType:
        bounds = dict.fromkeys(reversed(self._bounds or ()), _TIME)
        return pa.struct({"key": self._inner.type, **bounds}) if bounds else self._inner.type

    @property
    def doubts(self) -> list[Doubt[bytes]]:
        return self._inner.doubts

    def learn(self, records: Sequence[bytes | None], headers: Sequence[Headers]) -> None:
        if self._bounds is None and (keys := [each for each in records if each is not None]):
            self._bounds = next((it for it in _TAILS if all(_ends_in_times(key, _TAILS[it]) for key in keys)), ())
        self._zero_is_null &= zero_is_null(self._without_tails(records))
        self._inner.learn(self._inner_keys(records), headers)

    def read(self, records: Sequence[bytes | None], headers: Sequence[Headers]) -> tuple[pa.Array, Problems]:
        keys, problems = self._inner.read(self._inner_keys(records), headers)
        if not self._bounds:
            return keys, problems
        tail = _TAILS[self._bounds]
        times = [tail.unpack(it[-tail.size :]) if it and _ends_in_times(it, tail) else None for it in records]
        for index, (data, found) in enumerate(zip(records, times, strict=True)):
            if data is not None and found is None:
                problems[index] = ValueError("it has no window, as the others have")
        bounds = {name: pa.array([it and it[at] for it in times], _TIME) for at, name in enumerate(self._bounds)}
        return struct_of({"key": keys, **dict(reversed(bounds.items()))}, bounds["window_start"]), problems

    def _inner_keys(self, records: Sequence[bytes | None]) -> Sequence[bytes | None]:
        keys = self._without_tails(records)
        return [None if it == ZERO_BYTE else it for it in keys] if self._zero_is_null and ZERO_BYTE in keys else keys

    def _without_tails(self, records: Sequence[bytes | None]) -> Sequence[bytes | None]:
        if not self._bounds:
            return records
        size = _TAILS[self._bounds].size
        return [each and each[:-size] for each in records]


def _ends_in_times(key: bytes, tail: Struct) -> bool:
    """A key that is only such a number has no window."""
    if len(key) <= tail.size:
        return False
    times = tail.unpack(key[-tail.size :])
    return all(each in _PLAUSIBLE for each in times) and times[0] >= times[-1]
