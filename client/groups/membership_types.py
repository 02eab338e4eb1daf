"""What a `GroupMembership` gives to the user's functions."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class JoinedMember:
    """A member as the leader of its group sees it, with its metadata for the protocol that the group chose."""

    member_id: str
    instance_id: str | None
    metadata: bytes


@dataclass(frozen=True, slots=True)
class GroupAssignment:
    """The bytes that the leader assigned to this member, in one generation of the group."""

    data: bytes
    generation: int
    protocol: str
    member_id: str
    leader_id: str

    @property
    def is_leader(self) -> bool:
        """Whether this member leads the generation."""
        return self.member_id == self.leader_id
