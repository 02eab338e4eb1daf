"""What a consumer counts for its statistics. `ConsumerStatistics` explains the fields."""

from __future__ import annotations

from collections.abc import Iterable

import msgspec

from barnabas.protocol.records.batch import RecordBatch


class FetchCounts(msgspec.Struct):
    """`size` is in bytes."""

    records: int = 0
    size: int = 0
    retries: int = 0
    missed: int = 0

    def fetched(self, batches: Iterable[tuple[RecordBatch, bool]], size: int) -> None:
        """These batches have arrived. Each comes with whether it is skipped."""
        self.records += sum(batch.records_count for batch, skipped in batches if not skipped and not batch.is_control)
        self.size += size


class GroupCounts(msgspec.Struct):
    """Of a consumer with a group."""

    rebalances: int = 0
    partitions_lost: int = 0
    commits: int = 0
    commits_failed: int = 0
    last_epoch: int = -1

    def partitions_changed(self, epoch: int) -> None:
        """A rebalance may take partitions away and give others. It counts once, because its epoch is the same."""
        if epoch > 0 and epoch != self.last_epoch:
            self.rebalances += 1
        self.last_epoch = epoch
