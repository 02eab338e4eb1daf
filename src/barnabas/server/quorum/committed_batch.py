"""A committed batch of the metadata log, in the form that controllers and brokers replay."""

from __future__ import annotations

from collections.abc import Sequence

import msgspec

from barnabas.protocol.records.batch import RecordBatch
from barnabas.runtime.failure import NodeFailure


class CommittedBatch(msgspec.Struct, frozen=True):
    """A committed batch. `records` are the values of its records. It is empty for the quorum's own control batches.

    The first record has `base_offset`, and the last one `last_offset`. `timestamp_ms`: when its leader wrote it.
    """

    base_offset: int
    last_offset: int
    epoch: int
    timestamp_ms: int
    records: Sequence[memoryview]


def committed_batch(batch: RecordBatch) -> CommittedBatch:
    """The batch in the form that the application gets."""
    if not batch.verify_crc():
        raise NodeFailure(f"the metadata log is corrupt at offset {batch.base_offset}")
    values = [] if batch.is_control else [record.value or memoryview(b"") for record in batch.records()]
    return CommittedBatch(batch.base_offset, batch.last_offset, batch.leader_epoch, batch.max_timestamp, values)
