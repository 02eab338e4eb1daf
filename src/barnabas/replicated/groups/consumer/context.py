"""The context that all decisions on consumer groups share: configuration, cluster metadata and member deadlines."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Final, TypeAlias

from barnabas.metadata.image import MetadataImage
from barnabas.metadata.records import ResourceType
from barnabas.replicated.groups.consumer.group import ConsumerGroup
from barnabas.replicated.groups.consumer.member import ConsumerMember
from barnabas.replicated.groups.consumer.subscription import MetadataHashes
from barnabas.replicated.groups.consumer_config import ConsumerConfig
from barnabas.replicated.groups.deadlines import Deadlines

DeadlineKey: TypeAlias = tuple[str, str, str]
"""The kind of deadline, the group, and the member ('' if it concerns the whole group)."""

MEMBER_SESSION: Final = "member session"
"""The member was silent for its session timeout."""
REVOCATION: Final = "revocation"
"""The member did not give back partitions within its rebalance timeout."""
REJOIN: Final = "rejoin"
"""A classic member was told to join again, and did not do so within its rebalance timeout."""
RESYNC: Final = "resync"
"""A classic member has joined, but did not ask for its assignment within its rebalance timeout."""
DOWNGRADED: Final = "downgraded"
"""The group has become a classic one, and must rebalance at once."""

OF_MEMBER: Final = (MEMBER_SESSION, REVOCATION, REJOIN, RESYNC)


class ConsumerContext:
    """`image` is the newest metadata. `new_id` makes a member id from a prefix, for members without
    one.
    """

    def __init__(
        self,
        config: ConsumerConfig,
        image: Callable[[], MetadataImage],
        deadlines: Deadlines[DeadlineKey],
        new_id: Callable[[str], str],
    ) -> None:
        self.config: Final = config
        self.image: Final = image
        self.deadlines: Final = deadlines
        self.new_id: Final = new_id
        self.hashes: Final = MetadataHashes()
        self.topics_version = -1
        """The offset of the newest metadata with new topics."""

    def config_of(self, group_id: str) -> ConsumerConfig:
        """The configuration of one group."""
        configs = self.image().configs
        config = self.config.of_broker(configs.of_broker(self.config.broker_id), configs.of_all_brokers())
        return config.of_group(configs.of(ResourceType.GROUP, group_id))

    def metadata_hash(self, topics: Iterable[str]) -> int:
        """The hash of the topics that the group's members subscribe to, as they are in the cluster now."""
        return self.hashes.of(topics, self.image())

    def heard_of(self, group_id: str, member_id: str, now: float, session_timeout_ms: int | None = None) -> None:
        """The member has made contact: restart its session, by default with the group's timeout."""
        if session_timeout_ms is None:
            session_timeout_ms = self.config_of(group_id).session_timeout_ms.value
        self.deadlines.set((MEMBER_SESSION, group_id, member_id), now + session_timeout_ms / 1000)

    def await_revocation(self, group_id: str, member: ConsumerMember, now: float) -> None:
        """Start the deadline for the member to give back partitions."""
        self.deadlines.set((REVOCATION, group_id, member.id), now + member.rebalance_timeout_ms / 1000)

    def await_rejoin(self, group_id: str, member: ConsumerMember, now: float) -> None:
        """Start the deadline for the member to rejoin. Telling it again does not extend the deadline."""
        key = REJOIN, group_id, member.id
        if key not in self.deadlines:
            self.deadlines.set(key, now + member.rebalance_timeout_ms / 1000)

    def forget(self, group: ConsumerGroup, member_ids: Iterable[str]) -> None:
        """Cancel the deadlines of these members."""
        for member_id in member_ids:
            for what in OF_MEMBER:
                self.deadlines.cancel((what, group.id, member_id))
