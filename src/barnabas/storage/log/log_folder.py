"""What a partition's folder holds when its log is opened: segments, snapshots, epochs and markers."""

from __future__ import annotations

from barnabas.protocol.types import ZERO_UUID
from barnabas.storage.config import LogConfig
from barnabas.storage.disk.checkpoint import (
    LEADER_EPOCHS,
    PARTITION_METADATA,
    CorruptCheckpoint,
    has_checksum,
    parse_partition_metadata,
)
from barnabas.storage.disk.disk import Disk, read_replaceable
from barnabas.storage.disk.file_kinds import LOG_SUFFIX, SUFFIXES
from barnabas.storage.disk.markers import (
    LOCAL_START,
    Markers,
)
from barnabas.storage.log.append_times import AppendTimes
from barnabas.storage.log.leader_epochs import LeaderEpochs
from barnabas.storage.log.producer_snapshots import SNAPSHOT_SUFFIX, ProducerSnapshots
from barnabas.storage.log.segment_swap import finish_swaps
from barnabas.storage.segments.segment import Segment, segment_name
from barnabas.storage.segments.segment_list import SegmentList


class LogFolder:
    """Reads the folder. It finishes or undoes what a crash has interrupted: a deletion, a compaction or a repair."""

    def __init__(self, disk: Disk, directory: str, config: LogConfig, now_ms: int) -> None:
        sizes = finish_swaps(disk, directory)
        self.disk = disk
        self.directory = directory
        self.notes: list[str] = []
        self.markers = Markers(disk, directory, sizes)
        offsets = [int(name[:20]) for name in sizes if _is_numbered(name, SNAPSHOT_SUFFIX)]
        self.snapshots = ProducerSnapshots(disk, directory, offsets)
        self.segments = SegmentList()
        self._read_segments(sizes, config, now_ms)
        self.append_times = AppendTimes(disk, directory, sizes)
        self.append_times.restore(self.segments, now_ms)
        self.topic_id = ZERO_UUID
        self._read_partition_metadata()
        self.epochs = LeaderEpochs()
        self._read_epochs()

    def _read_segments(self, sizes: dict[str, int], config: LogConfig, now_ms: int) -> None:
        bases = [int(name[: -len(LOG_SUFFIX)]) for name in sizes if _is_numbered(name, LOG_SUFFIX)]
        for base in sorted(bases):
            name = f"{base:020d}"
            self.segments.append(
                Segment(
                    self.disk,
                    segment_name(self.directory, base),
                    base,
                    index_interval=config.index_interval_bytes,
                    sizes={suffix: sizes[name + suffix] for suffix in SUFFIXES if name + suffix in sizes},
                    created_ms=now_ms,
                )
            )
        self._remove_what_left(bases)
        # Empty segments in the middle are left by failed rolls. The log starts with the first segment, even if it is
        # empty: Kafka's cleaner or a crash may have emptied it, and then the later segments cannot be used without it.
        for segment in [segment for segment in self.segments[1:-1] if not segment.size]:
            segment.remove()
            self.segments.remove(segment)
        known = set(bases)
        for name in sizes:
            if any(_is_numbered(name, suffix) and int(name[:20]) not in known for suffix in SUFFIXES):
                self.disk.remove(f"{self.directory}/{name}")

    def _remove_what_left(self, bases: list[int]) -> None:
        """Remove the segments that were given to the bucket. A power cut may have brought back some of them."""
        start = max(set(self.markers.offsets(LOCAL_START)).intersection(bases), default=None)
        if start is not None and self.segments[0].base_offset < start:
            self.disk.fsync_directory(self.directory)  # the process may have died before the file's name was durable
            while self.segments[0].base_offset < start:
                self.segments.pop(0).remove()
        if self.segments and self.markers.last(LOCAL_START) > self.segments[0].base_offset:
            # An interrupted truncation has left a file that names no segment. A later segment must not match it.
            self.markers.add(LOCAL_START, self.segments[0].base_offset)
            self.disk.fsync_directory(self.directory)
            self.markers.remove(LOCAL_START, after=self.segments[0].base_offset)
            self.disk.fsync_directory(self.directory)

    def _read_partition_metadata(self) -> None:
        data = read_replaceable(self.disk, f"{self.directory}/{PARTITION_METADATA}")
        try:
            self.topic_id = ZERO_UUID if data is None else parse_partition_metadata(data)
        except CorruptCheckpoint as error:
            if any(segment.size for segment in self.segments):  # or else a power cut came before its first flush
                self.notes.append(f"{PARTITION_METADATA}: {error}")

    def _read_epochs(self) -> None:
        data = read_replaceable(self.disk, f"{self.directory}/{LEADER_EPOCHS}")
        try:
            self.epochs = LeaderEpochs() if data is None else LeaderEpochs.from_file(data)
            self.epochs.dirty |= bool(self.epochs.entries()) and not has_checksum(data or b"")
        except CorruptCheckpoint as error:
            self.notes.append(f"{LEADER_EPOCHS}: {error}; the epochs are read from the log")
            self.epochs.dirty = True


def _is_numbered(name: str, suffix: str) -> bool:
    return len(name) == 20 + len(suffix) and name.endswith(suffix) and name[:20].isdigit()
