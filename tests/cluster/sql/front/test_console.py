"""The console's editor and its pages of queries."""

from __future__ import annotations

import json

import pytest

from barnabas import testing
from tests.support.console.browser import MARKUP, Browser
from tests.support.console.running import running_console


@pytest.fixture(scope="module")
def pages(kafka, url):
    with running_console(kafka.bootstrap, sql=url) as address, Browser(address) as browser:
        yield browser


def events(browser, statements):
    parts = browser.post("/sql/results", statements=statements, **{"from": "earliest"}).html.split("event: ")[1:]
    return [(part.partition("\n")[0], part.partition("data: ")[2].partition("\n\n")[0]) for part in parts]


def test_a_query_and_a_question_run_at_once(pages):
    (_, columns), (_, rows), (last, _) = events(pages, "-- tea\r\nSELECT * FROM sold WHERE product = 'tea'")
    assert json.loads(columns) == {"columns": [["PRODUCT", "STRING"], ["TOTAL", "INTEGER"]], "live": False}
    assert (json.loads(rows), last) == ({"rows": [{"cells": ["tea", "5"], "deleted": False}], "count": 1}, "end")
    assert "<td>SOLD</td>" in dict(events(pages, "SHOW TABLES;"))["report"]
    assert dict(events(pages, "\n SELECT * FROM;"))["failed"].startswith("line 2, column 15: ")
    scan = "SET 'ksql.query.pull.table.scan.enabled' = '{}'; -- why\n SELECT * FROM sold"
    assert "rows" in dict(events(pages, scan.format("true")))
    assert dict(events(pages, scan.format("false")))["failed"].startswith("line 2, column 2: ")
    assert "runs alone" in dict(events(pages, "SHOW TABLES; SELECT * FROM sold;"))["failed"]


def test_the_editor_mentions_records_that_have_failed(pages):
    assert "could not be read" in dict(events(pages, "SELECT CAST(product AS INT) FROM orders"))["end"]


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
        assert "report" in dict(events(browser, "SHOW TABLES; -- \rTERMINATE ALL;"))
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
        assert "has no login" in browser.get("/sql/queries", 403).text
        assert events(browser, "SELECT * FROM sold;") == [("failed", "The SQL server has no login.")]
