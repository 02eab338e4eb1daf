"""The object `topic`, which lets a restore make the topic again without the controllers."""

from __future__ import annotations

import msgspec


class TopicDescription(msgspec.Struct, frozen=True):
    """A tiered topic as the metadata last described it."""

    name: str
    partitions: int = 0
    replication_factor: int = 0
    configs: dict[str, str] = {}
    """The settings of the topic itself, without the brokers' defaults."""
    metadata_offset: int = -1
    """Where the writer was in the metadata log."""
    metadata_epoch: int = -1
    """The quorum's epoch there. A broker with older metadata leaves the object as it is."""
    deleted: bool = False
    """Whether this is a tombstone: the topic was deleted, and its objects are being removed."""
