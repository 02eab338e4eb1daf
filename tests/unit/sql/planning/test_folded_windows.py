"""Tumbling and hopping windows fold whole batches. They give what a visit to the store for each record gives."""

import json
from collections import Counter
from unittest import mock

import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec.structs import replace

from barnabas.sql.catalog.plans import Repartition
from barnabas.sql.execution import build
from barnabas.streams import App
from barnabas.streams.policies import Reported
from barnabas.streams.state import CacheBudget, WindowStore
from barnabas.streams.steps.aggregates.held import HeldResults
from tests.support.sql.session import Session
from tests.unit.streams.dsl.harness import Harness

SALES = "CREATE STREAM sales (shop INT KEY, n INT, x DOUBLE) WITH (kafka_topic='in', format='JSON');"
CALLS = [
    "COUNT(*)",
    "COUNT(n)",
    "SUM(n)",
    "SUM(x)",
    "COUNT(*), SUM(n), MAX(x)",
    "SUM(x), AVG(x), STDDEV_SAMPLE(x), LATEST_BY_OFFSET(n), EARLIEST_BY_OFFSET(x, 2)",
    "COLLECT_LIST(n), COLLECT_SET(x), TOPK(n, 2), COUNT_DISTINCT(n), HISTOGRAM(CAST(n AS STRING)), ATTR(n)",
    "SUM(x), AVG(x), MIN(n), STDDEV_SAMP(x), SUM(CAST(x AS DECIMAL(4, 1)))",
    "COUNT(*), CORRELATION(x * x, n)",  # it fails for the largest x, whose square is infinite
]


class Query(Harness):
    def __init__(self, calls, size, advance, grace, emit, budget=None, dialect="standard"):
        hop = "" if advance == size else f", ADVANCE BY {advance} MILLISECONDS"
        text = (
            f"CREATE TABLE out AS SELECT shop, {calls} FROM sales WINDOW {'HOPPING' if hop else 'TUMBLING'} "
            f"(SIZE {size} MILLISECONDS{hop}, GRACE PERIOD {grace} MILLISECONDS) GROUP BY shop "
            f"EMIT {'FINAL' if emit == 'final' else 'CHANGES'};"
        )
        self.reported, self.changelog = Counter(), {}
        policy = Reported(lambda error, record: self.reported.update([(str(error), record and record.offset)]))
        app = App("q", on_error=policy, on_late=policy, on_null=policy)
        plan = Session(SALES, dialect=dialect).plan(text).query
        steps = tuple(it for it in plan.steps if not isinstance(it, Repartition))  # the harness has one task
        build(replace(plan, steps=steps), app, per_commit=emit == "per commit")
        super().__init__(app, budget=budget)

    def commit(self):
        assert self.task.flush()
        for store in self.stores.values():
            self.changelog.update(zip(*store.changes(), strict=True))
        super().commit()


def record(shop, value, timestamp):
    return None if shop is None else b"%d" % shop, value and json.dumps(value).encode(), timestamp


VALUES = st.fixed_dictionaries(
    {"n": st.sampled_from([None, 0, 1, 7, -3]), "x": st.sampled_from([None, 0.1, 0.2, -0.0, 1e16, -1e16, 1e200])}
)
RECORDS = st.tuples(
    st.sampled_from([1, 1, 2, 3, None]),
    st.one_of(VALUES, VALUES, VALUES, st.none()),
    st.sampled_from([0, 0, 1, 1, 2, 5, 40]),  # how far time moves on
    st.sampled_from([0, 0, 0, 0, 1, 3, 8, 20]),  # how far the record is behind it
)
BATCHES = st.lists(
    st.tuples(st.lists(RECORDS, min_size=1, max_size=25), st.sampled_from(["", "commit", "restart"])), max_size=6
)


@pytest.mark.long
@pytest.mark.parametrize("calls", CALLS)
@given(
    batches=BATCHES,
    window=st.sampled_from([(10, 10), (10, 2), (10, 4), (9, 7)]),
    grace=st.sampled_from([0, 4]),
    emit=st.sampled_from(["each", "per commit", "final"]),
    cache_bytes=st.sampled_from([500, 1 << 20]),
    dialect=st.sampled_from(["standard", "ksqldb"]),
)
def test_results_reports_and_changelog_are_those_of_single_records(
    calls, batches, window, grace, emit, cache_bytes, dialect
):
    folded = Query(calls, *window, grace, emit, CacheBudget(cache_bytes), dialect)
    with mock.patch.object(HeldResults, "suits", return_value=False):
        plain = Query(calls, *window, grace, emit, dialect=dialect)
    time = 0
    for drawn, then in [*batches, ([(1, {"n": 1}, 100, 0)], "commit")]:
        records = [record(shop, value, max((time := time + step) - behind, 0)) for shop, value, step, behind in drawn]
        folded.feed("in", records)
        for each in records:
            plain.feed("in", [each])
        if then:
            folded.commit()
            plain.commit()
            got, wanted = (query.written.pop("OUT", []) for query in (folded, plain))
            assert sorted(got) == sorted(wanted) if emit == "per commit" else got == wanted
            assert folded.changelog == plain.changelog
            assert folded.reported == plain.reported
        if then == "restart":
            folded.restart()


def test_a_group_whose_only_row_fails_has_no_result():
    query = Query(CALLS[-1], 10, 10, 0, "final")
    query.feed("in", [record(1, {"n": 1, "x": 1e200}, 0), record(2, {"n": 1, "x": 1}, 1), record(2, {"n": 1}, 10)])
    assert ([key[:1] for key, *_ in query.written["OUT"]], query.reported.total()) == ([b"2"], 1)


@pytest.mark.parametrize("advance", [1000, 200])
@pytest.mark.parametrize("calls", ["COUNT(*)", "COUNT(*), SUM(n), MAX(x)", "COUNT(*), TOPK(n, 1)"])
def test_a_batch_visits_the_store_once_for_a_key_and_window(calls, advance):
    query = Query(calls, 1000, advance, 0, "final")
    (store,) = query.stores.values()
    with mock.patch.object(WindowStore, "entry", autospec=True, side_effect=WindowStore.entry) as entry:
        for first in 0, 1500:
            query.feed("in", [record(time % 2, {"n": 1, "x": 1}, time) for time in range(first, first + 1500)])
    assert entry.call_count <= 2 * 1000 // advance
    query.commit()
    assert store.get((1,), 2000) in (500, [500, [500, 500], 1.0], [500, [1]])


@pytest.mark.parametrize("calls", ["COUNT(*), MAX(x)", "COLLECT_LIST(n)"])
def test_held_states_count_against_the_budget(calls):
    query = Query(calls, 1000, 1000, 0, "final", budget := CacheBudget(10_000))
    query.feed("in", [record(shop, {"n": 1, "x": 1}, 0) for shop in range(50)])
    assert budget.wants_commit
    query.commit()
    assert budget.used_bytes == 0


@pytest.mark.parametrize(("calls", "is_sliced"), [("COUNT(*)", True), ("SUM(n)", True), ("SUM(x)", False)])
@pytest.mark.parametrize("dialect", ["standard", "ksqldb"])
def test_only_integers_are_added_up_in_slices(calls, is_sliced, dialect):
    query = Query(calls, 1000, 200, 0, "final", dialect=dialect)
    with mock.patch.object(HeldResults, "_add", autospec=True, side_effect=HeldResults._add) as add:
        query.feed("in", [record(1, {"n": 1, "x": 1}, time) for time in range(3000)])
    assert add.call_count == (0 if is_sliced else 3000)
