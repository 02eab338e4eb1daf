"""A stream with a table, a global table or another stream."""

import pytest

from barnabas.streams import App, DeadLetterTopic, LateRecord, StepFailed, TopologyError
from tests.support.streams.tasks import Tasks


def pair(left, right):
    return [left, right]


def timed(driver):
    return [(record.value, record.timestamp) for record in driver.read("out")]


def two_streams(kind, joiner=pair, policies=None, **options):
    app = App("app", **policies or {})
    getattr(app.stream("left"), kind)(app.stream("right"), joiner, name="join", **options).to("out")
    return app


def test_a_batch_looks_up_a_table_and_each_record_gets_its_own_object():
    app = App("app")
    app.stream("s").join(app.table("t"), lambda value, row: row.append(value) or row).to("out")
    tasks = Tasks(app)
    tasks.send("t", [], key="a")
    tasks.settle()
    for key, value in [("a", 1), ("b", 2), (None, 3), ("a", None), ("a", 5)]:
        tasks.send("s", value, key=key)
    tasks.settle()
    assert tasks.written("out") == [("a", [1], 0), ("a", [5], 0)]


def test_a_key_that_does_not_fit_the_table_fails_only_its_record():
    app = App("app", on_error=DeadLetterTopic("dead"))
    app.stream("s").left_join(app.global_table("t"), pair, on=lambda value: value).to("out")
    tasks = Tasks(app)
    tasks.send("t", "row", key="a")
    tasks.settle()
    for value in ("a", 7, "b"):
        tasks.send("s", value, key="k")
    tasks.settle()
    assert [value for _, value, _ in tasks.written("out")] == [["a", "row"], ["b", None]]
    assert [letter[1] for letter in tasks.logs["dead", 0]] == [b"7"]


def test_a_delayed_record_keeps_its_headers_and_finds_the_version_of_its_time():
    app = App("app")
    app.stream("s").join(app.table("t", history=1), pair, grace=0.01).to("out")
    with app.test() as t:
        t.send("s", "first", key="a", timestamp=105, headers={"trace": b"1"})
        t.send("t", "new", key="a", timestamp=106)
        t.send("t", "old", key="a", timestamp=100)
        t.send("s", "second", key="a", timestamp=114)
        assert t.read("out") == []
        t.send("s", "third", key="a", timestamp=115)
        (record,) = t.read("out")
    assert (record.value, record.timestamp, record.headers) == (["first", "old"], 105, [("trace", b"1")])


@pytest.mark.parametrize("rekeyed", [True, False])
def test_keys_meet_in_many_partitions_whatever_their_formats(rekeyed):
    app = App("app")
    stream = app.stream("s").rekey(int)
    stream = stream if rekeyed else stream.repartition(name="early")
    stream.join(app.table("t", key=int), pair).to("out", key=int)
    tasks = Tasks(app, {"s": 3, "t": 5})
    for number in range(20):
        tasks.send("t", -number, key=number)
    tasks.settle()
    for number in range(20):
        tasks.send("s", number, key="any")
    tasks.settle()
    assert sorted(tasks.written("out")) == [(number, [number, -number], 0) for number in range(20)]


def test_inputs_with_different_numbers_of_partitions_are_refused():
    with pytest.raises(TopologyError, match="left has 2, right has 3"):
        two_streams("join", within=1).topology().partition_counts({"left": 2, "right": 3})


def test_a_window_includes_both_ends_and_a_result_has_the_later_timestamp():
    with two_streams("join", within=(0.002, 0.005), grace=1).test() as t:
        t.send("left", "l", key="a", timestamp=100)
        for timestamp in (97, 98, 105, 106):
            t.send("right", timestamp, key="a", timestamp=timestamp)
        assert timed(t) == [(["l", 98], 100), (["l", 105], 105)]


def test_an_outer_join_reports_each_side_when_its_window_has_closed_also_after_a_restart():
    tasks = Tasks(two_streams("outer_join", within=0.01, grace=0.005))
    for topic, key, timestamp in [("left", "a", 0), ("right", "b", 1), ("left", "c", 2), ("right", "c", 15)]:
        tasks.send(topic, key, key=key, timestamp=timestamp)
        tasks.settle()
        tasks.restart()
    assert tasks.written("out") == []
    tasks.send("left", "d", key="d", timestamp=17)
    tasks.settle()
    assert tasks.written("out") == [("a", ["a", None], 0), ("b", [None, "b"], 1)]


def test_the_clock_closes_windows_only_after_the_silence_and_only_once():
    with two_streams("left_join", within=10, grace=0, close_after_silence=5).test() as t:
        t.send("left", "l", key="a")
        t.advance(9)
        assert t.read("out") == []
        t.advance(2)
        assert timed(t) == [(["l", None], 0)]
        t.send("left", "later", key="b")
        assert t.read("out") == []


def test_a_late_record_without_a_result_falls_under_the_policy():
    with two_streams("join", policies={"on_late": "stop"}, within=0.01, grace=0).test() as t:
        t.send("left", "l", key="a", timestamp=100)
        t.send("right", "in time", key="b", timestamp=90)
        with pytest.raises(LateRecord, match="step join, topic right, partition 0, offset 1"):
            t.send("right", "late", key="b", timestamp=89)


def test_a_record_that_fails_is_not_stored_and_does_not_count_as_a_partner():
    app = two_streams(
        "left_join", lambda left, right: [left, right and 1 / float(right)], {"on_error": "skip"}, within=1, grace=0
    )
    with app.test() as t:
        t.send("left", "first", key="a", timestamp=0)
        t.send("right", "0", key="a", timestamp=1)
        t.send("left", "second", key="a", timestamp=2)
        t.send("left", "closing", key="b", timestamp=5000)
        assert timed(t) == [(["first", None], 0), (["second", None], 2)]
        assert t.counts("join").failed == 1


def test_a_joiner_that_changes_its_value_gets_a_new_one_for_each_partner():
    with two_streams("join", lambda left, right: left.append(right) or left, within=1).test() as t:
        t.send("right", 1, key="a")
        t.send("right", 2, key="a")
        t.send("left", [], key="a")
        t.send("right", 3, key="a")
        assert t.items("out") == [("a", [1]), ("a", [2]), ("a", [3])]


def test_an_error_in_a_joiner_names_its_record():
    with two_streams("join", lambda left, right: left / right, within=1).test() as t:
        t.send("right", 0, key="a")
        with pytest.raises(StepFailed, match="step join, topic left, partition 0, offset 0: ZeroDivisionError"):
            t.send("left", 1, key="a")


@pytest.mark.parametrize(
    ("mistake", "message"),
    [
        (lambda app, s: s.join(app.stream("o"), pair), "needs within="),
        (lambda app, s: s.join(app.stream("o"), pair, within=0, grace=0), "expires before its partner"),
        (lambda app, s: s.join(app.stream("o"), pair, within=-1, grace=0), "within must be from"),
        (lambda app, s: s.join(app.stream("o"), pair, within=(1, 2, 3), grace=0), "one duration, or two"),
        (lambda app, s: s.join(app.table("o"), pair, within=1, grace=0), "need two streams"),
        (lambda app, s: s.outer_join(app.table("o"), pair, within=None, grace=0), "need two streams"),
        (lambda app, s: s.join(app.table("o"), pair, on=str), r"rekey\(\) the stream first"),
        (lambda app, s: s.join(app.table("o"), pair, grace=5), "give it history=5"),
        (lambda app, s: s.join(app.table("o", history=4), pair, grace=5), "give it history=5"),
        (lambda app, s: s.join(app.global_table("o"), pair, grace=5), "has no history"),
        (lambda app, s: s.join("o", pair), "not 'o'"),
        (lambda app, s: s.join(app.table("o"), None), "join takes a function"),
        (lambda app, s: s.join(App("other").table("o"), pair), "two applications"),
        (lambda app, s: app.table("o").join(s, pair), "a table joins only a table"),
        (lambda app, s: [s.join(s, pair, within=1, grace=0) for _ in range(2)], "another with name="),
    ],
)
def test_a_join_that_cannot_work_says_why(mistake, message):
    app = App("app")
    with pytest.raises(TopologyError, match=message):
        mistake(app, app.stream("s"))
