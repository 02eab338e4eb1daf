"""The follower's side of a partition: its leader, and how far it knows the log to be committed.

The follower's high watermark is the leader's, but at most the end of its own log. It does not go back if a new leader
reports a lower one: records that an earlier leader reported as committed stay committed, and the new leader has them.
Only a truncation below the high watermark lowers it, and no clean election can cause that.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from barnabas.compiled import compiled

if TYPE_CHECKING:
    from barnabas.broker.partitions.leader import PartitionState


@compiled
class FollowerRole:
    """The leader also sets the log start offset, but the log stores it."""

    __slots__ = ("copied_from", "high_watermark", "isr", "leader_epoch", "leader_id", "partition_epoch", "replicas")

    def __init__(self, high_watermark: int) -> None:
        self.high_watermark = high_watermark
        self.leader_id = -1
        """-1 while the partition has no leader."""
        self.copied_from = -1
        """The leader that sent the last records, or -1 if none has since the broker started."""
        self.leader_epoch = -1
        self.partition_epoch = -1
        self.replicas: tuple[int, ...] = ()
        self.isr: tuple[int, ...] = ()

    def __str__(self) -> str:
        epochs = f"{self.leader_epoch}.{self.partition_epoch}"
        return f"follower of {self.leader_id} at epoch {epochs} hwm {self.high_watermark}"

    def follow(self, state: PartitionState) -> bool:
        """Adopt the state in the metadata log. Returns whether the leader epoch is new, so that fetching must start
        again.
        """
        new_epoch = state.leader_epoch > self.leader_epoch
        self.leader_id = state.leader
        self.leader_epoch = state.leader_epoch
        self.partition_epoch = state.partition_epoch
        self.replicas = state.replicas
        self.isr = state.isr
        return new_epoch

    @compiled
    def learn_high_watermark(self, leader_high_watermark: int, end_offset: int) -> bool:
        """The leader reported its high watermark. This log ends at `end_offset`. Returns whether this replica's high
        watermark moved.
        """
        new = leader_high_watermark if leader_high_watermark < end_offset else end_offset
        if new <= self.high_watermark:
            return False
        self.high_watermark = new
        return True

    def truncated(self, end_offset: int) -> None:
        """This replica's log was truncated at `end_offset`."""
        self.high_watermark = min(self.high_watermark, end_offset)
