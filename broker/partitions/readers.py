"""The readers that wait for one partition. Each is called once, when the partition has changed since it last checked.

A consumer sees the log up to the high watermark, and is called when that moves. A follower sees the whole log, and is
called when it grows. It learns a new high watermark with its next response. A reader that is still interested calls
`watch` again, so readers that are gone cost nothing.
"""

from __future__ import annotations

from typing import Protocol

from barnabas.compiled import compiled


class Watcher(Protocol):
    """A reader of a partition (`fetch_session.SessionPartition`)."""

    def changed_now(self) -> None:
        """There is something to read, or the partition is gone."""
        ...

    def high_watermark_moved(self) -> None: ...


@compiled
class Readers:
    __slots__ = ("at_end", "at_high_watermark")

    def __init__(self) -> None:
        self.at_end: dict[Watcher, None] = {}
        self.at_high_watermark: dict[Watcher, None] = {}

    def __len__(self) -> int:
        return len(self.at_high_watermark | self.at_end)

    @compiled
    def watch(self, watcher: Watcher, from_follower: bool) -> None:
        """Call this reader once at the next change that it can see."""
        self.at_high_watermark[watcher] = None
        if from_follower:
            self.at_end[watcher] = None

    @compiled
    def unwatch(self, watcher: Watcher) -> None:
        """Do not call it any more."""
        self.at_high_watermark.pop(watcher, None)
        self.at_end.pop(watcher, None)

    @compiled
    def log_grew(self) -> None:
        watchers, self.at_end = self.at_end, {}
        for watcher in watchers:
            watcher.changed_now()

    @compiled
    def high_watermark_moved(self) -> None:
        watchers, self.at_high_watermark = self.at_high_watermark, {}
        for watcher in watchers:
            watcher.high_watermark_moved()

    def tell_all(self) -> None:
        """Something has changed that concerns every reader, such as the leader or the log's start."""
        watchers = self.at_high_watermark | self.at_end
        self.at_high_watermark, self.at_end = {}, {}
        for watcher in watchers:
            watcher.changed_now()
