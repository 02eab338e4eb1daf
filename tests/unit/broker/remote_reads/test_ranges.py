"""The ranges of a remote segment, and the check of their downloads."""

from types import SimpleNamespace

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from barnabas.broker.tiering.reading.downloads import CheckedSink
from barnabas.broker.tiering.reading.ranges import range_at
from barnabas.protocol.records.batch import iter_batches
from barnabas.protocol.records.builder import build_batch
from barnabas.storage.remote.documents import CorruptObject
from barnabas.storage.remote.index import index_of
from barnabas.storage.remote.segments import RemoteSegment


def indexed(sizes):
    """Batches of two records, from offset 10 on."""
    data = b"".join(
        build_batch([(0, None, bytes(size)), (0, None, b"")], base_offset=10 + 2 * number)
        for number, size in enumerate(sizes)
    )
    return data, index_of("log", [data], 10, 10 + 2 * len(sizes), block_size=4096)


@settings(max_examples=40, deadline=None)
@given(st.lists(st.sampled_from([10, 30_000, 70_000, 400_000]), min_size=1, max_size=12), st.data())
def test_ranges_have_whole_batches_and_serve_each_offset_of_the_segment_once(sizes, choices):
    data, index = indexed(sizes)
    first = choices.draw(st.integers(0, len(sizes) - 1))
    start, end = 10 + 2 * first, 10 + 2 * choices.draw(st.integers(first + 1, len(sizes)))
    segment = RemoteSegment("0-0-0", start, end, len(data), 0, len(data), 0)
    offset = start
    while offset < end:
        found = range_at(segment, index, offset, 131_072)
        assert found.start == offset < found.end <= end
        assert range_at(segment, index, found.end - 1, 131_072) == found
        file = data[found.first_byte : found.first_byte + found.size]
        index.check_blocks(found.first_byte, file, "log")
        batches = list(iter_batches(file[found.positions[0] : found.positions[-1]]))
        assert batches[0].base_offset <= found.start
        assert batches[-1].next_offset >= found.end
        offset = found.end


def download(index, data, size, piece):
    sink = CheckedSink(SimpleNamespace(pwritev=lambda buffers, at: None), index, 4096, "the.log")
    for at in range(0, len(data), piece):
        sink.pwritev([data[at : at + piece]], at)
    sink.finish(size)


@pytest.mark.parametrize("piece", [1000, 4096, 5000, 100_000])
def test_every_block_is_checked_however_the_bytes_arrive(piece):
    data, index = indexed([20_000])
    rest = data[4096:]
    download(index, rest, len(rest), piece)
    for position in (0, 4095, 4096, 9000, len(rest) - 1):
        damaged = bytearray(rest)
        damaged[position] ^= 1
        with pytest.raises(CorruptObject, match=r"the\.log cannot be used: the checksum"):
            download(index, damaged, len(rest), piece)
    with pytest.raises(CorruptObject, match="too early"):
        download(index, rest[:8192], len(rest), piece)
