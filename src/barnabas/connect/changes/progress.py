"""Establishes whether a sink has got all events of a captured topic. Pure.

It has if it has seen a whole snapshot, and the log's start has not passed its position since. The worker finds that out
from the headers, before any converter or transform, and for any sink. Whether the table is in sync is for a comparison
to say, but this also repairs the tables that cannot be compared.

Each partition has a `Progress`, which is committed with its offset. So it outlives a restart, and each task can read
those of the other tasks' partitions. A snapshot is whole when the group has committed the offsets that the topic had
after the snapshot's end, and the partitions together have counted its rows.

A count can fall short although nothing was lost: the topic is compacted, or the source's transforms leave rows out.
Then it is enough that the snapshot began after the last gap.

A commit without a `Progress` is from Barnabas 0.5 or from a user, and is trusted.
"""

from __future__ import annotations

import zlib
from bisect import bisect_left
from collections.abc import Callable, Container, Iterable, Sequence
from typing import Final, Literal

import msgspec
from msgspec import Struct
from msgspec.structs import replace

from barnabas.connect.changes.headers import LatestSnapshot

Loss = Literal["", "gap", "short", "skip", "compaction"]
"""The log no longer had the sink's position, a snapshot lacked rows, `errors.tolerance` has skipped an event, or
compaction has removed one on which a later event relies."""

_PREFIX: Final = "barnabas.copy="
_MAX_METADATA: Final = 4000
"""Brokers take 4096 characters by default."""


class Tally(Struct, frozen=True, array_like=True):
    """What one partition has shown of one source table. It is stored as an array, so the fields' order must stay."""

    latest: LatestSnapshot
    """The newest header."""
    first: int | None = None
    """The events that the sink has not got had this number at most. None until the partition has shown one."""
    read: int = 0
    """The rows of the snapshot `latest.number`."""

    def after(self, latest: LatestSnapshot, count: int) -> Tally:
        """An older number comes again after a crash of the source."""
        if latest.number < self.latest.number:
            return self
        is_same = latest.number == self.latest.number
        newest = self.latest if is_same and self.latest.phase == "ended" and latest.phase != "ended" else latest
        newest = replace(newest, is_read=False, is_thinned=latest.is_thinned or self.latest.is_thinned)
        return Tally(newest, self.first, self.read * is_same + count * latest.is_read)


class Progress(Struct, frozen=True, omit_defaults=True):
    """Whether a sink has all events of one partition.

    Only the task that owns the partition changes it. That task commits it as JSON in the metadata of its offset, so the
    fields' names must stay. After a crash, the offset and the `Progress` go back to the same commit.
    """

    missed: int | None = None
    """None if the partition is in sync. Otherwise it needs a whole snapshot with a higher number."""
    loss: Loss = ""
    """Empty if the sink has only begun to read, at offset 0."""
    has_asked: bool = False
    """The source has been asked for that snapshot."""
    is_spent: bool = False
    """A snapshot that the sink asked for has not helped, or none would. Only a user may ask again."""
    through: int = 0
    """The events below this offset are counted, so those that are read again count once."""
    tallies: dict[str, Tally] = {}
    """By a checksum of the source table and its origin, because the metadata must stay short."""
    tables: tuple[str, ...] = ()
    """Those of the sink that the topic fills. A new task opens them without waiting for an event."""
    has_holes: bool = False
    """The offsets have jumped further than a transaction's marker explains."""
    is_doubted: bool = False
    """An event relied on an earlier one, which may have been in such a hole. Only compaction makes that a loss."""
    adopted_at: int | None = None
    """The offset that the sink has found committed without a `Progress`, as after a user has set it."""
    is_late: bool = False
    """The topic has got the partition after the sink began. Its first event shows that keys have moved."""
    restore: str = ""
    """Marks the last time that the target was found to lack what the sink had written."""

    @staticmethod
    def first(start: int, now: int) -> Progress:
        """For a partition without a committed offset. Times are milliseconds since 1970, like snapshots' numbers."""
        return Progress(0).after_gap(now) if start else Progress(0)

    def after(self, headers: Iterable[tuple[LatestSnapshot, int]], through: int) -> Progress:
        """Takes each header of a batch, with the number of events that have it."""
        tallies = dict(self.tallies)
        for latest, count in headers:
            name = _name_of(latest)
            tally = tallies.get(name) or Tally(latest)
            if tally.first is None and count:
                # If the first event is a snapshot's row, only the count can tell whether the gap reaches into it.
                tally = replace(tally, first=latest.number - latest.is_read)
            tallies[name] = tally.after(latest, count)
        return replace(self, tallies=tallies, through=through)

    def after_holes(
        self, offsets: Sequence[int], *, is_bare: Callable[[int], bool], lacks_values: Callable[[int], bool]
    ) -> Progress:
        """Compaction keeps a key's last event. That is enough, unless it lacks a large value or is a bare tombstone.

        Takes a batch's offsets before `after` counts it. The functions take an index into them.
        """
        first = bisect_left(offsets, self.through)
        if self.missed or (not self.has_holes and offsets[-1] - self.through < len(offsets) - first):
            return self
        has_holes, is_doubted, through = self.has_holes, self.is_doubted, self.through
        for at in range(first, len(offsets)):
            hole, through = offsets[at] - through, offsets[at] + 1
            has_holes |= hole > 1
            # A sink that has only begun lacks the row that a bare tombstone deletes.
            is_doubted |= bool(hole and self.through and is_bare(at)) or (has_holes and lacks_values(at))
        return replace(self, has_holes=has_holes, is_doubted=is_doubted)

    def without_doubt(self, *, is_compacted: bool) -> Progress:
        """Without compaction, a hole is an aborted transaction."""
        return replace(self.after_loss("compaction") if is_compacted else self, has_holes=False, is_doubted=False)

    def expecting(self, headers: Iterable[LatestSnapshot]) -> Progress:
        """Takes the headers that the sources would now give their tables, so that the quiet ones count too."""
        return self.after(((latest, 0) for latest in headers), self.through)

    def after_gap(self, now: int) -> Progress:
        return Progress(now, "gap", is_spent=self.is_spent or self.has_asked, tables=self.tables, restore=self.restore)

    def after_restore(self, mark: str, now: int) -> Progress:
        """The target may have lost a repair. Its sink would take that snapshot for whole, and its rows for stale.

        If no snapshot has removed rows, a comparison finds what is lost at less cost.
        """
        if not any(it.latest.removal for it in self.tallies.values()):
            return replace(self, restore=mark)
        return replace(self.after_gap(now), loss="", restore=mark)

    def after_loss(self, loss: Loss, number: int = 0) -> Progress:
        """A repair would skip the same event again, so none follows a skip."""
        number = max(number, *(it.latest.number for it in self.tallies.values()), self.missed or 0, 0)
        tallies = {name: replace(it, first=number) for name, it in self.tallies.items()}
        is_spent = self.is_spent or self.has_asked or loss == "skip"
        return replace(self, missed=number, loss=loss, has_asked=False, is_spent=is_spent, tallies=tallies)

    def in_sync(self) -> Progress:
        return replace(self, missed=None, loss="", has_asked=False, is_spent=False)

    def to_metadata(self) -> str:
        """Only the topic of dozens of tables has too many tallies. A later task may then ask for one more snapshot."""
        text = _PREFIX + msgspec.json.encode(self).decode()
        return text if len(text.encode()) <= _MAX_METADATA else replace(self, tallies={}, tables=()).to_metadata()

    @staticmethod
    def from_metadata(text: str) -> Progress | None:
        try:
            return msgspec.json.decode(text[len(_PREFIX) :], type=Progress) if text.startswith(_PREFIX) else None
        except ValueError:
            return None


class Snapshot(Struct, frozen=True):
    """The newest snapshot of one source's table, as all partitions together show it."""

    latest: LatestSnapshot
    read: int
    """The snapshot's rows that all partitions together have counted."""
    missed: int | None
    """As in `Progress`."""
    follows_gaps: bool
    """Whether its number is above the `missed` of every partition, so that no known gap reaches into it."""

    @property
    def helps(self) -> bool:
        """Whether it makes up for what was missed, once it is whole. That may include deletes."""
        latest, missed = self.latest, self.missed or 0
        removes = not missed or latest.removal > missed or latest.keeps_deleted
        return bool(latest.phase) and latest.number > missed and removes

    def is_whole(self, *, is_compacted: bool) -> bool:
        """Ask only once the group has passed its end."""
        return self.read >= self.latest.rows or (self.follows_gaps and (is_compacted or self.latest.is_thinned))


class TopicProgress:
    """The verdict on a topic, from the `Progress` of all its partitions. It is computed anew, and never stored."""

    def __init__(self, partitions: Sequence[Progress], gone: Container[str] = ()) -> None:
        """`gone` are tables that their source no longer captures. No snapshot can come for those."""
        is_established = any(it.missed is None for it in partitions)
        lacking = [it for it in partitions if it.missed or (it.missed == 0 and not is_established)]
        """A partition that was added later has missed nothing."""
        losses = sorted((it for it in lacking if it.loss), key=lambda it: it.missed or 0)
        self.loss: Final[Loss] = losses[-1].loss if losses else ""
        """That of the partition which has missed the newest events."""
        self.missed: Final = max((it.missed or 0 for it in lacking), default=None)
        """A snapshot needs a higher number to make up for all partitions. None if none of them lacks events."""
        self.has_asked: Final = any(it.has_asked for it in lacking)
        self.is_spent: Final = any(it.is_spent for it in lacking)
        sources = _sources_in(partitions)
        snapshots = (self._snapshot(*it, partitions, lacking) for it in sources if it[0] not in gone)
        # Events from offset 0 on that have no count are those of Barnabas 0.5, or of a source that takes no snapshot.
        self.snapshots: Final = [it for it in snapshots if it.latest.phase or it.missed]
        self.is_in_sync: Final = self.missed is None or (
            not self.snapshots and bool(gone or (sources and not self.missed))
        )

    def _snapshot(
        self, table: str, origin: str, partitions: Sequence[Progress], lacking: Sequence[Progress]
    ) -> Snapshot:
        def tallies_in(partition: Progress) -> list[Tally]:
            return [
                it for it in partition.tallies.values() if it.latest.table == table and it.latest.origin in ("", origin)
            ]

        tallies = [it for partition in partitions for it in tallies_in(partition)]
        latest = max((it.latest for it in tallies), key=lambda it: (it.number, it.phase == "ended", it.origin))
        latest = replace(latest, is_thinned=any(it.latest.is_thinned for it in tallies))
        read = sum(it.read for it in tallies if it.latest.number == latest.number)
        firsts = ([each.missed, *(it.first for it in tallies_in(each))] for each in lacking)
        missed = max((min(it for it in each if it is not None) for each in firsts), default=None)
        return Snapshot(latest, read, missed, latest.number > (self.missed or 0))

    @property
    def is_applying_snapshot(self) -> bool:
        return not self.is_in_sync and bool(self.snapshots) and all(it.helps for it in self.snapshots)

    @property
    def has_ended(self) -> bool:
        return all(it.latest.phase == "ended" for it in self.snapshots)

    def is_repaired(self, *, is_compacted: bool) -> bool:
        """Ask only once the group has passed the snapshots' end.

        A program between source and sink may filter the events. A snapshot that the sink has asked for needs no count.
        """
        whole = (
            it.is_whole(is_compacted=is_compacted) or (self.has_asked and it.follows_gaps) for it in self.snapshots
        )
        return self.is_applying_snapshot and self.has_ended and all(whole)


def _sources_in(partitions: Sequence[Progress]) -> list[tuple[str, str]]:
    """Each table with its origin. The events of Barnabas 0.5 name no origin, and belong to the table's later ones."""
    named = {(it.latest.table, it.latest.origin) for each in partitions for it in each.tallies.values()}
    return sorted((table, origin) for table, origin in named if origin or sum(it == table for it, _ in named) == 1)


def _name_of(latest: LatestSnapshot) -> str:
    return f"{zlib.crc32(f'{latest.table} {latest.origin}'.encode()):x}"
