"""Reads the batches of a segment in a bucket in order, for brokers and for a restore."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Final

from barnabas.protocol.records.batch import RecordBatch, iter_batches
from barnabas.storage.producers.state import CorruptSnapshot, ProducerStates
from barnabas.storage.remote.documents import CorruptObject

if TYPE_CHECKING:
    from barnabas.runtime.async_bucket import AsyncBucket
    from barnabas.storage.remote.index import SegmentIndex

_BLOCKS_AT_ONCE: Final = 16


async def read_batches(
    bucket: AsyncBucket, name: str, index: SegmentIndex, offsets: range, take: Callable[[RecordBatch], object]
) -> None:
    """Pass on each batch of the object `name` whose last offset is in `offsets`. Raises BucketError, CorruptObject."""
    first, step = index.position_before(offsets.start), _BLOCKS_AT_ONCE * index.block_size
    rest, used = b"", first % index.block_size
    for position in range(first - used, index.position_after(offsets.stop), step):
        size = min(step, index.log_size - position)
        data = await bucket.get_range(name, position, size)
        if len(data) != size:
            raise CorruptObject(name, f"it ends at byte {position + len(data)}, and not at {index.log_size}")
        index.check_blocks(position, data, name)
        rest += data
        for batch in iter_batches(rest, used):
            used += batch.size
            if batch.last_offset in offsets:
                take(batch)
        rest, used = rest[used:], 0


async def producers_before(bucket: AsyncBucket, name: str, index: SegmentIndex, offset: int) -> ProducerStates:
    """The producers after the last whole batch before `offset`. At the object's end this needs no request."""
    is_end = offset == index.end_offset
    at, snapshot = (offset, index.producers_at_end) if is_end else (index.base_offset, index.producers_at_base)
    try:
        states = ProducerStates.from_snapshot(snapshot, at) if snapshot else ProducerStates(at)
    except CorruptSnapshot as error:
        raise CorruptObject(name, f"the producers in its index are corrupt: {error}") from None
    if at < offset:
        await read_batches(bucket, name, index, range(at, offset), states.replay)
    return states
