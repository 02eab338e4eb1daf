"""The limits and options of one Fetch request."""

from __future__ import annotations

from collections.abc import Callable

import msgspec

from barnabas.broker.fetch.fetch_session import TopicKey
from barnabas.compiled import compiled


@compiled
class FetchParams(msgspec.Struct, eq=False, kw_only=True):
    """The values of a request that concern all of its partitions."""

    version: int
    max_wait: float
    """In seconds."""
    min_bytes: int
    max_bytes: int
    replica_id: int
    replica_epoch: int
    read_committed: bool
    rack: str
    from_follower: bool
    leader_only: bool
    may_read: Callable[[TopicKey], bool] | None = None
    """Returns whether the client may read a topic. None allows all topics."""
    quota: Callable[[], int | None] | None = None
    """Returns the most bytes that the client's quota allows now, or None if it has no quota."""
