import json

import pytest
from hypothesis import given
from hypothesis import strategies as st

from barnabas.bridge.api.producing_v3 import Objects
from barnabas.bridge.errors import Refused

TEXTS = st.text('{}"\\a\n', max_size=5)


@given(
    st.lists(st.dictionaries(TEXTS, TEXTS | st.dictionaries(TEXTS, TEXTS, max_size=2), max_size=3)), st.integers(1, 9)
)
def test_a_stream_is_cut_into_its_objects_wherever_its_pieces_end(objects, size):
    data, cutter = "\n".join(map(json.dumps, objects)).encode(), Objects(1000)
    found = [each for at in range(0, len(data), size) for each in cutter.feed(data[at : at + size])]
    assert (list(map(json.loads, found)), cutter.rest) == (objects, b"")


def test_an_endless_object_is_refused():
    with pytest.raises(Refused, match="larger"):
        list(Objects(10).feed(b'{"a": "bcdefghijk'))
