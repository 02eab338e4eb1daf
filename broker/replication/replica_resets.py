"""Gives a follower an empty log, when it has missed a tombstone or a marker (`storage/compaction/missed.py`).

Such a follower lacks committed records, so it is in neither the ISR nor the ELR. It still reports its log as lost, so
that an unclean election prefers any other replica. Its old folder stays until it is in sync again, if there is room.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Collection
from typing import TYPE_CHECKING, Final

from barnabas.broker.replicas.metadata_changes import ReplicaChanges
from barnabas.metadata.delta import MetadataDelta
from barnabas.runtime.logging import get_logger
from barnabas.storage.disk.disk import StorageError
from barnabas.storage.disk.folder_names import SECOND
from barnabas.storage.disk.repair_state import Quarantined

if TYPE_CHECKING:
    from barnabas.broker.context import BrokerContext
    from barnabas.broker.partitions.partition import Partition
    from barnabas.metadata.topics import PartitionImage
    from barnabas.protocol.types import TopicIdPartition
    from barnabas.storage.disk.log_directory import LogDirectory

logger = get_logger(__name__)


class ReplicaResets:
    """`report_lost` returns when the controller knows. `keep` records a folder that goes once its replica is in
    sync.
    """

    def __init__(
        self,
        context: BrokerContext,
        report_lost: Callable[[Collection[TopicIdPartition]], Awaitable[None]],
        keep: Callable[[LogDirectory, Quarantined], Awaitable[None]],
    ) -> None:
        self._context: Final = context
        self._replicas: Final = context.replicas
        self._report_lost: Final = report_lost
        self._keep: Final = keep
        self._beginning: Final[set[Partition]] = set()
        self._sizes: Final[dict[Quarantined, int]] = {}
        """Of the old folders. While one is kept, its new copy may grow as large."""

    def begin(self, partition: Partition) -> None:
        """The fetcher calls this after each response, until the replica is replaced."""
        if partition not in self._beginning:
            self._beginning.add(partition)
            self._context.spawn(self._begin, partition)

    async def _begin(self, partition: Partition) -> None:
        await self._report_lost([partition.key])
        self._beginning.remove(partition)
        state = self._context.image().topics.partition(*partition.key)
        if state is None or not self._may_replace(partition, state):
            return
        logger.warning(
            "a replica was away for longer than delete.retention.ms, and copies its log again",
            topic=partition.topic,
            partition=partition.index,
            end=partition.log.log_end_offset,
        )
        directory = self._replicas.logs.directory_of(partition.log)
        try:
            quarantined = self._replace(partition, state, directory)
        except StorageError as error:
            self._replicas.storage_failed(error)
            return
        if quarantined is not None:
            await self._keep(directory, quarantined)

    def _may_replace(self, partition: Partition, state: PartitionImage) -> bool:
        """Anything may have happened during the report. A log that stays is tested again with the next response."""
        is_busy = partition.error or partition.log.findings.flaw or partition in self._replicas.rewinds
        is_follower = partition.leader is None and partition.leader_id >= 0
        return is_follower and not is_busy and not state.counts_on(partition.broker_id)

    def _replace(self, partition: Partition, state: PartitionImage, directory: LogDirectory) -> Quarantined | None:
        """Returns the old folder, if it stays. All logs of a host that was away may be copied at once."""
        replicas, log, quarantined = self._replicas, partition.log, None
        size, image = log.size, self._context.image()
        promised = sum(self._sizes.get(each, 0) for each in directory.repairs.quarantined)
        has_room = replicas.disk_space.has_room(log.disk, promised + size)
        replicas.withdraw(log)
        replicas.logs.prefer(partition.topic, partition.index, directory)
        if has_room:
            quarantined = Quarantined(*partition.key, replicas.logs.make_stray(log, SECOND))
            self._sizes[quarantined] = size
        else:
            replicas.drop(log, keeps_files=False)
        ReplicaChanges(replicas, MetadataDelta(image), image).take_again(state)
        return quarantined
