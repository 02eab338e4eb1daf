"""What a simulated quorum must keep true in every step: Raft's own promises, and that nothing goes back."""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections.abc import Callable, Collection
from itertools import islice
from typing import TYPE_CHECKING, NoReturn

from barnabas.raft.roles.leader import Leader

if TYPE_CHECKING:
    from barnabas.raft.log_view import Batch
    from barnabas.raft.node import RaftNode
    from barnabas.raft.ready import Ready
    from barnabas.raft.voters import ReplicaKey, VoterSet
    from tests.support.raft.simulation import Member


class Invariants:
    """Sees all that the members do. `fail` is called with what is wrong."""

    def __init__(self, members: Collection[Member], fail: Callable[[str], NoReturn]) -> None:
        self._members = members
        self._fail = fail
        self.committed: list[Batch] = []
        """All batches that were ever committed."""
        self._committed_in: list[int] = []
        """Of each, the epoch of the leader that committed it."""
        self.leaders: dict[int, ReplicaKey] = {}
        """Who has led, by epoch."""
        self.has_lost_disks = False
        """Whether a voter has lost its disk, and with it batches that a majority had."""
        self._votes: dict[tuple[ReplicaKey, int], ReplicaKey] = {}
        self._contents: dict[tuple[int, int], object] = {}

    def check_step(self, member: Member, node: RaftNode, ready: Ready, epoch: int, high_watermark: int | None) -> None:
        """A member has made a step. `epoch` and `high_watermark` are from before it."""
        if node.role.epoch < epoch:
            self._fail(f"{member}: the epoch went back from {epoch}")
        if high_watermark is not None and (node.high_watermark is None or node.high_watermark < high_watermark):
            self._fail(f"{member}: the high watermark went back from {high_watermark}")
        if ready.truncate_to is not None and high_watermark is not None and ready.truncate_to < high_watermark:
            self._fail(f"{member}: cut at {ready.truncate_to} below the high watermark")
        self._check_vote(member, node)
        if isinstance(node.role, Leader):
            leader = self.leaders.setdefault(node.role.epoch, member.key)
            if leader != member.key:
                self._fail(f"two leaders in epoch {node.role.epoch}: {leader} and {member.key}")
            if ready.leadership is not None:
                self._check_complete(member, node.role.epoch)

    def _check_vote(self, member: Member, node: RaftNode) -> None:
        voted = node.role.voted
        if voted is not None and self._votes.setdefault((member.key, node.role.epoch), voted) != voted:
            self._fail(f"{member} voted twice in epoch {node.role.epoch}")

    def _check_complete(self, member: Member, epoch: int) -> None:
        """A new leader has everything that was committed in earlier epochs (leader completeness)."""
        disk = member.disk
        earlier = self.committed[: bisect_left(self._committed_in, epoch)]
        kept = [batch for batch in earlier if batch.base_offset >= disk.start.offset]
        committed = earlier[-1].next_offset if earlier else 0
        if disk.log[: len(kept)] != kept or disk.start.offset > committed:
            self._fail(f"{member} leads without all of what is committed")

    def note_content(self, batch: Batch) -> None:
        """What is at an offset in an epoch is the same in every log (log matching)."""
        if self._contents.setdefault((batch.base_offset, batch.epoch), batch.data) != batch.data:
            self._fail(f"two batches at {batch.base_offset} in epoch {batch.epoch}")

    def apply(self, member: Member, high_watermark: int) -> None:
        """Hands committed batches to the application: everywhere the same ones, and a majority has them on disk."""
        disk = member.disk
        applied = self.committed[member.applied - 1].next_offset if member.applied else 0
        if applied < disk.start.offset:
            member.applied = disk.snapshots[disk.start].count
            if self.committed[member.applied - 1].next_offset != disk.start.offset:
                self._fail(f"{member}: a snapshot ends at {disk.start} and has {member.applied} batches")
        applied = self.committed[member.applied - 1].next_offset if member.applied else 0
        first = bisect_right(disk.log, applied, key=lambda batch: batch.next_offset)
        for batch in islice(disk.log, first, None):
            if batch.next_offset > high_watermark:
                break
            if member.applied == len(self.committed):
                assert member.node is not None
                self.committed.append(batch)
                self._committed_in.append(member.node.role.epoch)
                self._check_majority(batch, member.node.voters.latest)
            elif self.committed[member.applied] != batch:
                self._fail(f"{member} commits {batch} where {self.committed[member.applied]} was committed")
            member.applied += 1

    def _check_majority(self, batch: Batch, voters: VoterSet) -> None:
        """`voters` are those of the leader, which is always the first to know that a batch is committed."""
        holders = [
            member
            for member in self._members
            if member.key in voters
            and (batch in reversed(member.disk.synced) or member.disk.start.offset >= batch.next_offset)
        ]
        if len(holders) < voters.majority() and not self.has_lost_disks:
            self._fail(f"{batch} counts as committed, but is on the disks of {[str(m.key) for m in holders]} only")
