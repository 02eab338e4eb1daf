"""Tells when one log must not take batches from another, because compaction has removed tombstones or markers. Pure.

Each replica compacts by itself. A tombstone or a transaction marker goes `delete.retention.ms` after the records that
it applies to. A log that has those records, and copies the later offsets only then, would keep a deleted key or commit
an aborted transaction. The batches do not show this, so each log has a number, `removed_below`:

- It may lack tombstones and markers below that offset, and has all later ones.
- It has none of the deleted or aborted records below that offset.

The cleaner raises the number. A follower that copies the offsets below its leader's number inherits it, and can
therefore resume that copy. The leader keeps the tombstones and markers that a live follower has yet to copy, so a slow
copy does not have to begin again and again.

0 also stands for a log that an earlier release has compacted. Nobody knows what such a log lacks.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from barnabas.storage.log.partition_log import PartitionLog


def has_missed(log: PartitionLog, removed_below: int, *, is_same_leader: bool) -> bool:
    """Whether a follower must copy all of its leader's log, which has this number, instead of appending to `log`.

    `is_same_leader`: its last batches are known to be this leader's. The number does not vouch for a commit marker,
    because two logs with the same number may differ in the transactions of which anything is left.
    """
    if not log.size or log.log_end_offset >= removed_below:
        return False
    return log.removed_below < removed_below or (not is_same_leader and log.producers.unstable.first_open is not None)


def inherited(log: PartitionLog, removed_below: int) -> int:
    """The number of a log that has missed nothing, and appends the batches of a log with this number."""
    own = min(log.removed_below, log.log_end_offset)
    return removed_below if removed_below > log.log_end_offset else own


def may_patch(log: PartitionLog, removed_below: int, offset: int) -> bool:
    """Whether a log with this number may fill a gap of `log` that begins at `offset`.

    Either log could have a record whose tombstone or marker the other one has removed.
    """
    return log.removed_below == removed_below or max(log.removed_below, removed_below) <= offset
