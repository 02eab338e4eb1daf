"""Finds the last record of each key. Pure.

In a partition the highest offset wins, as in compaction. Between partitions, the later timestamp does.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterator
from typing import Final, NamedTuple, TypeAlias

from pyroaring import BitMap64

from barnabas.client.columns import Columns
from barnabas.frames.captured import Origin, Origins

_Last: TypeAlias = tuple[int, int, bool, Origin | None]
"""A record's timestamp and offset, whether it has a row, and its origin."""


class Latest(NamedTuple):
    offsets: dict[int, BitMap64]
    """Of the records that remain, by partition."""
    doubts: list[str]


class LatestPerKey:
    def __init__(self, is_deletion: Callable[[bytes | None], bool]) -> None:
        self._is_deletion: Final = is_deletion
        self._last: Final = defaultdict[int, dict[bytes | None, _Last]](dict)
        self._origins: Final = Origins()

    def add(self, part: Columns) -> None:
        """A record without a key is no row, but its headers count."""
        has_rows = (not each for each in map(self._is_deletion, part.values))
        origins = map(self._origins.of, part.keys, part.values, part.headers)
        facts = zip(part.timestamps, part.offsets, has_rows, origins, strict=True)
        self._last[part.partition].update(zip(part.keys, facts, strict=True))
        self._last[part.partition].pop(None, None)

    def result(self) -> Latest:
        offsets, origins = defaultdict[int, BitMap64](BitMap64), set[Origin | None]()
        for partition, (_, offset, has_row, origin) in self._winners():
            if has_row:
                offsets[partition].add(offset)
                origins.add(origin)
        return Latest(dict(offsets), list(self._origins.doubts(origins)))

    def _winners(self) -> Iterator[tuple[int, _Last]]:
        void, winners = self._origins.void(), dict[bytes | None, tuple[int, _Last]]()
        for partition in sorted(self._last):
            for key, last in self._last.pop(partition).items():
                if last[3] not in void and (key not in winners or last[0] >= winners[key][1][0]):
                    winners[key] = partition, last
        return iter(winners.values())
