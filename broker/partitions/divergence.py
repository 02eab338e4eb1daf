"""Finds where a reader's log diverges from the leader's (KIP-320, KIP-595).

A lost leader may have written records that no other replica has.

    reader                                  leader
    Fetch at 7, last record of epoch 3  ->  `diverging_epoch`: epoch 3 ended at 5 here
    `shared_end`: cut the log at 5      <-  (3, 5)
    Fetch at 5

If a follower does not know the epoch that the leader names, it truncates its log to the end of its next older one, and
asks again.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from barnabas.compiled import compiled
from barnabas.protocol.errors import ErrorCode, WireError

if TYPE_CHECKING:
    from barnabas.storage.log.partition_log import PartitionLog

_NO_EPOCH: Final = -1


@compiled
def diverging_epoch(log: PartitionLog, last_fetched_epoch: int, fetch_offset: int) -> tuple[int, int] | None:
    """The last common point with the reader's log: (epoch, end offset here). None if the logs do not differ.

    `last_fetched_epoch` is the epoch of the reader's last record, or -1 if it names none. OFFSET_OUT_OF_RANGE if this
    log cannot tell.
    """
    if last_fetched_epoch == _NO_EPOCH:
        return None
    epoch, end_offset = log.end_offset_for_epoch(last_fetched_epoch)
    if epoch == _NO_EPOCH or end_offset < 0 or fetch_offset < log.log_start_offset:
        raise WireError(ErrorCode.OFFSET_OUT_OF_RANGE)
    if epoch < last_fetched_epoch or end_offset < fetch_offset:
        return epoch, end_offset
    return None


def shared_end(log: PartitionLog, epoch: int, end_offset: int) -> int:
    """The end of the part that this log may share with the leader's, where `epoch` ends at `end_offset`."""
    own_epoch, own_end = log.end_offset_for_epoch(epoch)
    if own_epoch == epoch:
        own_end = min(own_end, end_offset)
    elif own_epoch == _NO_EPOCH:
        own_end = end_offset
    return min(own_end, log.log_end_offset)
