"""Random topologies give the same records, in the same order and with the same timestamps, as in Kafka Streams.

`ORACLE_FIRST=n` draws other cases. A failure names its seed, which `draw_case` turns into the case again.
"""

from __future__ import annotations

import os
from itertools import groupby

import pytest

from tests.interop.streams.oracle.cases import draw_case
from tests.interop.streams.oracle.jvm import kafka_streams
from tests.interop.streams.oracle.operators import run, run_in_batches
from tests.support.kafka.tools import missing
from tests.support.tiers import sample

pytestmark = pytest.mark.costly

FIRST = int(os.environ.get("ORACLE_FIRST", "0"))
CASES = 10_000
AT_A_TIME = 100


@pytest.fixture(scope="module")
def java(tmp_path_factory):
    if (lacking := missing()) is not None:
        pytest.skip(lacking)
    with kafka_streams(tmp_path_factory.mktemp("oracle")) as running:
        yield running


@pytest.mark.turns("first")
@pytest.mark.parametrize("first", sample(range(FIRST, FIRST + CASES, AT_A_TIME), every=50, rest=pytest.mark.proof))
def test_random_topologies_give_the_output_of_kafka_streams(java, first):
    records = 0
    for seed in range(first, first + AT_A_TIME):
        case = draw_case(seed)
        expected = java(case)
        for way in (run, run_in_batches):
            for topic, found in way(case).items():  # in the order of the operators, so the guilty one comes first
                assert found == expected[topic], f"seed {seed}, {way.__name__}, {topic}: {case['operators']}"
        records += sum(map(len, expected.values()))
    assert records > 20 * AT_A_TIME


# The differences in docs/reference/differences.md


def op(kind, name, *inputs, **options):
    return {"op": kind, "name": name, "inputs": inputs, "history": None, "retention": None, **options}


def aggregate(window, *, grace=0, final=False, **options):
    fixed = {"how": "count", "by_value": False, "size": 10, "advance": 10}
    return op("aggregate", "last", "a", window=window, grace=grace, final=final, **fixed | options)


def both(java, operators, events):
    """The values that leave the operator `last`: ours, and those of Kafka Streams. Events are topic, key and time."""
    case = {
        "operators": [*operators, op("to", "out", "last")],
        "events": [{"topic": topic, "key": key, "value": f"v{time}", "timestamp": time} for topic, key, time in events],
    }
    return tuple([value for _, value, _ in way(case)["out"]] for way in (run, java))


A, B = op("stream", "a"), op("stream", "b")


def test_a_record_without_a_partner_leaves_as_soon_as_its_window_closes(java):
    join = op("window_join", "last", "a", "b", how="left", before=10, after=10, grace=0, as_released=True)
    events = [("a", "k", time) for time in (0, 4, 9, 11, 16)]
    assert both(java, [A, B, join], events) == (["(v0&~)", "(v4&~)"], ["(v0&~)"])


def test_a_left_join_with_a_grace_takes_a_record_without_a_key(java):
    operators = [A, op("table", "t", history=5), op("lookup_join", "last", "a", "t", how="left", grace=5)]
    with pytest.raises(AssertionError, match="NullPointerException: key cannot be null"):
        both(java, operators, [("a", None, 0)])


def test_a_foreign_key_join_may_repeat_a_result(java):
    join = op("foreign_key_join", "joined", "t", "t", how="inner")
    operators = [op("table", "t"), join, op("to_stream", "last", "joined")]
    ours, theirs = both(java, operators, [("t", "a", time) for time in range(40)])
    assert len(ours) > len(theirs)
    assert [value for value, _ in groupby(ours)] == [value for value, _ in groupby(theirs)]


def test_repartition_keeps_a_record_without_a_key(java):
    assert both(java, [A, op("repartition", "last", "a")], [("a", None, 0)]) == (["v0"], [])


def test_a_stream_that_is_merged_with_itself_gives_each_record_twice(java):
    assert both(java, [A, op("merge", "last", "a", "a")], [("a", "k", 0)]) == (["v0", "v0"], ["v0"])


def test_the_streams_of_a_cogroup_close_windows_together(java):
    cogroup = aggregate("tumbling", retention=100) | {"op": "cogroup", "inputs": ("a", "b")}
    ours, theirs = both(java, [A, B, cogroup], [("a", "k", 50), ("b", "k", 0)])
    assert (ours, theirs) == (["50..60=0+v50"], ["50..60=0+v50", "0..10=0-v0"])


def test_a_jump_in_time_loses_no_final_result(java):
    events = [("a", "k", 0), ("a", "k", 100)]
    assert both(java, [A, aggregate("tumbling", final=True)], events) == (["0..10=1"], [])


def test_another_keys_record_does_not_split_a_session(java):
    ours, theirs = both(java, [A, aggregate("session")], [("a", "k", 0), ("a", "other", 10), ("a", "k", 10)])
    assert (ours[-1], theirs[-1]) == ("0..10=2", "10..10=1")


def test_a_longer_retention_does_not_reopen_a_session(java):
    events = [("a", "k", 0), ("a", "other", 15), ("a", "k", 8)]
    ours, theirs = both(java, [A, aggregate("session", retention=100)], events)
    assert (ours[-1], theirs[-1]) == ("8..8=1", "0..8=2")


def test_a_sliding_window_on_the_edge_of_its_grace_gets_its_record(java):
    events = [("a", "k", 100), ("a", "other", 109), ("a", "other", 111), ("a", "k", 105)]
    ours, theirs = both(java, [A, aggregate("sliding")], events)
    assert "101..111=1" in ours
    assert "101..111=1" not in theirs


def test_a_tombstone_that_replaces_a_version_still_hides_older_updates(java):
    operators = [op("table", "t", history=100), op("table_join", "joined", "t", "t", how="outer")]
    updates = [("first", 10), (None, 10), ("older", 5)]
    case = {
        "operators": [*operators, op("to_stream", "last", "joined"), op("to", "out", "last")],
        "events": [{"topic": "t", "key": "k", "value": value, "timestamp": time} for value, time in updates],
    }
    assert [way(case)["out"][-1][1] for way in (run, java)] == [None, "(older&older)"]


def test_a_new_key_of_an_aggregate_retracts_nothing(java):
    counts = aggregate("none", as_released=True) | {"name": "counts"}
    regrouped = op("table_aggregate", "groups", "counts", how="count", as_released=True)
    operators = [A, counts, regrouped, op("to_stream", "last", "groups")]
    assert both(java, operators, [("a", "k", 0)]) == (["1"], [None, "1"])
