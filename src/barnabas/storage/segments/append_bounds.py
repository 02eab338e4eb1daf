"""The settings and the state of an active segment, as a few numbers with which each append compares itself."""

from __future__ import annotations

import msgspec

from barnabas.compiled import compiled
from barnabas.storage.config import LogConfig


@compiled
class AppendBounds(msgspec.Struct, frozen=True, eq=False, gc=False):
    """An append that would exceed `size`, `offset`, `timestamp` or `clock_ms` needs a new segment.

    `Segment.append_bounds` makes them, and the segment drops them when it changes anything that they depend on.
    """

    config: LogConfig
    """They hold only while the log has this very object."""
    size: int
    """The segment's bytes. 0 if an index is full."""
    offset: int
    timestamp: int
    clock_ms: int
    """The wall clock, if the segment's first batch has no timestamp."""
    flush_size: int
    """From this size on, an append may make a flush or a write-back due."""
