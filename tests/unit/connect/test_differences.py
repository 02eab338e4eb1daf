"""Rows are matched by their keys, also across the portions in which they come."""

from types import SimpleNamespace

import pytest

from barnabas.connect.runtime.verify.differences import Differences


@pytest.fixture
def differences():
    made = Differences()
    made.begin("t", SimpleNamespace(key=["id"], columns=["id", "a", "b"]))
    yield made
    made.close()


def row(id, a=1, b=None):
    return {"id": id, "a": a, "b": b}


def test_each_kind_is_found_among_many_equal_rows(differences):
    differences.store([*map(row, range(1200)), row(7)])
    assert differences.match([*map(row, range(2, 1100)), row(5000), row(1100, a="1")], ()) == [["5000"], ["1100"]]
    assert differences.match([*map(row, range(1101, 1200)), row(9), row(1), row(1)], ()) == [["9"], ["1"]]
    differences.end()
    assert differences.counts("t") == {"missing": 1, "different": 1, "ambiguous": 2, "extra": 2}
    assert differences.first("t", "different", 9) == [(["1100"], ["a"])]
    assert differences.first("t", "extra", 9) == [(["0"], []), (["7"], [])]


def test_only_the_sources_columns_count(differences):
    differences.store([row(1, b=2), row(2), row(3), row(4), row(5, a=-1)])
    rows = [{"id": 1, "a": 1}, row(2, b="skipped"), row(3) | {"c": None}, row(4) | {"c": 0}, row(5, a=-2)]
    assert differences.match(rows, {"b"}) == [["4"], ["5"]]


@pytest.mark.parametrize("other", [row(2, a=0), row(9), row(1)], ids=["different", "missing", "twice"])
def test_rows_that_are_not_all_equal_can_be_matched_again(differences, other):
    differences.store(map(row, range(4)))
    assert not differences.match_if_equal([row(1), other], ())
    assert differences.match([row(1), row(2)], ()) == []
    assert differences.match_if_equal([row(3)], ())
    assert not differences.match_if_equal([row(3)], ())
    differences.end()
    assert differences.counts("t") == {"extra": 1}
