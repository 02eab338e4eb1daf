"""Any JSON that the sample has shown comes back, and any other comes back or is refused."""

import json

import pyarrow as pa
from hypothesis import given
from hypothesis import strategies as st

from barnabas.bridge.api.call import decoded
from barnabas.frames.arrays import conformed, merged
from barnabas.frames.formats.decoder import Decoder
from barnabas.frames.formats.json import JsonReader
from barnabas.schemas.json.reading import read_json

NAMES = st.sampled_from("abc")
SCALARS = (
    st.none() | st.booleans() | st.integers(-(2**53), 2**53) | st.floats(-1e9, 1e9) | st.text('1a\n"ü', max_size=2)
)
VALUES = st.recursive(SCALARS, lambda it: st.lists(it, max_size=2) | st.dictionaries(NAMES, it), max_leaves=4)
ROWS = st.lists(st.dictionaries(NAMES, VALUES), min_size=1, max_size=4)


def is_kept(sent, found):
    if sent == "" and found is None:  # among numbers
        return True
    if isinstance(found, str) and not isinstance(sent, str):
        return json.loads(found) == sent
    if isinstance(sent, dict):
        return isinstance(found, dict) and all(is_kept(sent.get(name), found.get(name)) for name in {*sent, *found})
    if isinstance(sent, list):
        return isinstance(found, list) and len(sent) == len(found) and all(map(is_kept, sent, found))
    return sent == found and isinstance(sent, bool) == isinstance(found, bool)


def encoded(rows):
    return [json.dumps(row, indent=index % 2 or None).encode() for index, row in enumerate(rows)], [()] * len(rows)


@given(st.lists(ROWS, min_size=1, max_size=3), ROWS)
def test_no_value_changes(samples, later):
    decoder = Decoder("auto", None, is_key=False)
    for sample in samples:
        decoder.learn(*encoded(sample))
    known = [row for sample in samples for row in sample]
    array, problems = decoder.read(*encoded(known + later))
    assert min(problems, default=len(known)) >= len(known)
    for index, (sent, found) in enumerate(zip(known + later, array.to_pylist(), strict=True)):
        assert index in problems or is_kept(sent, found)


@given(ROWS, ROWS)
def test_the_merged_type_holds_both(one, other):
    arrays = []
    for rows in (one, other):
        (reader := JsonReader(None, None)).learn(records := encoded(rows)[0])
        arrays.append(reader.read(records))
    type = merged(arrays[0].type, arrays[1].type)
    for array in arrays:
        part = conformed(array.slice(1), type)
        part.validate(full=True)
        assert (part.type, part.to_pylist()) == (type, conformed(array, type).to_pylist()[1:])


def test_what_python_writes_and_json_lacks():
    (reader := JsonReader(None, None)).learn(records := [b'{"x": NaN}', b'\xef\xbb\xbf{"x": -Infinity}', b"null"])
    assert repr(reader.read(records).to_pylist()) == "[{'x': nan}, {'x': -inf}, None]"


def test_an_object_whose_names_are_data_is_a_string():
    (reader := JsonReader(None, None)).learn(records := [b'{"by_user":{"u%d":1}}' % n for n in range(201)])
    assert reader.read(records[:1]).equals(pa.array([{"by_user": '{"u0":1}'}]))


@given(st.text(st.sampled_from("\ud83d\ude00\\ud83a"), max_size=6))
def test_only_half_a_character_is_replaced(text):
    whole = text.encode("utf-16", "surrogatepass").decode("utf-16", "replace")
    assert read_json(json.dumps({"text": f"{text}."}).encode()) == {"text": f"{whole}."}
    assert decoded(json.dumps([text]).encode(), list[str]) == [whole]
