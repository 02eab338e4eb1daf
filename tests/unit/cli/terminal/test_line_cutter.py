"""Lines come out the same, however their bytes come in."""

from __future__ import annotations

from hypothesis import given
from hypothesis import strategies as st

from barnabas.cli.terminal.line_cutter import LineCutter

BYTES = st.lists(st.sampled_from([b"a", b"\r", b"\n", b"\xef\xbb\xbf", b"\xff\xfe", b"\0", b"\xff"]), max_size=12)


def cut(chunks: list[bytes]) -> list[bytes]:
    cutter = LineCutter()
    return [line for chunk in chunks for line in cutter.cut(chunk)] + cutter.finish()


@given(BYTES)
def test_it_does_not_matter_how_much_comes_at_a_time(parts: list[bytes]) -> None:
    data = b"".join(parts)
    assert cut([bytes([byte]) for byte in data]) == cut([data])


@given(BYTES)
def test_lines_are_those_of_split_where_nothing_marks_them(parts: list[bytes]) -> None:
    data = b"a\n" + b"".join(parts)
    assert cut([data]) == (data.split(b"\n") if not data.endswith(b"\n") else data.split(b"\n")[:-1])
