"""The limits and options of one Fetch request."""

from __future__ import annotations

from collections.abc import Callable

import msgspec

from barnabas.broker.fetch.fetch_session import TopicKey


class FetchParams(msgspec.Struct, kw_only=True):
    """The values of a request that concern all of its partitions."""

    version: int
    max_wait: float = 0.0
    """In seconds."""
    min_bytes: int = 0
    max_bytes: int = 0x7FFFFFFF
    replica_id: int = -1
    replica_epoch: int = -1
    read_committed: bool = False
    rack: str = ""
    may_read: Callable[[TopicKey], bool] | None = None
    """Returns whether the client may read a topic. None allows all topics."""
    quota: Callable[[], int | None] | None = None
    """Returns the most bytes that the client's quota allows now, or None if it has no quota."""
    from_follower: bool = False
    leader_only: bool = False

    def __post_init__(self) -> None:
        if self.min_bytes > self.max_bytes:
            self.min_bytes = self.max_bytes
        self.from_follower = self.replica_id >= 0
        # Followers serve consumers since v11, in which the answer can name them. Replicas copy only from the leader.
        self.leader_only = self.from_follower or self.version < 11
