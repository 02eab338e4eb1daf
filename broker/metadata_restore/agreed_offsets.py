"""Tracks the offset up to which all replicas of a log agree, even if the controllers are restored later.

After the controllers were restored from a backup, a broker that was down since before the backup notices nothing. It
may lead and follow in leader epochs that other logs also have, with other records. Later a replica with a better log
claims the partition (`leader_claims.py`). By their epochs, the two logs would look equal where they differ. So this
broker first truncates its log to its certain end, and copies the rest from the new leader.

An end is certain if all replicas were in sync after it was reached and before the broker stopped. The ends are recorded
on disk at each orderly stop, and before the first startup completes. After a crash the older ends apply, and more is
copied.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from math import inf
from typing import TYPE_CHECKING, Final

from barnabas.broker.metadata_restore.leader_claims import is_claimed
from barnabas.protocol.types import TopicIdPartition, parse_uuid, uuid_text
from barnabas.storage.disk.checkpoint import CorruptCheckpoint, format_checkpoint, parse_checkpoint

if TYPE_CHECKING:
    from barnabas.metadata.topics import PartitionImage, Topic


class CertainEnds:
    """The ends of one broker's logs. No I/O."""

    def __init__(self, broker_id: int) -> None:
        self._broker_id: Final = broker_id
        self._ends: dict[TopicIdPartition, float] = {}
        """Infinity if the whole log is certain. A replica without an entry is new, and none of its log is certain."""

    def begin(self, checkpointed: Mapping[TopicIdPartition, int], in_doubt: Iterable[TopicIdPartition]) -> None:
        """The broker takes its replicas. Replicas in doubt count as fully certain: claims are based on their logs."""
        self._ends = {**checkpointed, **dict.fromkeys(in_doubt, inf)}

    def heed(self, state: PartitionImage) -> None:
        """Record the state that the metadata has for one of the replicas."""
        if len(state.isr) == len(state.replicas):
            self._ends[state.topic_id, state.index] = inf

    def forget(self, deleted: Iterable[Topic]) -> None:
        """These topics no longer exist."""
        for topic in deleted:
            for index in range(len(topic)):
                self._ends.pop((topic.id, index), None)

    def cut(self, state: PartitionImage, latest_epoch: int) -> float:
        """Where to truncate the log before following this leader, or infinity. `latest_epoch` is the log's.

        A replica that the controllers rely on keeps its whole log.
        """
        if state.leader < 0 or state.counts_on(self._broker_id) or not is_claimed(state.leader_epoch, latest_epoch):
            return inf
        return self._ends.get((state.topic_id, state.index), 0)

    def was_cut(self, key: TopicIdPartition) -> None:
        """The log durably ends at that offset or before it."""
        self._ends[key] = inf

    def encode(self, log_ends: Mapping[TopicIdPartition, int]) -> bytes:
        """The checkpoint to write for a broker whose logs end at these offsets."""
        return encode({key: int(min(end, self._ends.get(key, 0))) for key, end in log_ends.items()})


def encode(ends: Mapping[TopicIdPartition, int]) -> bytes:
    """A line for each replica: the topic's id, the partition, and the offset."""
    return format_checkpoint(f"{uuid_text(topic_id)} {index} {end}" for (topic_id, index), end in ends.items())


def decode(data: bytes | None) -> dict[TopicIdPartition, int] | None:
    """None if there is no checkpoint, or a corrupt one."""
    try:
        lines = None if data is None else parse_checkpoint(data)
        return None if lines is None else {(parse_uuid(name), int(index)): int(end) for name, index, end in lines}
    except (CorruptCheckpoint, ValueError):
        return None
