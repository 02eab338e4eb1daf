"""Batches that are damaged or would fill the memory."""

from __future__ import annotations

import pytest
import trio

from barnabas.client.errors import TimedOut
from barnabas.operations.records.limits import holding_records, wait_for_large
from barnabas.operations.records.slices import LargeBatch, read_slice
from barnabas.protocol.messages.fetch import FetchResponse
from barnabas.protocol.records.builder import build_batch
from barnabas.protocol.records.compression import Compression


def read_all(batches, span, max_bytes=2**25):
    answer, entries = FetchResponse.PartitionData(records=b"".join(batches)), []
    while span:
        found = read_slice(answer, span, max_bytes)
        entries += found.entries
        span = range(found.end, span.stop)
    return entries


def between(batch):
    return [build_batch([(1, None, b"before")]), batch, build_batch([(1, None, b"after")], base_offset=2)]


def test_a_decompression_bomb_hides_only_its_own_records():
    bomb = build_batch([(1, None, bytes(3_000_000))], Compression.ZSTD, base_offset=1)
    before, refused, after = read_all(between(bomb), range(3), 2_000_000)
    assert (before.value, after.value) == (b"before", b"after")
    assert refused.problem == "The batch of offsets 1 to 1 is too large to show: it expands to more than 2 MB."


def test_headers_are_counted_before_they_become_objects():
    bomb = build_batch([(1, b"k", b"v", [("", None)] * 600_000)], Compression.ZSTD, base_offset=1)
    assert "more than 500,000 records and headers" in read_all(between(bomb), range(3))[1].problem


def test_a_damaged_batch_is_reported():
    batch = build_batch([(1, None, b"value")], base_offset=1)
    batch[-3] ^= 1
    assert [each.problem for each in read_all(between(batch), range(3))] == [
        None,
        "The batch of offsets 1 to 1 is corrupt: its checksum is wrong.",
        None,
    ]


def test_a_slice_may_end_within_a_batch():
    batch = build_batch([(1, None, bytes(1_000_000))] * 12, Compression.ZSTD)
    assert read_slice(FetchResponse.PartitionData(records=bytes(batch)), range(1, 11), 2**25).end == 6
    assert [each.offset for each in read_all([batch], range(1, 11))] == list(range(1, 11))


@pytest.mark.parametrize("codec", [Compression.NONE, Compression.ZSTD])
@pytest.mark.parametrize(
    "record", [(1, None, bytes(2_000_000)), (1, None, b"", [("", None)] * 50_000)], ids=["bytes", "headers"]
)
def test_a_large_batch_is_unpacked_only_with_leave(record, codec):
    answer = FetchResponse.PartitionData(records=bytes(build_batch([record], codec)))
    with pytest.raises(LargeBatch):
        read_slice(answer, range(1), 2**25, large=False)


async def test_one_request_at_a_time_holds_large_records(autojump_clock):
    async def hold(seconds):
        with holding_records():
            await wait_for_large()
            await wait_for_large()
            await trio.sleep(seconds)

    async with trio.open_nursery() as nursery:
        for _ in range(3):
            nursery.start_soon(hold, 5)
    assert trio.current_time() == 15
    async with trio.open_nursery() as nursery:
        nursery.start_soon(hold, 100)
        await trio.sleep(1)
        with pytest.raises(TimedOut):
            await hold(0)
