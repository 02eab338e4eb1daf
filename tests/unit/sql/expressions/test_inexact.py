"""A result is exact or is reported, unless the setting asks for ksqlDB's. Whole queries run in its dialect."""

import pytest

from barnabas.sql.execution import build_push, pull_rows
from barnabas.sql.language.parser import parse
from barnabas.sql.language.scripts import split
from barnabas.sql.planning import Facts, plan
from barnabas.sql.runner.files import read_inputs
from barnabas.sql.runner.run import run
from barnabas.sql.runner.script import Script
from barnabas.streams import App

MOST = 2**31 - 1
SETTING = "barnabas.sql.inexact.results"


def results(select, first="", values=(MOST,)):
    records = ",".join(f'{{"topic": "t", "value": {{"a": {each}}}}}' for each in values)
    result = run(
        f"SET 'barnabas.sql.dialect'='ksqldb'; {first}"
        "CREATE STREAM s (a INT, t STRING) WITH (kafka_topic='t', format='JSON');"
        f"CREATE {'TABLE' if 'GROUP' in select else 'STREAM'} o AS SELECT {select};",
        read_inputs(f'{{"inputs": [{records}]}}'.encode()),
    )
    return [each.value["X"] for each in result.outputs], "".join(result.warnings)


@pytest.mark.parametrize(
    ("sql", "of_ksqldb"),
    [
        ("a + 1", -MOST - 1),
        ("(a + 1) / 2", -(2**30)),
        ("a * 2" + " + 0" * 40, -2),
        ("a * 2 + 0e0", -2),
        ("a * 2 > 0", False),
        ("-(-a - 1)", -MOST - 1),
        ("(-a - 1) / -1", -MOST - 1),
        ("ABS(-a - 1)", -MOST - 1),
        ("a * 4611686018427387904", -(2**62)),
        ("CAST(a + 4294967296 AS INT)", MOST),
        ("CAST(a + 1.5 AS INT)", -MOST - 1),
        ("CAST(a * 2e0 AS INT)", MOST),
        ("CAST(0e0 / 0e0 AS BIGINT)", 0),
        ("CAST('1' AS BOOLEAN)", False),
        ("CAST('' AS BOOLEAN)", False),
        ("ROUND(a * 1e30)", 2**63 - 1),
        ("TRANSFORM(ARRAY[a], n => n * 2)", [-2]),
        ("TO_JSON_STRING(MAP(t := 1))", '{"null":1}'),
    ],
)
def test_a_result_that_does_not_fit(sql, of_ksqldb):
    assert results(f"{sql} AS x FROM s", f"SET '{SETTING}'='ksqldb';") == ([of_ksqldb], "")
    rows, log = results(f"{sql} AS x FROM s")
    assert rows == [None]
    assert SETTING in log


@pytest.mark.parametrize("more", ["", ", COUNT(*)"])
def test_a_sum_is_null_only_while_it_is_too_large(more):
    rows, log = results(f"IFNULL(t, '') AS k, SUM(a) AS x{more} FROM s GROUP BY IFNULL(t, '')", values=(MOST, 1, -2))
    assert rows == [MOST, None, MOST - 1]
    assert "SUM(" in log


def test_json_gets_no_null_key():
    assert results("MAP(t := 1) AS x FROM s", f"SET '{SETTING}'='ksqldb';") == ([{"null": 1}], "")
    rows, log = results("MAP(t := 1) AS x FROM s")
    assert not rows
    assert "X: a map has a NULL key" in log


def test_a_client_gets_no_null_key():
    create, *selects = split(
        "CREATE SOURCE TABLE t (id INT PRIMARY KEY, t STRING) WITH (kafka_topic='t', format='JSON');"
        "SELECT ARRAY[MAP(t := 1)] AS x FROM t; SELECT STRUCT(m := MAP(t := 1)) AS x FROM t EMIT CHANGES;"
    )
    script, failures, rows, app = Script([], "ksqldb"), [], [], App("push", on_error="skip")
    script.execute(create)
    pull, push = (
        plan(parse(each), script.catalog, Facts(properties={"barnabas.sql.dialect": "ksqldb"})) for each in selects
    )
    assert pull_rows(pull)([(1,), (2,)], [(None,), ("a",)], [0, 0], failures) == [([{"a": 1}],)]
    build_push(push, app, lambda more, _: rows.extend(more))
    with app.test() as driver:
        driver.send("t", b"{}", key=b"1")
    assert not rows
    assert all("X: a map has a NULL key" in str(each) for each in (failures, driver.warnings[0]))
