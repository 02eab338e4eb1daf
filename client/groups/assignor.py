"""The base class of the user's assignors, and what they take and return."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Awaitable, Collection, Mapping, Sequence
from dataclasses import dataclass
from typing import TypeAlias

from barnabas.protocol.types import TopicPartition


@dataclass(frozen=True, slots=True)
class MemberSubscription:
    """A consumer as the leader of its group sees it.

    `owned` are the partitions that it goes on reading during this rebalance, so an eager member has none. It got them
    in `generation`, which is -1 if that is unknown.
    """

    member_id: str
    topics: frozenset[str]
    user_data: bytes | None = None
    owned: frozenset[TopicPartition] = frozenset()
    generation: int = -1
    instance_id: str | None = None
    rack: str | None = None


@dataclass(frozen=True, slots=True)
class MemberAssignment:
    """The partitions of one consumer, and the bytes that the leader's assignor sends with them."""

    partitions: Collection[TopicPartition]
    user_data: bytes | None = None


Assignments: TypeAlias = Mapping[str, MemberAssignment | Collection[TopicPartition]]


class Assignor(ABC):
    """The base of your own assignors for `partition_assignment_strategy`. Each method may be plain or async.

    Set `name`: a group uses an assignor whose name all of its members offer. Set `cooperative` to keep reading during
    a rebalance. Give each consumer an object of its own.

    If a method raises an error, returns nonsense or takes longer than `max_poll_interval`, the consumer leaves its
    group, and its iteration raises AssignorFailed.
    """

    name: str
    cooperative: bool = False

    def user_data(self, topics: frozenset[str]) -> bytes | Awaitable[bytes | None] | None:
        """The bytes that this member sends to the leader. Called before each join."""
        return None

    @abstractmethod
    def assign(
        self, members: Sequence[MemberSubscription], partitions: Mapping[str, int]
    ) -> Assignments | Awaitable[Assignments]:
        """Return the partitions of each member, by member id. Called only on the leader.

        `partitions` has the number of partitions of each subscribed topic that exists. A member that you leave out gets
        nothing. A partition that another member still owns moves one rebalance later, when its owner has given it up.
        """

    def on_assignment(self, assignment: MemberAssignment, generation: int) -> object:
        """Receive this member's whole assignment. Called after each rebalance, before `on_assigned`."""
        return None
