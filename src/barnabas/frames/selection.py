"""Which records of a topic belong to a scan. Pure."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from itertools import compress
from typing import Final, TypeAlias

from pyroaring import BitMap64

from barnabas.client.columns import Columns

Spans: TypeAlias = Mapping[int, range]
"""Offsets, by partition."""


@dataclass(frozen=True, slots=True)
class Extent:
    """The part of a topic that a scan reads, however often it is read."""

    topic: str
    topic_id: bytes
    spans: Spans
    since: int | None = None
    until: int | None = None
    """Timestamps need not rise with offsets, so the spans alone do not select by time."""

    @property
    def size(self) -> int:
        """In offsets. There may be fewer records."""
        return sum(map(len, self.spans.values()))

    def in_time(self, columns: Columns) -> Columns:
        since, until = self.since, self.until
        if (since is None or min(columns.timestamps) >= since) and (until is None or max(columns.timestamps) < until):
            return columns
        times = columns.timestamps
        return kept(columns, ((since is None or ms >= since) and (until is None or ms < until) for ms in times))


def kept(columns: Columns, choices: Iterable[bool]) -> Columns:
    choices = list(choices)
    lists = (columns.offsets, columns.timestamps, columns.keys, columns.values, columns.headers)
    offsets, timestamps, keys, values, headers = (list(compress(each, choices)) for each in lists)
    return Columns(columns.topic, columns.partition, offsets, timestamps, keys, values, headers)  # type: ignore[arg-type]


class LatestPerKey:
    """In a partition the highest offset wins, as in compaction. Between partitions, the later timestamp does."""

    def __init__(self) -> None:
        self._last: Final = defaultdict[int, dict[bytes | None, tuple[int, int, bool]]](dict)

    def add(self, columns: Columns) -> None:
        has_value = (value is not None for value in columns.values)
        facts = zip(columns.timestamps, columns.offsets, has_value, strict=True)
        self._last[columns.partition].update(zip(columns.keys, facts, strict=True))

    def offsets(self) -> dict[int, BitMap64]:
        """Those of the records that remain, by partition."""
        winners: dict[bytes | None, tuple[int, int, int, bool]] = {}
        for partition in sorted(self._last):
            for key, (timestamp, offset, has_value) in self._last.pop(partition).items():
                if key not in winners or timestamp >= winners[key][0]:
                    winners[key] = (timestamp, partition, offset, has_value)
        found = defaultdict[int, BitMap64](BitMap64)
        for _, partition, offset, has_value in winners.values():
            if has_value:
                found[partition].add(offset)
        return dict(found)
