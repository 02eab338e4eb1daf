"""The codec in C does what its twin does, on valid and on damaged messages, and harms no memory."""

import gc
import struct
import sys

import pytest

from barnabas.protocol import _codec, codec
from barnabas.protocol.messages.metadata import MetadataRequest
from barnabas.protocol.messages.produce import ProduceRequest
from barnabas.protocol.records import loops
from barnabas.protocol.tables import root_row
from barnabas.protocol.types import encode_unsigned_varint
from tests.support.protocol import codec_fuzz
from tests.support.protocol.codec_fuzz import CASES, ODD_VALUES, SOURCE, run_seed, twin
from tests.support.protocol.sanitizers import fuzz

PRODUCE = _codec.table(root_row(ProduceRequest, 9))


def produce(*partitions):
    return ProduceRequest(topic_data=[ProduceRequest.TopicProduceData(name="t", partition_data=list(partitions))])


@pytest.mark.costly
@pytest.mark.long
def test_both_agree_on_every_message_at_every_version():
    for seed in range(len(CASES)):
        run_seed(_codec, seed)


def test_valid_messages_need_the_twin_only_without_the_compiled_module():
    class Unseen(MetadataRequest):
        pass

    codec.prepare(Unseen, 9)
    codec.decode(Unseen, 9, codec.encode(Unseen(), 9))
    codec.encode_frame(Unseen(), 9, b"")
    assert ((Unseen, 9) in codec._decoders | codec._encoders) != loops.COMPILED


def test_the_version_says_if_a_part_is_missing(monkeypatch):
    monkeypatch.setattr(loops, "COMPILED", True)
    monkeypatch.setattr(loops, "COMPILED_CODEC", False)
    assert "only a part" in loops.describe()


@pytest.mark.parametrize("size", [32767, 32768])
def test_both_have_the_same_longest_string(size):
    data = encode_unsigned_varint(size + 1) + b"x" * size + codec.encode(ProduceRequest(), 9)[1:]
    assert _codec.decode(PRODUCE, data, 0) == twin(codec.decode, ProduceRequest, 9, data)


@pytest.mark.parametrize("offset", [-1, 100, 1 << 70])
def test_an_offset_outside_the_bytes_is_refused(offset):
    assert _codec.decode(PRODUCE, codec.encode(ProduceRequest(), 9), offset) is None


def test_an_interrupt_is_not_taken_for_a_wrong_value():
    class Interrupted:
        def __index__(self):
            raise KeyboardInterrupt

    with pytest.raises(KeyboardInterrupt):
        _codec.encode(PRODUCE, ProduceRequest(acks=Interrupted()))


def test_a_message_that_shrinks_while_it_is_written_is_an_error():
    class Clearing:
        def __index__(self):
            message.topic_data.pop().partition_data.clear()
            return 0

    message = produce(ProduceRequest.PartitionProduceData(index=Clearing()), ProduceRequest.PartitionProduceData())
    with pytest.raises(IndexError):
        _codec.encode(PRODUCE, message)


def test_no_call_keeps_a_buffer():
    records = bytearray(b"records")
    data = bytearray(_codec.encode(PRODUCE, produce(ProduceRequest.PartitionProduceData(records=records))))
    records.clear()  # raises BufferError while anything has a view of it
    while data:
        _codec.decode(PRODUCE, data, 0)
        _codec.request_header(data, {}, tuple)
        _codec.response_header(data, True)
        data.pop()


@pytest.mark.long
def test_no_call_keeps_memory_or_a_reference():
    watched = [*(cls for cls, _ in CASES), *(value for value in ODD_VALUES if value and value is not True)]

    def after(rounds):
        for seed in [*range(40)] * rounds:
            run_seed(_codec, seed)
        gc.collect()
        struct._clearcache()
        (getattr(sys, "_clear_internal_caches", None) or sys._clear_type_cache)()  # it holds names that were looked up
        return sys.getallocatedblocks(), sum(map(sys.getrefcount, watched))

    (blocks, references), (later_blocks, later_references) = after(3), after(10)
    assert later_blocks - blocks < 150
    assert abs(later_references - references) < 10


@pytest.mark.costly
@pytest.mark.long
def test_the_sanitizers_find_nothing():
    done = fuzz(codec_fuzz.__file__, SOURCE, 1, 100)
    assert done.stdout.endswith("100 seeds from 1 on passed\n"), done.stderr + done.stdout[-20:]


@pytest.mark.costly
@pytest.mark.long
@pytest.mark.mutant
@pytest.mark.parametrize(
    ("right", "wrong", "report"),
    [
        ("size > left(reader)) return NULL", "size > left(reader) + 1) return NULL", "Sanitizer"),
        ("shift > 28", "shift > 35", "shift exponent"),
        ("number >= lowest + range", "number > lowest + range", "AssertionError"),
    ],
    ids=["a byte too far", "a long varint", "a number too large"],
)
def test_the_fuzzer_finds_a_deliberate_bug(right, wrong, report, tmp_path):
    source = tmp_path / SOURCE.name
    source.write_text(SOURCE.read_text().replace(right, wrong))
    assert report in fuzz(codec_fuzz.__file__, source, 1, 2000).stderr
