"""A member of a classic group: its subscription, its assignment, and the request that waits for a response."""

from __future__ import annotations

from collections.abc import Container
from typing import TypeAlias

from barnabas.protocol.messages.group_metadata_value import GroupMetadataValue
from barnabas.replicated.responses import Waiter

Protocols: TypeAlias = tuple[tuple[str, bytes], ...]
"""The name and metadata of each protocol that a member supports, in its order of preference. For consumers these are
assignors.
"""


class ClassicMember:
    """Timeouts are in ms. An empty assignment means that there is none."""

    __slots__ = (
        "assignment",
        "client_host",
        "client_id",
        "id",
        "instance_id",
        "is_new",
        "join",
        "protocols",
        "rebalance_timeout_ms",
        "session_timeout_ms",
        "sync",
    )

    def __init__(
        self,
        member_id: str,
        *,
        instance_id: str | None,
        client_id: str,
        client_host: str,
        rebalance_timeout_ms: int,
        session_timeout_ms: int,
        protocols: Protocols,
        assignment: bytes = b"",
    ) -> None:
        self.id = member_id
        self.instance_id = instance_id
        self.client_id = client_id
        self.client_host = client_host
        self.rebalance_timeout_ms = rebalance_timeout_ms
        self.session_timeout_ms = session_timeout_ms
        self.protocols = protocols
        self.assignment = assignment
        self.is_new = False
        """Whether it does not know yet that it is a member."""
        self.join: Waiter | None = None
        """Its JoinGroup, while the group waits for the others."""
        self.sync: Waiter | None = None
        """Its SyncGroup, while the group waits for the leader's."""

    @property
    def is_static(self) -> bool:
        """Whether it is a static member, which keeps its place when it restarts."""
        return self.instance_id is not None

    @property
    def waits(self) -> bool:
        """Whether a request of the member is waiting. Then it is alive, even without heartbeats.

        A new member does not count: it may have given up, and the coordinator would not notice.
        """
        return not self.is_new and (self.join is not None or self.sync is not None)

    def metadata(self, protocol: str | None) -> bytes | None:
        """The member's metadata for this protocol, or None if it does not support it."""
        for name, metadata in self.protocols:
            if name == protocol:
                return metadata
        return None

    def vote(self, candidates: Container[str]) -> str | None:
        """The member's favourite among these protocols."""
        return next((name for name, _ in self.protocols if name in candidates), None)

    def replaced_by(self, member_id: str) -> ClassicMember:
        """The same static member after a restart. It has no waiters yet."""
        return ClassicMember(
            member_id,
            instance_id=self.instance_id,
            client_id=self.client_id,
            client_host=self.client_host,
            rebalance_timeout_ms=self.rebalance_timeout_ms,
            session_timeout_ms=self.session_timeout_ms,
            protocols=self.protocols,
            assignment=self.assignment,
        )

    def __str__(self) -> str:
        waits = f"{' joining' if self.join else ''}{' syncing' if self.sync else ''}"
        static = f" instance={self.instance_id}" if self.is_static else ""
        return f"{self.id}{static}{waits}"


def member_of(recorded: GroupMetadataValue.MemberMetadata, protocol: str | None) -> ClassicMember:
    """A member from its record, which has only the protocol that was chosen."""
    session_timeout_ms, rebalance_timeout_ms = timeouts_of(recorded)
    return ClassicMember(
        recorded.member_id,
        instance_id=recorded.group_instance_id,
        client_id=recorded.client_id,
        client_host=recorded.client_host,
        rebalance_timeout_ms=rebalance_timeout_ms,
        session_timeout_ms=session_timeout_ms,
        protocols=() if protocol is None else ((protocol, recorded.subscription),),
        assignment=recorded.assignment,
    )


def timeouts_of(recorded: GroupMetadataValue.MemberMetadata) -> tuple[int, int]:
    """The session and rebalance timeouts in ms. The oldest records have one value for both."""
    session = recorded.session_timeout
    return session, session if recorded.rebalance_timeout == -1 else recorded.rebalance_timeout
