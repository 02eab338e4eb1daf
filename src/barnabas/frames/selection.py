"""Which records of a topic belong to a scan. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from itertools import compress
from typing import TypeAlias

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
