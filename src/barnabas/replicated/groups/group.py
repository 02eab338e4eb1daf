"""The common interface of all groups, whichever protocol their members speak."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final, Protocol, TypeAlias

import msgspec

from barnabas.replicated.records import Record

CLASSIC: Final = "classic"
CONSUMER: Final = "consumer"
SHARE: Final = "share"
STREAMS: Final = "streams"

CONSUMER_PROTOCOL: Final = "consumer"
"""The protocol type of consumers, whose subscriptions and assignments the coordinator can read."""

CheckPartition: TypeAlias = Callable[[str, bytes, int], None]
"""Raises `WireError` if the offset of a partition (topic, topic id, index) may not be committed."""


class Caller(msgspec.Struct, frozen=True):
    """The sender of a request: its client id and host, which DescribeGroups shows, and the version of the request.
    `may_see` returns whether the sender may see a topic. Patterns match only those topics.
    """

    client_id: str
    client_host: str
    version: int
    may_see: Callable[[str], bool] = lambda topic: True


class Group(Protocol):
    """A group of any type. Its checks raise `WireError`."""

    @property
    def id(self) -> str:
        """The group id."""
        ...

    @property
    def type(self) -> str:
        """As in ListGroups: CLASSIC, CONSUMER, ..."""
        ...

    @property
    def state_name(self) -> str:
        """As in ListGroups: 'Stable', 'Empty', ..."""
        ...

    @property
    def protocol_type(self) -> str:
        """As in ListGroups; empty for a group that only keeps offsets."""
        ...

    @property
    def is_empty(self) -> bool:
        """Whether it has no members."""
        ...

    def is_subscribed_to(self, topic: str) -> bool:
        """Whether a member may be reading this topic. Then its offsets are kept."""
        ...

    def check_offset_commit(
        self, member_id: str, instance_id: str | None, generation: int, version: int, *, transactional: bool = False
    ) -> CheckPartition | None:
        """Check that this member may commit now. `generation` is the member's epoch in a consumer group, and `version`
        that of the request. Returns a check for single partitions, or None if all are allowed.
        """
        ...

    def check_offset_fetch(self, member_id: str | None, member_epoch: int) -> None:
        """Check that this member may read the offsets."""
        ...

    def check_offset_delete(self) -> None:
        """Check that offsets may be deleted now. Those of subscribed topics are never deleted."""
        ...

    def check_delete(self) -> None:
        """Check that the group may be deleted now."""
        ...

    @property
    def expires_offsets(self) -> bool:
        """Whether offsets can expire in the group's current state. Those of subscribed topics never do."""
        ...

    @property
    def offsets_age_from_ms(self) -> int | None:
        """The time from which the age of all offsets counts (wall clock), or None if it counts from each commit."""
        ...

    def tombstones(self) -> list[Record]:
        """The records that delete the group, without its offsets."""
        ...
