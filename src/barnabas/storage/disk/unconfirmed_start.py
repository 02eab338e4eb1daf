"""A log's start that had no checksum, and what its leader has heard of the other copies.

Such a start counts, because deleted records must stay deleted. But the log keeps its earlier segments and leader
epochs, so that an operator can correct it, unless an earlier release has removed them.
`broker/partitions/unconfirmed_starts.py` keeps it from spreading.
"""

from __future__ import annotations

from collections.abc import Collection
from typing import Final

import msgspec

from barnabas.storage.disk.checkpoint import CorruptCheckpoint, format_checkpoint, parse_checkpoint
from barnabas.storage.disk.disk import Disk

UNCONFIRMED_START: Final = "unconfirmed-start"
ASIDE_SUFFIX: Final = ".aside"
"""Of the segments of a log that ends before such a start."""


class StartDispute(msgspec.Struct, frozen=True):
    reason: str
    start: int
    """The later one."""
    at_ms: int


class UnconfirmedStart(msgspec.Struct):
    """Only the first two fields are stored."""

    offset: int
    may_be_low: bool = False
    """The leader epochs do not rule out a later start."""
    is_applied: bool = True
    """The log cannot go back."""
    has_segments_aside: bool = False
    is_stored: bool = False
    trimmed: int = 0
    """A lower start that is certain. Followers take it."""
    admitted: int | None = None
    """The lower start of a replica that had all acknowledged trims. It is enough to join the ISR."""
    starts: dict[int, int] = msgspec.field(default_factory=dict[int, int])
    """By follower."""
    warn_at_ms: dict[int, float] = msgspec.field(default_factory=dict[int, float])
    has_witness: bool = False
    bucket_agrees: bool = False
    bucket_dispute: str | None = None
    refused_before: int = 0
    """Readers get no records before it, because all followers have deleted them."""

    @property
    def required(self) -> int:
        """The start that a follower needs to join the ISR."""
        return self.offset if self.admitted is None else max(self.admitted, self.trimmed)

    def hear(self, follower: int, start: int, end: int, *, has_all_trims: bool) -> None:
        """Only a follower's first start is a witness, because it may then copy this one."""
        if follower not in self.starts:
            self.has_witness |= start == self.offset and end > 0
        self.starts[follower] = start
        if has_all_trims and start < self.required and self.offset <= end:
            self.admitted = start

    def rival(self, followers: Collection[int]) -> int | None:
        """A later start that is as likely as this one."""
        if self.has_witness or not self.may_be_low:
            return None
        return min((start for each in followers if (start := self.starts.get(each, -1)) > self.offset), default=None)

    def is_confirmed(self, followers: Collection[int], *, is_tiered: bool) -> bool:
        """A majority is not enough, because the earlier release may have spread a damaged start."""
        spares_all = all(self.starts.get(each, -1) >= self.offset for each in followers)
        is_supported = self.has_witness or (self.is_applied and not self.refused_before)
        return spares_all and is_supported and (self.bucket_agrees or not is_tiered)

    def write(self, disk: Disk, folder: str) -> None:
        disk.write_file(f"{folder}/{UNCONFIRMED_START}", format_checkpoint([f"{self.offset} {self.may_be_low:d}"]))
        self.is_stored = True

    @classmethod
    def read(cls, disk: Disk, folder: str, start: int) -> UnconfirmedStart:
        """A damaged file puts the present `start` in doubt."""
        try:
            [[offset, may_be_low]] = parse_checkpoint(disk.read_file(f"{folder}/{UNCONFIRMED_START}") or b"")
            return cls(int(offset), may_be_low == "1", is_stored=True)
        except (CorruptCheckpoint, ValueError):
            return cls(start, may_be_low=True, is_stored=True)
