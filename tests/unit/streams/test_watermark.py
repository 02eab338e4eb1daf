"""What waits for a task's watermark, and how that is found."""

import pytest

from barnabas.streams import App, TopologyError, hopping, session, sliding, tumbling
from barnabas.streams.serdes import TEXT
from barnabas.streams.state import WindowStore
from barnabas.streams.state.timed import FOREVER
from barnabas.streams.steps.step import Held, WindowedStep
from barnabas.streams.task import sorter
from barnabas.streams.task.checkpoint import Checkpoint
from barnabas.streams.task.watermark import Watermark
from barnabas.streams.topology.description import describe
from barnabas.streams.topology.timing import QUIET_AFTER as QUIET
from barnabas.streams.watermark.writers import shuffled_on, writers_in
from tests.support.streams.tasks import Tasks

DAY = 86_400
SECONDS = [100, 101, 104, 112, 113, 500, 503, DAY, DAY + 1, 9000 * DAY]
KINDS = [tumbling(10, grace=0), hopping(10, every=5, grace=0), sliding(5, grace=0), session(3, grace=0), "join"]


def application(kind, **options):
    app = App("shop", on_late="stop")
    moved = app.stream("in", key=str, value=int).rekey(lambda _: "all")
    if kind == "join":
        odd, even = moved.filter(lambda it: it % 2), moved.filter(lambda it: not it % 2)
        odd.outer_join(even, lambda *pair: str(pair), within=2, grace=0, **options).to("out")
    else:
        moved.group_by_key().window(kind, **options).count().final().to("out")
    return app


def send(tasks, seconds):
    for second in seconds:
        tasks.send("in", second, key="a", timestamp=1000 * second)
        tasks.settle()


def last_task(tasks):
    return next(task for task in tasks.tasks.values() if task.timing.mixed)


def wanted(tasks):
    need = last_task(tasks).governor.need()
    return need.time if need and need.reason == "windows" else None


def offer(tasks, time=FOREVER, more=0, **fields):
    task = last_task(tasks)
    ends = {topic: len(tasks.logs[topic, 0]) + more for topic in task.topics}
    task.governor.offer(Watermark(time=time, ends=ends, cut=ends, wanted=wanted(tasks) or -1, **fields))


def clear(tasks, **fields):
    """Returns the number of turns that it took."""
    offer(tasks, **fields)
    turns = 0
    while last_task(tasks).governor.is_due:
        tasks.advance(0)
        turns += 1
    return turns


@pytest.mark.parametrize("kind", KINDS, ids=str)
def test_a_task_that_is_years_behind_loses_nothing_even_across_restores(kind, monkeypatch):
    monkeypatch.setattr(WindowedStep, "STRIDE", 1)
    in_order, skewed = Tasks(application(kind)), Tasks(application(kind), is_governed=True)
    send(in_order, SECONDS)
    for seconds in (SECONDS[1::2], SECONDS[::2]):
        send(skewed, seconds)
        skewed.restart()
    assert clear(skewed) > 1
    skewed.restart()
    assert wanted(skewed) is None
    assert sorted(skewed.logs["out", 0]) == sorted(in_order.logs["out", 0]) != []


@pytest.mark.parametrize("kind", KINDS, ids=str)
def test_a_silence_needs_a_watermark_too(kind):
    tasks = Tasks(application(kind, close_after_silence=5), is_governed=True)
    send(tasks, [100])
    for (topic, _), task in tasks.tasks.items():
        task.set_lag(topic, 0)
    tasks.advance(60)
    assert not tasks.written("out")
    clear(tasks)
    assert tasks.written("out")


def test_only_a_timestamp_that_closes_a_window_asks_for_a_watermark():
    tasks = Tasks(application(tumbling(10, grace=2)), is_governed=True)
    send(tasks, [103])
    clear(tasks)
    send(tasks, [111])
    assert wanted(tasks) is None
    send(tasks, [112])
    assert wanted(tasks) == 112_000


def test_totals_that_are_not_stored_yet_close_in_strides_too(monkeypatch):
    monkeypatch.setattr(WindowedStep, "STRIDE", 1)
    tasks = Tasks(application(tumbling(10, grace=0)), is_governed=True)
    send(tasks, range(0, 70, 10))
    assert (clear(tasks), len(tasks.written("out"))) == (3, 6)


def test_a_watermark_waits_for_the_records_that_it_names():
    tasks = Tasks(application(tumbling(10, grace=0)), is_governed=True)
    send(tasks, [100, 200])
    offer(tasks, more=1)
    tasks.advance(1)
    send(tasks, [101])
    assert [count for _, count, _ in tasks.written("out")] == [2]


def test_nothing_waits_where_no_record_can_overtake_another():
    app = App("shop")
    app.stream("in").repartition(name="a").group_by(str).window(tumbling(1, grace=0)).reduce(max, name="b")
    topology = app.topology()
    timings = [topology.timing_of(topology.sub_topologies[-1], topology.partition_counts({"in": n})) for n in (1, 2)]
    assert [(len(it.paced), len(it.gated)) for it in timings] == [(0, 0), (1, 1)]


@pytest.mark.parametrize("memory", [1000, 1 << 20])
def test_records_come_in_order_and_once_across_spills_and_restarts(memory, monkeypatch):
    monkeypatch.setattr(sorter, "MAX_BYTES", memory)
    app = App("shop")
    app.stream("in", value=int, written_by="other").group_by_key().reduce(lambda _, new: new).to("out")
    tasks = Tasks(app, is_governed=True)
    send(tasks, [number * 37 % 100 for number in range(100)])
    for time, count in (20_000, 21), (70_000, 71), (FOREVER, 100):
        offer(tasks, time)
        last_task(tasks).process(0)
        tasks.restart()
        assert [value for _, value, _ in tasks.written("out")] == list(range(count))
        tasks.taken["in", 0] = tasks.offsets["in", 0]["in"].offset
        tasks.settle()


def test_a_record_in_its_grace_is_joined_before_the_table_forgets_its_row():
    app = App("shop")
    app.stream("in").join(app.table("prices", history=10), lambda _, price: price, grace=5).to("out")
    tasks = Tasks(app, is_governed=True)
    send(tasks, [100])
    for second in (99, 105, 200, 300):
        tasks.send("prices", second, key="a", timestamp=1000 * second)
    tasks.settle()
    send(tasks, [400])
    assert tasks.written("out") == [("a", 99, 100_000)]


def test_other_timestamps_are_refused_while_records_are_half_sorted():
    app, shift = App("shop"), []
    numbers = app.stream("in", value=int, timestamp=lambda it: it + sum(shift), written_by="other")
    numbers.group_by_key().reduce(max).to("out")
    tasks = Tasks(app, is_governed=True)
    send(tasks, [90, 80, 10, 70])
    offer(tasks, 50)
    last_task(tasks).process(0)
    tasks.restart()
    shift.append(-85)
    tasks.taken["in", 0] = 0
    tasks.read(("in", 0), 1)
    assert last_task(tasks).positions()["in"].offset == 0
    with pytest.raises(TopologyError, match="get other timestamps"):
        tasks.settle()


def feed(tasks, *records, restarts=False):
    for topic, second in records:
        tasks.send(topic, second, key="a", timestamp=1000 * second)
        tasks.settle()
        if restarts:
            tasks.restart()
    return [value for _, value, _ in tasks.written("out")]


@pytest.mark.parametrize("history", [None, 1])
def test_a_held_result_meets_the_row_of_its_time_which_is_then_forgotten(history):
    app = App("shop")
    alone = app.stream("in").left_join(app.stream("other"), lambda it, _: it, within=50, grace=0)
    alone.left_join(app.table("prices", history=history).map(str), lambda *pair: pair).to("out")
    tasks = Tasks(app, is_governed=True)
    records = ("in", 1), ("prices", 2), ("in", 3), ("prices", 10), ("prices", 20), ("other", 99), ("in", 200)
    assert feed(tasks, *records, restarts=True) == [[1, None], [3, "2"]]
    rows = [row for (name, _), log in tasks.changelogs.items() if name.startswith("prices") for row in log.values()]
    assert len(list(filter(None, rows))) == (2 if history else 1)


def pairs(**window):
    app = App("shop")
    app.stream("in").left_join(app.stream("other"), lambda *pair: pair, name="pairs", **window).to("out")
    return Tasks(app, is_governed=True)


def keep_quiet(tasks, seconds, lag=0):
    for (topic, _), task in tasks.tasks.items():
        task.set_lag(topic, lag)
    tasks.advance(0)
    tasks.advance(seconds)
    return feed(tasks)


@pytest.mark.parametrize("restarts", [False, True])
def test_the_slower_stream_holds_a_joins_time_until_it_is_quiet(restarts):
    tasks = pairs(within=2)
    keep_quiet(tasks, 60)
    feed(tasks, *(("in", second) for second in (10, 500, 900, DAY)), restarts=restarts)
    for second in (11, 501):
        keep_quiet(tasks, QUIET - 1)
        feed(tasks, ("other", second), restarts=restarts)
    assert keep_quiet(tasks, 60, lag=1) == [[10, 11], [500, 501]]
    assert keep_quiet(tasks, 1)[2:] == [[900, None]]


def test_a_silent_stream_does_not_hold_a_join_that_is_always_busy():
    tasks = pairs(within=2, grace=0)
    for second in range(0, 80, 10):
        feed(tasks, ("in", second))
        tasks.advance(QUIET / 5)
    assert feed(tasks) == [[0, None], [10, None]]


def test_a_record_in_its_grace_waits_for_its_partner():
    assert feed(pairs(within=2, grace=20), ("other", 20), ("in", 10), ("other", 11)) == [[10, 11]]


def test_a_partner_on_the_edge_of_the_window_has_not_expired():
    assert feed(pairs(within=(0, 10)), ("in", 10), ("in", 20), ("other", 20)) == [[10, 20], [20, 20]]


def test_a_partner_that_comes_after_a_quiet_partition_has_followed_the_others_is_late():
    tasks = pairs(within=2)
    feed(tasks, ("in", 10))
    keep_quiet(tasks, QUIET)
    task, ends = tasks.tasks["in", 0], {"in": 1, "other": 0}
    peers = Checkpoint(marks={"pairs-left/time": 99_000})
    task.governor.offer(Watermark(time=FOREVER, ends=ends, cut=ends, wanted=-1, peers=peers))
    tasks.advance(QUIET)
    assert feed(tasks, ("other", 11)) == [[10, None]]
    assert task.counters["pairs"].dead_letters == 1


@pytest.mark.parametrize(
    ("kind", "counts"), [(tumbling(10, grace=0), (1, 0)), (sliding(5, grace=0), (1, 0)), (session(3, grace=0), (0, 1))]
)
def test_so_is_a_record_whose_window_the_others_have_closed(kind, counts):
    app = App("shop")
    app.stream("in").group_by_key().window(kind).count(name="seen").final().to("out")
    tasks = Tasks(app, is_governed=True)
    feed(tasks, ("in", 10))
    task, ends, peers = tasks.tasks["in", 0], {"in": 1}, Checkpoint(marks={"seen/newest": 99_000})
    task.governor.offer(Watermark(time=FOREVER, ends=ends, cut=ends, wanted=-1, peers=peers))
    tasks.advance(QUIET)
    assert feed(tasks, ("in", 11)) == [1]
    assert (task.counters["seen"].late, task.counters["seen"].out_of_order) == counts


def test_a_record_that_meets_a_newer_row_is_counted():
    app = App("shop")
    app.stream("in").join(app.table("prices"), max, name="priced").to("out")
    tasks = Tasks(app, is_governed=True)
    assert feed(tasks, ("prices", 5), ("in", 4), ("in", 5), ("in", 6)) == [5, 5, 6]
    assert tasks.tasks["in", 0].counters["priced"].out_of_order == 1


@pytest.mark.parametrize("gone", [None, 0], ids=["deleted", "filtered"])
def test_so_is_one_whose_row_has_gone_since(gone):
    app = App("shop")
    prices = app.table("prices")
    app.stream("in").join(prices if gone is None else prices.filter(bool), max, name="priced").to("out")
    tasks = Tasks(app, is_governed=True)
    feed(tasks, ("prices", 1))
    tasks.send("prices", gone, key="a", timestamp=5000)
    tasks.settle()
    tasks.send("in", 4, key="never there", timestamp=4000)
    assert feed(tasks, ("in", 4), ("in", 5)) == []
    assert tasks.tasks["in", 0].counters["priced"].out_of_order == 1


@pytest.mark.parametrize(
    "window", [None, tumbling(100, grace=0), sliding(100, grace=0), session(100, grace=0)], ids=str
)
def test_so_is_a_held_result_that_is_reduced_after_a_newer_record(window):
    app = App("shop")
    alone = app.stream("in").left_join(app.stream("other"), lambda it, _: it, within=2, grace=0)
    groups = alone.merge(app.stream("more")).group_by_key()
    (groups.window(window) if window else groups).reduce(lambda _, new: new, name="last").to("out")
    tasks = Tasks(app, is_governed=True)
    feed(tasks, ("in", 1), ("more", 2), ("other", 10), ("in", 20))
    assert tasks.tasks["in", 0].counters["last"].out_of_order == 1


@pytest.mark.parametrize(("shuffled", "updates"), [((), [5, 4]), (("in",), [5])])
def test_an_older_record_replaces_a_row_only_if_one_task_writes_its_key(shuffled, updates):
    app = App("shop")
    app.table("in", written_by="other").to("out")
    tasks = Tasks(app, is_governed=True)
    tasks.advance(60)
    for second in (5, 4):
        send(tasks, [second])
        offer(tasks, shuffled=frozenset(shuffled))
        last_task(tasks).process(tasks.now)
        tasks.restart()
    assert feed(tasks) == updates


def test_an_older_record_is_counted_if_its_keys_deletion_may_be_forgotten():
    app = App("shop")
    app.table("in", written_by="other").to("out")
    tasks = Tasks(app, is_governed=True)
    tasks.advance(60)
    for value, time in (None, 5000), (4, 4000):
        tasks.restart()
        tasks.send("in", value, key="a", timestamp=time)
        tasks.settle()
        offer(tasks, shuffled=frozenset(["in"]))
        last_task(tasks).process(tasks.now)
    assert sum(it.out_of_order for it in last_task(tasks).counters.values()) == 1


def test_new_keys_shuffle_a_topic_unless_a_table_follows():
    app = App("shop")
    rows = app.stream("in")
    rows.to("copy")
    rows.rekey(str).repartition(name="a").to("moved")
    rows.group_by(str).count().to("counts")
    assert shuffled_on(tuple(writers_in(describe(app.topology())))) & {"copy", "moved", "counts"} == {"moved"}


def test_no_retraction_is_sorted_before_the_row_that_it_takes_back():
    app = App("shop")
    totals = app.table("prices").group_by(lambda _: "a").sum(int, name="totals")
    app.stream("in").join(totals, max).to("out")
    tasks = Tasks(app, is_governed=True)
    feed(tasks, ("prices", 5), ("prices", 3))
    assert [record[2] for record in tasks.logs["shop-totals-repartition", 0]] == [5000, 5000]


def test_joins_whose_table_cannot_wait_are_known():
    app = App("shop")
    orders = app.stream("orders")
    orders.join(orders.group_by(str).count(), max, name="circle")
    app.stream("in").join(app.table("users").join(app.table("lands"), max, on=str), max, name="foreign")
    app.stream("more").rekey(str).join(app.table("prices"), max)
    assert {name for it in app.topology().sub_topologies for name in it.timing.unaligned} == {"circle", "foreign"}


def test_a_later_foreign_key_join_does_not_keep_a_lookup_from_waiting():
    app = App("shop")
    priced = app.stream("in", written_by="other").join(app.table("prices"), max)
    priced.group_by_key().reduce(max).join(app.table("users"), max, on=str)
    assert app.topology().sub_topologies[0].timing.gated == {"in", "prices"}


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


def test_many_held_results_fit_into_an_offsets_metadata_as_their_oldest():
    text = Checkpoint(held={f"{number:040}": Held(900 - number, 1000, "") for number in range(100)}).text()
    assert Checkpoint.of(text).held == {"": Held(801, 1000, "")}


def test_a_record_that_misses_its_row_because_the_history_is_over_is_counted():
    app = App("shop")
    app.stream("in").join(app.table("other", history=10), max, name="rated").to("out")
    tasks = Tasks(app)
    for topic, key, second in ("other", "a", 1), ("other", "a", 100), ("in", "a", 2), ("in", "b", 95):
        tasks.send(topic, second, key=key, timestamp=1000 * second)
        tasks.settle()
    assert tasks.tasks["in", 0].counters["rated"].out_of_order == 1


def test_a_table_cannot_be_loaded_first_if_nothing_waits():
    with pytest.raises(TopologyError, match="max_task_idle=None"):
        App("shop", max_task_idle=None).table("prices", load_first=True)


def test_the_time_of_a_joins_faster_stream_closes_no_window_beyond_what_the_survey_has_followed():
    app = App("shop")
    left, right = (app.stream(topic, key=str, value=int).rekey(lambda _: "all") for topic in ("in", "other"))
    left.left_join(right, lambda *pair: str(pair), within=2, grace=0).to("out")
    tasks = Tasks(app, is_governed=True)
    tasks.send("other", 100, key="a", timestamp=100_000)
    send(tasks, [10, 200])
    task = last_task(tasks)
    ends = {topic: len(tasks.logs[topic, 0]) for topic in task.topics}
    sources = dict.fromkeys(task.topics, 100_000)
    task.governor.offer(Watermark(time=100_000, ends=ends, cut=ends, wanted=-1, sources=sources))
    tasks.advance(1)
    assert not tasks.written("out")
