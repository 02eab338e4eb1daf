"""Records that a step cannot process: none is dropped silently, and none harms its neighbours in the batch."""

from collections import Counter
from dataclasses import replace
from decimal import Decimal

import pytest

from barnabas.client.dead_letters.headers import read_failure
from barnabas.streams import (
    App,
    DeadLetterTopic,
    KeylessRecord,
    LateRecord,
    StepFailed,
    TopologyError,
    UndecodableInput,
    hopping,
    tumbling,
)
from barnabas.streams.policies import Decided
from barnabas.streams.state import StateError
from tests.unit.streams.dsl.harness import Harness

TROUBLES = {
    "undecodable": ("on_undecodable", ("k", b"{", 5000), UndecodableInput, "in", "undecodable"),
    "no time": ("on_undecodable", ("k", b"1", -1), UndecodableInput, "in", "undecodable"),
    "error": ("on_error", ("k", b"0", 5000), StepFailed, "invert", "failed"),
    "late": ("on_late", ("k", b"1", 0), LateRecord, "total", "late"),
    "no key": ("on_null", (None, b"1", 5000), KeylessRecord, "total", "null"),
}
each_trouble = pytest.mark.parametrize(("option", "bad", "kind", "step", "counter"), TROUBLES.values(), ids=TROUBLES)


def fed(bad, **options):
    app = App("app", **options)
    inverted = app.stream("in", value=int).map(lambda v: 4 // v, name="invert")
    inverted.group_by_key().window(tumbling(1, grace=0)).sum(int, name="total").to("out")
    h = Harness(app)
    h.add("in", [("k", 1, 5000), bad, ("k", 2, 5000), bad])
    return h


@each_trouble
def test_stop_names_the_step_and_the_record(option, bad, kind, step, counter):
    with pytest.raises(kind, match=f"^step {step}, topic in, partition 0, offset 1: "):
        fed(bad, **{option: "stop"}).process()


@each_trouble
def test_skip_counts_all_and_warns_once(option, bad, kind, step, counter):
    h = fed(bad, **{option: "skip"})
    h.process()
    assert h.values("out") == [b"4", b"6"]
    assert getattr(h.task.counters[step], counter) == 2
    assert [(type(warning), warning.offset) for warning in h.warnings] == [(kind, 1)]


@each_trouble
def test_a_dead_letter_is_the_input_as_it_was(option, bad, kind, step, counter):
    h = fed(bad, **{option: DeadLetterTopic("dead")})
    h.process(most=1)
    assert h.written["dead"] == []  # a commit here must not cover a letter beyond its position
    h.process()
    assert h.values("out") == [b"4", b"6"]
    assert h.values("dead") == [bad[1]] * 2
    headers = h.written["dead"][1][3]
    failure = read_failure(headers)
    assert (failure.topic, failure.partition, failure.offset, failure.group) == ("in", 0, 3, "app")
    assert dict(headers)["__connect.errors.class.name"] == step.encode()


def test_a_function_can_choose_the_policy_of_each_record():
    def choose(error, record):
        return DeadLetterTopic() if record.offset == 1 else "stop"

    h = fed(TROUBLES["error"][1], on_error=Decided(choose, ("app-dead-letters",), stops=True))
    h.process(most=3)
    assert (h.values("app-dead-letters"), h.warnings) == ([b"0"], [])
    with pytest.raises(StepFailed, match="offset 3"):
        h.process()


def test_a_record_that_is_to_be_skipped_is_not_read_and_moves_no_time():
    h = fed(("k", b"{", 9000))
    h.app.policies = replace(h.app.policies, skipped=frozenset({("in", 0, 5), ("in", 0, 6), ("in", 1, 4)}))
    h.restart()
    h.feed("in", [("k", 1, 5000), ("k", b"1", 9000), ("k", b"{", 9000)])
    h.commit()
    assert (h.values("out"), h.task.stream_time, h.committed["in"].offset) == ([b"4"], 5000, 7)


def test_by_default_errors_stop_and_the_rest_is_kept():
    for _, bad, kind, _, _ in TROUBLES.values():
        if kind in (LateRecord, KeylessRecord):
            h = fed(bad)
            assert (h.process(), len(h.values("out") + h.values("app-dead-letters"))) == (4, 4)
        else:
            with pytest.raises(kind):
                fed(bad).process()


@pytest.mark.parametrize("error", [ValueError, StopIteration])
def test_no_function_runs_twice_for_a_record(error):
    calls = Counter()

    def picky(value):
        calls[value] += 1
        if value % 3 == 0:
            raise error
        return value

    app = App("app", on_error="skip")
    app.stream("in").map(picky).to("out")
    h = Harness(app)
    h.feed("in", [("k", value, 0) for value in range(7)])
    assert h.values("out") == [b"1", b"2", b"4", b"5"]
    assert calls == dict.fromkeys(range(7), 1)


def test_a_record_that_fails_in_its_second_window_leaves_no_trace_in_the_first():
    def add(items, value):
        items.append(value)
        if items == ["bad"]:
            raise ValueError
        return items

    app = App("app", on_error="skip")
    app.stream("in").group_by_key().window(hopping(2, every=1, grace=0)).aggregate(list, add).to("out")
    h = Harness(app)
    h.feed("in", [("k", "a", 0), ("k", "bad", 1000), ("k", "b", 1000)])
    assert h.values("out") == [b'["a"]', b'["a","b"]', b'["b"]']


@pytest.mark.parametrize("windows", [None, tumbling(1, grace=0), hopping(2, every=1, grace=0)], ids=str)
def test_a_sum_survives_amounts_that_it_cannot_add(windows):
    amounts = [1.5, None, "2", Decimal(1), 2]
    app = App("app", on_error="skip")
    grouped = app.stream("in").group_by_key()
    (grouped.window(windows) if windows else grouped).sum(amounts.__getitem__).per_commit().to("out")
    h = Harness(app)
    h.feed("in", [("k", index, 0) for index in range(5)])
    h.commit()
    assert (h.values("out"), h.task.counters["in-sum"].failed) == ([b"3.5"], 3)


def test_an_amount_that_one_hopping_window_cannot_add_counts_in_none():
    amounts = [1.5, Decimal(1), 0]
    app = App("app", on_error="skip")
    app.stream("in").group_by_key().window(hopping(2, every=1, grace=5)).sum(amounts.__getitem__).final().to("out")
    h = Harness(app)
    h.feed("in", [("k", 0, 3000), ("k", 1, 2000), ("k", 2, 60_000)])
    assert (h.values("out"), h.task.counters["in-sum"].failed) == ([b"1.5", b"1.5"], 1)


def test_a_result_that_cannot_be_encoded_is_an_error_of_its_record():
    app = App("app")
    app.stream("in").map(lambda v: v or object()).to("out")
    with pytest.raises(StepFailed, match="step to-out, topic in, partition 0, offset 1"):
        Harness(app).feed("in", [("k", 1, 0), ("k", 0, 0)])


def test_a_final_result_that_fails_does_not_blame_the_record_that_closed_its_window():
    app = App("app", on_error=DeadLetterTopic("dead"))
    app.stream("in").group_by_key().window(tumbling(1, grace=0)).count().final().map(lambda count: count / 0)
    with app.test() as t:
        t.send("in", "first", key="k", timestamp=0)
        t.send("in", "innocent", key="k", timestamp=1000)
        (letter,) = t.read("dead")
    assert (letter.key, letter.value) == (b"Windowed(key='k', start=0, end=1000)", b"1")
    assert read_failure(letter.headers).topic is None


def test_no_policy_skips_a_fault_of_the_store():
    def broken(*arguments):
        raise StateError("the disk is full")

    app = App("app", on_error="skip")
    app.table("in")
    h = Harness(app)
    h.stores["in"].put = broken
    with pytest.raises(StateError):
        h.feed("in", [("k", 1, 0)])


def test_dead_letters_cannot_go_to_an_input():
    app = App("app", on_error=DeadLetterTopic("in"))
    app.stream("in")
    with pytest.raises(TopologyError, match="without end"):
        app.topology()


def picky(value):
    return value + 0 // value


TABLE_TOTALS = {
    "map": lambda rows, ones: rows.map(picky).group_by(lambda _: "all").sum(int),
    "filter": lambda rows, ones: rows.filter(picky).group_by(lambda _: "all").sum(int),
    "group_by": lambda rows, ones: rows.group_by(lambda v: picky(v) and "all").sum(int),
    "join": lambda rows, ones: rows.join(ones, lambda v, one: picky(v) * one).group_by(lambda _: "all").sum(int),
    "on": lambda rows, ones: rows.join(ones, max, on=lambda v: picky(v) and "k").group_by(lambda _: "all").sum(int),
    "map, on": lambda rows, ones: rows.map(picky).join(ones, max, on=lambda _: "k").group_by(lambda _: "all").sum(int),
    "sum": lambda rows, ones: rows.group_by(lambda _: "all").sum(picky),
}


@pytest.mark.parametrize("step", TABLE_TOTALS)
def test_a_row_that_fails_is_absent_until_its_next_update(step):
    app = App("app", on_error=DeadLetterTopic("dead"))
    TABLE_TOTALS[step](app.table("rows", value=int), app.table("ones", value=int)).to("out")
    with app.test() as t:
        t.send("ones", 1, key="k")
        for value in (0, 5, 0, 70, 900):
            t.send("rows", value, key="k")
        assert [total for _, total in t.items("out")] == [5, 0, 70, 900]
        assert len(t.read("dead")) == (3 if step == "sum" else 2)


@pytest.mark.parametrize("nested", [False, True])
def test_a_partner_that_fails_is_absent_from_a_left_join(nested):
    app = App("app", on_error=DeadLetterTopic("dead"))
    rows, partners = app.table("rows", value=int), app.table("partners", value=int).map(picky)
    joined = rows.left_join(partners, lambda row, partner: row + (partner or 0))
    if nested:
        joined = joined.join(app.table("ones", value=int), lambda value, one: value * one)
    joined.group_by(lambda _: "all").sum(int).to("out")
    with app.test() as t:
        for topic, value in (("partners", 0), ("rows", 5), ("rows", 7), *[("ones", 1)] * nested, ("partners", 100)):
            t.send(topic, value, key="k")
        assert [total for _, total in t.items("out")][-2:] == [7, 107]
        assert len(t.read("dead")) == 1


def test_a_function_that_fails_for_the_replaced_value_stops_by_default():
    answers = iter([1, 2])
    app = App("app")
    app.table("rows", value=int).map(lambda _: next(answers)).to("out")
    with pytest.raises(StepFailed, match="offset 1"):
        Harness(app).feed("rows", [("k", 1, 0), ("k", 2, 0)])
