"""The batches of one producer for one partition that arrived with one read, and go into the log with one write.

Only the first batch is checked against the producer's state in the log. Each further one must directly follow the
batch before it. Any other batch has to wait until these are written, because its checks need the state after them.

Until the write, the log and the partition know nothing of the batches. So no fetch and no response can see them early,
and a failed write leaves nothing to undo.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, Generic, TypeVar

from barnabas.compiled import compiled

if TYPE_CHECKING:
    from barnabas.broker.partitions.partition import Partition
    from barnabas.protocol.records.batch import RecordBatch

T = TypeVar("T")


@compiled
class JointWrite(Generic[T]):
    """Batches that wait for their write. Each has an origin, which tells the caller where its response belongs."""

    __slots__ = ("batches", "origins", "partition", "size")

    @compiled
    def __init__(self, partition: Partition, first: RecordBatch, origin: T) -> None:
        """`first` has passed `ProducerStates.check`."""
        self.partition: Final = partition
        self.batches: Final = [first]
        self.origins: Final = [origin]
        self.size = first.size

    @compiled
    def join(self, batch: RecordBatch, origin: T) -> bool:
        """Add a validated batch if it directly follows the last one. Returns whether it does."""
        if not self.partition.log.producers.may_follow(self.batches[-1], batch):
            return False
        self.batches.append(batch)
        self.origins.append(origin)
        self.size += batch.size
        return True
