"""Reads a log's records from the bucket for a repair, and responds like a replica
(`broker/repair/replica_reader.py`).
"""

from __future__ import annotations

import sys
from functools import partial
from typing import TYPE_CHECKING, Final

from barnabas.broker.tiering.remote_log import REMOTE_ERRORS, RemoteObjects
from barnabas.protocol.messages.read_replica import ReadReplicaResponse
from barnabas.runtime.logging import get_logger
from barnabas.server.remote_batches import read_batches

if TYPE_CHECKING:
    from barnabas.protocol.records.batch import RecordBatch
    from barnabas.storage.remote.index import SegmentIndex

logger = get_logger(__name__)

_PORTION: Final = 8 << 20


class BucketReplica:
    """`uploaded` is how far the uploads had got. A bucket that ends earlier is outdated, and says nothing."""

    def __init__(self, objects: RemoteObjects, uploaded: int) -> None:
        self._objects: Final = objects
        self._uploaded: Final = uploaded
        self._said = ""
        self._indexes: dict[str, SegmentIndex] = {}

    async def __call__(self, offset: int) -> ReadReplicaResponse | None:
        try:
            return await self._read(offset)
        except REMOTE_ERRORS as error:
            if str(error) != self._said:
                logger.warning("a repair cannot read the bucket", reason=str(error))
            self._said = str(error)
            return None

    async def _read(self, offset: int) -> ReadReplicaResponse | None:
        objects = self._objects
        history = (await objects.read_head()).log
        if history.end <= offset < self._uploaded:
            return None
        is_there = history.start <= offset < history.end
        if not is_there or (segment := await objects.with_pages(partial(history.segment_at, offset))) is None:
            return ReadReplicaResponse(
                is_missing=True, next_offset=history.start if offset < history.start else sys.maxsize
            )
        if segment.log_key not in self._indexes:
            self._indexes = {segment.log_key: await objects.read_index(segment)}
        index, end = self._indexes[segment.log_key], offset
        count = (index.end_offset - index.base_offset) * _PORTION // max(index.log_size, 1) + 1
        batches: list[RecordBatch] = []
        while not batches and end < segment.end:
            start, end = end, min(end + count, segment.end)
            await read_batches(
                objects.bucket, objects.name_of(segment.log_key), index, range(start, end), batches.append
            )
        data = b"".join(each.view for each in batches)
        return ReadReplicaResponse(batches=data, next_offset=batches[-1].next_offset if batches else end)
