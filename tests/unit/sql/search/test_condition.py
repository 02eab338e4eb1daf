"""A WHERE condition on records without a stream."""

from __future__ import annotations

import json
from datetime import UTC
from zoneinfo import ZoneInfo

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from barnabas.operations.errors import InvalidInput
from barnabas.operations.records.json_text import parse_json
from barnabas.operations.records.where import Decoded, Findings, Part
from barnabas.sql.errors import SqlError
from barnabas.sql.functions import installed
from barnabas.sql.runner import Inputs, Record, run
from barnabas.sql.search import pool
from barnabas.sql.search.condition import RecordCondition
from barnabas.sql.search.names import before_and, equals_text, field_text

NOON = 1_769_860_800_000  # 2026-01-31 in UTC
ORDER = """{"id": 9007199254740993, "price": "10.50", "least": "9", "city": "Oslo", "n": 2, "mixed": [1, "a"],
    "tiny": 0.100000000000000000000000000000001, "items": [{"n": 1, "x": null}, {"n": 5.5, "cost": "7.5"}],
    "at": "2026-01-31T12:00:00Z", "local": "2026-01-31T12:00:00"}"""


def record(value, time=NOON):
    return Decoded(3, 7, time, Part('{"id": 1}'), Part(value), [("trace", b"4f"), ("raw", b"\xff")])


def search(text, value=ORDER):
    condition, findings = RecordCondition(text, ZoneInfo("Europe/Oslo")), Findings()
    return condition.matches(record(value), findings), findings.first_failure + findings.missing(condition.fields)


@pytest.mark.parametrize(
    "text",
    [
        "id = 9007199254740993 AND id <> 9007199254740992 AND tiny > 0.1",
        "price > 9 AND price IN (10.5) AND price * n = 21 AND ABS(price) > 10",
        "ROWKEY->id = 1 AND ROWPARTITION = 3 AND ROWOFFSET = 7 AND ROWVALUE['city'] = `city`",
        "ROWHEADERS['trace'] = '4f' AND ROWHEADERS['raw'] = TO_BYTES('ff', 'hex')",
        "ROWTIME = '2026-01-31 13:00' AND ROWTIME = '2026-01-31 12:00:00.000 UTC' AND ROWTIME > '2026'",
        "CAST(at AS TIMESTAMP) = '2026-01-31T13:00' AND UNIX_TIMESTAMP(CAST('1969-01-01' AS TIMESTAMP)) < 0",
        "LOWER(city) = 'oslo' AND city ILIKE 'OS%' AND MOD(n, 2) = 0 AND MOD(least, 2) = 1 AND least::INT = 9",
        "EXTRACT(HOUR FROM at) = 12 AND at < NOW() + INTERVAL '100' YEAR AND ROWTIME - INTERVAL '1' DAY > 0",
        "HOUR(ROWTIME) = 12 AND DAY(ROWTIME + INTERVAL '1' DAY) = 1",
        "ARRAY_LENGTH(FILTER(items, i => i->cost > 7)) = 1",
        "mixed IS NOT NULL AND mixed[-1] = 'a' AND items[n]->n = 5.5",
        "at <> '2026-01-31T12:00:01Z' AND ROWTIME = '2026-01-31 13:00:00.000 +01:00'",
        "at = '2026-01-31 13:00' AND at < '2026-01-31 18:00:00.000 +05:45' AND at > '2026-01-31T11:00:00Z'",
        "SUBSTRING(city, n) = 'slo'",
        "n = 2 OR 1 / (n - 2) = 0",
    ],
)
def test_a_condition_holds(text):
    assert search(text) == (True, "")
    assert search(f"NOT ({text})") == (False, "")


@pytest.mark.parametrize(
    ("text", "told"),
    [
        ("city = Oslo", "has the field OSLO"),
        ('city = "Oslo"', "has the field `Oslo`"),
        ("ARRAY_LENGTH(FILTER(items, i => i->cots > 7)) > 0", "has the field ->COTS"),
        ("ARRAY_LENGTH(FILTER(items, i => i['cots'] > 7)) > 0", "has the field ->cots"),
        ("YEAR(n) = 1970", "for microseconds"),
        ("city > 5", "offset 7 of partition 3"),
        ("1 / (n - 2) = 0", "division by zero"),
        ("NOT n = 'x'", "cannot compare"),
        ("items->n = 1", "A list has no field N"),
        ("city", "IS NOT NULL"),
        ("price > least", "compared as text"),
        ("price + least > 1", "cannot compare"),
        ("local < '2026-01-31 18:00'", "AS TIMESTAMP"),
        ("local = '2026-01-31 13:00'", "AS TIMESTAMP"),
        ("local IN ('2026-01-31 13:00')", "AS TIMESTAMP"),
    ],
)
def test_a_doubtful_answer_is_told(text, told):
    matches, warning = search(text)
    assert not matches
    assert told in warning


@pytest.mark.parametrize("text", ["n <> 2", "NOT n = 2", "n NOT IN (2, 3)", "n NOT BETWEEN 2 AND 3"])
def test_a_record_without_the_field_is_found_only_on_request(text):
    values = ['{"n": 1}', '{"n": 2}', '{"n": null}', "{}"]
    assert [search(text, each)[0] for each in values] == [True, False, False, False]
    assert [search(f"{text} OR n IS NULL", each)[0] for each in values] == [True, False, True, True]


@pytest.mark.parametrize(
    ("text", "column"),
    [
        ("a = ", 4),
        ("a ~ b", 3),
        ("a[0] = 1", 3),
        ("1 = a.b", 5),
        ("a = NULL", 1),
        ("LEN(a, 1) = 1", 1),
        ("SUM(a) > 1", 1),
        ("1 = MINE(a)", 5),
        ("ROWTIME > 'noon'", 11),
        ("ROWTIME > '2026-10-25 02:30'", 11),
        ("REGEXP_EXTRACT('(', a) = ''", 1),
    ],
)
def test_a_mistake_is_refused_with_its_position(text, column, monkeypatch):
    monkeypatch.setattr(installed, "entry_points", lambda: pytest.fail("an installed function was looked up"))
    with pytest.raises(SqlError, match=f"^line 1, column {column}:"):
        search(text)


@pytest.mark.parametrize("name", ["a", "a`b.c", "", "from", "ROWTIME", "array", "größe", "1"])
def test_a_written_test_finds_its_value(name):
    for value in ('"it\'s \\\\ ${x}"', "null", "true", "-1.50", "1e-7", "1" * 30):
        test = equals_text(field_text("", name), parse_json(value))
        assert search(test, f'{{"{name}": {value}}}') == (True, "")
        assert not search(before_and("true OR false -- x") + test, f'{{"{name}": 5}}')[0]


async def test_a_costly_condition_ends_only_its_worker(nursery, monkeypatch):
    workers = pool.SearchPool(nursery)
    series = "GENERATE_SERIES(1, 90000)"
    costly = await workers.condition(f"REDUCE({series}, 0, (s, x) => REDUCE({series}, 0, (t, y) => y)) = 1", UTC)
    with monkeypatch.context() as patch:
        patch.setattr(pool, "CPU_SECONDS", 0.05)
        with pytest.raises(InvalidInput, match="for one record"):
            await costly.test([record("{}")])
    assert (await (await workers.condition("n = 2", UTC)).test([record(ORDER)]))[0] == [True]


def forms(texts, *parts):
    return st.builds(str.format, st.sampled_from(texts.split(";")), *parts)


def objects(**fields):
    return st.fixed_dictionaries({}, optional={name: each | st.none() for name, each in fields.items()})


SMALL, WORDS = st.integers(-1, 3), st.sampled_from(["", "a", "Ab", "é"])
VALUES = objects(
    n=SMALL,
    d=st.sampled_from([0.25, 1.5, 2]),
    s=WORDS,
    b=st.booleans(),
    c=objects(s=WORDS, n=SMALL),
    tags=st.lists(WORDS, max_size=2),
    items=st.lists(objects(n=SMALL, s=WORDS), max_size=2),
)
COLUMNS = """k STRING KEY, n BIGINT, d DECIMAL(4, 2), s STRING, b BOOLEAN, c STRUCT<s STRING, n BIGINT>,
    tags ARRAY<STRING>, items ARRAY<STRUCT<n BIGINT, s STRING>>"""
NUMBER = st.recursive(
    forms("n;d;c->n;items[1]->n;1;1.5;ROWTIME;LEN(s);(6 / NULLIF(n, 0))")
    | forms("ARRAY_LENGTH(FILTER(items, i => i->n > 0 OR i->s = 'a'))"),
    lambda each: forms("({} + {});({} * {});(- {});ABS({});COALESCE({}, {})", each, each),
    max_leaves=3,
)
TEXT = st.recursive(
    forms("s;c->s;tags[-1];'a'"),
    lambda each: forms("LCASE({});({} || {});({} + 'a');IFNULL({}, {});CASE n WHEN 1 THEN {} ELSE {} END", each, each),
    max_leaves=3,
)
TESTS = "{} = {};{} != {};{} < {};{} IS DISTINCT FROM {};{} IS NULL;{} NOT BETWEEN {} AND {};{} IN ({}, {})"
CONDITIONS = st.recursive(
    forms(TESTS, NUMBER, NUMBER, NUMBER)
    | forms(TESTS, TEXT, TEXT, TEXT)
    | forms("b;b = false;c IS NULL;{} NOT LIKE 'a%';ARRAY_CONTAINS(tags, {});ROWTIME > '1970-01-01'", TEXT),
    lambda each: forms("({} AND {});({} OR {});NOT {}", each, each),
    max_leaves=3,
)


@settings(max_examples=40, deadline=None, derandomize=True)
@given(CONDITIONS, st.lists(VALUES, min_size=4, max_size=6))
def test_a_search_finds_what_sql_finds(text, values):
    script = f"""CREATE STREAM t ({COLUMNS}) WITH (KAFKA_TOPIC='t', VALUE_FORMAT='JSON');
        CREATE STREAM yes AS SELECT * FROM t WHERE {text}; CREATE STREAM no AS SELECT * FROM t WHERE NOT ({text});"""
    inputs = [Record(topic="t", key=str(n), value=value, timestamp=n) for n, value in enumerate(values)]
    outputs = run(script, Inputs(inputs=inputs)).outputs
    for topic, own in (("YES", text), ("NO", f"NOT ({text})")):
        condition = RecordCondition(own, UTC)
        found = [
            str(n) for n, value in enumerate(values) if condition.matches(record(json.dumps(value), n), Findings())
        ]
        assert found == [each.key for each in outputs if each.topic == topic]
