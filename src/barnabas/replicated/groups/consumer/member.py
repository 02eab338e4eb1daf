"""A member of a consumer group (KIP-848): its subscription, and how far it has come towards its target.

A member object never changes. A change makes a new object, and only a replayed record puts it into the group.

    STABLE                  owns all of its assignment at its epoch
    UNREVOKED_PARTITIONS    must give partitions back first; until then its epoch stays the same
    UNRELEASED_PARTITIONS   has the target's epoch, but waits for partitions that another member must give back

Special epochs: 0 joins, -1 has left, and -2 is a static member that has left for a while.
"""

from __future__ import annotations

from collections.abc import Mapping
from enum import IntEnum
from typing import Final, TypeAlias

import msgspec
from msgspec.structs import replace

from barnabas.replicated.groups.assignors.spec import Partitions

JOIN_EPOCH: Final = 0
LEAVE_EPOCH: Final = -1
LEAVE_STATIC_EPOCH: Final = -2

Owned: TypeAlias = Mapping[bytes, Mapping[int, int]]
"""Partitions by topic id, each with the epoch in which the member got it; no topic is empty. Never modified."""

NO_PARTITIONS: Final[Partitions] = {}
NONE_OWNED: Final[Owned] = {}


class MemberState(IntEnum):
    """Numbered as in records. UNKNOWN is any state of a later release."""

    STABLE = 0
    UNREVOKED_PARTITIONS = 1
    UNRELEASED_PARTITIONS = 2
    UNKNOWN = 127

    @classmethod
    def of(cls, value: int) -> MemberState:
        """The state of this number."""
        return cls(value) if value in cls._value2member_map_ else cls.UNKNOWN


class ClassicProtocol(msgspec.Struct, frozen=True):
    """An assignor that a classic member offers, with its subscription for it."""

    name: str
    metadata: bytes


class ClassicMembership(msgspec.Struct, frozen=True):
    """The state of a member that speaks the classic protocol. `protocols` is in the member's order."""

    session_timeout_ms: int
    protocols: tuple[ClassicProtocol, ...]


class ConsumerMember(msgspec.Struct, frozen=True, kw_only=True):
    """`topic_regex` is empty or None without a pattern. `assignor` is None if the member
    chooses none.
    """

    id: str
    epoch: int = JOIN_EPOCH
    previous_epoch: int = -1
    state: MemberState = MemberState.STABLE
    instance_id: str | None = None
    rack_id: str | None = None
    rebalance_timeout_ms: int = -1
    client_id: str = ""
    client_host: str = ""
    topic_names: frozenset[str] = frozenset()
    topic_regex: str | None = ""
    assignor: str | None = None
    assigned: Owned = msgspec.field(default_factory=dict)
    revoking: Owned = msgspec.field(default_factory=dict)
    """Partitions that it still owns and must give back."""
    classic: ClassicMembership | None = None

    @property
    def uses_classic_protocol(self) -> bool:
        """Whether it joined by JoinGroup."""
        return self.classic is not None

    @property
    def classic_protocols(self) -> tuple[ClassicProtocol, ...]:
        """The assignors that it offers as a member of the classic protocol."""
        return () if self.classic is None else self.classic.protocols

    def is_reconciled_to(self, epoch: int) -> bool:
        """Whether the member has fully reached the target of this epoch."""
        return self.state is MemberState.STABLE and self.epoch == epoch

    def at_epoch(self, epoch: int) -> ConsumerMember:
        """The member after it has moved from its current epoch to this one."""
        return replace(self, epoch=epoch, previous_epoch=self.epoch)

    def owns(self, topic_id: bytes, partition: int) -> int | None:
        """The epoch at which it got this partition, or None if the partition is neither assigned nor being revoked."""
        epoch = self.assigned.get(topic_id, {}).get(partition)
        return self.revoking.get(topic_id, {}).get(partition) if epoch is None else epoch

    def __str__(self) -> str:
        kind = " classic" if self.uses_classic_protocol else ""
        return f"{self.id} epoch={self.epoch} {self.state.name}{kind}"


def with_epoch(partitions: Partitions, epoch: int) -> Owned:
    """These partitions as owned since one epoch."""
    return {topic_id: dict.fromkeys(sorted(indexes), epoch) for topic_id, indexes in partitions.items()}


def without_epochs(owned: Owned) -> Partitions:
    """The partitions alone."""
    return {topic_id: frozenset(partitions) for topic_id, partitions in owned.items()}
