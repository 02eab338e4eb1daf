"""What a fetch needs from its broker."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING, Protocol, TypeVar

from barnabas.broker.fetch.fetch_session import SessionPartition, TopicKey
from barnabas.broker.partitions.remote_logs import (
    RemoteLogs,
)
from barnabas.storage.disk.disk import LogSlice, StorageError
from barnabas.storage.disk.waiting import Work

if TYPE_CHECKING:
    from barnabas.broker.fetch.replication_throttle import ReplicationThrottles
    from barnabas.broker.partitions.isr import IsrChange
    from barnabas.broker.partitions.partition import Partition
    from barnabas.broker.partitions.statistics import ReplicaStatistics
    from barnabas.protocol.messages.fetch import FetchResponse

Fetch_contra = TypeVar("Fetch_contra", contravariant=True)


class FetchHost(Protocol[Fetch_contra]):
    def clock(self) -> float:
        """The time in seconds."""
        ...

    def find(self, topic: TopicKey, index: int) -> Partition:
        """The replica on this broker. WireError if there is none."""
        ...

    def needs_leader(self, partition: Partition, offset: int) -> bool:
        """Whether followers may not serve this offset to consumers."""
        ...

    def preferred_replica(self, partition: Partition, rack: str, offset: int) -> int | None:
        """A replica that has `offset` and is closer to the client than this leader (KIP-392)."""
        ...

    def change_isr(self, partition: Partition, change: IsrChange) -> None:
        """Send an ISR change to the controller."""
        ...

    def storage_failed(self, error: StorageError) -> None:
        """A log directory has failed."""
        ...

    def recheck(self, fetch: Fetch_contra) -> None:
        """Call the fetch's `recheck` soon, after the current work."""
        ...

    def wait(self, fetch: Fetch_contra, limit: float) -> None:
        """Call the fetch's `expire` after `limit` seconds, unless it is done."""
        ...

    @property
    def may_be_cut_off(self) -> Callable[[], bool]:
        """Tells whether another broker may lead by now."""
        ...

    @property
    def statistics(self) -> ReplicaStatistics:
        """Counts what is sent."""
        ...

    @property
    def throttles(self) -> ReplicationThrottles:
        """Limits on what followers get."""
        ...

    @property
    def remote(self) -> RemoteLogs | None:
        """The records in the bucket, if this broker has one."""
        ...

    def recheck_later(self, asked: SessionPartition, delay: float) -> None:
        """Treat the partition as changed in `delay` seconds."""
        ...

    def load_then(self, works: Iterable[Work], then: Callable[[], None]) -> None:
        """Do the work of these `WouldBlock`s in a thread. Then call `then` on the event loop, also after a failure."""
        ...

    def read_then(
        self, reads: list[tuple[FetchResponse.PartitionData, LogSlice, bool]], then: Callable[[], None]
    ) -> None:
        """In a thread, make each slice its partition's records: a copy if it comes with True, and else the loaded slice
        itself. Then call `then` on the event loop.
        """
        ...
