"""Opens a log: after a clean shutdown it checks the end, after a crash everything that may not be on disk.

After a crash, recovery reads all batches from the segment with the recovery point on, and rebuilds the indexes, epochs
and producers' states. It cuts the log at a torn batch, and refuses a log with one that has rotted (`rot.py`).
Of earlier segments it reads only the ends, to find gaps (`gaps.py`).

A log starts with its first segment at the earliest, unless it has given segments to a bucket (`local_starts.py`).
"""

from __future__ import annotations

from collections import deque
from contextlib import suppress
from typing import Final

import msgspec

from barnabas.protocol.records.batch import CorruptRecords
from barnabas.protocol.types import ZERO_UUID
from barnabas.storage.config import LogConfig
from barnabas.storage.disk.checkpoint import PARTITION_METADATA, RECENT_EPOCHS
from barnabas.storage.disk.disk import Disk
from barnabas.storage.disk.file_kinds import LOG_SUFFIX
from barnabas.storage.disk.log_directory import METADATA_TOPIC
from barnabas.storage.disk.reserve import if_there_is_room
from barnabas.storage.log.gaps import ACCEPTED_GAPS, Gap, gaps_between
from barnabas.storage.log.index_repair import check_indexes, check_transaction_indexes
from barnabas.storage.log.leader_epochs import LeaderEpochs, ReadEpochs, read_epochs
from barnabas.storage.log.log_folder import LogFolder
from barnabas.storage.log.partition_log import PartitionLog
from barnabas.storage.log.producer_snapshots import ProducerSnapshots, load_producers
from barnabas.storage.producers.state import ProducerStates
from barnabas.storage.segments.checked_batches import CheckedBatches, DamagedBatch
from barnabas.storage.segments.rot import has_rotted
from barnabas.storage.segments.segment import Segment, new_segment
from barnabas.storage.segments.segment_list import EMPTYING, SegmentList, emptying

_COPY_AGAIN: Final = "If another replica has them, stop this broker and remove the partition's folder"


def open_log(
    disk: Disk,
    directory: str,
    topic: str,
    partition: int,
    config: LogConfig,
    *,
    clean: bool,
    recovery_point: int = 0,
    log_start_offset: int = 0,
    cleaned_offset: int = 0,
    high_watermark: int = -1,
    now_ms: int = 0,
    knows_start: bool = False,
    closed_at: int | None = None,
) -> PartitionLog:
    """Open the log in folder `directory`, or create it. The repairs are in its `recovery_notes`.

    `clean`: the log was closed, and nothing has written to it since. The offsets come from the checkpoints.
    A log with a high watermark, even of 0, is known to have had a segment. `knows_start`: a later start
    means that segments were removed. A log that does not end where it was `closed_at` is not clean after all.
    Raises StorageError.
    """
    noted = _Noted(recovery_point, log_start_offset, cleaned_offset, high_watermark, knows_start, closed_at)
    opening = _Opening(disk, directory, config, now_ms, (topic, partition), noted)
    try:
        return opening.open(clean)
    except CorruptRecords as error:
        return opening.refuse(error)


class _Noted(msgspec.Struct, frozen=True):
    """What the checkpoints say about the log."""

    recovery_point: int
    start: int
    cleaned: int
    high_watermark: int
    knows_start: bool
    closed_at: int | None


class _Opening(LogFolder):
    def __init__(
        self, disk: Disk, directory: str, config: LogConfig, now_ms: int, key: tuple[str, int], noted: _Noted
    ) -> None:
        super().__init__(disk, directory, config, now_ms)
        self.topic, self.partition = key
        self.noted = noted
        self.recovered: ProducerStates | None = None
        """The state at the log's end. None as long as the log counts as clean."""

    def open(self, clean: bool) -> PartitionLog:
        self.disk.make_directory(self.directory)
        self._read_folder()
        self._read_epochs()
        self._find_end(clean)
        gap = self._settle_gaps()
        self._protect_segments()
        start, end = self.noted.start, self._end_offset()
        if not self.local_starts and gap is None:
            start = max(start, self.segments[0].base_offset)
        self.epochs.truncate_from_end(end)
        if self.recovered is not None and end == start:
            # No record shows whether the file is up to date. With an old epoch, a follower would ask where that epoch
            # ended, and truncate its log there, below what it had acknowledged.
            self.epochs.clear()
        self._complete_epochs(start, end)
        self._drop_outdated_epochs(start)
        self.snapshots.remove_after(end)
        self.snapshots.remove_except(segment.base_offset for segment in self.segments)
        self._check_end(end)
        log = self._log(start, end)
        log.accepted_gaps, log.gap, log.has_lost_records = self.gaps.accepted, gap, self.has_lost_records
        log.short_end = self._short_end(end, self.noted.recovery_point)
        log.doubtful_end = end if end == start else log.short_end
        if self.recovered is None:
            log.producers = load_producers(self.snapshots, self.segments, end, self.notes)
        elif self.topic_id != ZERO_UUID:
            # The process that wrote it may have died before it was durable, and it must not be older than the records.
            log.sync_with_next_flush(f"{self.directory}/{PARTITION_METADATA}")
        return log

    def _check_end(self, end: int) -> None:
        if end < self.noted.recovery_point:
            self._mark_loss()
        if end < (known := max(self.noted.recovery_point, self.noted.high_watermark)):
            self.notes.append(f"records are missing: the log ends at {end}, and had reached {known}")

    def refuse(self, damage: CorruptRecords) -> PartitionLog:
        """The state of the log depends on a damaged batch. Its segments stay as they are."""
        self._read_epochs()
        noted = self.noted
        end = max(noted.recovery_point, noted.high_watermark, noted.start, self.segments[-1].base_offset + 1)
        self.segments, self.recovered = SegmentList(), ProducerStates(end)
        log = self._log(self.noted.start, end)
        log.damage = str(damage)
        return log

    def _log(self, start: int, end: int) -> PartitionLog:
        log = PartitionLog(
            self.disk,
            self.directory,
            self.topic,
            self.partition,
            self.config,
            topic_id=self.topic_id,
            segments=self.segments,
            snapshots=self.snapshots,
            producers=ProducerStates(end) if self.recovered is None else self.recovered,
            epochs=self.epochs,
            local_starts=self.local_starts,
            log_start_offset=start,
            log_end_offset=end,
            recovery_point=end if self.recovered is None else min(self.noted.recovery_point, end),
            clean=self.recovered is None,
            now_ms=self.now_ms,
        )
        log.recovery_notes, log.may_have_moved, log.ordered_start = self.notes, self.may_have_moved, self.ordered_start
        return log

    def _find_end(self, clean: bool) -> None:
        """Afterwards the log has a segment, and none that is entirely before its start."""
        noted = self.noted
        if not self.segments and noted.high_watermark >= 0 and not self.was_emptying:
            self._mark_loss()
        last_base = self.segments[-1].base_offset if self.segments else -1
        self._undo_failed_roll()
        if self.segments and not (clean and self._open_clean()):
            self.recovered, clean = self._recover(noted.recovery_point), False
        end = self._end_offset()
        self._check_newest(last_base, end, is_whole=clean and end == noted.recovery_point)
        if not self.segments or end < noted.start:
            self._start_empty(noted.start)
            self.recovered = ProducerStates(noted.start)
        while len(self.segments) > 1 and self.segments[1].base_offset <= noted.start:
            self.segments.pop(0).remove()
        if self.was_emptying:
            self.disk.remove(f"{self.directory}/{EMPTYING}")

    def _settle_gaps(self) -> Gap | None:
        """Returns the first gap that is a loss."""
        gaps = self._find_gaps()
        if (gap := self.gaps.first_loss(gaps)) is None:
            if (filled := self.gaps.filled_from(self.segments[0].base_offset, gaps)) is not None:
                self.recovered = self._recover(filled)
                self.disk.sync()
            self.gaps.forget_losses()
        return gap

    def _protect_segments(self) -> None:
        """Only after the gaps are settled, because what is rebuilt across one must be rebuilt again."""
        for segment in self.segments:
            with if_there_is_room():
                segment.transaction_index.save_checksum()

    def _find_gaps(self) -> list[Gap]:
        if self.topic == METADATA_TOPIC:  # a node needs only the records after its snapshot; no fetch crosses a gap
            self.gaps.accepted = []
            return []
        gaps = list(gaps_between(self.segments))
        for gap in gaps:
            if not gap.is_among(self.gaps.accepted):  # a damaged header looks like a gap
                deque(CheckedBatches(self.segments[self.segments.number_of(gap.start)], *gap), maxlen=0)
        gaps[:0] = self._gap_at_start()
        if not self.gaps.has_list and (gaps or len(self.segments) > 1):
            # A job that removes files by age takes the list too, but only after the topic's id.
            is_aged = self.topic_id == ZERO_UUID and self.noted.high_watermark >= 0
            accepted = [gap for gap in gaps if not (is_aged or self._may_hide_marker(gap))]
            self.gaps.adopt(accepted)
            self.notes += (f"there is {gap}; readers skip them from now on. {_COPY_AGAIN}" for gap in accepted)
        return gaps

    def _may_hide_marker(self, gap: Gap) -> bool:
        """Without its marker, a transaction would take the outcome of its producer's next one."""

        def open_at(offset: int, snapshots: ProducerSnapshots) -> set[int]:
            states = load_producers(snapshots, self.segments, offset, self.notes)
            return {each.producer_id for each in states if 0 <= each.txn_first_offset < gap.start}

        doubtful = open_at(gap.start, self.snapshots)
        if doubtful and self.gaps.may_be_kafkas:  # its cleaner removes a marker only after the transaction's records
            doubtful &= open_at(gap.start, ProducerSnapshots(self.disk, self.directory))
            if gap.end in self.snapshots.offsets:
                doubtful -= open_at(gap.end, self.snapshots)
        if not doubtful or gap.end == self.segments[0].base_offset:
            return False
        self.notes.append(
            f"a transaction is open at offset {gap.start}, so the gap there cannot be given up alone:"
            f" remove {ACCEPTED_GAPS} together with all segments before {gap.end}"
        )
        return True

    def _gap_at_start(self) -> list[Gap]:
        """Removing the oldest segments acts like retention, if the topic has that."""
        gap = Gap(self.noted.start, self.segments[0].base_offset)
        had_records = self.noted.high_watermark > gap.start or self.segments.bytes or self.gaps.was_refused(gap)
        if (
            self.local_starts
            or self.was_emptying
            or gap.start >= gap.end
            or not (had_records and self.noted.knows_start)
        ):
            return []
        if not self.config.delete and self.gaps.has_list:
            return [gap]
        self.notes.append(
            f"the segments from {gap.start} up to {gap.end} were removed by hand or by Apache Kafka;"
            f" once this replica leads, the others delete those records too, unless a bucket has them. {_COPY_AGAIN}"
        )
        return [] if self.config.delete else [gap]

    def _open_clean(self) -> bool:
        """Find the log's end. Returns False if the active segment is not as a clean shutdown leaves it."""
        self._check_aborts(self.segments[:-1])
        check_indexes(self.segments[:-1], self.notes)
        active = self.segments[-1]
        if not active.open_end() or self.noted.closed_at not in (None, self._end_offset()):
            self.notes.append(f"{active.name}{LOG_SUFFIX}: its end is not what a clean shutdown leaves")
            return False
        self._check_aborts(self.segments, first=len(self.segments) - 1)
        return True

    def _check_aborts(self, segments: list[Segment], first: int = 0) -> None:
        if self.topic != METADATA_TOPIC:
            check_transaction_indexes(segments, self.snapshots, self.notes, first)

    def _undo_failed_roll(self) -> None:
        """It may have left an empty segment, while the one before was still written to."""
        if len(self.segments) > 1 and not self.segments[-1].size:
            previous, last = self.segments[-2:]
            if previous.find(last.base_offset) is not None:
                self._remove_from(len(self.segments) - 1)

    def _end_offset(self) -> int:
        if self.recovered is not None:
            return self.recovered.end_offset
        tail = self.segments[-1].tail if self.segments else None
        return tail.offsets[-1] if tail is not None else 0

    def _start_empty(self, offset: int) -> None:
        if self.segments:
            self.notes.append(f"the log ends before its start offset {offset}: all segments are removed")
            with emptying(self.disk, self.directory):
                self.segments.remove_from(0)
                self.snapshots.remove_after(-1)
                self.disk.fsync_directory(self.directory)
                self._add_first_segment(offset)
        else:
            self._add_first_segment(offset)

    def _add_first_segment(self, offset: int) -> None:
        if self.local_starts:
            self.local_starts.remove_after(-1)
            self.disk.fsync_directory(self.directory)
        self.epochs.clear()
        self.segments.append(new_segment(self.disk, self.directory, offset, self.config, self.now_ms))

    def _recover(self, recovery_point: int) -> ProducerStates:
        """Read everything that may not be durable, and truncate at the first bad batch. Returns the producers' state at
        the new end.
        """
        first = self.segments.number_of(recovery_point)
        end_offset = self.segments[first].base_offset
        durable = SegmentList(self.segments[:first])
        self._check_aborts(durable)
        check_indexes(durable, self.notes)
        if durable:
            # The last entry was written when the next segment began, perhaps after everything else in it was synced.
            durable[-1].read_max_timestamp()
        self.snapshots.remove_after(end_offset)
        self.recent_epochs = read_epochs(self.disk, f"{self.directory}/{RECENT_EPOCHS}").entries()
        # A voter compares the epochs before this, because it may not cut its log where one has changed.
        listed = [] if self.topic == METADATA_TOPIC else self._unsynced_epochs(self.noted.recovery_point)
        has_file = self.epochs.epoch_for_offset(max(end_offset, self.noted.start)) >= 0
        claimed = self.epochs.take_from(end_offset)
        if recovery_point < end_offset and not claimed and end_offset not in self.local_starts.offsets:
            # Retention removed batches that the file may not have known yet. Its last epoch may have ended before that.
            self.epochs.clear()
        epochs = ReadEpochs(self.epochs, claimed, recovery_point if has_file and self.topic != METADATA_TOPIC else 0)
        producers = load_producers(self.snapshots, durable, end_offset, self.notes)
        for number in range(first, len(self.segments)):
            segment = self.segments[number]
            if not self._follows(segment, end_offset, recovery_point):
                self.notes.append(
                    f"{segment.name}{LOG_SUFFIX} does not begin at {end_offset}, where the one before ends"
                )
                self._remove_from(number)
                break
            producers.end_offset = segment.base_offset
            if number:
                self.snapshots.take(producers)
            good = self._recover_segment(segment, producers, epochs, listed)
            end_offset = producers.end_offset
            if not good or end_offset <= recovery_point:
                # The next recovery may begin after this segment, so the removed batches must not come back then.
                segment.sync()
            if not good:
                self._remove_from(number + 1)
                break
        for segment in self.segments[first:-1]:
            segment.seal()
        return producers

    def _follows(self, segment: Segment, end_offset: int, recovery_point: int) -> bool:
        """Whether the segment stays after `end_offset`. A power cut leaves no gap in what was cleaned or synced."""
        if segment.base_offset <= end_offset:
            return segment.base_offset == end_offset
        gap = Gap(end_offset, segment.base_offset)
        is_removed = self.gaps.has_list and gap.start < recovery_point
        return is_removed or gap.end <= self.noted.cleaned or gap.is_among(self.gaps.accepted)

    def _recover_segment(
        self, segment: Segment, producers: ProducerStates, epochs: ReadEpochs, listed: list[tuple[int, int]]
    ) -> bool:
        """Recover a segment, and cut it at the first bad batch. Returns whether all of it was good."""
        size = segment.size
        later = self.segments.number_of(segment.base_offset) + 1
        next_base = self.segments[later].base_offset if later < len(self.segments) else None
        ends = (self.noted.recovery_point, self.noted.high_watermark) if next_base is None else (next_base,)
        noted = ends if next_base is None and self.noted.high_watermark >= 0 else ()
        # Appends write both the recent epochs and the gap index, so without the first the second may lack entries.
        hides_gaps = self.config.compact and not self.recent_epochs
        batches = CheckedBatches(segment, 0, next_base, listed, noted=noted, hides_gaps=hides_gaps)
        gaps: list[tuple[int, int, int, int]] = []
        segment.start_over()
        with suppress(CorruptRecords):
            for batch in batches:
                end_offset = producers.end_offset
                completed = producers.replay(batch)
                if batch.base_offset > end_offset:
                    gaps.append((segment.size, end_offset, batch.base_offset, batch.crc))
                epochs.add(batch.leader_epoch, batch.base_offset, batch.last_offset)
                segment.note(batch.size, batch.last_offset, batch.max_timestamp)
                if completed is not None:
                    segment.note_ended(producers, completed)
        if segment.size < size and self.topic != METADATA_TOPIC:  # its voters have looked, and others fetch it again
            offset = producers.end_offset
            is_synced, epoch = offset < self.noted.recovery_point, LeaderEpochs(listed).epoch_for_offset(offset)
            if has_rotted(segment.file(), segment.size, offset, is_synced=is_synced, noted_ends=ends, listed=epoch):
                self.disk.remove(segment.offset_index.path)  # so that the next start recovers it too
                raise DamagedBatch(segment.log_path, segment.size)
        with if_there_is_room():
            segment.gap_index.replace(gaps)
        segment.complete_time_index()
        if segment.size == size:
            return True
        self.notes.append(
            f"{segment.name}{LOG_SUFFIX} is cut from {size} to {segment.size} bytes:"
            f" no good batch at offset {producers.end_offset}"
        )
        segment.file().truncate(segment.size)
        return False

    def _remove_from(self, number: int) -> None:
        if number == len(self.segments):
            return
        for segment in self.segments[number:]:
            self.notes.append(f"{segment.name}{LOG_SUFFIX} is removed, because the log before it is damaged")
        self.segments.remove_from(number)
        self.disk.fsync_directory(self.directory)
