"""A replica that comes too late for an unclean election may have more records than the winner. It must truncate them to
follow, but first it quarantines them and reports their loss.

The winner's log ended at the cut (`metadata/log_cuts.py`). A log that parts from it earlier has another lineage, whose
further records count as uncommitted. So do all further records after a lossless election. But a replica never drops
records below its own high watermark without a report.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from barnabas.broker.groups.cut_offsets import CutOffsets, Position
from barnabas.broker.partitions.divergence import shared_end
from barnabas.metadata.log_cuts import AT_EPOCH_START, cuts_after
from barnabas.storage.disk.disk import StorageError
from barnabas.storage.disk.repair_state import Quarantined
from barnabas.storage.log.mending import quarantine_tail

if TYPE_CHECKING:
    from barnabas.broker.context import BrokerContext
    from barnabas.broker.log_dirs.journal import Journal
    from barnabas.broker.partitions.partition import Partition
    from barnabas.broker.replication.replica_fetcher import Diverged
    from barnabas.protocol.types import TopicIdPartition


def _first_dropped(partition: Partition, diverged: Diverged) -> int:
    return max(shared_end(partition.log, diverged.epoch, diverged.end_offset), partition.log.local_start_offset)


class Latecomers:
    """Holds back a follower's truncation until the records that an unclean election has dropped are quarantined.

    A clearance counts for one leader epoch and one log end. If either has changed, the truncation is prepared again.
    """

    def __init__(self, context: BrokerContext, journal: Journal, cuts: CutOffsets) -> None:
        self._context: Final = context
        self._journal: Final = journal
        self._cuts: Final = cuts
        self._cleared: Final[dict[TopicIdPartition, tuple[int, int] | None]] = {}
        """The leader epoch and the end at which a log may be truncated. None while that is being prepared."""

    def may_truncate(self, partition: Partition, diverged: Diverged) -> bool:
        """If not, the follower fetches again later."""
        image, log = self._context.image(), partition.log
        state, now = image.topics.partition(*partition.key), (partition.leader_epoch, log.log_end_offset)
        if state is None:
            return True
        cuts = cuts_after(state.past_cuts, log.latest_epoch)
        lossless = {(epoch, AT_EPOCH_START) for epoch in state.lossless_epochs}
        elections = tuple(each for each in cuts if each[1] < 0 and each not in lossless)
        is_by_election = bool(cuts) and all(offset < 0 for _, offset in cuts)  # a mirror cuts committed records too
        is_committed = is_by_election and _first_dropped(partition, diverged) < partition.high_watermark
        if not (elections or is_committed) or self._cleared.get(partition.key) == now:
            self._cleared.pop(partition.key, None)
            return True
        if self._cleared.get(partition.key, now) is not None:
            self._cleared[partition.key] = None
            position = Position(replace(state, cuts=elections), log.log_end_offset, log.latest_epoch)
            self._context.spawn(self._prepare, partition, diverged, position, is_committed)
        return False

    async def _prepare(self, partition: Partition, diverged: Diverged, position: Position, is_committed: bool) -> None:
        log, replicas, epoch = partition.log, self._context.replicas, partition.leader_epoch
        start = _first_dropped(partition, diverged)
        cut = (await self._cuts.left_of({0: position})).get(0)
        is_done = cut is not None and ((diverged.end_offset < cut and not is_committed) or start >= position.offset)
        size = sum(each.size for each in log.segments if each.base_offset > start)
        if cut is not None and not is_done and replicas.disk_space.has_room(log.disk, size):
            try:
                path = await self._context.threads(partial(quarantine_tail, log, start, position.offset))
                if is_done := partition.leader_epoch == epoch and not partition.error:
                    self._journal.lose(log, partition.key, start, position.offset, why=f"quarantined in {path}")
                    await self._journal.keep(replicas.logs.directory_of(log), Quarantined(*partition.key, path))
            except StorageError as error:
                replicas.storage_failed(error)
        self._cleared[partition.key] = (epoch, position.offset) if is_done else (-1, -1)
