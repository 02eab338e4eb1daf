"""What the comparisons with DuckDB cannot see of the two dialects: bytes, partitions, time, failures and plans."""

import json

import pytest

from barnabas.sql import runner
from barnabas.sql.catalog import encode_change
from barnabas.sql.dialect import DIALECT
from barnabas.sql.errors import SqlError
from barnabas.sql.execution import build
from barnabas.sql.planning import explain
from barnabas.streams import App, StepFailed
from tests.support.sql.session import Session

SOURCES = """
CREATE STREAM sales (shop STRING KEY, item STRING, cents BIGINT) WITH (kafka_topic='sales', value_format='JSON');
CREATE STREAM paid (shop STRING KEY, how STRING) WITH (kafka_topic='paid', value_format='JSON');
CREATE TABLE stock (item STRING PRIMARY KEY, pieces INT) WITH (kafka_topic='stock', value_format='JSON');
"""
COUNTS = "CREATE TABLE out AS SELECT item, COUNT(*) AS n FROM sales GROUP BY item;"


def selling(statement, *sales, **options):
    session = Session(SOURCES + statement, **options)
    for item, cents in sales:
        session.send("SALES", "a", (item, cents))
    return session


@pytest.mark.parametrize("format", ["KAFKA", "JSON", "DELIMITED", "AVRO", "JSON_SR", "PROTOBUF", "PROTOBUF_NOSR"])
@pytest.mark.parametrize(("type", "empty"), [("STRING", ""), ("INT", 0), ("DOUBLE", 0.0), ("BYTES", "AA==")])
def test_null_is_a_key_of_its_own_in_each_format(format, type, empty):
    statements = f"""
        CREATE STREAM s (k INT KEY, c {type}) WITH (kafka_topic='s', key_format='{format}', value_format='JSON');
        CREATE TABLE t AS SELECT c, COUNT(*) AS n FROM s GROUP BY c;
        CREATE TABLE again WITH (format='JSON') AS SELECT c, n, c IS NULL AS is_null FROM t;"""
    inputs = [{"topic": "s", "value": {"c": it}} for it in (None, empty, None)]
    result = runner.run(statements, runner.read_inputs(json.dumps({"inputs": inputs}).encode()))
    values = [(it.value["N"], it.value["IS_NULL"]) for it in result.outputs if it.topic == "AGAIN"]
    assert (values, result.warnings) == ([(1, True), (1, False), (2, True)], [])


@pytest.mark.parametrize("format", ["PROTOBUF", "PROTOBUF_NOSR"])
@pytest.mark.parametrize(("dialect", "read"), [("standard", [None, 0]), ("ksqldb", [0, 0])])
def test_a_result_in_protobuf_keeps_null(format, dialect, read):
    statements = f"""
        SET 'barnabas.sql.dialect' = '{dialect}';
        CREATE STREAM s (n INT) WITH (kafka_topic='s', value_format='JSON');
        CREATE STREAM t WITH (value_format='{format}') AS SELECT n FROM s;
        CREATE STREAM again WITH (value_format='JSON') AS SELECT n FROM t;"""
    inputs = [{"topic": "s", "value": {"n": it}} for it in (None, 0)]
    result = runner.run(statements, runner.read_inputs(json.dumps({"inputs": inputs}).encode()))
    assert [it.value["N"] for it in result.outputs if it.topic == "AGAIN"] == read


@pytest.mark.parametrize(("format", "data"), [("KAFKA", b"\0"), ("JSON", b"null"), ("DELIMITED", b"")])
def test_the_bytes_of_the_key_null_stay_as_they_are(format, data):
    session = selling(COUNTS.replace(" AS S", f" WITH (key_format='{format}') AS S"), (None, 1))
    assert [key for key, _, _ in session._written["OUT"]] == [data]


@pytest.mark.parametrize(
    ("statement", "item", "way_out"),
    [
        (COUNTS, "\0", "KEY_FORMAT='JSON'"),
        (
            "CREATE TABLE out WITH (key_format='KAFKA') AS SELECT TO_BYTES(item, 'utf8') AS b, COUNT(*) FROM sales "
            "GROUP BY b;",
            None,
            "KEY_FORMAT='JSON'",
        ),
        (
            "CREATE TABLE out WITH (format='KAFKA') AS SELECT shop, MAX(item) FROM sales GROUP BY shop;",
            None,
            "COALESCE",
        ),
    ],
)
def test_what_a_format_cannot_hold_stops_the_query(statement, item, way_out):
    with pytest.raises(StepFailed, match=way_out):
        selling(statement, (item, 1))


def test_a_pull_query_looks_up_the_key_null():
    session, text = selling(COUNTS, (None, 1), ("", 1), (None, 1)), "SELECT n FROM out WHERE item IS NULL;"
    assert (session.plan(text).keys, session.pull(text)) == (((None,),), [(2,)])
    assert session.pull("SELECT n FROM out WHERE item = NULL;") == []


def test_records_without_a_key_meet_in_one_task_and_the_others_keep_their_order():
    session = Session(f"{SOURCES} CREATE TABLE out AS SELECT shop, LATEST_BY_OFFSET(item) FROM sales GROUP BY shop;")
    for shop, item, time in (None, "tea", 5), ("a", "tea", 9), ("a", "jam", 1), (None, "jam", 6):
        session.send("SALES", shop, (item, 1), time)
    assert session.table("OUT") == [(None, "jam"), ("a", "jam")]
    build(session.catalog.own_query("OUT"), app := App("q"))
    assert list(app.topology().repartitions) == ["q-groups-repartition"]


@pytest.mark.parametrize("window", ["TUMBLING (SIZE 1 SECOND)", "SESSION (1 SECOND)"])
def test_a_stream_over_windows_has_the_group_null_and_joins_nothing_on_it(window):
    size = ", window_size='1 SECOND'" * ("SIZE" in window)
    script = SOURCES
    for name, key, source in ("x", "item", "sales"), ("y", "how", "paid"):
        script += f"""CREATE TABLE {name}s AS SELECT {key}, COUNT(*) AS n FROM {source} WINDOW {window} GROUP BY {key};
            CREATE STREAM {name} (k STRING KEY, n BIGINT)
            WITH (kafka_topic='{name.upper()}S', value_format='JSON', window_type='{window.split()[0]}'{size});"""
    session = Session(script)
    groups = session.push("SELECT k, n FROM x EMIT CHANGES;")
    pairs = session.push("SELECT x.k FROM x JOIN y WITHIN 1 HOUR ON x.k = y.k EMIT CHANGES;")
    for key in None, "tea":
        session.send("SALES", "a", (key, 1))
        session.send("PAID", "a", (key,))
    assert ([row for row, _ in groups], [row for row, _ in pairs]) == ([(None, 1), ("tea", 1)], [("tea",)])


def test_an_outer_join_without_a_grace_waits_for_its_window_and_a_minute():
    join = "SELECT s.shop, p.shop AS partner FROM sales s LEFT JOIN paid p WITHIN 1 SECOND ON s.shop = p.shop"
    session = Session(f"{SOURCES} CREATE STREAM out AS {join};")
    for shop in "a", "b":
        session.send("SALES", shop, ("tea", 1), 0)

    def pass_time(time):
        session.send("SALES", "z", ("tea", 1), time)
        session.send("PAID", "y", ("card",), time)
        return session.rows("OUT")

    assert pass_time(61_000) == []
    session.send("PAID", "a", ("card",), 900)
    assert pass_time(61_001) == [("a", "a"), ("b", None)]


@pytest.mark.parametrize("retention", ["", ", RETENTION 1 SECOND"])
def test_a_short_final_window_takes_rows_in_ordinary_disorder(retention):
    select = f"SELECT COUNT(*) FROM sales WINDOW TUMBLING (SIZE 1 SECOND{retention}) EMIT FINAL"
    session = Session(f"{SOURCES} CREATE TABLE out AS {select};")
    for time in 0, 31_000, 999, 61_000:
        session.send("SALES", "a", ("tea", 1), time)
    assert session.rows("OUT") == [(1, 0, 1000, 2)]


@pytest.mark.parametrize("window", ["", "WINDOW HOPPING (SIZE 2 SECONDS, ADVANCE BY 1 SECOND)"])
@pytest.mark.parametrize("values", [[None], [1, None, -1], [-(2**31)] * 3, [2**31 - 1] * 3])
def test_the_stored_total_of_integers_tells_null_from_zero(window, values):
    statement = f"TABLE out AS SELECT shop, SUM(cents::INT) AS n FROM sales {window} GROUP BY shop;"
    session = selling(f"CREATE {statement}", *(("tea", it) for it in values))
    session.run(f"CREATE OR REPLACE {statement}")
    present = [it for it in values if it is not None]
    assert session.pull("SELECT n FROM out;") == [(sum(present) if present else None,)]


def test_a_copy_of_a_stream_keeps_a_deletion():
    session = Session(f"""{SOURCES} CREATE STREAM out WITH (timestamp='cents') AS SELECT * FROM sales;
        CREATE STREAM filled AS SELECT shop, COALESCE(item, 'none') FROM sales;""")
    session.send("SALES", "a", None, 7)
    assert (session.records("OUT"), session.rows("FILLED")) == ([(("a",), None, 7)], [("a", "none")])


@pytest.mark.parametrize(
    ("statement", "rows"),
    [
        ("STREAM out AS SELECT shop, 6 / cents AS x, 12 / cents AS y FROM sales", [("a", 6, 12), ("a", 3, 6)]),
        ("STREAM out AS SELECT shop, 6 / EXPLODE(ARRAY[1, cents]) FROM sales WHERE cents < 1", []),
        ("TABLE out AS SELECT shop, COUNT(*), SUM(6 / cents) FROM sales GROUP BY shop", [("a", 1, 6), ("a", 2, 9)]),
        ("TABLE out AS SELECT 6 / cents AS k, COUNT(*) FROM sales GROUP BY k", [(6, 1), (3, 1)]),
    ],
)
def test_a_failure_stops_at_its_record_and_a_skipped_one_leaves_nothing(statement, rows):
    sales = ("tea", 1), ("tea", 0), ("tea", 2)
    with pytest.raises(StepFailed, match="division by zero") as failure:
        selling(f"CREATE {statement};", *sales)
    assert (failure.value.topic, failure.value.offset) == ("sales", 1)
    assert selling(f"CREATE {statement};", *sales, skips=True).rows("OUT") == rows


def test_a_skipped_record_leaves_a_table_as_it_was():
    session = Session(f"{SOURCES} CREATE TABLE out AS SELECT item, 6 / pieces FROM stock;", skips=True)
    for pieces in 2, 0:
        session.send("STOCK", "tea", (pieces,))
    assert session.rows("OUT") == session.pull("SELECT * FROM out;") == [("tea", 3)]


def test_a_result_that_cannot_be_computed_does_not_go_stale():
    statement = "CREATE TABLE out AS SELECT item, 6 / SUM(cents) AS x FROM sales GROUP BY item;"
    session = selling(statement, ("tea", 2), ("jam", 1), ("tea", -2), skips=True)
    assert session.table("OUT") == session.pull("SELECT * FROM out;") == [("jam", 6)]


def test_a_pull_query_has_its_own_dialect_and_its_table_another():
    statement = "CREATE TABLE out AS SELECT item, AVG(cents) AS mean, 1 / 0 AS n FROM sales GROUP BY item;"
    session = selling(statement, ("tea", None), dialect="ksqldb")
    assert session.pull("SELECT mean, n > 1 FROM out;") == [(0.0, False)]
    session.dialect = "standard"
    assert session.pull("SELECT mean, n > 1 FROM out;") == [(0.0, None)]
    with pytest.raises(SqlError, match=r"key 'tea'.*division by zero"):
        session.pull("SELECT 1 / LEN(SUBSTRING(item, 9)) FROM out;")


@pytest.mark.parametrize(("dialect", "version"), [("standard", 2), ("ksqldb", 1)])
@pytest.mark.parametrize(
    "statement",
    [
        COUNTS,
        "INSERT INTO paid SELECT shop, item AS how FROM sales;",
        "CREATE SOURCE TABLE t (k INT PRIMARY KEY, v INT) WITH (kafka_topic='t', format='JSON');",
    ],
)
def test_a_stored_plan_names_its_dialect_and_only_a_standard_one_needs_a_new_release(statement, dialect, version):
    stored = json.loads(encode_change(Session(SOURCES, dialect=dialect).plan(statement)))["query"]
    assert (stored["dialect_name"], stored["version"]) == (dialect, version)


def test_a_replaced_query_keeps_its_dialect():
    statement = "TABLE out AS SELECT item || '!' AS k, SUM(cents) AS n FROM sales GROUP BY k;"
    session = selling(f"CREATE {statement}", dialect="ksqldb")
    session.dialect = "standard"
    query = session.run(f"CREATE OR REPLACE {statement}").query
    session.send("SALES", "a", (None, None))
    assert (query.dialect_name, query.version, session.table("OUT")) == ("ksqldb", 1, [("!", 0)])
    session._facts = {"properties": {DIALECT: "standard"}}
    with pytest.raises(SqlError, match=r"has the dialect 'ksqldb'.*DELETE TOPIC"):
        session.plan(f"CREATE OR REPLACE {statement}")


def test_explain_shows_where_the_results_of_ksqldb_may_differ():
    statement = "CREATE TABLE out AS SELECT item, STDDEV_SAMP(cents), COUNT(*) FROM sales GROUP BY item;"
    assert explain(Session(SOURCES).plan(statement).query).endswith("\nDialect: standard")
    text = explain(Session(SOURCES, dialect="ksqldb").plan(statement).query).partition("Dialect: ksqldb")[2]
    assert ("GROUP BY" in text, "results: STDDEV_SAMP." in text, "join" in text) == (True, True, False)
