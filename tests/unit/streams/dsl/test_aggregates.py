"""Tables, aggregates and windows, with results that were worked out by hand."""

import random
from decimal import Decimal

import pytest

from barnabas.streams import App, TopologyError, Windowed, hopping, session, sliding, tumbling
from barnabas.streams.serdes import TEXT, window_keys
from tests.unit.streams.dsl.harness import Harness


def results(steps, records, *, read="stream"):
    app = App("app")
    steps(getattr(app, read)("in")).to("out")
    with app.test() as t:
        for key, value, timestamp in records:
            t.send("in", value, key=key, timestamp=timestamp)
        return [(record.key, record.value, record.timestamp) for record in t.read("out")]


def in_windows(windows, timestamps, then=lambda table: table):
    found = results(lambda s: then(s.group_by_key().window(windows).count()), [("k", 0, at) for at in timestamps])
    return [(key.start, key.end, value) for key, value, _ in found]


def append(items, value):
    items.append(value)
    return items


@pytest.mark.parametrize(
    ("aggregate", "first", "second"),
    [
        (lambda g: g.count(), 1, 2),
        (lambda g: g.sum(lambda v: v * 2), 6, 16),
        (lambda g: g.sum(Decimal), "3", "8"),
        (lambda g: g.reduce(min), 3, 3),
        (lambda g: g.aggregate(list, append), [3], [3, 5]),
    ],
)
def test_a_result_has_the_newest_timestamp_of_its_records(aggregate, first, second):
    found = results(lambda s: aggregate(s.group_by_key()), [("k", 3, 20), ("k", 5, 10)])
    assert found == [("k", first, 20), ("k", second, 20)]


def test_updates_in_one_batch_do_not_share_a_result_that_changes_in_place():
    app = App("app")
    app.stream("in").group_by_key().aggregate(list, append).to("out")
    h = Harness(app)
    h.feed("in", [("k", 1, 0), ("k", 2, 0)])
    assert h.values("out") == [b"[1]", b"[1,2]"]


def test_a_filtered_table_deletes_a_row_once():
    updates = [("k", value, 0) for value in (1, 9, 2, 3, 8, None)]
    found = results(lambda table: table.filter(lambda v: v > 5).map(lambda v: -v), updates, read="table")
    assert [value for _, value, _ in found] == [-9, None, -8, None]


def test_a_row_leaves_its_old_group_before_it_joins_the_new_one():
    moves = [
        ("ada", ["de", 5], 0),
        ("bob", ["de", 1], 0),
        ("ada", ["de", 6], 0),
        ("ada", ["fr", 6], 0),
        ("bob", None, 0),
    ]
    found = results(lambda table: table.group_by(lambda v: v[0]).sum(lambda v: v[1]), moves, read="table")
    assert [item[:2] for item in found] == [("de", 5), ("de", 6), ("de", 7), ("de", 1), ("fr", 6), ("de", 0)]


def test_an_aggregate_that_changes_in_place_still_retracts_its_old_value():
    def by_length(stream):
        return stream.group_by_key().aggregate(list, append).group_by(lambda items: str(len(items))).count()

    assert [item[:2] for item in results(by_length, [("k", 0, 0)] * 2)] == [("1", 1), ("1", 0), ("2", 1)]


def test_an_update_out_of_order_does_not_change_the_groups_of_a_table_with_history():
    def steps(stream):
        return stream.to_table(history=60).group_by(str).count()

    assert results(steps, [("k", 1, 20), ("k", 2, 10)]) == [("1", 1, 20)]


def test_per_commit_emits_each_keys_latest():
    found = results(lambda s: s.group_by(str).count().per_commit(), [(None, v, v) for v in (1, 2, 1, 1)])
    assert found == [("1", 3, 1), ("2", 1, 2)]


def test_streams_of_a_cogroup_add_to_one_result():
    app = App("app")
    earned = app.stream("earned").group_by_key()
    spent = app.stream("spent").group_by(lambda bill: bill["user"])
    both = earned.cogroup(int, lambda total, v: total + v).cogroup(spent, lambda total, bill: total - bill["amount"])
    both.aggregate(name="balance").to("balance")
    both.aggregate_in(tumbling(1), name="each-second").to("each-second")
    with app.test() as t:
        t.send("earned", 10, key="ada", timestamp=0)
        t.send("spent", {"user": "ada", "amount": 3}, timestamp=1000)
        assert t.items("balance") == [("ada", 10), ("ada", 7)]
        assert t.items("each-second") == [(Windowed("ada", 0, 1000), 10), (Windowed("ada", 1000, 2000), -3)]


def test_a_window_closes_exactly_when_its_grace_has_passed():
    windows, final = tumbling(0.01, grace=0.005), lambda table: table.final()
    assert in_windows(windows, [9, 14, 9], final) == []
    assert in_windows(windows, [9, 14, 9, 15, 9, 25], final) == [(0, 10, 2), (10, 20, 2)]


def test_a_record_counts_in_each_open_hopping_window():
    assert in_windows(hopping(0.01, every=0.005, grace=0), [2, 12, 7]) == [
        (0, 10, 1),
        (5, 15, 1),
        (10, 20, 1),
        (5, 15, 2),
    ]


def test_a_record_between_two_sessions_unites_them():
    assert in_windows(session(0.005, grace=1), [10, 20, 15]) == [
        (10, 10, 1),
        (20, 20, 1),
        (10, 10, None),
        (20, 20, None),
        (10, 20, 3),
    ]
    assert in_windows(session(0.005, grace=0), [10, 15, 20, 26], lambda table: table.final()) == [(10, 20, 3)]


@pytest.mark.parametrize("windows", [tumbling(0.005), hopping(0.01, 0.005), sliding(0.005), session(0.002)], ids=str)
def test_an_aggregate_over_windows_retracts_exactly_what_it_was_given(windows):
    app = App("app")
    counts = app.stream("in").group_by_key().window(windows).count()
    counts.to("counts")
    counts.group_by(lambda count: "all").sum(int).to("total")
    with app.test() as t:
        for timestamp in (20, 20, 22, 24, 31):
            t.send("in", 0, key="k", timestamp=timestamp)
        assert t.items("total")[-1][1] == sum(count or 0 for count in dict(t.items("counts")).values())


def test_a_windows_key_is_json_unless_javas_format_is_chosen():
    app = App("app")
    counts = app.stream("in").group_by_key().window(tumbling(60)).count()
    counts.to("json")
    counts.to("java", key=window_keys(TEXT, 60_000))
    with app.test() as t:
        t.send("in", 0, key="home")
        assert t.items("json", key=bytes) == [(b'{"key":"home","start":0,"end":60000}', 1)]
        assert t.items("java", key=bytes) == [(b"home" + bytes(8), 1)]
        t.send("in", 0, key="home")
        assert t.items("json", key=Windowed[str]) == [(Windowed("home", 0, 60_000), 2)]


def test_an_aggregate_of_sessions_needs_merge():
    with pytest.raises(TopologyError, match="needs merge="):
        App("app").stream("in").group_by_key().window(session(1)).aggregate(list, append)


@pytest.mark.parametrize("seed", range(20))
def test_sliding_windows_count_what_their_definition_says(seed):
    chance = random.Random(seed)
    times = [chance.randrange(40) for _ in range(12)]
    latest = {(start, end): count for start, end, count in in_windows(sliding(0.007, grace=1), times)}
    assert latest == {(start, end): sum(start <= at <= end for at in times) for start, end in latest}
    assert {max(at - 7, 0) for at in times} <= {start for start, _ in latest}


@pytest.mark.parametrize(
    ("windows", "closes_after"),
    [(tumbling(60, grace=5), 55), (sliding(20, grace=0), 10.001), (session(30, grace=0), 30.001)],
    ids=str,
)
def test_the_clock_closes_the_windows_of_a_silent_input(windows, closes_after):
    app = App("app")
    app.stream("in").group_by_key().window(windows, close_after_silence=2).count().final().to("out")
    with app.test(now=5000) as t:
        t.send("in", 0, key="k", timestamp=10_000)
        t.advance(closes_after - 0.001)
        assert t.read("out") == []
        t.advance(1)
        assert [value for _, value in t.items("out")] == [1]
        t.advance(86_400)
        t.send("in", 0, key="k", timestamp=10_000)
        t.send("in", 0, key="k", timestamp=70_000)  # time has not run on beyond the windows that had records
        assert t.counts("in-count").late == 1


def test_an_input_that_lags_is_not_silent():
    app = App("app")
    app.stream("in").group_by_key().window(tumbling(1), close_after_silence=2).count().final().to("out")
    h = Harness(app)
    h.feed("in", [("k", 0, 0)])
    for now, lag, expected in [(100, 7, []), (101, None, []), (102, 0, [b"1"])]:
        h.task.set_lag("in", lag)
        h.task.tick(now)
        h.commit()
        assert h.values("out") == expected
    assert h.task.next_deadline() is None
    h.restart(now=200)
    h.feed("in", [("k", 0, 1), ("k", 0, 5000)])
    assert h.values("out") == [b"1"]
