"""The reader of lz4 frames agrees with the reference library, on valid and on damaged frames."""

from __future__ import annotations

import random

import lz4.block
import lz4.frame
import pytest
from hypothesis import given
from hypothesis import strategies as st

from barnabas.protocol.records.batch import RecordBatch
from barnabas.protocol.records.builder import build_batch
from barnabas.protocol.records.compression import (
    Compression,
    CorruptRecords,
    DecompressionLimitExceeded,
    decompress,
    decompress_pieces,
)

OPTIONS = st.fixed_dictionaries(
    {
        **dict.fromkeys(("block_linked", "store_size", "block_checksum", "content_checksum"), st.booleans()),
        "block_size": st.sampled_from([lz4.frame.BLOCKSIZE_MAX64KB, lz4.frame.BLOCKSIZE_MAX4MB]),
    }
)


def mixed(chance, size):
    part = chance.randbytes(chance.choice([3, 500, 70_000]))
    return (part * (size // len(part) + 1))[:size]


def ours(frame):
    try:
        return bytes(decompress(Compression.LZ4, frame, 1 << 24))
    except CorruptRecords:
        return None


def theirs(frame):
    try:
        data, used, ended = lz4.frame.decompress_chunk(lz4.frame.create_decompression_context(), frame)
    except RuntimeError:
        return None
    return data if ended and used == len(frame) else None


@given(st.integers(), st.sampled_from([0, 1, 40, 3000, 65_536, 150_000]), OPTIONS, st.data())
def test_both_read_the_same(seed, size, options, draw):
    data = mixed(random.Random(seed), size)
    frame = lz4.frame.compress(data, **options)
    assert ours(frame) == data
    assert ours(frame[: draw.draw(st.integers(0, len(frame) - 1))]) is None
    damaged = bytearray(frame)
    near_an_end = st.integers(-min(len(frame), 12), min(len(frame), 24) - 1)
    damaged[draw.draw(near_an_end | st.integers(0, len(frame) - 1))] ^= 1 << draw.draw(st.integers(0, 7))
    assert ours(bytes(damaged)) == theirs(bytes(damaged))


@pytest.mark.parametrize("linked", [False, True])
def test_the_limit_is_exact(linked):
    frame = lz4.frame.compress(bytes(6_000_000), block_linked=linked)
    assert len(decompress(Compression.LZ4, frame, 6_000_000)) == 6_000_000
    for limit in (5_999_999, 1000):
        with pytest.raises(DecompressionLimitExceeded):
            decompress(Compression.LZ4, frame, limit)


@pytest.mark.parametrize(
    ("block", "flag"),
    [
        (lz4.block.compress(bytes(1024), store_size=True), 0),
        (lz4.block.compress(bytes(65_537), store_size=False), 0),
        (bytes(65_537), 1 << 31),
    ],
    ids=["with its size in front", "expands too much", "too large"],
)
def test_both_refuse_a_block_that_breaks_the_format(block, flag):
    header = lz4.frame.compress(b"", block_linked=False, store_size=False)[:7]
    frame = header + (len(block) | flag).to_bytes(4, "little") + block + bytes(4)
    assert (ours(frame), theirs(frame)) == (None, None)


def test_a_match_at_offset_0_gives_zeros_as_in_kafka_and_nothing_of_the_block_before():
    header = lz4.frame.compress(b"", block_linked=False, store_size=False)[:7]
    blocks = [lz4.block.compress(b"x" * 100, store_size=False), b"\x1aa\0\0\x50bcdef", b""]
    frame = header + b"".join(len(block).to_bytes(4, "little") + block for block in blocks)
    assert ours(frame) == b"x" * 100 + b"a" + bytes(14) + b"bcdef"


def test_a_frame_has_one_buffer_and_shares_it_with_no_other():
    frames = [lz4.frame.compress(letter * 200_000, block_linked=False) for letter in (b"a", b"b")]
    pairs = list(zip(*(decompress_pieces(Compression.LZ4, frame, 1 << 20) for frame in frames), strict=True))
    assert [(a[0], b[0]) for a, b in pairs] == [tuple(b"ab")] * 4
    assert len({id(a.obj) for a, _ in pairs}) == 1


def test_streamed_records_outlast_the_next_block():
    batch = RecordBatch(build_batch([(0, None, b"%d" % n * 500) for n in range(200)], Compression.LZ4))
    assert b"".join([data for data, _ in batch.stream()]) == batch.payload()
