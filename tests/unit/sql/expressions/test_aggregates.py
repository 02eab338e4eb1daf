"""Aggregates give the same result however their rows reach them: at once, through a store, merged, or after undoing."""

import copy
import math
import statistics
from collections import Counter
from decimal import Decimal
from functools import partial, reduce
from random import Random

import pytest

from barnabas.sql.dialect import DIALECTS, KSQLDB, STANDARD
from barnabas.sql.errors import EvaluationError
from barnabas.sql.expressions import compile_aggregates
from barnabas.sql.functions import LIMITS
from barnabas.sql.functions.library import CATEGORIES
from barnabas.sql.language.parser import parse_expression
from barnabas.sql.types.inexact import inexact_results
from tests.unit.sql.expressions.evaluating import aggregates, columns_of, stop, typed

DECLARED = "n INT, x DOUBLE, m DECIMAL(9, 1), s STRING, a ARRAY<INT>"


def present(rows, at=0):
    return [row[at] for row in rows if row[at] is not None]


def correlation(rows):
    pairs = [row[:2] for row in rows if None not in row[:2]]
    try:
        return statistics.correlation([n for n, _ in pairs], [x for _, x in pairs])
    except statistics.StatisticsError:
        return math.nan


PLAIN = {
    "COUNT(*)": len,
    "COUNT(n)": lambda rows: len(present(rows)),
    "SUM(n)": lambda rows: sum(present(rows)),
    "SUM(x)": lambda rows: sum(present(rows, 1)),
    "SUM(m)": lambda rows: sum(present(rows, 2)),
    "SUM_LIST(a)": lambda rows: sum(item or 0 for items in present(rows, 4) for item in items),
    "AVG(n)": lambda rows: statistics.fmean(present(rows) or [0]),
    "AVG(m)": lambda rows: statistics.fmean(present(rows, 2) or [0]),
    "MIN(s)": lambda rows: min(present(rows, 3), default=None),
    "MAX(m)": lambda rows: max(present(rows, 2), default=None),
    "STDDEV_SAMP(n)": lambda rows: statistics.variance(present(rows)) if len(present(rows)) > 1 else 0,
    "STDDEV_SAMPLE(x)": lambda rows: statistics.stdev(present(rows, 1)) if len(present(rows, 1)) > 1 else 0,
    "CORRELATION(n, x)": correlation,
    "COUNT_DISTINCT(a)": lambda rows: len(set(map(tuple, present(rows, 4)))),
    "COLLECT_LIST(m)": lambda rows: [row[2] for row in rows],
    "COLLECT_LIST(s)": lambda rows: [row[3] for row in rows],
    "COLLECT_SET(s)": lambda rows: list(dict.fromkeys(row[3] for row in rows)),
    "HISTOGRAM(s)": lambda rows: dict(Counter(present(rows, 3))),
    "ATTR(s)": lambda rows: rows[0][3] if len({row[3] for row in rows}) == 1 else None,
    "EARLIEST_BY_OFFSET(n)": lambda rows: [*present(rows), None][0],
    "EARLIEST_BY_OFFSET(n, 2, FALSE)": lambda rows: [row[0] for row in rows][:2],
    "LATEST_BY_OFFSET(n, FALSE)": lambda rows: rows[-1][0] if rows else None,
    "LATEST_BY_OFFSET(a, 3)": lambda rows: present(rows, 4)[-3:],
    "TOPK(n, 3)": lambda rows: sorted(present(rows), reverse=True)[:3],
    "TOPKDISTINCT(n, 3)": lambda rows: sorted(set(present(rows)), reverse=True)[:3],
    "TOPK(n, s, 2)": lambda rows: [
        {"sort_col": row[0], "col0": row[3]}
        for row in sorted((row for row in rows if row[0] is not None), key=lambda row: -row[0])[:2]
    ],
}


def or_null(sql, values):
    return lambda rows: PLAIN[sql](rows) if values(rows) else None


PLAIN_IN_STANDARD = PLAIN | {
    **{sql: or_null(sql, partial(present, at="nxm".index(sql[4]))) for sql in PLAIN if sql[:4] in ("SUM(", "AVG(")},
    "SUM_LIST(a)": or_null("SUM_LIST(a)", lambda rows: [it for items in present(rows, 4) for it in items if it]),
    "STDDEV_SAMP(n)": lambda rows: statistics.stdev(present(rows)) if len(present(rows)) > 1 else None,
    "STDDEV_SAMPLE(x)": or_null("STDDEV_SAMPLE(x)", lambda rows: present(rows, 1)[1:]),
    "CORRELATION(n, x)": or_null("CORRELATION(n, x)", lambda rows: not math.isnan(correlation(rows))),
}
STREAMS_ONLY = {"MIN", "MAX", "COUNT_DISTINCT", "COLLECT_SET", "TOPK", "TOPKDISTINCT"}
STREAMS_ONLY |= {"EARLIEST_BY_OFFSET", "LATEST_BY_OFFSET"}


def random_rows(random):
    choices = ([1, 2, -5, 9], [0.5, -3.0, 8.25], [Decimal("0.1"), Decimal("-7.5")], ["a", "é"], [[], [1, None], [4]])
    return [[random.choice([*values, None]) for values in choices] for _ in range(random.randrange(8))]


def folded(functions, rows, state=None, step=None):
    state = state or functions.initial()
    for row in rows:
        before = copy.deepcopy(state)
        changed = (step or functions.add)(state, row)
        assert state == before
        state = functions.decode(functions.encode(changed))
    return state


def result_of(functions, rows):
    return functions.results(folded(functions, rows))[0]


def test_each_aggregate_has_a_plain_twin():
    names = {name for category in CATEGORIES if category.kind == "aggregate" for name in category.names()}
    assert {sql.partition("(")[0] for sql in PLAIN} == names


@pytest.mark.parametrize("sql", PLAIN)
@pytest.mark.parametrize("name_of_dialect", DIALECTS)
def test_an_aggregate_agrees_with_its_plain_twin(sql, name_of_dialect):
    dialect = DIALECTS[name_of_dialect]
    plain = (PLAIN_IN_STANDARD if dialect == STANDARD else PLAIN)[sql]
    functions, random, name = aggregates(sql, DECLARED, dialect=dialect), Random(sql), sql.partition("(")[0]
    assert functions.cannot_undo == ((name,) if name in STREAMS_ONLY else ())

    def check(state, rows):
        (got,), wanted = functions.results(state), plain(rows)
        assert got == (pytest.approx(wanted, abs=1e-6, nan_ok=True) if isinstance(got, float) else wanted), rows

    for _ in range(30):
        first, second = random_rows(random), random_rows(random)
        check(both := folded(functions, first + second), first + second)
        check(functions.merge(folded(functions, first), folded(functions, second)), first + second)
        if not functions.cannot_undo:
            check(folded(functions, reversed(second), both, functions.undo), first)


def test_sessions_merge_in_the_order_in_which_their_rows_arrived():
    functions = aggregates("LATEST_BY_OFFSET(n, 3)", "n INT")
    later = folded(functions, [[1]])
    earlier = folded(functions, [[2]])
    later = folded(functions, [[3]], later)
    assert functions.results(functions.merge(earlier, later)) == [[1, 2, 3]]


def test_stored_states_keep_their_bytes():
    calls = ["COUNT(*)", "SUM(m)", "AVG(n)", "LATEST_BY_OFFSET(s)", "COUNT_DISTINCT(s)"]
    functions = compile_aggregates(
        list(map(parse_expression, calls)), columns_of(DECLARED), print, KSQLDB, merges=False
    )
    state = folded(functions, [[4, None, Decimal("1.5"), "a", None]])
    assert functions.encode(state).hex() == "9501c70301312e35920104919200a161920191cfbae4c337b5e78d68"


@inexact_results("ksqldb")
def test_a_sum_that_overflows_comes_back_when_the_row_leaves():
    reports = []
    for type, big, overflowed in (
        ("INT", 2**31 - 1, -2),
        ("BIGINT", 2**63 - 1, -2),
        ("DECIMAL(2, 0)", Decimal(99), None),
    ):
        functions = aggregates("SUM(n)", f"n {type}", lambda error, *_: reports.append(str(error)), KSQLDB)
        assert functions.results(state := folded(functions, [[big], [big]])) == [overflowed]
        assert functions.results(functions.undo(state, [big])) == [big]
    assert reports[0] == "198 does not fit into DECIMAL(2, 0)"


def test_an_aggregate_without_arguments_reads_the_row_time():
    assert result_of(aggregates("AVG(*)", "ROWTIME BIGINT"), [[10], [20]]) == 15.0


def test_the_correlation_of_timestamps_keeps_its_digits():
    rows = [[1_700_000_000_000 + n, -n] for n in range(5)]
    assert result_of(aggregates("CORRELATION(t, n)", "t BIGINT, n INT"), rows) == -1.0


def test_in_ksqldb_a_distinct_count_is_exact_at_first_and_then_near_in_bounded_space():
    functions = aggregates("COUNT_DISTINCT(n)", "n INT", dialect=KSQLDB)
    states = []
    for numbers in (range(256), range(3_000), range(2_000, 12_000)):
        state = functions.initial()
        for number in numbers:
            state = functions.add(state, [number])
        states.append(state)
    few, many, more = states
    assert functions.results(few) == [256]
    assert functions.results(many) == [pytest.approx(3_000, rel=0.04)]
    everything = functions.merge(functions.merge(few, more), many)
    assert functions.results(everything) == [pytest.approx(12_000, rel=0.04)]
    assert len(functions.encode(everything)) < 4200


def test_in_ksqldb_collections_stop_at_their_limits(monkeypatch):
    monkeypatch.setattr(LIMITS, "collect_list", 2)
    monkeypatch.setattr(LIMITS, "collect_set", 3)
    rows = [[5], [5], [6], [7], [8]]
    assert result_of(aggregates("COLLECT_LIST(n)", "n INT", dialect=KSQLDB), rows) == [5, 5]
    assert result_of(aggregates("COLLECT_SET(n)", "n INT", dialect=KSQLDB), rows) == [5, 6, 7]
    histogram = aggregates("HISTOGRAM(s)", "s STRING", dialect=KSQLDB)
    full = dict.fromkeys(map(str, range(1000)), 1)
    assert histogram.results(folded(histogram, [["new"], ["7"]], [full])) == [full | {"7": 2}]


KEEPING = [
    ("COLLECT_LIST(s)", "collect_list", "ksql.functions.collect_list.limit"),
    ("COLLECT_SET(s)", "collect_set", "ksql.functions.collect_set.limit"),
    ("HISTOGRAM(s)", "distinct_values", "barnabas.sql.distinct.values.limit"),
    ("ATTR(s)", "distinct_values", "barnabas.sql.distinct.values.limit"),
    ("COUNT_DISTINCT(s)", "distinct_values", "barnabas.sql.distinct.values.limit"),
]


@pytest.mark.parametrize(("sql", "field", "setting"), KEEPING)
def test_a_group_keeps_all_its_values_or_fails_and_names_the_setting(sql, field, setting, monkeypatch):
    functions, rows = aggregates(sql, DECLARED), [[None, None, None, str(n), None] for n in range(1500)]
    state = reduce(functions.add, rows, functions.initial())
    assert functions.results(state) == [1500 if "DISTINCT" in sql else PLAIN[sql](rows)]
    monkeypatch.setattr(LIMITS, field, 1500)
    new, before = [None, None, None, "new", None], copy.deepcopy(state)
    with pytest.raises(EvaluationError, match=f"more than 1,500 values.*{setting}"):
        functions.add(state, new)
    with pytest.raises(EvaluationError, match=setting):
        functions.merge(state, functions.add(functions.initial(), new))
    assert state == before
    assert not functions.limits


@pytest.mark.parametrize(("type", "most"), [("BIGINT", 2**63 - 1), ("DOUBLE", 1e308)])
def test_the_row_that_makes_a_sum_too_large_fails_and_changes_nothing(type, most):
    calls = list(map(parse_expression, ["COUNT(*)", "SUM(n)"]))
    functions = compile_aggregates(calls, columns_of(f"n {type}"), stop, STANDARD)
    state = functions.add(functions.initial(), [most])
    with pytest.raises(EvaluationError, match="does not fit"):
        functions.add(state, [most])
    assert functions.results(state) == [1, most]


def test_a_sum_has_room():
    sums = [typed("SUM(n)", f"n {it}") for it in ("INT", "BIGINT", "DECIMAL(4, 2)", "DECIMAL(38, 9)", "DOUBLE")]
    assert sums == ["BIGINT", "BIGINT", "DECIMAL(38, 2)", "DECIMAL(48, 9)", "DOUBLE"]


@pytest.mark.parametrize("passing", [1e20, math.inf, math.nan])
@pytest.mark.parametrize(("sql", "wanted"), [("SUM(x)", 0.75), ("AVG(x)", 0.375), ("COLLECT_LIST(x)", [0.25, 0.5])])
def test_a_double_that_has_left_leaves_no_trace(sql, wanted, passing):
    functions = aggregates(sql, "x DOUBLE")
    state = functions.decode(functions.encode(reduce(functions.add, [[0.25], [passing], [0.5]], functions.initial())))
    assert functions.results(functions.undo(state, [passing])) == [wanted]


def test_attr_gives_back_any_value():
    functions = aggregates("ATTR(v)", "v STRUCT<z ARRAY<MAP<INT, DECIMAL(2, 1)>>, a BYTES>")
    one, same = ({"Z": [dict.fromkeys(keys, Decimal("0.5")), None], "A": b"a"} for keys in ((1, 2), (2, 1)))
    assert repr(result_of(functions, [[one], [same]])) == repr(one)


def test_stored_states_of_the_standard_dialect_keep_their_bytes():
    calls = ["SUM(m)", "SUM(x)", "AVG(n)", "STDDEV_SAMP(n)", "ATTR(s)", "COUNT_DISTINCT(s)"]
    functions = compile_aggregates(list(map(parse_expression, calls)), columns_of(DECLARED), print, STANDARD)
    state = folded(functions, [[4, 0.5, Decimal("1.5"), "a", None]])
    assert functions.encode(state).hex() == (
        "969201c70301312e359201930000cb3fe000000000000092010493d40131d40134d501313681c402a16101"
        "c4103b4903fd144659dbbae4c337b5e78d68"
    )
