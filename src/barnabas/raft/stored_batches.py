"""Checks a segment of the metadata log. Its offsets have no gaps, and each epoch begins with a control batch."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from barnabas.protocol.records.batch import RecordBatch
from barnabas.raft.checkpoint import CorruptCheckpoint


def sound_batches(batches: Iterable[RecordBatch], base_offset: int) -> Iterator[RecordBatch]:
    """The batches before any that a power cut may have torn. Raises CorruptCheckpoint for other corruption."""
    offset, epoch = base_offset, None
    for batch in batches:
        if batch.base_offset < offset or not batch.verify_crc():
            return
        if batch.base_offset > offset:
            raise CorruptCheckpoint(f"the batch at offset {offset} claims offset {batch.base_offset}")
        if epoch is not None and batch.leader_epoch != epoch and not (batch.is_control and batch.leader_epoch > epoch):
            raise CorruptCheckpoint(f"epoch {batch.leader_epoch} follows epoch {epoch} at offset {offset}")
        offset, epoch = batch.next_offset, batch.leader_epoch
        yield batch
