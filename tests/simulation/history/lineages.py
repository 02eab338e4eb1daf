"""Every batch that any leader has appended to a tiered partition, with the batch before it.

Only one leader writes in an epoch, so a batch's end offset and epoch name it. Unclean elections make the batches a
tree, and each replica's log is a path in it: its lineage. This is what buckets and readers are compared with.
"""

from __future__ import annotations

import zlib
from collections import defaultdict
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from unittest import mock

from barnabas.broker.log_dirs import lost_ends
from barnabas.protocol.records.batch import ControlType, control_type
from barnabas.storage.log.partition_log import PartitionLog


@dataclass(slots=True, eq=False)
class Written:
    """One batch."""

    start: int
    end: int
    epoch: int
    checksum: int
    size: int
    max_timestamp: int
    producer_id: int
    is_transactional: bool
    marker: ControlType | None
    records: list[tuple[int, int, bytes]] = field(repr=False)
    """Offset, timestamp and value."""
    parent: Written | None = field(repr=False)

    def __str__(self):
        return f"{self.start}..{self.end} of epoch {self.epoch}"


class Lineages:
    """See the module. A key is a topic's id and a partition."""

    def __init__(self, is_watched):
        """`is_watched` says so by a topic's name."""
        self._is_watched = is_watched
        self._batches = defaultdict(lambda: defaultdict(dict))
        """By key, end offset and epoch."""

    @contextmanager
    def watching(self):
        """Note what leaders append meanwhile, also if the write fails: a part of it may be on the disk."""
        original, copy, stand_ins = PartitionLog.append_checked, PartitionLog.append_copied, lost_ends.stand_ins
        standing_in = []

        def append(log, batches, leader_epoch, now_ms):
            if not self._is_watched(log.topic):
                return original(log, batches, leader_epoch, now_ms)
            key, parent = (log.topic_id, log.partition), self.before(log, log.log_end_offset)
            try:
                return original(log, batches, leader_epoch, now_ms)
            finally:
                for batch in batches:
                    known = self.find(key, batch)
                    parent = known or _written(batch, parent)
                    self._batches[key][parent.end][parent.epoch] = parent

        def make_stand_ins(*arguments):
            standing_in[:] = stand_ins(*arguments)
            return list(standing_in)

        def append_copied(log, records, batches, *times):
            """A leader's stand-in for a lost end covers all offsets since the last batch that is left."""
            if self._is_watched(log.topic) and any(batches[0] is each for each in standing_in):
                start = log.log_end_offset
                written = replace(_written(batches[0], self.before(log, start)), start=start)
                self._batches[log.topic_id, log.partition][written.end][written.epoch] = written
            return copy(log, records, batches, *times)

        with (
            mock.patch.multiple(PartitionLog, append_checked=append, append_copied=append_copied),
            mock.patch.object(lost_ends, "stand_ins", make_stand_ins),
        ):
            yield

    def find(self, key, batch):
        """The batch that a leader wrote with these very bytes, or None."""
        known = self._batches[key][batch.next_offset].get(batch.leader_epoch)
        return known if known is not None and known.checksum == zlib.crc32(batch.view) else None

    def before(self, log, offset):
        """The log's batch that ends at `offset`, if any. A log knows no epochs below its start: then the latest."""
        ending = self._batches[log.topic_id, log.partition][offset]
        if offset > log.log_start_offset and (epoch := log.epochs.epoch_for_offset(offset - 1)) in ending:
            return ending[epoch]
        return ending[max(ending)] if ending else None

    def of(self, log):
        """The log's batches in both tiers and before its start, oldest first."""
        return path_to(self.before(log, log.log_end_offset))


def path_to(last, start=0):
    """This batch and those before it that end after `start`, oldest first."""
    found = []
    while last is not None and last.end > start:
        found.append(last)
        last = last.parent
    return found[::-1]


def committed_records(lineage):
    """What a reader with `read_committed` gets: offsets and values."""
    undecided, hidden = defaultdict(list), set()
    for batch in lineage:
        if batch.marker is not None:
            ended = undecided.pop(batch.producer_id, [])
            hidden.update([batch, *(ended if batch.marker is ControlType.ABORT else ())])
        elif batch.is_transactional:
            undecided[batch.producer_id].append(batch)
    hidden.update(batch for batches in undecided.values() for batch in batches)
    return [(offset, value) for batch in lineage if batch not in hidden for offset, _, value in batch.records]


def _written(batch, parent):
    records = list(batch.records())
    return Written(
        batch.base_offset,
        batch.next_offset,
        batch.leader_epoch,
        zlib.crc32(batch.view),
        batch.size,
        batch.max_timestamp,
        batch.producer_id,
        batch.is_transactional,
        control_type(records[0].key) if batch.is_control else None,
        [(each.offset, each.timestamp, bytes(each.value or b"")) for each in records],
        parent,
    )
