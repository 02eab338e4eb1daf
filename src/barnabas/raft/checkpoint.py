"""Checkpoints of the metadata log: `<end offset>-<epoch>.checkpoint`.

A checkpoint is a sequence of record batches with its own offsets: a control batch with SNAPSHOT_HEADER, KRAFT_VERSION
and KRAFT_VOTERS, the records, and a control batch with SNAPSHOT_FOOTER. Without the footer it is incomplete. `format`
writes the first checkpoint, 0-0, which names the initial voters. It precedes the log and is never replicated.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence
from itertools import islice
from typing import Final

import msgspec

from barnabas.protocol import codec
from barnabas.protocol.errors import RemoteProtocolError
from barnabas.protocol.messages.snapshot_footer_record import SnapshotFooterRecord
from barnabas.protocol.messages.snapshot_header_record import SnapshotHeaderRecord
from barnabas.protocol.records.batch import ControlType, RecordBatch, iter_batches
from barnabas.protocol.records.builder import build_batch, build_control_batches
from barnabas.protocol.types import Buffer
from barnabas.raft.control_records import (
    VERSION,
    UnsupportedQuorum,
    control_records,
    decode_control,
    voter_records,
    voters_in,
)
from barnabas.raft.log_view import EpochOffset
from barnabas.raft.voters import VoterSet

FIRST = EpochOffset(epoch=0, offset=0)
"""The id of the checkpoint that `format` writes."""

_RECORDS_A_BATCH: Final = 200
"""Kept small, because building a batch blocks the event loop."""
_NAME = re.compile(r"(\d{20})-(\d{10})\.checkpoint")


class CorruptCheckpoint(Exception):
    """A checkpoint is incomplete or has unexpected content."""


class Checkpoint(msgspec.Struct, frozen=True):
    """The content of a checkpoint: the `voters`, the values of its `records`, and the time of the last record in it."""

    voters: VoterSet | None
    records: Sequence[bytes]
    last_timestamp_ms: int


def checkpoint_name(end: EpochOffset) -> str:
    """The file name of a checkpoint of everything before `end.offset`, whose last record has the epoch `end.epoch`."""
    return f"{end.offset:020d}-{end.epoch:010d}.checkpoint"


def parse_checkpoint_name(name: str) -> EpochOffset | None:
    """The checkpoint id in a file name, or None if the file is not a checkpoint."""
    match = _NAME.fullmatch(name)
    return None if match is None else EpochOffset(epoch=int(match[2]), offset=int(match[1]))


def encode_checkpoint(voters: VoterSet, records: Iterable[bytes], timestamp_ms: int, epoch: int = 0) -> bytes:
    """The file's content; `timestamp_ms` is that of the last record before it."""
    return b"".join(checkpoint_batches(voters, records, timestamp_ms, epoch))


def checkpoint_batches(
    voters: VoterSet, records: Iterable[bytes], timestamp_ms: int, epoch: int = 0
) -> Iterator[bytearray]:
    """Like `encode_checkpoint`, but batch by batch."""
    header = SnapshotHeaderRecord(last_contained_log_timestamp=timestamp_ms)
    first = [(ControlType.SNAPSHOT_HEADER, codec.encode(header, VERSION)), *voter_records(voters)]
    yield build_control_batches(first, timestamp_ms, leader_epoch=epoch)
    offset, source = len(first), iter(records)
    while values := [(timestamp_ms, None, value) for value in islice(source, _RECORDS_A_BATCH)]:
        yield build_batch(values, base_offset=offset, leader_epoch=epoch)
        offset += len(values)
    footer = [(ControlType.SNAPSHOT_FOOTER, codec.encode(SnapshotFooterRecord(), VERSION))]
    yield build_control_batches(footer, timestamp_ms, base_offset=offset, leader_epoch=epoch)


def decode_checkpoint(content: Buffer, *, only_header: bool = False, with_records: bool = True) -> Checkpoint:
    """Reads a whole checkpoint. Raises CorruptCheckpoint, and UnsupportedQuorum for one of a later version.

    With `only_header` no records are read, and the content may end anywhere after the first batch. If `with_records` is
    False, everything is checked but the records are left out.
    """
    try:
        batches = list(islice(iter_batches(content), 1)) if only_header else _whole_batches(content)
        kinds = [[kind for kind, _ in control_records(batch)] if batch.is_control else [] for batch in batches]
        if not batches or not batches[0].verify_crc() or ControlType.SNAPSHOT_HEADER not in kinds[0]:
            raise CorruptCheckpoint("it does not begin with a header")
        if not only_header and ControlType.SNAPSHOT_FOOTER not in kinds[-1]:
            raise CorruptCheckpoint("it does not end with a footer")
        voters, timestamp, records = None, -1, list[bytes]()
        for batch in batches:
            voters = voters_in(batch) or voters
            if batch.is_control:
                timestamp = max(timestamp, _timestamp_in(batch))
            elif with_records:
                records += (bytes(record.value or b"") for record in batch.records())
    except UnsupportedQuorum:
        raise
    except RemoteProtocolError as error:
        raise CorruptCheckpoint(str(error)) from error
    return Checkpoint(voters, records, timestamp)


def _whole_batches(content: Buffer) -> list[RecordBatch]:
    batches, size = list[RecordBatch](), 0
    for batch in iter_batches(content):
        if not batch.verify_crc():
            raise CorruptCheckpoint(f"the CRC of the batch at byte {size} is wrong")
        batches.append(batch)
        size += batch.size
    if size != len(content):
        raise CorruptCheckpoint(f"it is cut at byte {len(content)}")
    return batches


def _timestamp_in(batch: RecordBatch) -> int:
    for kind, value in control_records(batch):
        if kind == ControlType.SNAPSHOT_HEADER:
            return decode_control(SnapshotHeaderRecord, value).last_contained_log_timestamp
    return -1
