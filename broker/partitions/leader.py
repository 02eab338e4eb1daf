"""The leader's side of a partition: the followers' positions, the ISR, and the high watermark.

The high watermark is the smallest log end offset of the replicas that must have a record before it is acknowledged:

- this broker, up to its synced offset, or with `write.caching` up to its log's end;
- each follower in the maximal ISR (see `barnabas.broker.partitions.isr`);
- each follower that has caught up and may join the ISR. Otherwise a follower of a busy partition could chase the high
  watermark for ever, and never join;
- every follower, until this broker has recorded on disk the change that left one out. Controllers that go back to a
  copy of their disks may elect that follower, and only the checkpoint tells the broker of it.

The high watermark never goes back within an epoch. It does not move while the committed ISR is smaller than the
effective `min.insync.replicas`, which is at most the number of replicas. If the leader stays the same in a new leader
epoch, so does this object (`lead`).

The role does no I/O and has no clock. It returns changes for the controller as `IsrChange`. The caller must send them,
and report the response through `handle_alter_response` or `handle_alter_error`.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final, Protocol

from barnabas.broker.partitions.isr import FollowerProgress, Isr, IsrChange
from barnabas.compiled import compiled
from barnabas.metadata.full_replicas import can_spare
from barnabas.metadata.replication_defaults import min_in_sync
from barnabas.protocol.errors import ErrorCode

ANY_BROKER_EPOCH: Final = -1


class PartitionState(Protocol):
    """The state of a partition in the metadata log, such as `barnabas.metadata.topics.Partition`."""

    @property
    def topic_id(self) -> bytes: ...
    @property
    def index(self) -> int: ...
    @property
    def leader(self) -> int: ...
    @property
    def leader_epoch(self) -> int: ...
    @property
    def partition_epoch(self) -> int: ...
    @property
    def replicas(self) -> tuple[int, ...]: ...
    @property
    def isr(self) -> tuple[int, ...]: ...
    @property
    def adding_replicas(self) -> tuple[int, ...]: ...
    @property
    def lost_replicas(self) -> frozenset[int]: ...
    @property
    def elr(self) -> tuple[int, ...]: ...
    @property
    def crashed(self) -> tuple[int, ...]: ...


class BrokerStates(Protocol):
    """The part of the cluster's image that a leader needs."""

    def isr_eligible_epoch(self, broker_id: int) -> int | None:
        """The broker epoch of a registered broker that is neither fenced nor shutting down. None for any other
        broker.
        """
        ...

    def full_replicas(self, key: tuple[bytes, int]) -> frozenset[int]:
        """The brokers whose replica of this partition is in a full log directory."""
        ...

    def is_checkpointed(self, key: tuple[bytes, int], partition_epoch: int) -> bool:
        """Whether this broker would notice after a crash that the controllers have forgotten this epoch."""
        ...


_NOT_APPLIED = frozenset({ErrorCode.OPERATION_NOT_ATTEMPTED, ErrorCode.INELIGIBLE_REPLICA})
_SUPERSEDED = frozenset(
    {
        ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
        ErrorCode.UNKNOWN_TOPIC_ID,
        ErrorCode.FENCED_LEADER_EPOCH,
        ErrorCode.INVALID_UPDATE_VERSION,
        ErrorCode.INVALID_REQUEST,
        ErrorCode.NEW_LEADER_ELECTED,
    }
)


@compiled
class LeaderRole:
    """Offsets are log offsets, and times are in seconds. `start_offset` and `end_offset` are the log's.
    `acked_end_offset` is the end of the records that count on this broker.
    """

    __slots__ = (
        "_brokers",
        "_epoch_to_checkpoint",
        "_lag_max",
        "_maximal",
        "_min_insync_replicas",
        "acked_end_offset",
        "adding_replicas",
        "broker_id",
        "effective_min_isr",
        "elr",
        "end_offset",
        "epoch_start_offset",
        "followers",
        "high_watermark",
        "index",
        "is_under_min_isr",
        "isr",
        "leader_epoch",
        "lost_replicas",
        "partition_epoch",
        "replicas",
        "start_offset",
        "topic_id",
    )

    def __init__(
        self, broker_id: int, brokers: BrokerStates, *, high_watermark: int, min_insync_replicas: int, lag_max: float
    ) -> None:
        self.broker_id: Final = broker_id
        self._brokers = brokers
        self._lag_max = lag_max
        self.high_watermark = high_watermark
        self.start_offset = 0
        self.end_offset = 0
        self.acked_end_offset = 0
        self.epoch_start_offset = 0
        self.leader_epoch = -1
        self.partition_epoch = -1
        self._epoch_to_checkpoint = -1
        self.topic_id = b""
        self.index = 0
        self.replicas: tuple[int, ...] = ()
        self.adding_replicas: tuple[int, ...] = ()
        self.lost_replicas: frozenset[int] = frozenset()
        self.elr: tuple[int, ...] = ()
        self.followers: dict[int, FollowerProgress] = {}
        self.isr = Isr(frozenset())
        self._maximal: frozenset[int] = frozenset()
        self.is_under_min_isr = True
        """Whether acks=all must be refused, and the high watermark stands still."""
        self.require_in_sync(min_insync_replicas)

    def __str__(self) -> str:
        pending = "" if self.isr.proposed is None else f" proposed {sorted(self.isr.proposed)}"
        return (
            f"leader at epoch {self.leader_epoch}.{self.partition_epoch} end {self.end_offset}"
            f" hwm {self.high_watermark}"
            f" ISR {sorted(self.isr.committed)}{pending}"
        )

    # Changes from the metadata log

    def lead(
        self, state: PartitionState, end_offset: int, acked_end_offset: int, now: float, *, new_leader: bool
    ) -> bool:
        """Adopt the state in the metadata log. Returns False, and changes nothing, if it is older than the known state.

        `end_offset` is the current end of the log, and `acked_end_offset` the end of its durable part. A new leader
        epoch starts at `end_offset`.
        """
        if state.partition_epoch < self.partition_epoch:
            return False
        new_epoch = state.leader_epoch > self.leader_epoch
        # Another broker may have led in an epoch that was never seen here, and followers may have truncated their logs.
        new_leader = new_leader or state.leader_epoch > self.leader_epoch + 1
        self.topic_id, self.index = state.topic_id, state.index
        self.replicas = state.replicas
        self.adding_replicas = state.adding_replicas
        self.lost_replicas = state.lost_replicas
        self.elr = state.elr + state.crashed  # these may also lead without catching up
        self.followers = {
            broker_id: self.followers.get(broker_id) or FollowerProgress(broker_id)
            for broker_id in state.replicas
            if broker_id != self.broker_id
        }
        self.require_in_sync(self._min_insync_replicas)
        if state.partition_epoch > self.partition_epoch:
            # If the epoch is the same, the controller's response has already reported this, and a newer change may be
            # under way. Forgetting that change would drop its new member from the maximal ISR while the controller may
            # be adding it.
            self._set_isr(Isr(frozenset(state.isr)))
            self._epoch_to_checkpoint = state.partition_epoch
        self.end_offset = end_offset
        self.acked_end_offset = acked_end_offset
        if new_epoch:
            self.leader_epoch = state.leader_epoch
            self.epoch_start_offset = end_offset
            for follower in self.followers.values():
                in_sync = follower.broker_id in self.isr.committed
                follower.start_epoch(end_offset, now, in_sync=in_sync, new_leader=new_leader)
        self.partition_epoch = state.partition_epoch
        self.advance(now)
        return True

    # Appends, syncs and fetches

    @compiled
    def appended(self, end_offset: int, now: float, *, durable: bool) -> bool:
        """The log has grown. Returns whether the high watermark moved. It may, if this broker is the whole ISR and does
        not wait for a sync.
        """
        before = self.end_offset
        self.end_offset = end_offset
        for follower in self.followers.values():
            if follower.log_end_offset == before:
                follower.last_caught_up_at = now
        if not durable:
            return False
        self.acked_end_offset = end_offset
        return self.advance(now)

    @compiled
    def synced(self, end_offset: int, now: float) -> bool:
        """The log is on disk up to `end_offset`. Returns whether the high watermark moved."""
        if end_offset <= self.acked_end_offset:
            return False
        self.acked_end_offset = min(end_offset, self.end_offset)
        return self.advance(now)

    @compiled
    def follower_fetched(
        self, broker_id: int, offset: int, log_start_offset: int, broker_epoch: int, now: float
    ) -> tuple[bool, IsrChange | None]:
        """A follower asked for `offset`. Returns whether the high watermark moved, and an expansion of the ISR if this
        allows one.

        The caller has checked that the broker is a replica, and that the leader epoch in its fetch is right.
        """
        follower = self.followers[broker_id]
        moved_end = offset != follower.log_end_offset
        follower.fetched(offset, log_start_offset, broker_epoch, self.end_offset, now)
        change = None if broker_id in self.isr.committed else self._maybe_expand(follower)
        return (moved_end and self.advance(now)), change

    @compiled
    def is_stale_fetcher(self, broker_id: int, broker_epoch: int) -> bool:
        """Whether the fetch comes from a previous process of that broker, and must not count."""
        current = self._brokers.isr_eligible_epoch(broker_id)
        return broker_epoch != ANY_BROKER_EPOCH and current is not None and current > broker_epoch

    @compiled
    def advance(self, now: float) -> bool:
        """Move the high watermark as far as possible. Returns whether it moved."""
        if self.is_under_min_isr:
            return False
        new = self.acked_end_offset
        for follower in self.followers.values():
            if follower.log_end_offset < new and (
                follower.broker_id in self._maximal or self._should_wait_for(follower, now)
            ):
                new = follower.log_end_offset
        if new <= self.high_watermark:
            return False
        self.high_watermark = new
        return True

    def _should_wait_for(self, follower: FollowerProgress, now: float) -> bool:
        if not self._brokers.is_checkpointed((self.topic_id, self.index), self._epoch_to_checkpoint):
            return True
        return follower.is_caught_up(self.end_offset, now, self._lag_max) and self._is_eligible(follower)

    def _is_eligible(self, follower: FollowerProgress) -> bool:
        """Whether the controller would add it to the ISR, and keep it there. The broker may be alive although the disk
        with its log has failed, or is full.
        """
        if follower.broker_epoch is None or follower.broker_id in self.lost_replicas:
            return False
        full = self._brokers.full_replicas((self.topic_id, self.index))
        if follower.broker_id in full and can_spare(full, self.isr.committed, self.effective_min_isr):
            return False
        current = self._brokers.isr_eligible_epoch(follower.broker_id)
        return current is not None and follower.broker_epoch in (ANY_BROKER_EPOCH, current)

    @property
    def live_followers_end(self) -> int:
        """Each follower that is alive, and has fetched from this leader, has the log up to here."""
        ends = (each.log_end_offset for each in self.followers.values() if self._is_eligible(each))
        return min(ends, default=self.end_offset)

    # The log's start

    @property
    def low_watermark(self) -> int:
        """No replica that is alive or can be elected has readable records before this offset.

        A replica that is still moving here does not count, because a throttle may keep it from fetching for minutes. It
        joins the ISR only after it has deleted the records too.
        """
        starts = (each.log_start_offset for each in self.followers.values() if self._may_lead(each.broker_id))
        return min((self.start_offset, *starts))

    def _may_lead(self, broker_id: int) -> bool:
        if broker_id in self._maximal or broker_id in self.elr:
            return True
        if broker_id in self.adding_replicas:
            return False
        return broker_id not in self.lost_replicas and self._brokers.isr_eligible_epoch(broker_id) is not None

    # The ISR

    def require_in_sync(self, min_insync_replicas: int) -> None:
        """Set `min.insync.replicas`. `effective_min_isr` is what that means for the present replicas."""
        self._min_insync_replicas = min_insync_replicas
        self.effective_min_isr = min_in_sync(min_insync_replicas, self.replicas, self.adding_replicas)
        self._set_isr(self.isr)

    @property
    def is_under_replicated(self) -> bool:
        """Whether a replica is missing from the ISR. Replicas that a reassignment is still adding do not count."""
        return len(self.replicas) - len(self.adding_replicas) > len(self.isr.committed)

    @property
    def is_missing_followers(self) -> bool:
        """Whether any follower is missing from the ISR, including those that a reassignment is adding."""
        return len(self.isr.committed) <= len(self.followers)

    @compiled
    def has_enough_after_append(self) -> bool:
        """Whether acks=all may be acknowledged for a record below the high watermark."""
        return len(self._maximal) >= self.effective_min_isr

    def _maybe_expand(self, follower: FollowerProgress) -> IsrChange | None:
        """An expansion by a live follower that has reached the high watermark and the start of this epoch.

        Its log must not start before this one. Otherwise it could bring back deleted records if it became the leader.
        """
        if (
            self.isr.in_flight
            or follower.broker_id in self.isr.committed
            or follower.log_end_offset < max(self.high_watermark, self.epoch_start_offset)
            or max(follower.log_start_offset, 0) < self.start_offset
            or not self._is_eligible(follower)
        ):
            return None
        return self._propose(self.isr.committed | {follower.broker_id}, expands=True)

    def maybe_expand(self, now: float) -> IsrChange | None:
        """Check all followers again after the cluster's image has changed, or another ISR change has ended.

        Here it is not certain that a follower is still fetching, so it must also be caught up.
        """
        for follower in self.followers.values():
            if follower.is_caught_up(self.end_offset, now, self._lag_max):
                change = self._maybe_expand(follower)
                if change is not None:
                    return change
        return None

    def maybe_shrink(self, now: float) -> IsrChange | None:
        """A proposal without the followers that were behind for too long, if there are any."""
        if self.isr.in_flight:
            return None
        lagging = {
            follower.broker_id
            for follower in self.followers.values()
            if follower.broker_id in self.isr.committed
            and not follower.is_caught_up(self.end_offset, now, self._lag_max)
        }
        return self._propose(self.isr.committed - lagging, expands=False) if lagging else None

    def _propose(self, members: frozenset[int], *, expands: bool) -> IsrChange:
        self._set_isr(self.isr.propose(members))
        return IsrChange(
            topic_id=self.topic_id,
            index=self.index,
            leader_epoch=self.leader_epoch,
            partition_epoch=self.partition_epoch,
            isr=tuple((broker_id, self._epoch_to_send(broker_id)) for broker_id in sorted(members)),
            expands=expands,
        )

    def _epoch_to_send(self, broker_id: int) -> int:
        if broker_id == self.broker_id:
            epoch = self._brokers.isr_eligible_epoch(broker_id)
        else:
            epoch = self.followers[broker_id].broker_epoch
        # A member that has not fetched yet is only kept, never added. If it dies meanwhile, the controller removes it
        # with a new partition epoch, and this proposal fails.
        return ANY_BROKER_EPOCH if epoch is None else epoch

    def handle_alter_response(
        self, change: IsrChange, *, leader_epoch: int, partition_epoch: int, isr: Iterable[int], now: float
    ) -> bool:
        """The controller has committed a change. Returns whether it is new to this leader. If so, the high watermark
        may have moved.
        """
        if not self.awaits(change) or leader_epoch != self.leader_epoch or partition_epoch < self.partition_epoch:
            return False
        self._set_isr(Isr(frozenset(isr)))
        self.partition_epoch = partition_epoch
        if self.elr or not change.expands:
            self._epoch_to_checkpoint = partition_epoch
        self.advance(now)
        return True

    def handle_alter_error(self, change: IsrChange, error: ErrorCode) -> bool:
        """The controller refused a change, or its result is unknown.

        Returns whether to send the same proposal again.
        """
        if not self.awaits(change):
            return False
        if error in _NOT_APPLIED:
            self._set_isr(self.isr.withdraw())
            return False
        return error not in _SUPERSEDED  # else keep the maximal ISR until the metadata log decides

    def awaits(self, change: IsrChange) -> bool:
        """Whether this change is under way."""
        return (
            self.isr.in_flight
            and change.leader_epoch == self.leader_epoch
            and change.partition_epoch == self.partition_epoch
        )

    def _set_isr(self, isr: Isr) -> None:
        self.isr = isr
        self._maximal = isr.maximal
        self.is_under_min_isr = len(isr.committed) < self.effective_min_isr
