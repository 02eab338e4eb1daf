"""Events of groups, for metrics and the log.

An event is sent once its decision is committed (`Draft.tell`). If the decision fails, the event is dropped.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TypeAlias

import msgspec


class Rebalanced(msgspec.Struct, frozen=True):
    """A group has a new generation (classic) or a new epoch (consumer), for which partitions are assigned."""

    group_id: str
    type: str
    epoch: int
    members: int

    def __str__(self) -> str:
        return f"{self.type} group {self.group_id} rebalanced: epoch {self.epoch}, {self.members} members"


class MemberExpired(msgspec.Struct, frozen=True):
    """A member was removed because it was silent. `reason` says what it failed to do."""

    group_id: str
    type: str
    member_id: str
    reason: str

    def __str__(self) -> str:
        return f"member {self.member_id} of {self.type} group {self.group_id} expired: {self.reason}"


class OffsetsCommitted(msgspec.Struct, frozen=True):
    """One request has committed this many offsets."""

    group_id: str
    count: int

    def __str__(self) -> str:
        return f"{self.count} offsets of group {self.group_id} committed"


class OffsetsExpired(msgspec.Struct, frozen=True):
    """This many offsets have expired."""

    group_id: str
    count: int

    def __str__(self) -> str:
        return f"{self.count} offsets of group {self.group_id} expired"


class TooManyIdleGroups(msgspec.Struct, frozen=True):
    """The offsets of `count` groups expire, because their coordinator keeps only `limit` idle groups."""

    count: int
    limit: int

    def __str__(self) -> str:
        return f"{self.count} idle groups are beyond the limit of {self.limit}"


class OffsetsDeleted(msgspec.Struct, frozen=True):
    """This many offsets were deleted by request."""

    group_id: str
    count: int

    def __str__(self) -> str:
        return f"{self.count} offsets of group {self.group_id} deleted"


GroupEvent: TypeAlias = (
    Rebalanced | MemberExpired | OffsetsCommitted | OffsetsExpired | TooManyIdleGroups | OffsetsDeleted
)
GroupListener: TypeAlias = Callable[[GroupEvent], None]


def nobody_listens(event: GroupEvent) -> None:
    """A listener that ignores all events."""
