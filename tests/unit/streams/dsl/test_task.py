"""A task with whole batches: the order of inputs, positions, async calls and look-ups."""

import operator
import random

import pytest

from barnabas.client.partitioner import partition_for_key
from barnabas.streams import App, Serde, StepFailed, hopping, session, sliding, tumbling
from barnabas.streams.errors import SchemaNotLookedUp
from barnabas.streams.state import CacheBudget
from tests.unit.streams.dsl.harness import Harness


def merging(**options):
    app = App("app")
    app.stream("a").merge(app.table("b").to_stream()).to("out")
    return Harness(app, **options)


def test_inputs_are_taken_in_the_order_of_time_and_a_table_wins_a_tie():
    h = merging()
    h.add("a", [("k", 1, 10), ("k", 3, 20), ("k", 4, 21), ("k", 6, 40)])
    h.add("b", [("k", 2, 20), ("k", 5, 30)])
    h.task.set_lag("b", 0)
    h.process()
    assert h.values("out") == [b"1", b"2", b"3", b"4", b"5", b"6"]


@pytest.mark.parametrize("lag", [None, 5])
def test_a_task_waits_for_an_input_whose_records_may_be_at_the_broker(lag):
    h = merging()
    h.add("a", [("k", 1, 10)])
    h.task.set_lag("b", lag)
    assert h.process(now=1e6) == 0
    h.task.set_lag("b", 0)
    assert h.process(now=1e6) == 1


def test_a_task_waits_max_idle_for_an_input_that_is_read_to_its_end():
    h = merging(max_idle=2)
    h.add("a", [("k", 1, 10)])
    h.task.set_lag("b", 0)
    assert (h.process(now=100), h.task.next_deadline(), h.process(now=101.9), h.process(now=102)) == (0, 102, 0, 1)


def test_without_max_idle_a_task_never_waits():
    h = merging(max_idle=None)
    h.add("a", [("k", 1, 10)])
    assert h.process() == 1


def test_the_position_passes_markers_only_after_the_records_before_them():
    app = App("app")
    app.stream("in").to("out")
    h = Harness(app)
    h.add("in", [("k", 1, 0), ("k", 2, 0)])
    h.task.set_lag("in", 0, position=3)
    h.process(most=1)
    assert h.task.positions()["in"].offset == 1
    h.process()
    assert h.task.positions()["in"].offset == 3


def test_the_results_of_all_of_a_keys_windows_go_to_its_partition():
    app = App("app")
    app.stream("in").group_by_key().window(tumbling(1, grace=0)).count().to("out")
    h = Harness(app, partitions=12)
    h.feed("in", [("ada", 1, second * 1000) for second in range(20)])
    assert {record[-1] for record in h.written["out"]} == {partition_for_key(b"ada", 12)}


def everything(windows, how, budget=None):
    app = App("app")
    numbers = app.stream("in")
    small, large = numbers.branch(lambda v: v < 5)
    small.flat_map(lambda v: [v, v]).merge(large).to("merged")
    grouped = numbers.group_by_key().window(windows)
    results = grouped.sum(int) if how == "sum" else grouped.reduce(operator.add)
    results.to("each")
    grouped = numbers.group_by_key()
    (grouped.sum(int, name="ever") if how == "sum" else grouped.reduce(operator.add, name="ever")).to("ever")
    results.final().to("final")
    results.per_commit().to("per-commit")
    return Harness(app, budget=budget)


@pytest.mark.parametrize("cache_bytes", [1000, 1_000_000])
@pytest.mark.parametrize(
    "windows",
    [tumbling(0.01, grace=0.004), hopping(0.01, 0.003, grace=0), sliding(0.006, grace=0.003), session(0.004, grace=0)],
    ids=str,
)
def test_batches_restarts_and_held_totals_change_no_result(windows, cache_bytes):
    chance = random.Random(cache_bytes)
    plain, batched = everything(windows, "reduce"), everything(windows, "sum", CacheBudget(cache_bytes))
    time = 0
    for _ in range(30):
        records = []
        for _ in range(chance.randint(1, 12)):
            time += chance.choice([0, 1, 1, 2, 25] if chance.random() < 0.2 else [0, 1])
            records.append(
                (chance.choice(["a", "b", "c", None]), chance.randint(0, 9), max(time - chance.randint(0, 9), 0))
            )
        for record in records:
            plain.feed("in", [record])
        batched.feed("in", records)
        if chance.random() < 0.5:
            for h in (plain, batched):
                h.commit()
            assert sorted(batched.written.pop("per-commit", [])) == sorted(plain.written.pop("per-commit", []))
            if chance.random() < 0.5:
                batched.restart()
    for topic in ("merged", "each", "ever", "final"):
        assert batched.written[topic] == plain.written[topic] != []


def test_totals_that_were_forgotten_come_back_from_the_store():
    app = App("app")
    app.stream("in").group_by_key().window(tumbling(1, grace=0)).count().final().to("out")
    budget = CacheBudget(1000)
    h = Harness(app, budget=budget)
    for _ in range(3):
        h.feed("in", [(key, 0, 5) for key in "abcd"])
        assert budget.wants_commit
        h.commit()
        assert budget.used_bytes == 0
    h.feed("in", [("a", 0, 1000)])
    assert h.values("out") == [b"3"] * 4


def asking(**options):
    app = App("app", **options)
    app.stream("in").map_async(lambda value: value, concurrency=2).to("out")
    return Harness(app)


def answer(h, value, error=None):
    (call,) = (call for call in h.calls if call.function() == value)
    h.calls.remove(call)
    h.task.call_ended(call.id, value * 10, error)
    h.collect()
    return [call.function() for call in h.calls]


def test_async_calls_are_bounded_and_keep_the_order():
    h = asking()
    h.feed("in", [("a", 1, 0), ("a", 2, 0), ("b", 3, 0), ("c", 4, 0)])
    assert [call.function() for call in h.calls] == [1, 3]
    assert answer(h, 3) == [1, 4]
    assert answer(h, 4) == [1]  # 2 waits for its key
    assert h.values("out") == []
    assert answer(h, 1) == [2]
    assert not h.task.flush()
    answer(h, 2)
    assert h.task.flush()
    assert h.values("out") == [b"10", b"20", b"30", b"40"]


def test_a_slow_call_stops_the_input():
    h = asking()
    h.add("in", [(None, number, 0) for number in range(100)])
    assert (h.process(), h.process(), len(h.calls)) == (8, 0, 2)


def test_a_failed_call_names_its_record():
    h = asking()
    h.feed("in", [("a", 1, 0), ("b", 2, 0)])
    answer(h, 2, OSError("down"))
    with pytest.raises(StepFailed, match=r"step in-map_async, topic in, partition 0, offset 1: OSError\('down'\)"):
        answer(h, 1)


def test_sources_and_sinks_wait_for_their_schemas():
    known = set()

    def needing(schema):
        def convert(data):
            if schema not in known:
                raise SchemaNotLookedUp(lambda: known.add(schema))
            return data

        return convert

    app = App("app")
    serde = Serde("registry", needing("to write"), needing("to read"))
    app.stream("in", value=serde).to("out")
    h = Harness(app)
    h.add("in", [("k", b"1", 0), ("k", b"2", 0)])
    for _ in range(2):
        h.process()
        assert (h.values("out"), h.task.flush(), h.process()) == ([], False, 0)
        (call,) = h.calls
        h.calls.clear()
        h.task.call_ended(call.id, call.function())
    h.commit()
    assert h.values("out") == [b"1", b"2"]
