"""How the rest of the broker reads the records that are only in the bucket. `broker/tiering/reading/` implements it.

A log's offsets before its `local_start_offset` are remote. No method waits: each either has the response in the cache,
or starts the work and calls back.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import TYPE_CHECKING, Final, Protocol

import msgspec

from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.storage.disk.disk import File, LogSlice

if TYPE_CHECKING:
    from barnabas.broker.partitions.partition import Partition
    from barnabas.storage.log.timestamps import TimestampOffset
    from barnabas.storage.segments.transaction_index import AbortedTransaction

Found = Callable[["TimestampOffset | WireError | None"], None]
LeaderHas = Callable[[int, int], Awaitable[bool]]
"""Whether the leader's log has a record of this leader epoch just before this offset."""


class NotDownloaded(Exception):
    """The records are not in the cache yet. The reader is woken when the next attempt to get them has ended."""

    def __init__(self, failure: str | None) -> None:
        super().__init__()
        self.failure: Final = failure
        """Why the last attempt failed, with the name of the object. None during the first attempt."""


class RemoteRecords(LogSlice):
    """Records in a file of the cache, with the aborted transactions that may be among them."""

    __slots__ = ("aborted",)

    def __init__(self, file: File, position: int, size: int, aborted: list[AbortedTransaction]) -> None:
        super().__init__(file, position, size)
        self.aborted: Final = aborted


class RemoteState(msgspec.Struct, frozen=True):
    """What a replica must know of the records before `end_offset`, to go on from there without them."""

    start_offset: int
    """The bucket has no earlier records."""
    end_offset: int
    epochs: tuple[tuple[int, int], ...]
    """Leader epochs with their start offsets, oldest first."""
    snapshot: bytes
    """The producers' state."""


class RemoteLogs(Protocol):
    @property
    def fetch_wait(self) -> float:
        """`remote.fetch.max.wait.ms`, in seconds."""
        ...

    @property
    def follows_from_last_upload(self) -> bool:
        """`follower.fetch.last.tiered.offset.enable`"""
        ...

    def locate(
        self,
        partition: Partition,
        offset: int,
        max_bytes: int,
        limit_offset: int,
        min_one_batch: bool,
        wake: Callable[[], None],
    ) -> RemoteRecords | None:
        """Like `PartitionLog.locate`, for a remote offset. Raises NotDownloaded, and calls `wake` once later."""
        ...

    def find_time(self, partition: Partition, timestamp: int | None, timeout_ms: int, then: Found) -> None:
        """Find the first record with this timestamp or a later one, in both tiers. None means the largest timestamp.

        Without a positive `timeout_ms`, `remote.list.offsets.request.timeout.ms` applies.
        """
        ...

    def find_uploaded_end(
        self, partition: Partition, timeout_ms: int, then: Callable[[int | WireError | None], None]
    ) -> None:
        """Find the offset after the log's last record in the bucket, or None if it has no record there."""
        ...

    async def state_at(self, partition: Partition, offset: int, leader_has: LeaderHas) -> RemoteState:
        """The state at `offset` of the leader's log, or a little later where a segment ends. Raises WireError."""
        ...


def remote_logs_or_error(remote: RemoteLogs | None) -> RemoteLogs:
    """A broker that has lost its bucket's setting refuses to read remote records. It must not call them deleted."""
    if remote is None:
        raise WireError(ErrorCode.KAFKA_STORAGE_ERROR, "The records are in a bucket, and this broker has none.")
    return remote


def is_remote(partition: Partition, offset: int) -> bool:
    """Whether the log has this offset, but not on this broker's disk."""
    return partition.log.log_start_offset <= offset < partition.log.local_start_offset
