"""The metadata log on disk: `__cluster_metadata-0`, an ordinary partition's folder, and what the quorum keeps in it.

    00000000000000000000.log ...                    the log, as any partition's
    00000000000000000000-0000000000.checkpoint      the first voters (`format` writes it)
    00000000000000004711-0000000003.checkpoint      a snapshot: the state before offset 4711 (`snapshot_files.py`)
    quorum-state                                    epoch, leader and vote
    committed-checkpoint                            brokers only: how far it knew the log to be committed
    certain-ends-checkpoint                         brokers only: how much of its logs is certain

The log begins at 0, or after its oldest snapshot. A crash may leave a newer snapshot that the log does not reach. In
that case `open` makes the log begin after that snapshot.

`append` writes to the page cache and is called from the event loop. These calls block on the disk and belong in a
thread: `open`, `Flush.run` (see `prepare_sync`), `write_election_state`, and reads of data that is not in memory.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from barnabas.protocol.records.batch import RecordBatch, iter_batches
from barnabas.protocol.records.builder import build_batch
from barnabas.protocol.types import METADATA_TOPIC_UUID, Buffer
from barnabas.raft.checkpoint import (
    FIRST,
    Checkpoint,
    CorruptCheckpoint,
    checkpoint_name,
    decode_checkpoint,
    encode_checkpoint,
)
from barnabas.raft.control_records import leader_change_batch, voter_change_batch, voters_in
from barnabas.raft.election_state import CorruptElectionState, ElectionState
from barnabas.raft.log_view import Batch, EpochOffset, LogView
from barnabas.raft.ready import LeaderChange, Payload, VoterChange
from barnabas.raft.trimming import SegmentSize
from barnabas.raft.voters import VoterHistory, VoterSet
from barnabas.runtime.failure import NodeFailure
from barnabas.runtime.logging import get_logger
from barnabas.server.quorum.commit_checkpoint import CommitCheckpoint, parse_commit_checkpoint
from barnabas.server.quorum.log_check import check_log, check_not_emptied, numbered
from barnabas.server.quorum.snapshot_files import SnapshotFiles
from barnabas.storage.config import LogConfig
from barnabas.storage.disk.checkpoint import (
    PARTITION_METADATA,
    WrongChecksum,
    format_partition_metadata,
    verified,
    with_checksum,
)
from barnabas.storage.disk.disk import Disk, LogSlice, Unreadable
from barnabas.storage.disk.waiting import Steps, retrying
from barnabas.storage.log.blocking_work import Flush
from barnabas.storage.log.partition_log import PartitionLog
from barnabas.storage.log.recovery import open_log
from barnabas.storage.log.verdict import Checkpointed

METADATA_TOPIC: Final = "__cluster_metadata"
METADATA_FOLDER: Final = "__cluster_metadata-0"
RESTORED_FOLDER: Final = f"{METADATA_FOLDER}.restored"
"""`barnabas metadata restore` writes this folder, quarantines the old one, and renames this one."""
QUORUM_STATE: Final = "quorum-state"
COMMITTED: Final = "committed-checkpoint"
CERTAIN_ENDS: Final = "certain-ends-checkpoint"

PREFERRED_BATCH_BYTES: Final = 512 * 1024
"""Records that need not stay together are put into batches of about this size."""
MAX_BATCH_BYTES: Final = 8 * 1024 * 1024
"""The largest size of records that must stay in one batch, as in Kafka."""

_REMEDY: Final = "Replace a controller, or restore it from a backup. On any other node, remove this folder"
_BEGINNING: Final = EpochOffset(0, 0)


class CorruptMetadata(NodeFailure):
    """The folder has corruption that no crash explains. `problem` says what, without the remedy."""

    def __init__(self, problem: str) -> None:
        super().__init__(f"{problem}. {_REMEDY}")
        self.problem: Final = problem


def first_checkpoint(voters: VoterSet, records: Sequence[bytes] = (), timestamp_ms: int = 0) -> tuple[str, bytes]:
    """The name and the content of the first checkpoint of a new controller."""
    return checkpoint_name(FIRST), encode_checkpoint(voters, records, timestamp_ms)


def split_records(records: Sequence[bytes], *, atomic: bool) -> list[Payload]:
    """Split the records into payloads of one batch each, in sizes that followers can fetch and hold.

    With `atomic` they stay together. ValueError if they are too large for that.
    """
    if atomic and (size := sum(map(len, records))) > MAX_BATCH_BYTES:
        raise ValueError(f"{len(records)} records of {size} bytes are too much for one batch")
    payloads: list[Payload] = []
    start = size = 0
    for index, record in enumerate(records):
        if not atomic and index > start and size + len(record) > PREFERRED_BATCH_BYTES:
            payloads.append(Payload(index - start, records[start:index]))
            start, size = index, 0
        size += len(record)
    if start < len(records):
        payloads.append(Payload(len(records) - start, records[start:]))
    return payloads


def encode_batch(batch: Batch, timestamp_ms: int) -> Buffer:
    """The bytes of a batch that the core wants to append. The core's own batches are built here, and a leader's batches
    arrive already encoded.
    """
    if isinstance(batch.data, RecordBatch):
        return batch.data.view
    if isinstance(batch.data, LeaderChange):
        return leader_change_batch(batch.data, batch.base_offset, batch.epoch, timestamp_ms)
    if isinstance(batch.data, VoterChange):
        return voter_change_batch(batch.data, batch.base_offset, batch.epoch, timestamp_ms)
    assert isinstance(batch.data, Payload), batch
    values: Sequence[bytes] = batch.data.data  # type: ignore[assignment]  # made by split_records
    records = [(timestamp_ms, None, value) for value in values]
    return build_batch(records, base_offset=batch.base_offset, leader_epoch=batch.epoch)


class MetadataLog:
    """The log, its voters, and the election state. Made by `open`."""

    def __init__(
        self,
        disk: Disk,
        log: PartitionLog,
        start: EpochOffset,
        snapshots: SnapshotFiles,
        voters: VoterHistory,
        election_state: ElectionState,
        bootstrap_records: Sequence[bytes],
        note: CommitCheckpoint | None,
    ) -> None:
        self.voters: Final = voters
        self.election_state: Final = election_state
        """The state on disk when the log was opened."""
        self.bootstrap_records: Final = bootstrap_records
        """The first checkpoint's records besides the voters, which the first leader writes."""
        self.checkpoint_at_start: Final = note
        """The last checkpoint from before the log was opened, or None if there is none."""
        self.snapshots: Final = snapshots
        self._disk = disk
        self._log = log
        self._start = start
        self._trimmed_epochs: dict[int, int] = {}

    @classmethod
    def open(cls, disk: Disk, config: LogConfig, now_ms: int, *, is_controller: bool = False) -> MetadataLog:
        """Open the folder in the log directory `disk`, or create it. Repairs the corruption of a crash, and syncs the
        log.

        `now_ms`: the wall clock. A controller's log is never cut at corruption, because it may have acknowledged the
        records. Raises StorageError and NodeFailure, which is CorruptMetadata if the log cannot be repaired.
        """
        if disk.exists(RESTORED_FOLDER) and not disk.exists(METADATA_FOLDER):
            text = (
                f"`barnabas metadata restore` did not end, so {disk.directory} has no {METADATA_FOLDER}: run it again"
            )
            raise NodeFailure(text)
        if failures := disk.keep_private():
            get_logger(__name__).warning("other users may be able to read credentials", files=failures)
        snapshots = SnapshotFiles(disk, METADATA_FOLDER)
        try:
            first = disk.read_file(_path(checkpoint_name(FIRST)))
            checkpoint = None if first is None else decode_checkpoint(first)
            election_state = disk.read_file(_path(QUORUM_STATE))
            persisted = ElectionState() if election_state is None else ElectionState.decode(verified(election_state))
            newest = snapshots.open()
            if newest is None and checkpoint is not None and len(checkpoint.voters or ()) == 1:
                check_not_emptied(disk, METADATA_FOLDER)
            note = parse_commit_checkpoint(disk.read_file(_path(COMMITTED)))
            log, start = _open_log(disk, snapshots, config, now_ms, is_voter=is_controller or checkpoint is not None)
        except WrongChecksum as error:
            raise CorruptMetadata(f"{disk.directory}/{_path(QUORUM_STATE)} is corrupt: {error}") from None
        except (CorruptCheckpoint, CorruptElectionState, Unreadable) as error:
            raise CorruptMetadata(f"{disk.directory}/{METADATA_FOLDER} is corrupt: {error}") from None
        if not disk.exists(_path(PARTITION_METADATA)):
            disk.write_file(_path(PARTITION_METADATA), format_partition_metadata(METADATA_TOPIC_UUID))
        log.flush(now_ms)
        voters = _read_voters(log, snapshots, newest or checkpoint)
        records = () if checkpoint is None else checkpoint.records
        return cls(disk, log, start, snapshots, voters, persisted, records, note)

    def view(self) -> LogView:
        """The log as the core sees it. Everything in it is on disk."""
        epochs = [EpochOffset(epoch, start) for epoch, start in self._log.epochs.entries()]
        newest = self.snapshots.newest
        snapshot = None if newest is None else newest.end
        return LogView(self._start.offset, self._log.log_end_offset, epochs, self._start.epoch, snapshot)

    def epochs(self) -> list[tuple[int, int]]:
        """Each epoch that the log has had since it was opened, and the offset at which it started."""
        # In a trimmed log, the first epoch appears to start at the trim point.
        return sorted({**dict(self._log.epochs.entries()), **self._trimmed_epochs}.items())

    @property
    def end_offset(self) -> int:
        return self._log.log_end_offset

    @property
    def notes(self) -> list[str]:
        """The repairs that were made when the log was opened, for people."""
        return self.snapshots.notes + self._log.recovery_messages

    def append(self, batch: Buffer, now_ms: int) -> None:
        """Writes one batch that has its offsets and its epoch."""
        self._log.append_as_follower(batch, now_ms, verify=False)

    def truncating(self, end_offset: int, now_ms: int) -> Steps[None]:
        """Cuts the log at the beginning of a batch."""
        self.snapshots.forget(kept for kept in self.snapshots.kept if kept.end.offset > end_offset)
        self._log.snapshots.remove_after(end_offset)  # one without its segment would mark a clean stop
        yield from self._log.truncating(end_offset, now_ms)

    # The log's start. A crash between two of these steps leaves a log that `open` understands.

    def starting_at(self, start: EpochOffset, now_ms: int) -> Steps[None]:
        """Empties the log, and makes it begin after the snapshot of this name, or at 0."""
        self._log.snapshots.remove_after(-1)
        self._start = start
        self._trimmed_epochs.clear()
        yield from self._log.restarting(start.offset, now_ms)
        self.snapshots.forget(kept for kept in self.snapshots.kept if kept.end != start)

    def trimming(self, start: EpochOffset) -> Steps[None]:
        """Forgets the log before this snapshot, and older snapshots. Only the removal of files comes in later steps."""
        self._trimmed_epochs = dict(self.epochs())
        removal = self._log.advance_log_start(start.offset)
        self._start = start
        self.snapshots.forget(kept for kept in self.snapshots.kept if kept.end.offset < start.offset)
        yield removal.run
        while removal.rest is not None:
            removal = removal.rest()
            yield removal.run

    def begin_segment(self, now_ms: int) -> None:
        """Starts a new segment, so that the old one can be removed later."""
        self._log.roll(now_ms)

    def segment_sizes(self) -> list[SegmentSize]:
        """All segments, oldest first."""
        return [SegmentSize(segment.base_offset, segment.size) for segment in self._log.segments]

    def locate(self, offset: int, max_bytes: int, limit_offset: int | None = None) -> LogSlice | None:
        """The position of the batches from `offset` on: at least one complete batch, at most `max_bytes`, and below
        `limit_offset`.
        """
        limit = self._log.log_end_offset if limit_offset is None else limit_offset
        self._log.fresh_from = 0  # `open` has checked what this node reads, and other nodes check what they fetch
        found = self._log.locate(offset, max_bytes, limit)
        return None if found is None else LogSlice(found.file, found.offset, found.size)

    def reading(self, offset: int, max_bytes: int, limit_offset: int | None = None) -> Steps[LogSlice | None]:
        """Like `locate`, for the event loop. None if the log was rewound or trimmed meanwhile."""
        log, generation = self._log, self._log.generation

        def locate() -> LogSlice | None:
            is_there = log.generation == generation and log.log_start_offset <= offset <= log.log_end_offset
            return self.locate(offset, max_bytes, limit_offset) if is_there else None

        return retrying(locate)

    def sending(
        self, offset: int, max_bytes: int, limit_offset: int | None = None
    ) -> Steps[LogSlice | memoryview | None]:
        """Like `reading`, and the result can be sent without waiting for the disk."""
        generation = self._log.generation
        file_slice = yield from self.reading(offset, max_bytes, limit_offset)
        records = None if file_slice is None else (yield from file_slice.sendable())
        return records if self._log.generation == generation else None

    def prepare_sync(self) -> Flush | None:
        """The work to sync the log now, or None if everything is synced."""
        return self._log.prepare_flush()

    def complete_sync(self, flush: Flush, now_ms: int) -> None:
        """Call this after `flush.run()` has finished."""
        self._log.complete_flush(flush, now_ms)

    def write_election_state(self, election_state: ElectionState) -> None:
        """Replaces `quorum-state`, durably."""
        self._disk.write_file(_path(QUORUM_STATE), with_checksum(election_state.encode()))

    # A broker's checkpoint of the committed offset. It shows whether the controllers went back to an older copy of
    # their log.

    def end_of(self, offset: int) -> EpochOffset:
        """The end of the log before `offset`, as in a checkpoint."""
        if offset == self._start.offset:
            return self._start
        return EpochOffset(self._log.epochs.epoch_for_offset(offset - 1), offset)

    def write_commit_checkpoint(self, note: CommitCheckpoint) -> None:
        """Replaces the checkpoint, durably."""
        self._disk.write_file(_path(COMMITTED), note.encode())

    def read_certain_ends(self) -> bytes | None:
        """The last checkpoint that `write_certain_ends` wrote, even if that was before the log was opened."""
        return self._disk.read_file(_path(CERTAIN_ENDS))

    def write_certain_ends(self, note: bytes) -> None:
        """Replaces the checkpoint, durably."""
        self._disk.write_file(_path(CERTAIN_ENDS), note)

    def has(self, end: EpochOffset) -> bool:
        """Whether the log still has everything that was committed up to `end`. Only one leader writes in an epoch, so
        it is enough to compare the last record's epoch.
        """
        return end.offset <= self._log.log_end_offset and end == self.end_of(end.offset)

    @property
    def start_offset(self) -> int:
        return self._start.offset

    def close(self, now_ms: int) -> None:
        """Syncs everything and closes the files."""
        self._log.flush(now_ms)  # so that the last `.snapshot` shows how much is durable
        self._log.close(now_ms)


def _open_log(
    disk: Disk, snapshots: SnapshotFiles, config: LogConfig, now_ms: int, *, is_voter: bool
) -> tuple[PartitionLog, EpochOffset]:
    """Returns the log and its start. Everything up to the newest snapshot was on disk before that snapshot."""
    first_offset = min(numbered(disk, METADATA_FOLDER, "log"), default=0)
    start: EpochOffset | None = _BEGINNING
    if first_offset:
        start = next((kept.end for kept in snapshots.kept if kept.end.offset >= first_offset), None)
    if start is None and is_voter:
        raise CorruptCheckpoint(f"no snapshot covers the records before the log's first offset {first_offset}")
    newest = _BEGINNING if snapshots.newest is None else snapshots.newest.end
    check_log(disk, METADATA_FOLDER, newest.offset, is_voter=is_voter)
    log = open_log(
        disk,
        METADATA_FOLDER,
        METADATA_TOPIC,
        0,
        config,
        clean=False,
        checkpointed=Checkpointed(newest.offset, first_offset if start is None else start.offset),
        now_ms=now_ms,
    )
    if log.findings.flaw is not None:
        raise CorruptCheckpoint(log.findings.flaw)
    is_reached = newest == start or (
        newest.offset <= log.log_end_offset and log.epochs.epoch_for_offset(newest.offset - 1) == newest.epoch
    )
    if start is None or (newest != _BEGINNING and not is_reached):
        log.truncate_fully_and_start_at(newest.offset, now_ms)
        start = newest
    snapshots.forget(kept for kept in snapshots.kept if kept.end.offset < start.offset)
    return log, start


def _read_voters(log: PartitionLog, snapshots: SnapshotFiles, checkpoint: Checkpoint | None) -> VoterHistory:
    """`checkpoint`: the newest snapshot, or else the first checkpoint."""
    end_offset = 0 if snapshots.newest is None else snapshots.newest.end.offset
    voters = VoterHistory(None if checkpoint is None else checkpoint.voters, end_offset - 1)
    for batch in log.read_batches(end_offset):
        if batch.base_offset >= end_offset and (voter_set := voters_in(batch)) is not None:
            voters.add(batch.base_offset, voter_set)
    return voters


def whole_batches(data: Buffer, limit_offset: int) -> Iterator[RecordBatch]:
    """The complete batches in `data` below `limit_offset`."""
    for batch in iter_batches(data):
        if batch.next_offset > limit_offset:
            return
        yield batch


def _path(name: str) -> str:
    return f"{METADATA_FOLDER}/{name}"
