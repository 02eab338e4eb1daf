"""In the standard dialect a report stops the query. So it must pass through all code, and never be needless."""

import pytest

from barnabas.sql.dialect import STANDARD
from barnabas.sql.expressions import compile_filter, compile_value
from barnabas.sql.language.parser import parse_expression
from tests.unit.sql.expressions.evaluating import columns_of, failure, stop, value

DECLARED, ROW = "zero INT, none INT, s STRING, x DOUBLE", (0, None, "n/a", 1e308)


class Stopped(Exception):
    pass


@pytest.mark.parametrize(
    "sql",
    [
        "COALESCE(CAST(s AS INT), 0)",
        "TRANSFORM(ARRAY[s], it => CAST(it AS INT))",
        "TRANSFORM(ARRAY[1], a => ARRAY[FILTER(ARRAY[a], b => ARRAY[b / zero][1] > 0)])",
        "FILTER(ARRAY[s], it => NOW() > it)",
        "REDUCE(ARRAY[s], 0, (n, it) => n + LEN(FORMAT_DATE(it, 'yyyy')))",
    ],
)
def test_what_a_report_raises_passes_through_and_is_not_reported_again(sql):
    reports = []

    def report(error, text, row):
        reports.append(text)
        raise Stopped

    evaluate = compile_value(parse_expression(sql), columns_of(DECLARED), report, STANDARD)
    for count in (1, 2):
        with pytest.raises(Stopped):
            evaluate(ROW)
        assert len(reports) == count


@pytest.mark.parametrize(
    ("sql", "wanted"),
    [
        ("CASE WHEN zero = 0 THEN 7 ELSE 1 / zero END", 7),
        ("CASE zero WHEN 0 THEN 7 WHEN 1 / zero THEN 8 END", 7),
        ("CASE WHEN none > 0 AND CAST(s AS INT) > 0 THEN 1 ELSE 7 END", 7),
        ("COALESCE(none, zero, 1 / zero)", 0),
        ("IFNULL(zero, CAST(s AS INT))", 0),
        ("none / zero", None),
        ("x / NULLIF(zero, 0)", None),
        (r"CAST(REGEXP_EXTRACT('^\d+$', s) AS INT)", None),
        ("TRANSFORM(ARRAY[zero, none], n => CASE WHEN n <> 0 THEN 1 / n END)", [None, None]),
    ],
)
def test_what_cannot_matter_is_not_computed(sql, wanted):
    assert value(sql, DECLARED, *ROW) == wanted


@pytest.mark.parametrize("sql", ["none = 1 AND CAST(s AS INT) > 0", "zero = 1 OR (none <> 0 AND 1 / zero = 1)"])
def test_a_guard_that_is_null_guards(sql):
    assert compile_filter(parse_expression(sql), columns_of(DECLARED), stop, STANDARD)(ROW) is False


@pytest.mark.parametrize(
    ("sql", "shown"),
    [
        ("CAST(s AS BOOLEAN)", "'n/a'"),
        ("CAST(x AS INT)", "1.0E308"),
        ("x * 2", "1e+308"),
        ("2147483647 + 1", "2147483648"),
    ],
)
def test_an_error_names_the_value(sql, shown):
    assert shown in failure(sql, DECLARED, *ROW)
