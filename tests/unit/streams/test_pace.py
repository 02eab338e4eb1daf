"""Windows behind a repartition topic close only with a clearance."""

import pytest

from barnabas.streams import App, hopping, session, sliding, tumbling
from barnabas.streams.serdes import TEXT
from barnabas.streams.state import WindowStore
from barnabas.streams.steps.step import WindowedStep
from barnabas.streams.task.pace import Clearance
from tests.support.streams.tasks import Tasks

DAY = 86_400
SECONDS = [100, 101, 104, 112, 113, 500, 503, DAY, DAY + 1, 9000 * DAY]
KINDS = [tumbling(10), hopping(10, every=5), sliding(5), session(3), "join"]


def application(kind, **options):
    app = App("shop", on_late="stop")
    moved = app.stream("in", key=str, value=int).rekey(lambda _: "all")
    if kind == "join":
        odd, even = moved.filter(lambda it: it % 2), moved.filter(lambda it: not it % 2)
        odd.outer_join(even, lambda *pair: str(pair), within=2, **options).to("out")
    else:
        moved.group_by_key().window(kind, **options).count().final().to("out")
    return app


def send(tasks, seconds):
    for second in seconds:
        tasks.send("in", second, key="a", timestamp=1000 * second)
        tasks.settle()


def pace_of(tasks):
    return next(task.pace for task in tasks.tasks.values() if task.plan.paced)


def clear(tasks):
    """Returns the number of turns that it took."""
    pace, turns = pace_of(tasks), 0
    pace.clearance = Clearance(pace.wanted_time(), {})
    while pace.is_due:
        tasks.advance(0)
        turns += 1
    return turns


@pytest.mark.parametrize("kind", KINDS, ids=str)
def test_a_task_that_is_years_behind_loses_nothing_even_across_restores(kind, monkeypatch):
    monkeypatch.setattr(WindowedStep, "STRIDE", 1)
    in_order, skewed = Tasks(application(kind)), Tasks(application(kind), is_paced=True)
    send(in_order, SECONDS)
    for seconds in (SECONDS[1::2], SECONDS[::2]):
        send(skewed, seconds)
        skewed.restart()
    assert clear(skewed) > 1
    skewed.restart()
    assert pace_of(skewed).wanted_time() is None
    assert sorted(skewed.logs["out", 0]) == sorted(in_order.logs["out", 0]) != []


@pytest.mark.parametrize("kind", KINDS, ids=str)
def test_a_silence_needs_a_clearance_too(kind):
    tasks = Tasks(application(kind, close_after_silence=5), is_paced=True)
    send(tasks, [100])
    for (topic, _), task in tasks.tasks.items():
        task.set_lag(topic, 0)
    tasks.advance(60)
    assert not tasks.written("out")
    clear(tasks)
    assert tasks.written("out")


def test_only_a_timestamp_that_closes_a_window_asks_for_a_clearance():
    tasks = Tasks(application(tumbling(10, grace=2)), is_paced=True)
    send(tasks, [103])
    clear(tasks)
    send(tasks, [111])
    assert pace_of(tasks).wanted_time() is None
    send(tasks, [112])
    assert pace_of(tasks).wanted_time() == 112_000


def test_totals_that_are_not_stored_yet_close_in_strides_too(monkeypatch):
    monkeypatch.setattr(WindowedStep, "STRIDE", 1)
    tasks = Tasks(application(tumbling(10)), is_paced=True)
    send(tasks, range(0, 70, 10))
    assert (clear(tasks), len(tasks.written("out"))) == (3, 6)


def test_a_clearance_waits_for_the_records_that_it_names():
    tasks = Tasks(application(tumbling(10)), is_paced=True)
    send(tasks, [100, 200])
    pace_of(tasks).clearance = Clearance(200_000, dict.fromkeys(tasks.topology.repartitions, 3))
    tasks.advance(1)
    send(tasks, [101])
    assert [count for _, count, _ in tasks.written("out")] == [2]


def test_the_stages_lead_from_the_inputs_through_each_repartition_topic():
    app = App("shop")
    app.stream("in").repartition(name="a").group_by(str).window(tumbling(1)).count(name="b")
    [part] = [part for part in app.topology().sub_topologies if part.paced]
    assert part.stages == (("in",), ("shop-a-repartition",), ("shop-b-repartition",))
    assert [part.is_fed_by_many(app.topology().partition_counts({"in": count})) for count in (1, 2)] == [False, True]


def test_a_paced_store_and_its_standby_expire_only_up_to_the_limit():
    active, standby = (WindowStore("s", TEXT, TEXT, retention_ms=1000, is_paced=True) for _ in range(2))
    starts = [0, 600_000, 6_000_000]
    for start in reversed(starts):
        active.put("key", start, "value", start)
    for offset, limit in enumerate(starts):
        active.expire_up_to(limit)
        standby.restore(*active.changes(), offset)
        active.committed(offset)
        for store in (active, standby):
            assert [start for _, start, _, _ in store.between()] == starts[offset:]
            assert [start for start, _, _ in store.fetch("key", reverse=True)] == starts[offset:][::-1]
