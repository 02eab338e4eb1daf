"""The compiled module does what its twin does, on valid and on damaged records, and harms no memory."""

import gc
import os
import subprocess
import sys
from contextlib import suppress

import pytest
from hypothesis import given
from hypothesis import strategies as st

from barnabas.protocol.records import _compiled, pure_python
from tests.support.protocol import record_fuzz
from tests.support.protocol.record_fuzz import INT64, SOURCE, compare
from tests.support.protocol.sanitizers import fuzz

numbers = st.integers(-100, 100) | st.integers(-INT64, INT64 - 1)
fields = st.none() | st.binary(max_size=80) | st.just(bytes(9000))
rows = st.lists(st.tuples(numbers, fields, fields, st.lists(st.tuples(st.text(max_size=5), fields), max_size=3)))
both = pytest.mark.parametrize("module", [_compiled, pure_python], ids=["compiled", "twin"])


def columns_of(records):
    return tuple(zip(*records, strict=True)) or ((), (), (), ())


@given(rows, numbers)
def test_both_write_the_same_and_read_it_back(records, base):
    data = _compiled.encode(*columns_of(records), base)
    assert data == pure_python.encode(*columns_of(records), base)
    expected = (list(range(7, 7 + len(records))), *map(list, columns_of(records)))
    for module in (_compiled, pure_python):
        assert module.decode(data, 0, len(records), 7, base) == (len(data), expected)


@pytest.mark.costly
@pytest.mark.long
@given(rows, numbers, st.data())
def test_both_find_the_same_in_valid_and_damaged_records(records, base, draws):
    data = bytearray(pure_python.encode(*columns_of(records), base))
    places = st.integers(0, len(data))
    for at, size, other in draws.draw(
        st.lists(st.tuples(places, st.integers(0, 2), st.binary(max_size=2)), max_size=3)
    ):
        data[at : at + size] = other
    count = len(records) + draws.draw(st.sampled_from([0, 0, 0, 1, -1]))
    cuts = draws.draw(st.lists(st.integers(0, len(data)), max_size=6))
    compare(_compiled, data, count, base, cuts, draws.draw(st.binary(min_size=len(records), max_size=len(records))))


odd = st.sampled_from(
    ["text", 5, bytearray(b"x"), memoryview(b"x"), {}, ["name", b""], ("name",), (5, b""), ("a", "b")]
)
small = st.none() | st.binary(max_size=80)


@given(small | odd, small | odd, st.lists(st.tuples(st.text(max_size=5), small) | odd, max_size=3) | odd)
def test_both_measure_the_same_and_never_too_little(key, value, headers):
    size = _compiled.plain_size(key, value, headers)
    assert size == pure_python.plain_size(key, value, headers)
    assert size == -1 or size >= len(_compiled.encode((INT64 - 1,), (key,), (value,), (headers,), 0))


@both
def test_only_a_record_that_cannot_change_is_plain(module):
    assert module.plain_size(b"k", None, [("ä", b"12"), ("b", None)]) == 21 + 1 + 14 + 11
    assert module.plain_size(bytearray(1), None, ()) == module.plain_size(None, None, [["a", b""]]) == -1


@both
def test_fnv1a_gives_the_published_hashes(module):
    assert [module.fnv1a(data) for data in (b"", b"a", b"foobar")] == [0x811C9DC5, 0xE40C292C, 0xBF9CF968]


@pytest.mark.parametrize("is_on", [True, False])
def test_decoding_leaves_the_garbage_collector_as_it_was(is_on):
    data = _compiled.encode(*columns_of([(1, b"k", b"v", [(f"h{n}", b"") for n in range(20)])] * 2), 0)
    (gc.enable if is_on else gc.disable)()
    try:
        assert _compiled.decode(data, 0, 2, 0, 0) == pure_python.decode(data, 0, 2, 0, 0)
        with pytest.raises(ValueError, match=r"fit|ends"):
            _compiled.decode(data[:9], 0, 1, 0, 0)
        assert gc.isenabled() == is_on
    finally:
        gc.enable()


@both
def test_a_check_names_the_first_hundred_offenders_of_each_kind(module):
    data = module.encode(*columns_of([(5, None, b"", ()), (11, b"", b"", ()), (-1, b"", b"abc", ())] * 150), 0)
    untimely = [(index, 11) for index in range(1, 300, 3)]
    assert module.check(data, (), 450, 0, 0, 10, True) == (11, 10, True, list(range(0, 300, 3)), untimely)


@both
def test_retained_records_keep_their_offsets_and_timestamps(module):
    data = module.encode(*columns_of([(5, b"a", b"1", ()), (6, b"b", b"2", ()), (7, b"c", None, [("h", b"3")])]), 5)
    kept = module.retain(data, b"\1\0\1", 5, 1 << 40)
    columns = ([0, 2], [5, 7], [b"a", b"c"], [b"1", None], [[], [("h", b"3")]])
    assert module.decode(kept, 0, 2, 0, 1 << 40) == (len(kept), columns)


@both
@pytest.mark.parametrize("row", [("1", None, None, ()), (1, "key", None, ()), (1, None, 5, ()), (1, None, None, None)])
def test_a_field_of_a_wrong_type_is_refused(module, row):
    with pytest.raises(TypeError):
        module.encode(*columns_of([row]), 0)


@both
def test_an_error_of_the_pieces_is_passed_on(module):
    def pieces():
        yield b"\x0c\0"
        raise KeyError("no more")

    with pytest.raises(KeyError, match="no more"):
        module.check(b"", pieces(), 1, 0, 0, 0, False)


@pytest.mark.long
def test_no_call_keeps_memory_or_a_buffer():
    good = [(1 << 40, b"key", b"value", [("name", b"content")])] * 3

    def calls():
        data = bytearray(_compiled.encode(*columns_of(good), 0))
        for count in (3, 4, 2):
            compare(_compiled, data, count, 1 << 50, [5, 9], b"\1" * count)
            with suppress(ValueError):
                _compiled.check(data, [data], count, 0, 0, 0, True)
        for header in (("name", 5), (5, b""), ("\ud800", b""), ("alone",), None):
            with pytest.raises((TypeError, UnicodeEncodeError)):
                _compiled.encode(*columns_of([*good, (0, data, None, [header])]), 0)
        data.clear()  # raises BufferError while anything has a view of it

    def blocks_after(rounds):
        for _ in range(rounds):
            calls()
        gc.collect()
        return sys.getallocatedblocks()

    before = blocks_after(50)
    assert blocks_after(300) - before < 150


@pytest.mark.parametrize(("value", "module"), [("", "_compiled"), ("0", "_compiled"), ("1", "pure_python")])
def test_a_variable_chooses_the_twin(value, module):
    program = "from barnabas.protocol.records import loops; print(loops.decode.__module__)"
    said = subprocess.check_output([sys.executable, "-c", program], env=os.environ | {"BARNABAS_PURE_PYTHON": value})
    assert said.decode().strip() == f"barnabas.protocol.records.{module}"


@pytest.mark.costly
@pytest.mark.long
def test_the_sanitizers_find_nothing():
    done = fuzz(record_fuzz.__file__, SOURCE, 1, 500)
    assert done.stdout.endswith("500 seeds from 1 on passed\n"), done.stderr + done.stdout[-20:]


@pytest.mark.costly
@pytest.mark.long
@pytest.mark.parametrize(
    ("right", "wrong", "report"),
    [
        ("reader->at == reader->piece.len && !need", "reader->at == reader->piece.len + 1 && !need", "Sanitizer"),
        ("(int64_t)((uint64_t)a + (uint64_t)b)", "a + b", "signed integer overflow"),
    ],
    ids=["a byte too far", "an overflow"],
)
@pytest.mark.long
@pytest.mark.mutant
def test_the_sanitizers_find_a_deliberate_bug(right, wrong, report, tmp_path):
    for name in (SOURCE.name, "_reader.h"):
        (tmp_path / name).write_text(SOURCE.with_name(name).read_text().replace(right, wrong))
    assert report in fuzz(record_fuzz.__file__, tmp_path / SOURCE.name, 1, 500).stderr
