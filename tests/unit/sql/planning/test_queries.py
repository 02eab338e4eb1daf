"""What queries write, where DuckDB has no counterpart: single updates, windows, times, names and failures."""

import re
from decimal import Decimal
from pathlib import Path

import pytest

from barnabas.sql.catalog import NewTopic
from barnabas.sql.execution import pull_rows
from barnabas.sql.formats import Format
from barnabas.sql.language.parser import parse
from barnabas.sql.planning import Needs, Sample, Topic, explain, needs
from barnabas.sql.types import INTEGER, STRING, Field
from barnabas.sql.types.inexact import inexact_results
from barnabas.streams import StepFailed, UndecodableInput
from tests.support.sql.session import Session

GUIDE = Path(__file__).parents[4] / "docs" / "sql"
SOURCES = """
CREATE STREAM sales (shop VARCHAR KEY, item VARCHAR, cents INT) WITH (kafka_topic='sales', value_format='JSON');
CREATE STREAM returns (shop VARCHAR KEY, why VARCHAR) WITH (kafka_topic='returns', value_format='JSON');
CREATE TABLE stock (item VARCHAR PRIMARY KEY, pieces INT) WITH (kafka_topic='stock', value_format='JSON');
"""


def selling(statement, *sales, **options):
    session = Session(SOURCES + statement, **options)
    for time, shop, cents in sales:
        session.send("SALES", shop, ("tea", cents), time)
    return session


def names(session, source="OUT"):
    return [column.name for column in session.catalog.sources[source].columns]


def test_a_filtered_table_deletes_only_rows_that_it_had():
    session = Session(SOURCES + "CREATE TABLE out AS SELECT * FROM stock WHERE pieces > 5;")
    pushed = session.push("SELECT pieces, item FROM stock WHERE pieces > 5 EMIT CHANGES;")
    for row in (1,), (9,), (2,), (3,), None:
        session.send("STOCK", "tea", row)
    assert session.rows("OUT") == [("tea", 9), ("tea", None)]
    assert pushed == [((9, "tea"), False), ((None, "tea"), True)]


def test_having_deletes_only_groups_that_it_had():
    query = "CREATE TABLE out AS SELECT shop, SUM(cents) FROM sales GROUP BY shop HAVING SUM(cents) > 5;"
    session = selling(query, (0, "a", 1), (0, "a", 9), (0, "a", -8), (0, "a", -1))
    assert session.rows("OUT") == [("a", 10), ("a", None)]


@pytest.mark.parametrize("others", ["", ", COUNT(*)"])
@inexact_results("ksqldb")
def test_a_sum_of_ints_overflows_whether_or_not_it_is_the_only_call(others):
    query = f"CREATE TABLE out AS SELECT shop, SUM(cents){others} FROM sales GROUP BY shop;"
    session = selling(query, (0, "a", None), (0, "a", 2**31 - 1), (0, "a", 1), dialect="ksqldb")
    assert [row[1] for row in session.rows("OUT")] == [0, 2**31 - 1, -(2**31)]


def test_a_window_takes_rows_until_its_grace_ends():
    window = "TUMBLING (SIZE 10 MILLISECONDS, GRACE PERIOD 5 MILLISECONDS)"
    query = f"CREATE TABLE out AS SELECT shop, SUM(cents) FROM sales WINDOW {window} GROUP BY shop EMIT %s;"
    sales = (1, "a", 1), (14, "a", 2), (2, "a", 4), (15, "a", 8), (3, "a", 16)
    assert selling(query % "CHANGES", *sales).table("OUT") == [("a", 0, 10, 5), ("a", 10, 20, 10)]
    assert selling(query % "FINAL", *sales).rows("OUT") == [("a", 0, 10, 5)]


def test_a_row_between_two_sessions_unites_them():
    query = "CREATE TABLE out AS SELECT shop, COLLECT_LIST(cents) FROM sales WINDOW SESSION (1 SECOND) GROUP BY shop;"
    session = selling(query, (0, "a", 1), (1800, "a", 2), (900, "a", 3))
    assert session.table("OUT") == [("a", 0, 1800, [1, 2, 3])]
    assert session.pull("SELECT WINDOWEND FROM out WHERE shop = 'a' AND WINDOWEND > 1000;") == [(1800,)]


@pytest.mark.parametrize(
    ("grace", "expected"),
    [("", [("a", None), ("a", "torn")]), ("GRACE PERIOD 0 SECONDS", [("a", "torn")])],
)
def test_a_left_join_of_ksqldb_waits_for_a_partner_only_with_a_grace_period(grace, expected):
    join = f"LEFT JOIN returns r WITHIN 1 SECOND {grace} ON s.shop = r.shop"
    session = selling(f"CREATE STREAM out AS SELECT s.shop, why FROM sales s {join};", (0, "a", 1), dialect="ksqldb")
    session.send("RETURNS", "a", ("torn",), 500)
    assert session.rows("OUT") == expected


@pytest.mark.parametrize(
    ("query", "expected"),
    [
        ("shop, cents + 1, STRUCT(item := 1)->item, 7 FROM sales", "SHOP KSQL_COL_0 ITEM_1 KSQL_COL_1"),
        ("* FROM sales PARTITION BY UCASE(item)", "KSQL_COL_0 ITEM CENTS SHOP"),
        ("* FROM sales PARTITION BY NULL", "ITEM CENTS SHOP"),
        ("cents, t.item, s.shop FROM sales s JOIN stock t ON s.item = t.item", "T_ITEM CENTS SHOP"),
        (
            "* FROM sales s FULL JOIN returns r WITHIN 1 DAY ON s.shop = r.shop",
            "ROWKEY S_SHOP S_ITEM S_CENTS R_SHOP R_WHY",
        ),
    ],
)
def test_the_names_of_columns(query, expected):
    assert names(Session(f"{SOURCES} CREATE STREAM out AS SELECT {query};")) == expected.split()


def test_pseudo_columns_and_headers():
    session = Session("""
        CREATE STREAM marked (n INT, trace BYTES HEADER('trace')) WITH (kafka_topic='marked', value_format='JSON');
        CREATE STREAM out AS SELECT ROWTIME AS t, ROWOFFSET AS o, trace FROM marked WHERE ROWTIME > '1970-01-01T00:01';
    """)
    for time in 60_000, 60_001:
        session.send("MARKED", None, (1,), time, [("trace", b"old"), ("trace", b"new"), ("other", b"x")])
    assert session.rows("OUT") == [(60_001, 1, b"new")]


def test_times_come_from_columns_and_bad_ones_are_reported():
    session = Session(
        """
        CREATE STREAM log (started BIGINT KEY, ended VARCHAR)
          WITH (kafka_topic='log', format='JSON', timestamp='started');
        CREATE STREAM out WITH (timestamp='ended', timestamp_format='yyyy-MM-dd')
          AS SELECT *, ROWTIME AS seen FROM log;
    """,
        skips=True,
    )
    for started, ended in (5, "1970-01-02"), (-1, "1970-01-02"), (6, "never"):
        session.send("LOG", started, (ended,), 99)
    assert session.records("OUT") == [((5,), ("1970-01-02", 5), 86_400_000)]
    (driver,) = session.drivers.values()
    assert [(type(one), one.offset) for one in driver.warnings] == [(UndecodableInput, 1), (StepFailed, 2)]


def test_a_failing_expression_of_ksqldb_gives_null_and_is_reported_with_its_record():
    query = "CREATE STREAM out AS SELECT shop, 10 / cents AS x, cents FROM sales;"
    session = selling(query, (0, "a", 5), (0, "b", 0), dialect="ksqldb")
    assert session.rows("OUT") == [("a", 2, 5), ("b", None, 0)]
    (driver,) = session.drivers.values()
    (warning,) = driver.warnings
    assert (warning.topic, warning.offset) == ("sales", 1)
    assert "10 / CENTS" in warning.why


def test_table_functions_stand_side_by_side():
    select = "SELECT shop, EXPLODE(SPLIT(item, 'e')) AS part, EXPLODE(ARRAY[cents]) + 1 AS n FROM sales"
    session = selling(f"CREATE STREAM out AS {select};", (0, "a", 1))
    assert session.rows("OUT") == [("a", "t", 2), ("a", "a", None)]


def test_inserts():
    session = Session("""
        CREATE STREAM small (id INT KEY, price DECIMAL(3, 1)) WITH (kafka_topic='small', value_format='JSON');
        CREATE STREAM out (id INT KEY, price DECIMAL(6, 2)) WITH (kafka_topic='out', value_format='DELIMITED');
        INSERT INTO out SELECT * FROM small;
        INSERT INTO small (price, ROWTIME, id) VALUES (1.5, 7, 1 + 1);
    """)
    assert session.records("OUT") == [((2,), (Decimal("1.50"),), 7)]


def test_a_replaced_query_keeps_its_id_and_a_cast_outlives_its_type():
    session = Session(SOURCES + "CREATE TABLE out AS SELECT item, COUNT(*) AS n FROM sales GROUP BY item;")
    session.run("""
        CREATE TYPE share AS DOUBLE;
        CREATE OR REPLACE TABLE out AS
          SELECT item, COUNT(*) AS n, CAST(COUNT(*) AS share) / 2 AS half FROM sales WHERE cents > 0 GROUP BY item;
        DROP TYPE share;
        INSERT INTO sales VALUES ('a', 'tea', 0);
        INSERT INTO sales VALUES ('a', 'tea', 1);
    """)
    assert list(session.catalog.queries) == ["CTAS_OUT_3"]
    assert session.rows("OUT") == [("tea", 1, 0.5)]
    assert session.run("DROP TABLE out DELETE TOPIC;").delete_topic == "OUT"
    assert not session.catalog.queries


def test_a_new_topic_is_like_that_of_the_source():
    session = Session(SOURCES)
    session.topics["sales"] = Topic(6, 3, 1000)
    window = "WINDOW TUMBLING (SIZE 1 HOUR, RETENTION 2 DAYS)"
    change = session.plan(f"CREATE TABLE out AS SELECT shop, COUNT(*) FROM sales {window} GROUP BY shop;")
    configs = {"cleanup.policy": "compact,delete", "retention.ms": "172800000"}
    assert change.create_topic == NewTopic("OUT", 6, 3, configs)


def test_an_undeclared_topic_is_read_as_its_sample_says():
    text = "SELECT * FROM visits WHERE n > 1;"
    sample = Sample("visits", Format("KAFKA"), (Field("ROWKEY", STRING),), Format("JSON"), (Field("N", INTEGER),))
    session = Session(samples={"visits": sample})
    assert needs(parse(text), session.catalog) == Needs(samples=("visits",))
    query = session.plan(text)
    assert (query.stops_at_end, query.columns) == (True, (*sample.key_columns, *sample.value_columns))


@pytest.mark.parametrize(
    ("where", "keys", "rows"),
    [
        ("shop = 'a' AND cents = 1", [("a", 1)], 1),
        ("shop IN ('a', 'b', 'a') AND 2 = cents", [("a", 2), ("b", 2)], 1),
        ("(shop = 'a' AND cents = 1 AND n > 5) OR (shop = 'b' AND cents = 2)", [("a", 1), ("b", 2)], 1),
        ("shop = 'a' AND shop = 'b' AND cents = 1", [], 0),
        ("shop = 'a'", None, 2),
        ("shop = 'a' AND cents = 1.4", None, 0),
        ("shop >= 'a' AND cents < 3", None, 2),
    ],
)
def test_a_pull_query_looks_up_the_keys_that_it_names(where, keys, rows):
    query = (
        "CREATE TABLE out WITH (format='JSON') AS SELECT shop, cents, COUNT(*) AS n FROM sales GROUP BY shop, cents;"
    )
    session, text = selling(query, (0, "a", 1), (0, "b", 2), (0, "a", 3)), f"SELECT * FROM out WHERE {where};"
    assert session.plan(text).keys == (None if keys is None else tuple(keys))
    assert len(session.pull(text)) == rows


def test_a_pull_query_narrows_the_windows():
    query = "CREATE TABLE out AS SELECT shop, COUNT(*) AS n FROM sales WINDOW TUMBLING (SIZE 1 SECOND) GROUP BY shop;"
    session = selling(query, *((time, "a", 1) for time in (500, 1500, 2500, 3500)))
    text = "SELECT *, ROWTIME FROM out WHERE shop = 'a' AND 0 < WINDOWSTART AND WINDOWEND <= '1970-01-01T00:00:03';"
    assert (session.plan(text).since, session.plan(text).until) == (0, 2000)
    assert session.pull(text) == [("a", 1000, 2000, 1, 1500), ("a", 2000, 3000, 1, 2500)]


def test_a_source_table_answers_pull_queries():
    session = Session("CREATE SOURCE TABLE t (id INT PRIMARY KEY, a INT) WITH (kafka_topic='t', format='JSON');")
    for key, row in (1, (1,)), (2, (2,)), (1, None):
        session.send("T", key, row)
    assert session.pull("SELECT a * 2, id FROM t;") == [(4, 2)]


@pytest.mark.parametrize(
    ("page", "least"), [("statements.md", 3), ("joins-and-windows.md", 5), ("aggregates.md", 7), ("subqueries.md", 2)]
)
def test_the_examples_of_the_guide_are_accepted(page, least):
    text = (GUIDE / page).read_text(encoding="utf-8")
    session = Session("".join(re.findall(r"^```sql\n(.*?)^```$", text, re.DOTALL | re.MULTILINE)))
    assert len(session.catalog.queries) >= least
    if page == "statements.md":
        assert explain(session.catalog.own_query("SOLD")) in text


def test_insert_into_keeps_the_time_of_its_rows():
    target = "CREATE STREAM out (shop VARCHAR KEY, at BIGINT) WITH (kafka_topic='out', format='JSON', timestamp='at');"
    query = "INSERT INTO out SELECT shop, CAST(cents AS BIGINT) AS at FROM sales;"
    session = selling(target + query, (7, "a", 99), (8, "a", None))
    assert [time for *_, time in session.records("OUT")] == [7, 8]


def test_without_a_grace_period_a_window_closes_a_day_after_its_start():
    query = "CREATE TABLE out AS SELECT shop, SUM(cents) FROM sales WINDOW TUMBLING (SIZE 1 HOUR) GROUP BY shop;"
    session = selling(query, (86_399_999, "b", 0), (0, "a", 1), (86_400_000, "b", 0), (0, "a", 2))
    assert [row[-1] for row in session.rows("OUT") if row[0] == "a"] == [1]


@pytest.mark.parametrize(("emit", "last"), [("CHANGES", 3_599_999), ("FINAL", 59_999)])
def test_a_daily_window_has_a_grace_and_stays_for_a_week(emit, last):
    query = "CREATE TABLE out AS SELECT shop, SUM(cents) FROM sales WINDOW TUMBLING (SIZE 1 DAY) GROUP BY shop EMIT %s;"
    day = 86_400_000
    sales = (day + last, "b", 0), (0, "a", 1), (day + last + 1, "b", 0), (0, "a", 2), (7 * day, "b", 0)
    assert selling(query % emit, *sales).pull("SELECT * FROM out WHERE shop = 'a';") == [("a", 0, day, 1)]


def test_fields_are_numbered_anew_and_headers_follow_the_values():
    session = Session(
        "CREATE STREAM mail (trace BYTES HEADER('t'), to@home STRUCT<line_4 INT, line_7 INT>) "
        "WITH (kafka_topic='mail', format='JSON');"
        "CREATE STREAM out WITH (key_format='KAFKA') AS SELECT *, to@home->line_4, to@home->line_7 FROM mail;"
    )
    assert names(session) == ["TO@HOME", "TRACE", "LINE", "LINE_1"]


def test_a_result_does_not_take_the_key_format_of_a_right_side():
    session = Session(
        "CREATE STREAM scans (code INT) WITH (kafka_topic='scans', key_format='NONE', value_format='JSON');"
        "CREATE TABLE goods (id INT PRIMARY KEY, cents INT) WITH (kafka_topic='goods', format='JSON');"
        "CREATE STREAM out AS SELECT id, cents FROM scans JOIN goods ON code = id;"
    )
    assert session.catalog.sources["OUT"].key_format == Format("KAFKA")


@pytest.mark.parametrize(("dialect", "extremes"), [("standard", (b"\x01", b"\xff")), ("ksqldb", (b"\xff", b"\x01"))])
def test_the_extremes_of_bytes_agree_with_their_comparison(dialect, extremes):
    session = Session(
        "CREATE STREAM blobs (id INT KEY, data BYTES) WITH (kafka_topic='blobs', format='JSON');"
        "CREATE TABLE out AS SELECT id, MIN(data), MAX(data), MIN(data) < MAX(data) FROM blobs GROUP BY id;"
        "INSERT INTO blobs VALUES (1, 'AQ=='); INSERT INTO blobs VALUES (1, '/w==');",
        dialect=dialect,
    )
    assert session.table("OUT") == [(1, *extremes, True)]


def test_a_lambda_can_use_an_aggregate_of_the_group():
    shares = "TRANSFORM(COLLECT_LIST(cents), x => 100 * x / SUM(cents))"
    session = selling(f"CREATE TABLE out AS SELECT shop, {shares} FROM sales GROUP BY shop;", (0, "a", 1), (0, "a", 3))
    assert session.table("OUT") == [("a", [25, 75])]


def test_a_pull_query_of_ksqldb_tells_of_an_expression_that_fails():
    query = selling("CREATE TABLE out AS SELECT * FROM stock;", dialect="ksqldb").plan("SELECT 6 / pieces FROM out;")
    rows = pull_rows(query)([("tea",), ("jam",)], [(2,), (0,)], [0, 0], failures := [])
    assert rows == [(3,), (None,)]
    assert [(index, str(error)) for index, error in failures] == [(1, "6 / PIECES: division by zero")]
