"""The in-sync replicas of a partition, as its leader keeps them.

The leader tracks each of the other replicas (`FollowerProgress`). It knows two versions of the ISR: the one that the
controller has committed, and the one that it has proposed, if a change is under way (`Isr`). These rules hold
(KIP-497):

- At most one change is under way. It names the partition epoch that it is based on, and the controller accepts it only
  if that epoch is still the latest.
- A change counts only once it is committed. Until then the high watermark waits for the *maximal* ISR, which has the
  members of both versions. So if the controller commits a new member but its response is lost, the member already has
  everything below the high watermark.
- If the result of a change is unknown, the proposal stands until the metadata log has a later partition epoch. This
  happens after an ambiguous error, or when the controller was replaced. The leader withdraws the proposal only if the
  controller says that it refused the change, and that the epoch was right.

A follower is *caught up* if its log ends where the leader's does, or did so at most `lag_max` seconds ago.
`last_caught_up_at` is the latest time at which the follower is known to have had everything. An append to the leader's
log shows that every caught-up follower had everything until then. So a follower that has nothing to fetch needs no work
here.
"""

from __future__ import annotations

from typing import Final

import msgspec

from barnabas.compiled import compiled

NEVER: Final = float("-inf")
"""A time before all others. The clocks of cores may start at 0."""

UNKNOWN_OFFSET: Final = -1


@compiled
class FollowerProgress:
    """The leader's knowledge of one other replica. Times are in seconds. Offsets are -1 while they are unknown."""

    __slots__ = (
        "broker_epoch",
        "broker_id",
        "last_caught_up_at",
        "last_fetch_at",
        "last_fetch_leader_end_offset",
        "log_end_offset",
        "log_start_offset",
    )

    def __init__(self, broker_id: int) -> None:
        self.broker_id: Final = broker_id
        self.log_start_offset = UNKNOWN_OFFSET
        self.log_end_offset = UNKNOWN_OFFSET
        self.last_fetch_at = NEVER
        self.last_fetch_leader_end_offset = 0
        self.last_caught_up_at = NEVER
        self.broker_epoch: int | None = None
        """The broker epoch in the last fetch. -1 if the follower sends none; None before the first fetch."""

    def __str__(self) -> str:
        return f"replica {self.broker_id}: {self.log_start_offset}..{self.log_end_offset}"

    def start_epoch(self, leader_end_offset: int, now: float, *, in_sync: bool, new_leader: bool) -> None:
        """A leader epoch begins.

        Members of the ISR have until the lag limit to fetch. The others must catch up first, and report their positions
        again, because they may have been removed with their logs and then added back.
        """
        if new_leader or not in_sync:
            self.log_start_offset = UNKNOWN_OFFSET
            self.log_end_offset = UNKNOWN_OFFSET
            self.broker_epoch = None
            self.last_fetch_at = NEVER
            self.last_fetch_leader_end_offset = UNKNOWN_OFFSET
        else:
            self.last_fetch_leader_end_offset = leader_end_offset
            self.last_fetch_at = now if in_sync else NEVER
        self.last_caught_up_at = now if in_sync else NEVER

    @compiled
    def fetched(
        self, offset: int, log_start_offset: int, broker_epoch: int, leader_end_offset: int, now: float
    ) -> None:
        """The follower asked for `offset`, so it has everything before it. The leader's log ended at
        `leader_end_offset`.

        If the follower now asks for the offset at which the log ended in its previous fetch, it was caught up at that
        time. So a follower that is always a little behind a busy leader stays in sync.
        """
        if offset >= leader_end_offset:
            self.last_caught_up_at = now
        elif offset >= self.last_fetch_leader_end_offset and self.last_fetch_at > self.last_caught_up_at:
            self.last_caught_up_at = self.last_fetch_at
        self.log_end_offset = offset
        self.log_start_offset = log_start_offset
        self.broker_epoch = broker_epoch
        self.last_fetch_at = now
        if leader_end_offset > self.last_fetch_leader_end_offset:
            self.last_fetch_leader_end_offset = leader_end_offset

    def is_caught_up(self, leader_end_offset: int, now: float, lag_max: float) -> bool:
        """Whether the replica has everything, or had everything at most `lag_max` seconds ago."""
        return self.log_end_offset == leader_end_offset or now - self.last_caught_up_at <= lag_max


class IsrChange(msgspec.Struct, frozen=True):
    """One proposal to the controller.

    It is one entry of an AlterPartition request. `isr` has pairs of broker id and broker epoch (-1: any).
    """

    topic_id: bytes
    index: int
    leader_epoch: int
    partition_epoch: int
    isr: tuple[tuple[int, int], ...]
    expands: bool

    def __str__(self) -> str:
        members = ",".join(str(broker_id) for broker_id, _ in self.isr)
        verb = "expand" if self.expands else "shrink"
        return f"{verb} ISR to [{members}] at leader epoch {self.leader_epoch}, partition epoch {self.partition_epoch}"


class Isr(msgspec.Struct, frozen=True):
    """The committed in-sync replicas, and the proposed ones if a change is under way."""

    committed: frozenset[int]
    proposed: frozenset[int] | None = None

    @property
    def in_flight(self) -> bool:
        """Whether a change is under way, or its result is unknown."""
        return self.proposed is not None

    @property
    def maximal(self) -> frozenset[int]:
        """All replicas that may be in the ISR now. The high watermark must wait for them."""
        return self.committed if self.proposed is None else self.committed | self.proposed

    def propose(self, members: frozenset[int]) -> Isr:
        """This state with a proposed change to `members`."""
        return Isr(self.committed, members)

    def withdraw(self) -> Isr:
        """This state without the change, which the controller has not made and never will."""
        return Isr(self.committed)
