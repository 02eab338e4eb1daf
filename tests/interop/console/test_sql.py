"""The SQL editor in a real browser."""

from __future__ import annotations

import json

import pytest

from barnabas import testing
from tests.support.console.browser import MARKUP
from tests.support.console.chromium import Tab
from tests.support.console.running import running_console
from tests.support.sql.rest import Rest, server_in_thread
from tests.support.waiting import eventually

CREATE = """\
CREATE STREAM orders (product STRING, qty INT, price DECIMAL(6, 2))
  WITH (kafka_topic='orders', value_format='JSON', partitions=1);
CREATE TABLE revenue AS SELECT product, SUM(qty * price) AS total FROM orders GROUP BY product;"""


@pytest.mark.costly
def test_declare_watch_and_stop(chromium):
    with (
        testing.embedded() as bootstrap,
        server_in_thread(bootstrap) as url,
        Rest(url) as rest,
        running_console(bootstrap, sql=url) as address,
        Tab(chromium, address) as tab,
    ):
        page = tab.page

        def run(text):
            page.fill("#statements", text)
            page.press("#statements", "Control+Enter")

        tab.go("/sql")
        run(CREATE)
        page.wait_for_selector("#confirm")
        tab.check("sql-preview")
        tab.submit()
        assert page.input_value("#statements") == CREATE

        run("SELECT *, qty * price AS total FROM orders EMIT CHANGES;")
        page.wait_for_selector("#state:text('live')")
        rows = [{"target": "orders"}, {"product": "tea", "qty": 2, "price": 3.5}, {"product": MARKUP, "qty": 1}]
        rest.post("/inserts-stream", content="\n".join(map(json.dumps, rows)))
        page.wait_for_selector("#rows tr:nth-child(2)")
        assert page.locator("#rows td").all_inner_texts() == [MARKUP, "1", "null", "null", "tea", "2", "3.50", "7.00"]
        tab.check("sql-live")
        page.click("#stop")
        eventually(lambda: rest.open_queries() == [])

        page.fill("#statements", "SELECT price FROM ord")
        page.keyboard.press("Control+Space")
        page.wait_for_selector("#choices [aria-selected=true]:has-text('orders')")
        tab.check("sql-completion")
        page.keyboard.press("Enter")
        page.keyboard.insert_text(" WHE")
        page.keyboard.press("R")
        page.wait_for_selector("#choices [aria-selected=true]:has-text('WHERE')")
        page.keyboard.press("Tab")
        page.keyboard.insert_text(" 2 = ")
        page.press("#sources [data-insert=QTY]", "Enter")
        assert page.input_value("#statements") == "SELECT price FROM orders WHERE 2 = QTY"
        assert page.locator("#colours .keyword").all_text_contents() == ["SELECT", "FROM", "WHERE"]
        with page.expect_download() as download:
            page.click("text=Export CSV")
        assert download.value.path().read_bytes() == '\ufeff"PRICE"\r\n3.50\r\n'.encode()
        page.wait_for_selector("#history button:has-text('QTY') >> text=WHERE")
        page.click("#history button:has-text('CREATE')")
        assert page.input_value("#statements").endswith(f"QTY\n\n{CREATE}")
        assert page.evaluate("sessionStorage.length + localStorage.length") == 0

        run("SELECT *\nFORM orders;")
        page.wait_for_selector("#trouble:has-text('line 2, column 1')")
        assert page.evaluate("document.activeElement.selectionStart") == len("SELECT *\n")
        page.fill("#statements", "DESCRIBE revenue; DROP TABLE revenue;")
        page.evaluate("document.activeElement.setSelectionRange(0, 17)")
        page.click("#run")
        page.wait_for_selector("#report td:text('TOTAL')")
        tab.check("sql-report")

        page.click(".tabs >> text=Queries")
        page.wait_for_selector("#queries td")
        tab.check("sql-queries")
        page.click("#queries td a >> nth=0")
        page.wait_for_selector("text=Terminate")
        tab.check("sql-query")
