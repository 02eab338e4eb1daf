"""Where SQL follows ksqlDB against the standard, it warns, and the form that it names gives the standard answer."""

import json
import re

import pytest

from barnabas.sql import runner

SALES = """
CREATE STREAM sales (shop STRING KEY, price DECIMAL(6, 2), qty INT, big BIGINT, weight DOUBLE, status STRING,
    paid BOOLEAN, parts ARRAY<INT>) WITH (kafka_topic='sales', format='JSON');
CREATE TABLE shops (id STRING PRIMARY KEY, size INT) WITH (kafka_topic='shops', format='JSON');
"""
ROWS = [
    {"price": 4000, "qty": 2_000_000_000, "weight": weight, "status": status, "parts": [2_000_000_000]}
    for weight, status in ((10, "paid"), (20, "open"), (30, None))
]


def run(statements, rows=()):
    inputs = {"inputs": [{"topic": "sales", "key": "a", "value": row} for row in rows]}
    result = runner.run(SALES + statements, runner.read_inputs(json.dumps(inputs).encode()))
    return result.warnings, [it["value"] for it in json.loads(runner.outputs_as_json(result.outputs))["outputs"]]


def grouped(value, clauses=""):
    return f"CREATE TABLE t AS SELECT shop, {value} AS x FROM sales {clauses} GROUP BY shop;"


def filtered(condition):
    return f"CREATE STREAM s AS SELECT shop, weight AS x FROM sales WHERE {condition};"


@pytest.mark.parametrize(
    ("query", "written", "standard"),
    [
        (grouped, "STDDEV_SAMP(weight)", 10),
        (grouped, "SUM(price)", 12_000),
        (grouped, "SUM(qty)", 6_000_000_000),
        (grouped, "SUM(qty) FILTER (WHERE weight > 10)", 4_000_000_000),
        (grouped, "SUM_LIST(parts)", 6_000_000_000),
        (grouped, "AVG(big)", None),
        (grouped, "AVG(big + 1)", None),
        (grouped, "AVG(weight) FILTER (WHERE weight > 99)", None),
        (filtered, "status NOT IN ('paid')", 20),
        (filtered, "NOT (status IN ('paid'))", 20),
        (filtered, "UCASE(status) NOT IN ('PAID')", 20),
        (filtered, "'paid' NOT IN (status, 'lost')", 20),
        (filtered, "status NOT BETWEEN 'p' AND 'q'", 20),
    ],
)
def test_the_named_form_gives_the_standard_answer_without_a_warning(query, written, standard):
    assert run(query(written), ROWS)[1][-1] != {"X": standard}
    [warning], _ = run(query(written))
    warnings, values = run(query(re.search(r"write (.*)\.$", warning)[1]), ROWS)
    assert (warnings, values[-1]) == ([], {"X": standard})


def test_both_exact_counts_work():
    rows = [{"qty": number // 2} for number in range(1400)] + [{}]
    [warning], values = run(grouped("COUNT_DISTINCT(qty)"), rows)
    assert values[-1] != {"X": 700}
    assert run(grouped(re.search(r"write (.*)\.$", warning)[1]), rows)[1][-1] == {"X": 700}
    window = "WINDOW SESSION (1 HOUR)"
    [warning], _ = run(grouped("COUNT_DISTINCT(qty)", window))
    assert run(grouped(re.search(r"write (.*), which", warning)[1], window), rows)[1][-1] == {"X": 700}


@pytest.mark.parametrize(
    "statement",
    [
        grouped("SUM(big) + SUM(weight) + COUNT(qty) + STDDEV_SAMPLE(weight)"),
        grouped("SUM(CASE WHEN paid THEN 1 ELSE 0 END)"),
        grouped("AVG(CASE WHEN paid THEN 1 ELSE 0 END)"),
        grouped("AVG(IFNULL(qty, 0)) + AVG(ROWTIME)"),
        grouped("AVG(qty * 2)", "WHERE qty > 0"),
        grouped("AVG(qty)", "WHERE paid AND qty IS NOT NULL"),
        grouped("AVG(qty)").replace(";", " HAVING COUNT(qty) > 0;"),
        grouped("COUNT_DISTINCT(paid)"),
        grouped("COUNT(*)").replace(";", " HAVING COUNT(*) NOT IN (1, 2) AND shop NOT IN ('a');"),
        filtered("status IN ('paid')"),
        filtered("status IS NULL OR status NOT IN ('paid')"),
        filtered("status NOT IN ('paid') AND paid AND status LIKE 'o%'"),
        filtered("COALESCE(status, '') NOT IN ('paid')"),
        filtered("qty + 1 NOT IN (1)"),
        filtered("CASE WHEN status IS NULL THEN false ELSE status NOT IN ('paid') END"),
    ],
)
def test_no_warning_if_the_case_cannot_arise(statement):
    assert run(statement)[0] == []


@pytest.mark.parametrize(
    ("statement", "text"),
    [
        (grouped("AVG(qty)", "WHERE paid OR qty IS NOT NULL"), "AVG(QTY)"),
        (filtered("REGEXP_EXTRACT(status, 'p.*') = 'paid'"), "takes the pattern first"),
        (filtered("status IS NOT NULL OR status NOT IN ('paid')"), "NOT IN is true if STATUS is NULL"),
        (filtered("status IS NOT NULL AND status NOT IN ('paid', NULL)"), "Remove the NULL"),
        (grouped("SUM(b.size)", "a JOIN shops b ON shop = id"), "SUM(CAST(B.SIZE AS BIGINT))"),
        ("CREATE TABLE t AS SELECT size, AVG(LEN(id)) AS x FROM shops GROUP BY size;", "AVG(LEN(ID))"),
    ],
)
def test_the_warning_has_the_users_own_expression(statement, text):
    [warning], _ = run(statement)
    assert text in warning.replace("`", "")
