"""Reads the metadata log and its snapshots from a node's files, even while the node runs. Nothing is changed."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Final, NamedTuple

from barnabas.metadata.delta import MetadataDelta
from barnabas.metadata.image import EMPTY_IMAGE, MetadataImage
from barnabas.metadata.records import MetadataRecord, MetadataRecordError, decode_record
from barnabas.operations.errors import InvalidInput
from barnabas.protocol.errors import RemoteProtocolError
from barnabas.protocol.records.batch import RecordBatch, iter_batches
from barnabas.raft.checkpoint import (
    FIRST,
    CorruptCheckpoint,
    checkpoint_name,
    decode_checkpoint,
    parse_checkpoint_name,
)
from barnabas.raft.control_records import voters_in
from barnabas.raft.log_view import EpochOffset
from barnabas.raft.stored_batches import sound_batches
from barnabas.raft.voters import VoterSet

FOLDER: Final = "__cluster_metadata-0"
_SEGMENT: Final = re.compile(r"(\d{20})\.log")


class LocatedRecord(NamedTuple):
    """A metadata record, and where it is. The records of a snapshot have no offsets."""

    file: Path
    offset: int | None
    epoch: int
    record: MetadataRecord


class LogFacts(NamedTuple):
    """The controllers, the epochs in the log with the offsets at which they began, and the time of the last record."""

    voters: VoterSet | None
    epochs: tuple[tuple[int, int], ...]
    timestamp_ms: int


@dataclass(frozen=True, slots=True)
class MetadataFiles:
    """The newest readable snapshot (None if there is none), and the segments of the log."""

    snapshot: Path | None
    end: EpochOffset
    segments: tuple[Path, ...]
    damage: tuple[str, ...] = ()

    @classmethod
    def find(cls, path: Path) -> MetadataFiles:
        """`path`: a log directory, the folder of the metadata log in it, or one of its files. Raises InvalidInput."""
        if path.is_file():
            return cls._one(path)
        folder = path / FOLDER if (path / FOLDER).is_dir() else path
        names = {each.name: each for each in folder.iterdir()}
        segments = tuple(names[name] for name in sorted(names) if _SEGMENT.fullmatch(name))
        ends = [end for name in names if (end := parse_checkpoint_name(name)) is not None and end != FIRST]
        if not segments and not ends:
            raise InvalidInput(f"{path} has no metadata log; name a directory of log.dirs, or {FOLDER} in it")
        damage = []
        for end in sorted(ends, key=lambda each: each.offset, reverse=True):
            file = next(names[name] for name in names if parse_checkpoint_name(name) == end)
            try:
                decode_checkpoint(file.read_bytes())
            except (CorruptCheckpoint, RemoteProtocolError) as error:
                damage.append(f"{file}: {error}")
                continue
            return cls(file, end, segments, tuple(damage))
        return cls(None, EpochOffset(0, 0), segments, tuple(damage))

    @classmethod
    def _one(cls, path: Path) -> MetadataFiles:
        end = parse_checkpoint_name(path.name)
        if end is not None:
            return cls(path, end, ())
        if _SEGMENT.fullmatch(path.name):
            return cls(None, EpochOffset(0, 0), (path,))
        raise InvalidInput(f"{path} is neither a snapshot (.checkpoint) nor a segment (.log) of the metadata log")

    def records(self) -> Iterator[LocatedRecord]:
        """The records of the snapshot, and then those after it in the log. Raises MetadataRecordError for
        corruption.
        """
        try:
            if self.snapshot is not None:
                for value in decode_checkpoint(self.snapshot.read_bytes()).records:
                    yield LocatedRecord(self.snapshot, None, self.end.epoch, decode_record(value))
            for segment in self.segments:
                for batch in _batches_in(segment):
                    if batch.is_control or batch.base_offset < self.end.offset:
                        continue
                    for record in batch.records():
                        yield LocatedRecord(
                            segment, record.offset, batch.leader_epoch, decode_record(record.value or b"")
                        )
        except (CorruptCheckpoint, RemoteProtocolError) as error:
            raise MetadataRecordError(str(error)) from error

    def log_facts(self) -> LogFacts:
        """The facts that are not in the metadata records. Raises MetadataRecordError for corruption."""
        voters, timestamp_ms, epochs = None, 0, dict[int, int]()
        try:
            first = None if self.segments == () else self.segments[0].with_name(checkpoint_name(FIRST))
            for file in (first, self.snapshot):
                if file is not None and file.exists():
                    checkpoint = decode_checkpoint(file.read_bytes(), with_records=False)
                    voters, timestamp_ms = checkpoint.voters or voters, checkpoint.last_timestamp_ms
            for segment in self.segments:
                for batch in _batches_in(segment):
                    epochs.setdefault(batch.leader_epoch, batch.base_offset)
                    if batch.base_offset >= self.end.offset:
                        voters = voters_in(batch) or voters
                        timestamp_ms = max(timestamp_ms, batch.max_timestamp)
        except (CorruptCheckpoint, RemoteProtocolError) as error:
            raise MetadataRecordError(str(error)) from error
        return LogFacts(voters, tuple(epochs.items()), timestamp_ms)

    def image(self) -> MetadataImage:
        """The cluster's state after all records, which may include some that were never committed."""
        delta, offset, epoch = MetadataDelta(EMPTY_IMAGE), self.end.offset - 1, self.end.epoch
        for place in self.records():
            delta.replay(place.record)
            offset, epoch = offset if place.offset is None else place.offset, place.epoch
        return delta.apply(offset, epoch)


def _batches_in(segment: Path) -> Iterator[RecordBatch]:
    """The last batch may be incomplete, because a node may be writing it."""
    whole = list(iter_batches(segment.read_bytes()))
    count = 0
    for batch in sound_batches(whole, whole[0].base_offset if whole else 0):
        count += 1
        yield batch
    if count < len(whole):
        raise CorruptCheckpoint(f"{segment.name}: the batch at offset {whole[count].base_offset} is corrupt")
