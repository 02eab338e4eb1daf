"""What the comparison with DuckDB cannot see: state, keys, dependencies, and replacing a query."""

import pytest

from barnabas.sql.errors import SqlError
from barnabas.sql.language.parser import parse
from barnabas.sql.planning import explain, needs
from tests.support.sql.session import Session

SOURCES = """
CREATE STREAM sales (shop VARCHAR KEY, item VARCHAR, cents INT) WITH (kafka_topic='sales', value_format='JSON');
CREATE TABLE stock (item VARCHAR PRIMARY KEY, pieces INT) WITH (kafka_topic='stock', value_format='JSON');
"""
JOINED = """WITH s AS (SELECT * FROM sales), t AS (SELECT * FROM (SELECT * FROM stock))
    SELECT s.item AS item, pieces FROM s JOIN t ON s.item = t.item"""


def entries(session, store):
    [driver] = session.drivers.values()
    return list(driver.store(store).committed_view().range())


def test_every_source_in_a_subquery_is_a_dependency():
    session = Session(SOURCES)
    assert needs(parse(f"{JOINED} EMIT CHANGES"), session.catalog).topics == ("sales", "stock")
    assert needs(parse("SELECT * FROM (SELECT * FROM raw) EMIT CHANGES"), session.catalog).samples == ("raw",)
    query = session.run(f"CREATE STREAM x AS {JOINED};").query
    assert [it.name for it in query.sources] == ["SALES", "STOCK"]
    for source in "STREAM sales", "TABLE stock":
        with pytest.raises(SqlError, match=query.id):
            session.plan(f"DROP {source};")
    assert explain(query).startswith("Read the stream SALES from the topic sales: ITEM\n")


def test_table_functions_in_and_around_a_subquery_multiply():
    session = Session(SOURCES)
    rows = session.push("SELECT a, EXPLODE(ARRAY[7, 8]) FROM (SELECT EXPLODE(ARRAY[1, 2]) a FROM sales) EMIT CHANGES;")
    session.send("SALES", "x", ("tea", 1))
    assert [row for row, _ in rows] == [(1, 7), (1, 8), (2, 7), (2, 8)]


@pytest.mark.parametrize(("dialect", "values"), [("ksqldb", (None,)), ("standard", ("north", None, None))])
def test_an_empty_record_gets_the_key_of_a_renamed_column(dialect, values):
    select = "SELECT * FROM (SELECT shop AS item, item AS shop, cents FROM sales) PARTITION BY UCASE(item)"
    session = Session(f"{SOURCES} CREATE STREAM x AS {select};", dialect=dialect)
    session.send("SALES", "north", None)
    assert session.rows("X") == [("NORTH", *values)]


def test_an_outer_query_filters_open_windows_and_a_pull_query_finds_them():
    inner = "SELECT shop, WINDOWSTART AS since, COUNT(*) AS n FROM sales WINDOW TUMBLING (SIZE 1 SECOND) GROUP BY shop"
    session = Session(f"{SOURCES} CREATE TABLE x AS SELECT shop, since, n * 2 AS m FROM ({inner}) WHERE n > 1;")
    for time in 0, 1000, 1500:
        session.send("SALES", "a", ("tea", 1), time)
    assert session.rows("X") == session.pull("SELECT * FROM x WHERE shop = 'a';") == [("a", 1000, 2000, 1000, 4)]


def test_having_compares_a_bound_with_text():
    select = "SELECT COUNT(*) AS n FROM sales WINDOW TUMBLING (SIZE 1 MINUTE) HAVING WINDOWEND > '1970-01-01T00:01'"
    session = Session(f"{SOURCES} CREATE TABLE x AS {select};")
    for time in 0, 60_000:
        session.send("SALES", "a", ("tea", 1), time)
    assert session.rows("X") == [(1, 60_000, 120_000, 1)]


def test_the_state_of_a_distinct_count_is_one_small_entry_for_each_value():
    session = Session(f"{SOURCES} CREATE TABLE x AS SELECT COUNT(DISTINCT pieces) AS n FROM stock;")
    for number in range(60):
        session.send("STOCK", f"i{number}", (number // 2,))
    assert [entry[1] for entry in entries(session, "aggregate")] == [b"\x91\x1e"]
    assert [entry[1] for entry in entries(session, "aggregate-values")] == [b"2"] * 30
    for number in range(60):
        session.send("STOCK", f"i{number}", None)
    assert (session.table("X"), entries(session, "aggregate-values")) == ([(1, 0)], [])


def test_a_closed_window_forgets_its_values():
    window = "WINDOW TUMBLING (SIZE 1 SECOND, GRACE PERIOD 1 SECOND)"
    session = Session(f"{SOURCES} CREATE TABLE x AS SELECT COUNT(DISTINCT cents) AS n FROM sales {window};")
    for time in 0, 1999, 999, 9000:
        session.send("SALES", "a", ("tea", 5), time)
    assert [row[1::2] for row in session.table("X")] == [(0, 1), (1000, 1), (9000, 1)]
    assert session.drivers["CTAS_X_2"].store("aggregate-values").oldest_start > 1000


def test_an_argument_does_not_fail_for_a_row_that_filter_leaves_out():
    session = Session(f"{SOURCES} CREATE TABLE x AS SELECT SUM(8 / cents) FILTER (WHERE cents > 0) AS n FROM sales;")
    for cents in 0, 2:
        session.send("SALES", "a", ("tea", cents))
    assert (session.table("X"), session.drivers["CTAS_X_2"].warnings) == ([(1, 4)], [])


def test_a_replaced_query_goes_on_with_the_state_of_its_subquery():
    inner = "SELECT shop, COUNT(DISTINCT item) AS n FROM sales WHERE cents > {} GROUP BY shop"
    session = Session(f"{SOURCES} CREATE TABLE x AS SELECT shop, n FROM ({inner.format(0)});")
    session.send("SALES", "a", ("tea", 1))
    again = "CREATE OR REPLACE TABLE x AS SELECT shop, n, -n AS m FROM ({});"
    with pytest.raises(SqlError, match="only its last SELECT list"):
        session.plan(again.format(inner.format(5)))
    session.run(again.format(inner.format(0)))
    for item in "tea", "jam":
        session.send("SALES", "a", (item, 1))
    assert session.table("X") == [("a", 2, -2)]


def test_the_deepest_statement_runs():
    select = "SELECT item, pieces + 0 AS n FROM stock"
    for _ in range(16):
        select = f"SELECT COUNT(DISTINCT n) + COUNT(*) AS n FROM ({select})"
    session = Session(f"{SOURCES} CREATE TABLE x AS {select};")
    session.send("STOCK", "tea", (1,))
    assert session.table("X") == [(1, 2)]


def test_an_own_type_keeps_a_name_of_standard_sql():
    session = Session(f"CREATE TYPE text AS INT; {SOURCES}")
    assert session.plan("SELECT item::text FROM sales;").columns[0].type.kind == "INTEGER"
