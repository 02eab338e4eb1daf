"""Writes the records that a producer has gathered into a batch, all at once. A core."""

from __future__ import annotations

from collections.abc import Sequence

from barnabas.protocol.records.batch import NO_PRODUCER_EPOCH, NO_PRODUCER_ID, NO_SEQUENCE
from barnabas.protocol.records.builder import build_from_columns
from barnabas.protocol.records.compression import Compression

Fields = tuple[int, bytes | None, bytes | None, Sequence[tuple[str, bytes | None]]]
"""A record: timestamp (ms), key, value, headers."""


def write_batch(
    records: Sequence[Fields],
    compression: Compression = Compression.NONE,
    *,
    producer_id: int = NO_PRODUCER_ID,
    producer_epoch: int = NO_PRODUCER_EPOCH,
    base_sequence: int = NO_SEQUENCE,
    transactional: bool = False,
) -> bytearray:
    """One batch of these records, at offsets 0, 1, ... There must be at least one."""
    timestamps, keys, values, headers = zip(*records, strict=True)
    return build_from_columns(
        timestamps,
        keys,
        values,
        headers,
        compression,
        producer_id=producer_id,
        producer_epoch=producer_epoch,
        base_sequence=base_sequence,
        transactional=transactional,
    )
