"""A number may count days, milliseconds or microseconds, so the standard time functions do not guess its unit."""

import re

import pytest

from barnabas.sql.errors import SqlError
from tests.support.sql.session import Session

AT, HOUR, DAY = 1_710_006_300_000, 3_600_000, 86_400_000  # 2024-03-09 17:45
SOURCES = """
CREATE STREAM s (k INT KEY, us BIGINT, after STRUCT<d INT>, many ARRAY<BIGINT>) WITH (kafka_topic='s', format='JSON');
CREATE STREAM derived AS SELECT * FROM s;
CREATE TABLE t (k INT PRIMARY KEY, n INT) WITH (kafka_topic='t', format='JSON');
CREATE TABLE hourly AS SELECT k, COUNT(*) AS n FROM s WINDOW TUMBLING (SIZE 1 HOUR) GROUP BY k;
"""
CALLS = [
    *(f"{name}({{}})" for name in ("YEAR", "MONTH", "DAY", "HOUR", "MINUTE", "SECOND")),
    *("EXTRACT(DOW FROM {})", "DATE_PART('doy', {})", "DATE_TRUNC('day', {})", "DATE_FORMAT({}, 'HH:mm')"),
    *("{} + INTERVAL '1' HOUR", "{} - INTERVAL '1' MONTH"),
]


def first_row(select):
    session = Session(SOURCES)
    rows = session.push(f"{select} EMIT CHANGES;")
    session.send("T", 1, (5,), 0)
    session.send("S", 1, (AT * 1000, {"D": AT // DAY}, []), AT)
    return rows[0][0]


@pytest.mark.parametrize(
    "select",
    [
        *(f"SELECT {call.format(number)} FROM s" for call in CALLS for number in ("us", "after->d")),
        "SELECT HOUR(us) FROM derived",
        "SELECT HOUR(x) FROM (SELECT us AS x FROM s)",
        "SELECT TRANSFORM(many, x => HOUR(x)) FROM s",
        "SELECT HOUR(ROWTIME / 1000) FROM s",
        "SELECT k, HOUR(MAX(us)) FROM s GROUP BY k",
    ],
)
def test_a_number_is_refused_with_its_conversions(select):
    with pytest.raises(SqlError, match=re.escape("FROM_UNIXTIME(x / 1000) for microseconds")):
        first_row(select)


def test_the_conversions_of_the_message_are_right():
    with pytest.raises(SqlError) as refusal:
        first_row("SELECT HOUR(us) FROM s")
    numbers = {"days": "after->d", "seconds": "CAST(us / 1000000 AS INT)", "milliseconds": "(us / 1000)"}
    found = {unit: call for call, unit in re.findall(r"(FROM_\w+\(.*?\)) for (\w+)", refusal.value.message)}
    calls = {unit: found[unit].replace("x", number) for unit, number in (numbers | {"microseconds": "us"}).items()}
    row = first_row(f"SELECT {', '.join(f'EXTRACT(EPOCH FROM {it})' for it in calls.values())} FROM s")
    assert row == (AT // DAY * 86_400, *[AT // 1000] * 3)


def test_rowtime_is_a_time_and_stays_a_number_when_it_is_shifted():
    row = first_row(f"SELECT {', '.join(it.format('ROWTIME') for it in CALLS)} FROM s")
    assert row == (2024, 3, 9, 17, 45, 0, 6, 69, AT - AT % DAY, "17:45", AT + HOUR, AT - 29 * DAY)
    assert first_row("SELECT ROWTIME + INTERVAL '1' HOUR - ROWTIME FROM s") == (HOUR,)


@pytest.mark.parametrize(
    ("select", "hour"),
    [
        ("SELECT HOUR(ROWTIME + INTERVAL '3' HOUR - INTERVAL '1' HOUR) FROM s", 19),
        ("SELECT HOUR(s.ROWTIME) FROM s JOIN t ON s.k = t.k", 17),
        ("SELECT HOUR(ROWTIME) FROM (SELECT k, ROWTIME FROM s)", 17),
        ("SELECT MAX(HOUR(ROWTIME)) FROM s GROUP BY k", 17),
        ("SELECT HOUR(ROWTIME) AS h, COUNT(*) FROM s GROUP BY h", 17),
        ("SELECT HOUR(ROWTIME + INTERVAL '1' HOUR), COUNT(*) FROM s GROUP BY ROWTIME + INTERVAL '1' HOUR", 18),
        ("SELECT HOUR(WINDOWEND), COUNT(*) FROM s WINDOW TUMBLING (SIZE 1 HOUR) GROUP BY k", 18),
        ("SELECT HOUR(WINDOWSTART), COUNT(*) FROM hourly GROUP BY WINDOWSTART", 17),
    ],
)
def test_rowtime_and_window_bounds_are_times_in_each_kind_of_query(select, hour):
    assert first_row(select)[0] == hour


def test_window_bounds_are_times_in_a_pull_query():
    session = Session(SOURCES)
    session.send("S", 1, (None, None, None), AT)
    assert session.pull("SELECT HOUR(WINDOWSTART) FROM hourly WHERE k = 1 AND HOUR(WINDOWEND) = 18;") == [(17,)]
