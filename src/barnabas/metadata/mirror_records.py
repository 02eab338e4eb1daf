"""The metadata records of mirror links. Apache Kafka has none of them. `records.py` has the rules of their encoding.

Each record holds the whole state of its subject, and replaces the one before. The image keeps the records themselves.
"""

from __future__ import annotations

from enum import IntEnum
from typing import ClassVar

import msgspec


class MirrorState(IntEnum):
    """Where a mirrored topic is on its way from a copy to a topic of this cluster. It takes no writes until the end."""

    COPYING = 0
    PROMOTING = 1
    """Each leader copies up to the source's end, and then seals its partition."""
    FAILING_OVER = 2
    """Each leader seals its partition where it is."""
    WRITABLE = 3
    """All partitions are sealed."""


class StopReason(IntEnum):
    """Why a partition copies nothing until an operator acts."""

    NONE = 0
    DIVERGED = 1
    """The source has lost records that the copy has. The stop's offset is the first that differs."""
    OUTRUN = 2
    """The source has deleted records that the copy lacks. The stop's offset is the source's log start."""
    TOPIC_REPLACED = 3
    """The source has another topic with the same name."""
    UNREADABLE = 4
    """The batch at the stop's offset is corrupt, or in a format that cannot be stored."""


class MirrorLinkRecord(msgspec.Struct, frozen=True, kw_only=True):
    """A link to another cluster was created or changed.

    `source` has the security settings, as `client/properties/portable.py` writes them. All their values are secret.
    `topics`, `excluded_topics` and `groups` are regular expressions for whole names. `throttle` is the bytes that each
    broker may copy in a second, or 0 for no limit. A `replication_factor` of -1 is the cluster's default.
    `is_closing`: all its topics were promoted or failed over together, so the link takes no new ones.
    `sync_interval_ms` is the pause between two polls of the source's topics, settings, groups and ACLs.
    """

    TYPE: ClassVar[int] = 1001

    name: str
    link_id: bytes
    bootstrap_servers: str
    source: tuple[tuple[str, str], ...] = ()
    source_cluster_id: str = ""
    topics: tuple[str, ...] = ()
    excluded_topics: tuple[str, ...] = ()
    groups: tuple[str, ...] = ()
    acls: bool = False
    schemas: bool = False
    paused: bool = False
    throttle: int = 0
    replication_factor: int = -1
    is_closing: bool = False
    sync_interval_ms: int = 5000

    def __repr__(self) -> str:
        return f"MirrorLinkRecord(name={self.name!r}, bootstrap_servers={self.bootstrap_servers!r})"

    def __rich_repr__(self) -> list[tuple[str, str]]:
        return [("name", self.name), ("bootstrap_servers", self.bootstrap_servers)]


class RemoveMirrorLinkRecord(msgspec.Struct, frozen=True, kw_only=True):
    """A link was deleted. Its topics are all writable. Their records stay, and name no link any more."""

    TYPE: ClassVar[int] = 1002

    name: str


class MirrorTopicRecord(msgspec.Struct, frozen=True, kw_only=True):
    """A topic is, or once was, the copy of the topic with the same name in the link's source.

    `source_topic_id` is zero if the source has no topic ids. `notes_gaps`: every broker that copies it reports
    skipped offsets. It is false for a copy that began before release 0.4.
    """

    TYPE: ClassVar[int] = 1003

    topic_id: bytes
    link: str
    source_topic_id: bytes = bytes(16)
    state: int = MirrorState.COPYING
    notes_gaps: bool = False


class MirrorPartitionRecord(msgspec.Struct, frozen=True, kw_only=True):
    """What the leaders of a mirrored partition must know. A partition without a record has the defaults.

    `version` rises with each record. `source_epochs` are the source's latest leader epochs, each with the first offset
    that was copied in it. `end_offset` is where the source's records end after a promotion or a failover, or -1.
    `sealed`: the markers after that offset are committed. `sealed_epoch` is the leader epoch that has reported it.

    `cut_offset` is an operator's order, or -1: from the leader epoch `cut_epoch` on, the copy goes on at that offset.
    `caught_up_ms` is a time at which the copy of a compacted topic had all records, or had none yet. 0 is unknown.
    """

    TYPE: ClassVar[int] = 1004

    topic_id: bytes
    partition_id: int
    version: int = 0
    source_epochs: tuple[tuple[int, int], ...] = ()
    stop_reason: int = StopReason.NONE
    stop_offset: int = -1
    stop_detail: str = ""
    end_offset: int = -1
    sealed: bool = False
    cut_offset: int = -1
    cut_epoch: int = -1
    caught_up_ms: int = -1
    sealed_epoch: int = -1

    @property
    def was_compacted(self) -> bool:
        """Whether the copy has ever been compacted, or has skipped offsets of the source."""
        return self.caught_up_ms >= 0
