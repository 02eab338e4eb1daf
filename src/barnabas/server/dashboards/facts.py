"""The items from which the table reads its values, where a node's own objects do not fit."""

from __future__ import annotations

from typing import Protocol

import msgspec


class TopicCounts(Protocol):
    """The work of clients on a broker."""

    bytes_in: int
    bytes_out: int
    records_in: int
    produces: int
    fetches: int
    refused_produces: int
    refused_fetches: int


class Leadership(msgspec.Struct, frozen=True, gc=False):
    """A partition as its leader knows it."""

    replicas: int
    in_sync: int
    min_in_sync: int
    is_under_replicated: bool
    start_offset: int
    high_watermark: int


class Progress(msgspec.Struct, frozen=True, gc=False):
    """A group's committed offset and its lag: in one partition, or summed over a topic."""

    offset: int
    lag: int


class Pace(msgspec.Struct, frozen=True, gc=False):
    """Averages of a process over the last half minute. Rates are per second."""

    idle_share: float
    appended: float
    fetched: float
    commit_ms: float
