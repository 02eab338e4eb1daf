"""The console's editor and its pages of queries."""

from __future__ import annotations

import json

import pytest

from barnabas import testing
from barnabas.console.sql import editor, export
from tests.support.cli.command_harness import run_here
from tests.support.console.browser import MARKUP, Browser
from tests.support.console.running import running_console
from tests.support.waiting import eventually

KSQLDB = "SET 'barnabas.sql.dialect'='ksqldb';"


@pytest.fixture(scope="module")
def pages(kafka, url):
    with running_console(kafka.bootstrap, sql=url) as address, Browser(address) as browser:
        yield browser


def events(browser, statements, **more):
    parts = browser.post("/sql/results", statements=statements, **{"from": "earliest"}, **more).html.split("event: ")[
        1:
    ]
    return [(part.partition("\n")[0], part.partition("data: ")[2].partition("\n\n")[0]) for part in parts]


def test_a_query_and_a_question_run_at_once(pages):
    (_, columns), (_, rows), (last, _) = events(pages, "-- tea\r\nSELECT * FROM sold WHERE product = 'tea'")
    assert json.loads(columns) == {"columns": [["PRODUCT", "STRING"], ["TOTAL", "BIGINT"]], "live": False}
    assert (json.loads(rows), last) == ({"rows": [{"cells": ["tea", "5"], "deleted": False}], "count": 1}, "end")
    assert "<td>SOLD</td>" in dict(events(pages, "SHOW TABLES;"))["report"]
    assert dict(events(pages, "\n SELECT * FROM;"))["failed"].startswith("line 2, column 15: ")
    scan = "SET 'ksql.query.pull.table.scan.enabled' = '{}'; -- why\n SELECT * FROM sold"
    assert "rows" in dict(events(pages, scan.format("true")))
    assert dict(events(pages, scan.format("false")))["failed"].startswith("line 2, column 2: ")
    assert "rows" in dict(events(pages, "WITH s AS (SELECT * FROM sold) SELECT * FROM s EMIT CHANGES LIMIT 1"))
    assert "runs alone" in dict(events(pages, "SHOW TABLES; SELECT * FROM sold;"))["failed"]


def test_the_editor_mentions_records_that_have_failed(pages):
    query = "SELECT CAST(product AS INT) FROM orders"
    assert "topic orders, partition 0, offset 0" in dict(events(pages, query))["failed"]
    assert "could not be read" in dict(events(pages, KSQLDB + query))["end"]


def test_a_stopped_query_shows_its_record_and_the_statement_that_helps(pages, rest, kafka, url):
    rest.run("CREATE STREAM numbers AS SELECT product, CAST(product AS INT) AS n FROM orders;")
    [id] = [row[0] for row in pages.get("/sql/queries").rows() if row[3] == "NUMBERS"]
    skip = f"ALTER QUERY {id} WITH (SKIP_RECORD='orders:0:0');"
    eventually(lambda: skip in pages.get(f"/sql/queries/{id}").text)
    assert "tea" in pages.get(f"/sql/queries/{id}").text
    with running_console(kafka.bootstrap, sql=url, hidden_records=("orders",)) as address, Browser(address) as browser:
        text = browser.get(f"/sql/queries/{id}").text
        assert (skip in text, "tea" in text.replace("stream", "")) == (True, False)
    found = run_here("doctor", "--bootstrap-server", kafka.bootstrap, "--sql", url, "--json").stdout
    assert (skip in found, "tea" in found) == (True, True)
    pages.act("sql-run", statements=skip)
    eventually(lambda: "offset 1" in pages.get(f"/sql/queries/{id}").text)
    rest.run("DROP STREAM numbers DELETE TOPIC;")


def test_a_change_runs_only_after_its_preview(pages, rest):
    literal = MARKUP.replace("'", "''")
    create = f"CREATE STREAM shown AS SELECT product, '{literal}' AS m FROM orders"
    assert events(pages, f"SHOW TABLES; {create}") == [("change", "")]
    preview = pages.preview("sql-run", statements=create)
    assert "SHOWN" not in json.dumps(rest.run("SHOW STREAMS;"))
    pages.agree(preview)
    [id] = [row[0] for row in pages.get("/sql/queries").rows() if row[3] == "SHOWN"]
    assert literal in pages.get(f"/sql/queries/{id}").text
    assert "paused" in pages.act("query-pause", query=id).text
    assert "running" in pages.act("query-resume", query=id).text
    assert id not in [row[0] for row in pages.act("query-terminate", id, query=id).rows()]
    pages.get(f"/sql/queries/{id}", 404)
    assert "Type delete" in pages.act("sql-run", status=400, statements="DROP STREAM shown DELETE TOPIC").text
    failed = pages.act("sql-run", "delete", 400, statements="DROP STREAM shown DELETE TOPIC; DROP STREAM shown")
    assert "The statements before it have run" in failed.text


def test_a_read_only_console_changes_nothing_and_hidden_records_stay_hidden(kafka, url):
    with running_console(kafka.bootstrap, sql=url, read_only=True) as address, Browser(address) as browser:
        assert "read-only" in dict(events(browser, "SHOW TABLES; -- ;\nTERMINATE ALL;"))["failed"]
        assert "read-only" in dict(events(browser, "SHOW TABLES; -- \rTERMINATE ALL;"))["failed"]
        browser.preview("sql-run", 403, statements="TERMINATE ALL;")
    with running_console(kafka.bootstrap, sql=url, hidden_records=("orders",)) as address, Browser(address) as browser:
        assert events(browser, "SELECT * FROM sold;") == [("failed", "This console runs no SQL.")]
        browser.preview("sql-run", 403, statements="CREATE STREAM copied AS SELECT * FROM orders;")
        assert "SOLD" in browser.get("/sql/queries").text


def test_a_console_with_logins_refuses_a_server_without(url):
    with (
        testing.kafka(secure=True) as secure,
        running_console(secure.bootstrap, security=secure.access.barnabas, sql=url, login=True) as address,
        Browser(address) as browser,
    ):
        browser.log_in(secure.access.username, secure.access.password)
        assert "has no authentication" in browser.get("/sql/queries", 403).text
        assert events(browser, "SELECT * FROM sold;") == [("failed", "The SQL server has no authentication.")]
        assert "FROM sold" in browser.get("/sql/history").html
        browser.log_in(secure.access.username, secure.access.password)
        assert "FROM sold" not in browser.get("/sql/history").html


def test_a_preview_does_not_repeat_a_connectors_secret(pages):
    assert "sesame" not in pages.preview("sql-run", statements="CREATE SINK CONNECTOR c WITH ('pin' = 'sesame')").html


def exported(browser, statement, kind):
    found = events(browser, statement, export=kind)
    return "".join(json.loads(data)["text"] for name, data in found if name == "part"), dict(found)


def test_a_query_without_a_warning_ends_without_a_word(pages):
    assert dict(events(pages, "SELECT * FROM sold"))["end"] == ""


def test_a_caution_is_noted_and_leaves_an_export_whole(pages):
    query = KSQLDB + "SELECT COLLECT_LIST(qty) FROM orders GROUP BY product EMIT CHANGES LIMIT 1"
    shown, (_, saved) = dict(events(pages, query)), exported(pages, query, "csv")
    assert "COLLECT_LIST keeps at most" in shown["note"]
    assert (saved["note"], saved["save"]) == (shown["note"], "results.csv")


def test_a_comment_ends_at_a_carriage_return(pages):
    assert "rows" in dict(events(pages, "-- all\rSET 'auto.offset.reset'='earliest';\rSELECT * FROM orders"))


def test_an_export_keeps_digits_text_and_zones(pages):
    query = """SELECT -1.50 AS a, 9007199254740993 AS b, CAST('123456789012345678901234567' AS DECIMAL(30, 0)) AS c,
        '=1+"1"' AS d, '' AS e, CAST(NULL AS INT) AS `=f`, CAST('2026-03-29T03:00:00+02:00' AS TIMESTAMP) AS g
        FROM orders LIMIT 1"""
    assert exported(pages, query, "csv")[0] == (
        '\ufeff"A","B","C","D","E","\'=f","G"\r\n'
        '-1.50,"\'9007199254740993","\'123456789012345678901234567","\'=1+""1""","",,2026-03-29T01:00:00.000Z\r\n'
    )
    assert exported(pages, query, "jsonl")[0] == (
        '{"A":-1.50,"B":9007199254740993,"C":123456789012345678901234567,"D":"=1+\\"1\\"","E":"","=f":null,'
        '"G":"2026-03-29T01:00:00.000Z"}\n'
    )


def test_an_export_is_whole_or_says_that_it_is_not(pages, monkeypatch):
    monkeypatch.setattr(editor, "MAX_ROWS", 1)
    for query in "SELECT * FROM orders", "SELECT * FROM orders EMIT CHANGES LIMIT 3":
        text, found = exported(pages, query, "jsonl")
        assert (text.count("\n"), found["save"]) == (3, "results.jsonl")
    _, found = exported(pages, KSQLDB + "SELECT CAST(product AS INT) FROM orders", "csv")
    assert found["save"] == "results-incomplete.csv"
    assert "could not be read" in found["note"]
    monkeypatch.setattr(export, "_MAX_CHARACTERS", 1)
    for query in "SELECT * FROM orders EMIT CHANGES", "PRINT orders", "DROP TABLE sold", "SELECT * FROM orders":
        assert {"failed", "save"} & exported(pages, query, "csv")[1].keys() == {"failed"}


def test_times_name_their_zone(pages):
    time = "2026-03-29T01:00:00.000"
    query = "SELECT STRUCT(t := MAP('k' := ARRAY[CAST('{0}' AS TIMESTAMP)]), s := '{0}') FROM orders LIMIT 1"
    found = dict(events(pages, query.format(time)))
    assert json.loads(json.loads(found["rows"])["rows"][0]["cells"][0]) == {"T": {"k": [f"{time}Z"]}, "S": time}
    assert "names no zone" in found["note"]
    assert dict(events(pages, query.format(f"{time}Z"))).keys() == {"columns", "rows", "end"}
    assert "names no zone" in pages.preview("sql-run", statements=f"INSERT INTO x VALUES ('{time}')").text


def test_names_are_listed_and_completed(pages):
    assert "TOTAL" in pages.get("/sql/sources", q="sold").html
    assert "TOTAL" not in pages.get("/sql/sources", q="qty").html
    found = pages.post("/sql/completions", before="SELECT tot", after=" FROM sold").response.json()
    assert found == {"begun": "tot", "choices": [["total", "column"]]}
    assert pages.post("/sql/completions", before="SELECT 'tot").response.json()["choices"] == []


@pytest.mark.parametrize(
    "statement",
    [
        "CREATE SINK CONNECTOR c WITH ('pin' = 'sesame');",
        "DEFINE x = 'sesame';",
        "SET 'basic.auth.user.info' = 'u:sesame';",
        "INSERT INTO x VALUES ('https://u:sesame@h');",
    ],
)
def test_the_history_keeps_no_secret_and_belongs_to_one_session(pages, statement):
    def remembered(browser):
        return browser.get("/sql").html + browser.get("/sql/history").html

    events(pages, "DESCRIBE mine", draft="DESCRIBE mine")
    assert remembered(pages).count("DESCRIBE mine") == 2
    with Browser(pages.url) as other:
        assert "DESCRIBE mine" not in remembered(other)
    events(pages, statement, draft=statement)
    assert "sesame" not in remembered(pages)
