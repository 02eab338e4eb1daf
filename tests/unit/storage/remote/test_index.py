"""The index object and the documents, whole and damaged."""

from unittest import mock

import pytest
from hypothesis import given
from hypothesis import strategies as st

from barnabas.protocol.records.builder import build_batch
from barnabas.storage.remote import index as index_module
from barnabas.storage.remote.documents import CorruptObject, decode, encode
from barnabas.storage.remote.head import Head
from barnabas.storage.remote.index import SegmentIndex, index_of


def indexed(data, end, block_size=100):
    return index_of("t-0/0.log", [data], 0, end, block_size)


def batches(shapes):
    return [
        bytes(build_batch([(time, None, bytes(size))], base_offset=offset))
        for offset, (size, time) in enumerate(shapes)
    ]


def flipped(data, position):
    return data[:position] + bytes([data[position] ^ 1]) + data[position + 1 :]


@given(st.lists(st.tuples(st.integers(0, 300), st.integers(0, 20)), min_size=1, max_size=20), st.integers(7, 500))
def test_marks_lead_to_each_batch_whatever_the_blocks(shapes, block_size):
    parts = batches(shapes)
    data, times = b"".join(parts), [time for _, time in shapes]
    positions = [sum(map(len, parts[:number])) for number in range(len(parts) + 1)]
    with mock.patch.object(index_module, "MARK_BYTES", 200):
        index = SegmentIndex.decode(indexed(data, len(parts), block_size).encode(), "index")
        assert index_of("t-0/0.log", parts, 0, len(parts), block_size) == index
    index.check_blocks(0, data, "log")
    assert len(index.block_crcs) == 4 * len(range(0, len(data), block_size))
    assert (index.max_timestamp, index.max_timestamp_offset) == (max(times), times.index(max(times)))
    for offset, time in enumerate(times):
        assert index.position_before(offset) in [at for at in positions if 0 <= positions[offset] - at < 200]
        assert index.position_after(offset) in positions[offset:]
        first = positions[next(number for number, other in enumerate(times) if other >= time)]
        assert index.position_before_time(time) in [at for at in positions if 0 <= first - at < 200]


def test_a_portion_must_end_with_a_batch():
    with pytest.raises(CorruptObject, match=r"t-0/0\.log.* at byte 118"):
        indexed(b"".join(batches([(50, 1), (150, 2)]))[:-1], 2)


def test_each_changed_bit_of_an_object_is_noticed():
    data = b"".join(batches([(50, 1), (150, 2)]))
    index = indexed(data, 2)
    readers = [
        (data, lambda bad: index.check_blocks(0, bad, "it")),
        (index.encode(), lambda bad: SegmentIndex.decode(bad, "it")),
        (encode(Head(sequence=7)), lambda bad: decode(bad, Head, "it")),
    ]
    for good, read in readers:
        for bad in (good[:-1], *(flipped(good, position) for position in range(len(good)))):
            with pytest.raises(CorruptObject, match=r"^it cannot be used"):
                read(bad)


def test_a_head_cannot_name_objects_outside_its_folder_or_have_a_later_format():
    with pytest.raises(CorruptObject, match="doomed"):
        decode(encode(Head(doomed=("segments/../../1/head",))), Head, "head")
    with pytest.raises(CorruptObject, match="format 2"):
        decode(encode(Head()).replace(b'"format":1', b'"format":2'), Head, "head")
