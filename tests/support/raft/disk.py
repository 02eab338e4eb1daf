"""The disk of a simulated member of the quorum: election state, log, and snapshots, with what a power cut takes."""

from __future__ import annotations

import random
from dataclasses import dataclass, field

from msgspec.structs import replace

from barnabas.protocol.errors import ErrorCode
from barnabas.raft.election_state import ElectionState
from barnabas.raft.log_view import Batch, EpochOffset, LogView
from barnabas.raft.messages import FetchSnapshotResponse
from barnabas.raft.ready import SnapshotPart
from barnabas.raft.voters import VoterHistory, VoterSet

START = EpochOffset(0, 0)
_PART = 3


@dataclass(eq=False, slots=True)
class Snapshot:
    """Stands for the first `count` committed batches. It has `size` bytes, which differ from those of any other."""

    end: EpochOffset
    voters: VoterSet
    count: int
    size: int


@dataclass(slots=True)
class Disk:
    """What a member keeps: `log` as it is read, `synced` as it would be found after a power cut."""

    election_state: ElectionState = field(default_factory=ElectionState)
    log: list[Batch] = field(default_factory=list)
    synced: list[Batch] = field(default_factory=list)
    start: EpochOffset = START
    snapshots: dict[EpochOffset, Snapshot] = field(default_factory=dict)
    parts: list[Snapshot] = field(default_factory=list)
    """Of each byte of a download, the snapshot that it is from."""

    def open(self, first_voters: VoterSet | None) -> tuple[LogView, VoterHistory]:
        """What the node finds at its start. A log that does not reach its newest snapshot begins behind it."""
        self.synced = list(self.log)
        newest = max(self.snapshots.values(), key=lambda snapshot: snapshot.end.offset, default=None)
        view, _ = self._read(first_voters, None)
        if newest is not None and not view.has(newest.end):
            self.start_at(newest.end)
        return self._read(first_voters, newest)

    def _read(self, first_voters: VoterSet | None, newest: Snapshot | None) -> tuple[LogView, VoterHistory]:
        epochs: list[EpochOffset] = []
        voters = VoterHistory(first_voters) if newest is None else VoterHistory(newest.voters, newest.end.offset - 1)
        for batch in self.log:
            if not epochs or batch.epoch > epochs[-1].epoch:
                epochs.append(EpochOffset(batch.epoch, batch.base_offset))
            if batch.voters is not None and (newest is None or batch.base_offset >= newest.end.offset):
                voters.add(batch.base_offset, batch.voters)
        end = self.log[-1].next_offset if self.log else self.start.offset
        snapshot = None if newest is None else newest.end
        return LogView(self.start.offset, end, epochs, self.start.epoch, snapshot), voters

    def cut(self, end_offset: int) -> None:
        while self.log and self.log[-1].next_offset > end_offset:
            self.log.pop()
        self.snapshots = {end: each for end, each in self.snapshots.items() if end.offset <= end_offset}

    def start_at(self, start: EpochOffset) -> None:
        self.start, self.log, self.synced = start, [], []
        self.snapshots = {end: each for end, each in self.snapshots.items() if end == start}

    def trim(self, start: EpochOffset) -> None:
        self.start = start
        for batches in (self.log, self.synced):
            batches[:] = [batch for batch in batches if batch.base_offset >= start.offset]
        self.snapshots = {end: each for end, each in self.snapshots.items() if end.offset >= start.offset}

    def crash(self, rng: random.Random) -> None:
        """Loses any part of what was not synced; a truncation that was not synced may be undone."""
        common = 0
        while common < min(len(self.log), len(self.synced)) and self.log[common] == self.synced[common]:
            common += 1
        if rng.random() < 0.5:
            self.log = list(self.synced)
        elif common == len(self.synced):
            self.log = self.log[: rng.randint(common, len(self.log))]
        self.synced = list(self.log)

    # --- snapshots ---

    def write_snapshot(self, snapshot: Snapshot) -> list[EpochOffset]:
        """Syncs the log first. Returns the older snapshots."""
        older = sorted(self.snapshots)
        self.synced = list(self.log)
        self.snapshots[snapshot.end] = snapshot
        return older

    def read_part(self, asked: FetchSnapshotResponse) -> FetchSnapshotResponse:
        """Completes a leader's answer."""
        if asked.error is not ErrorCode.NONE or asked.end is None:
            return asked
        snapshot = self.snapshots.get(asked.end)
        if snapshot is None:
            return replace(asked, error=ErrorCode.SNAPSHOT_NOT_FOUND)
        length = min(_PART, snapshot.size - asked.position)
        if length <= 0:
            return replace(asked, error=ErrorCode.POSITION_OUT_OF_RANGE)
        return replace(asked, size=snapshot.size, length=length, data=[snapshot] * length)

    def write_part(self, part: SnapshotPart) -> None:
        assert isinstance(part.data, list)
        self.parts = [*self.parts[: part.position], *part.data]

    def install(self, end: EpochOffset) -> Snapshot | None:
        """The fetched snapshot, which is durable now; None if its parts are not from one snapshot."""
        first = self.parts[0]
        if set(map(id, self.parts)) != {id(first)} or (len(self.parts), first.end) != (first.size, end):
            return None
        self.synced = list(self.log)
        self.snapshots[end] = first
        return first
