"""How a leader derives the next head (the remote manifest). Each function returns a new head and changes nothing.

These rules hold:

- A leader never replaces the head of a later epoch (`is_fenced`). Its first change fences earlier leaders.
- An object is announced before it is uploaded. The next head either lists it or abandons it.
- An object is deleted only after a head has doomed it. No later head lists it again, and no retained record needs it.
- `head.log` has no gap, and is the leader's own history. A leader that `is_behind` takes that history over. Only a
  mirror's cut, or a log with newer records, sets a part aside. A replica that still counts on that part takes it back.
- The head's start follows the log's, which is durable by then, and which retention or a user has ordered.

A segment that is cut has a part in two histories. The upper part owns the objects. Every start that passes the upper
part also passes the lower one, so the lower part never outlives them.
"""

from __future__ import annotations

from collections.abc import Collection
from typing import Final

import msgspec
from msgspec.structs import replace

from barnabas.storage.remote.head import Abandoned, Head, History
from barnabas.storage.remote.lineage import Epochs, between, joined
from barnabas.storage.remote.segments import Pages, RemoteSegment, Run, drop_before, reference_to, split

LATE_REQUEST_MS: Final = 600_000
"""A store may carry out a request this long after its sender gave up. Then the objects are deleted once more."""
_MAX_DOOMED: Final = 256


class Replica(msgspec.Struct, frozen=True):
    """A replica's log at one moment."""

    leader_epoch: int
    """The partition's current one, which may have no record yet."""
    start: int
    """The log start offset, in both tiers."""
    local_start: int
    """The first offset on the disk."""
    end: int
    epochs: Epochs

    @property
    def last_epoch(self) -> int:
        """Of its last record, or -1."""
        return max((epoch for epoch, _ in between(self.epochs, self.start, self.end)), default=-1)


class MissingRecords(Exception):
    """The bucket lacks records that the replica has given to it, and that no head has deleted."""

    def __init__(self, start: int, end: int) -> None:
        super().__init__(start, end)
        self.start, self.end = start, end

    def __str__(self) -> str:
        return (
            f"the bucket has no record of offsets {self.start} to {self.end - 1}, which have left the disk: bring back"
            f" the objects or the earlier URL, or give the records up with DeleteRecords at offset {self.end}"
        )


def is_fenced(head: Head, leader_epoch: int) -> bool:
    """Whether a later leader has written the head."""
    return head.leader_epoch > leader_epoch


def successor(head: Head, changed: Head, leader_epoch: int) -> Head:
    """The head to swap in for these changes."""
    assert not is_fenced(head, leader_epoch)
    return replace(changed, sequence=head.sequence + 1, leader_epoch=leader_epoch)


def covered_end(head: Head, replica: Replica) -> int:
    """The replica may delete its segments up to here, because the bucket has the same records."""
    return head.log.shared_end(replica.epochs, replica.end)


# Lineages


def is_behind(head: Head, replica: Replica, end: int) -> bool:
    """Whether the replica lacks some of the bucket's offsets before `end`, and has no newer records in their place."""
    if end <= replica.start or end < head.log.start:
        return False
    if not head.log.epochs:
        return replica.end < end and replica.last_epoch <= head.leader_epoch
    return covered_end(head, replica) < end and replica.last_epoch <= head.log.epochs[-1][0]


def aligned(head: Head, replica: Replica, pages: Pages, *, is_trusted: bool = True) -> Head:
    """The head whose log is the leader's history, and reaches its local segments. Raises PageNeeded, MissingRecords.

    Its start may be above the leader's, because an earlier leader has deleted records. Then the leader moves its own
    start first. Unless the head `is_trusted`, equal epochs prove nothing, and the leader uploads all that it has again.
    """
    shared = covered_end(head, replica)
    start = max(replica.start, min(head.log.start, max(shared, replica.local_start)))
    if shared < head.log.end or not is_trusted:
        # Shared segments go too, if the leader has them: their transactions may have ended in the other lineage.
        head = set_aside_from(head, min(shared, replica.local_start), pages)
    head = _started_at(head, start)
    while head.log.end < replica.local_start:
        head = _extended(head, replica, pages)
    return head


def set_aside_from(head: Head, offset: int, pages: Pages) -> Head:
    """End the log at `offset`. The rest stays in the bucket until retention passes it. Raises PageNeeded."""
    if offset >= head.log.end:
        return head
    lower, upper, opened = _split(head.log, offset, pages)
    return replace(head, log=lower, set_aside=_with_entries(*head.set_aside, upper), doomed=(*head.doomed, *opened))


def _extended(head: Head, replica: Replica, pages: Pages) -> Head:
    """Take back the records after the log's end, or skip them if they were deleted."""
    log = head.log
    ends = [(each, each.shared_end(replica.epochs, replica.end)) for each in head.set_aside]
    useful = [(each, end) for each, end in ends if end > max(each.start, log.end)]
    found, end = min(useful, key=lambda pair: pair[0].start, default=(None, 0))
    if found is None or found.start > log.end:
        gap_end = replica.local_start if found is None else min(found.start, replica.local_start)
        if gap_end > head.deleted_below:
            raise MissingRecords(log.end, gap_end)
        return _started_at(head, gap_end)
    before, rest, opened = _split(found, log.end, pages)
    taken, later, opened_too = _split(rest, end if end == found.end else min(end, replica.local_start), pages)
    others = [each for each in head.set_aside if each is not found]
    epochs, restored_end = joined(log.epochs, taken.epochs), max(log.restored_end, taken.restored_end)
    return replace(
        head,
        log=History(log.start, taken.end, epochs, (*log.entries, *taken.entries), restored_end),
        set_aside=_with_entries(*others, before, later),
        doomed=(*head.doomed, *opened, *opened_too),
    )


def _split(history: History, offset: int, pages: Pages) -> tuple[History, History, list[str]]:
    lower, upper, opened = split(history.entries, offset, pages)
    return (
        _part(history, min(history.start, offset), offset, lower),
        _part(history, max(history.start, offset), history.end, upper),
        opened,
    )


def _part(whole: History, start: int, end: int, entries: Run) -> History:
    return History(start, max(start, end), between(whole.epochs, start, end), entries, min(whole.restored_end, end))


def _with_entries(*histories: History) -> tuple[History, ...]:
    return tuple(history for history in histories if history.entries)


def without_producers(head: Head) -> Head:
    """The records are from another cluster, whose producer ids mean nothing here."""
    return replace(head, log=replace(head.log, restored_end=head.log.end))


# Giving up records


def _started_at(head: Head, start: int) -> Head:
    def moved(history: History) -> History:
        return history if start <= history.start else _part(history, start, history.end, history.entries)

    return replace(
        head,
        log=moved(head.log),
        set_aside=tuple(map(moved, head.set_aside)),
        deleted_below=max(head.deleted_below, start),
    )


def emptied(head: Head) -> Head:
    """Nothing is retained, because the topic is no longer tiered."""
    head = _started_at(head, max(each.end for each in (head.log, *head.set_aside)))
    return replace(head, log=replace(head.log, restored_end=0), reopened_from=msgspec.UNSET)


def without_expired_lineages(head: Head, oldest_timestamp: int) -> Head:
    """Give up what is set aside, once all of it is older than this, and the records before it are gone."""
    aside = [each for each in head.set_aside if each.start < each.end]
    if not aside or any(each.aged_from >= oldest_timestamp or each.start > head.log.start for each in aside):
        return head
    return replace(
        head,
        set_aside=tuple(History(each.end, each.end, (), each.entries) for each in head.set_aside),
        deleted_below=max(head.deleted_below, *(each.end for each in aside)),
    )


def trimmed(head: Head, pages: Pages) -> Head:
    """Doom some of the objects below the starts. The next heads doom the rest. Raises PageNeeded."""
    doomed, histories = list(head.doomed), []
    for history in (head.log, *head.set_aside):
        entries, freed = drop_before(history.entries, history.start, pages, _MAX_DOOMED - len(doomed))
        histories.append(replace(history, entries=entries))
        doomed += freed
    return replace(head, log=histories[0], set_aside=_with_entries(*histories[1:]), doomed=tuple(doomed))


def without_deleted(head: Head, deleted: Collection[str]) -> Head:
    """These doomed objects are gone."""
    return replace(head, doomed=tuple(key for key in head.doomed if key not in deleted))


# Uploads


def with_announced(head: Head, keys: tuple[str, ...]) -> Head:
    """The leader is about to write these objects."""
    assert not head.announced
    return replace(head, announced=keys)


def with_segment(head: Head, segment: RemoteSegment, epochs: Epochs) -> Head:
    """The announced segment is whole in the bucket. `epochs` are those of its records."""
    log = head.log
    assert head.announced == (segment.log_key, segment.index_key)
    assert segment.start == log.end
    known = between(joined(log.epochs, epochs), log.start, segment.end)
    return replace(head, log=replace(log, end=segment.end, epochs=known, entries=(*log.entries, segment)), announced=())


def with_page(head: Head, name: str, span: slice) -> Head:
    """The announced page is in the bucket, with the log's entries at `span`."""
    entries = head.log.entries
    page = reference_to(name, entries[span])
    assert head.announced == (page.key,)
    return replace(
        head, log=replace(head.log, entries=(*entries[: span.start], page, *entries[span.stop :])), announced=()
    )


def with_abandoned(head: Head, now_ms: int) -> Head:
    """Doom the announced objects, which nobody will finish. Doom earlier ones again, in case they have landed late."""
    due = [each for each in head.abandoned if now_ms - each.since_ms >= LATE_REQUEST_MS]
    waiting = [each for each in head.abandoned if each not in due]
    if head.announced:
        waiting.append(Abandoned(head.announced, now_ms))
    doomed = dict.fromkeys((*head.doomed, *head.announced, *(key for each in due for key in each.keys)))
    return replace(head, announced=(), abandoned=tuple(waiting), doomed=tuple(doomed))
