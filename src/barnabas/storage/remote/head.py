"""A partition's head, its manifest in tiered storage: the only list of remote segments, and the only mutable object.

Leaders replace it by compare-and-swap. `decisions.py` makes each next head from the one before.
"""

from __future__ import annotations

from collections.abc import Iterator

import msgspec

from barnabas.storage.remote.lineage import Epochs, shared_end
from barnabas.storage.remote.names import Key
from barnabas.storage.remote.segments import Pages, RemoteSegment, Run, after, aged_from, segments_from


class History(msgspec.Struct, frozen=True):
    """Remote segments without a gap, with the leader epochs of their records."""

    start: int = 0
    """The first offset that is retained. Entries below it only wait for their deletion."""
    end: int = 0
    """Exclusive. It equals `start` if nothing is retained."""
    epochs: tuple[tuple[int, int], ...] = ()
    """(leader epoch, start offset) from `start` to `end`."""
    entries: Run = ()
    """The segments in the order of their offsets. Older ones are behind references to pages (`segments.py`)."""
    restored_end: int = 0
    """Producer snapshots up to this offset are from another cluster or from a lost log. No replica takes them."""

    @property
    def bytes(self) -> int:
        """The size of the retained segments. Too high while a page with expired segments waits to be opened."""
        return sum(entry.bytes for entry in self._retained)

    @property
    def count(self) -> int:
        """The number of retained segments, as exact as `bytes`."""
        return sum(entry.count for entry in self._retained)

    @property
    def max_timestamp(self) -> int:
        """No retained record is later. -1 if there is none."""
        return max((entry.max_timestamp for entry in self._retained), default=-1)

    @property
    def aged_from(self) -> int:
        """The time from which retention counts the age of its youngest segment. -1 if there is none."""
        return max(map(aged_from, self._retained), default=-1)

    @property
    def _retained(self) -> Run:
        return after(self.entries, self.start)

    def shared_end(self, epochs: Epochs, log_end_offset: int) -> int:
        """The offset up to which this is the history of a replica with these epochs. Nothing later may be served."""
        return shared_end(epochs, log_end_offset, self.epochs, self.end)

    def segment_at(self, offset: int, pages: Pages) -> RemoteSegment | None:
        """The segment that serves `offset`, or None. Raises PageNeeded."""
        return next(self.segments_from(offset, pages), None) if self.start <= offset < self.end else None

    def segment_by_time(self, timestamp: int, offset: int, pages: Pages) -> RemoteSegment | None:
        """The first segment that ends after `offset` and may have a record as late as `timestamp`. Raises PageNeeded.

        That record may lie outside the segment's range. Then search again from its end.
        """
        return next(segments_from(self.entries, max(offset, self.start), pages, timestamp), None)

    def segments_from(self, offset: int, pages: Pages) -> Iterator[RemoteSegment]:
        """The retained segments that end after `offset`. The iterator raises PageNeeded."""
        return segments_from(self.entries, max(offset, self.start), pages)


class Abandoned(msgspec.Struct, frozen=True):
    """The objects of an upload that no head will ever list. A late request may still create them."""

    keys: tuple[Key, ...]
    since_ms: int


class Head(msgspec.Struct, frozen=True):
    """The content of the object `head`. The default stands for a partition without one.

    It is the partition's manifest in tiered storage. An object's key moves through it in one direction: it is
    `announced` before its upload, in `log` while it is retained, and `doomed` before its deletion. A failed upload is
    doomed at once, and again later (`abandoned`). So after a crash the next leader finds every object that it must
    delete.
    """

    sequence: int = 0
    """Grows with each change, so that no content is ever repeated."""
    leader_epoch: int = -1
    """Of its writer. No leader of an earlier epoch replaces it."""
    log: History = History()
    """The remote part of the partition's log."""
    set_aside: tuple[History, ...] = ()
    """What cuts and elections took from the log. It is not served, and a later leader may take it back."""
    announced: tuple[Key, ...] = ()
    """Objects that the writer is uploading."""
    abandoned: tuple[Abandoned, ...] = ()
    """Uploads that were announced, and never finished."""
    doomed: tuple[Key, ...] = ()
    """Objects that nothing lists any more, and that are still to be deleted."""
    deleted_below: int = 0
    """The highest start that any lineage has had. No head has given up a record above it."""
    restored_from: str = ""
    """The folder that a restore has copied these objects from."""
    reopened_from: int | msgspec.UnsetType = msgspec.UNSET
    """A leader is taking the records from here on back to its disk, because their indexes may have wrong outcomes."""
