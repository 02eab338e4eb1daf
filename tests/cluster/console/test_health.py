"""The overview and the doctor tell of failed programs, and never show as fine what they could not check."""

from __future__ import annotations

import json
from types import SimpleNamespace

from msgspec.structs import replace

from barnabas.console.overview import checkup
from barnabas.operations.doctor import services
from tests.support.cli.command_harness import run_here
from tests.support.console.browser import Browser
from tests.support.console.running import running_console
from tests.support.console.scenes import Scenes
from tests.support.streams.reports import busy_instance, publish, shop


def test_failed_and_silent_applications_and_a_group_beyond_the_end(kafka, monkeypatch):
    monkeypatch.setattr("barnabas.console.overview.area._MAX_FINDINGS", 1000)
    broken, vanished = shop("broken"), shop("vanished")
    publish(kafka, broken, busy_instance(broken, state="failed", error="cannot parse zebra"))
    publish(kafka, vanished, replace(busy_instance(vanished), reported_at=1.0))
    with Scenes(kafka.bootstrap) as scenes:
        scenes.commit("ahead", topic := scenes.topic("short"), 11)
        told = json.loads(run_here("doctor", "--between", "0", "--json", "--bootstrap", kafka.bootstrap).stdout)
        found = {each["entity"]: each for each in told["findings"]}
        entities = ("application broken", "application vanished", "group ahead")
        assert [found[each]["severity"] for each in entities] == ["error", "warning", "error"]
        with running_console(kafka.bootstrap) as url, Browser(url) as console:
            page = console.until("/", "Checked at")
        assert all(found[each]["problem"] in page.text for each in entities)
        assert "zebra" in page.text
        with running_console(kafka.bootstrap, hidden_records=("pay*",)) as url, Browser(url) as console:
            assert "zebra" not in console.until("/", "application broken").html
        scenes.admin.delete_topics([topic, "broken-status", "vanished-status"])


def test_a_failed_connector_and_query_are_named_without_their_errors(kafka, monkeypatch):
    failed = {"connector": {"state": "FAILED", "trace": "jdbc:x://h/d?password=sesame"}, "tasks": []}
    queries = [{"id": "Q", "statusCount": {"ERROR": 1}}, {"id": "R", "statusCount": {"UNRESPONSIVE": 1}}]
    answers = {
        "/connectors?expand=status": {"copy": {"status": failed}},
        "/healthcheck": {"isHealthy": True},
        "/ksql": [{"queries": queries}],
    }

    async def ask(self, path, *_, **__):
        return SimpleNamespace(status=200, headers=[], body=json.dumps(answers.get(path, {})).encode())

    monkeypatch.setattr(services._Visit, "ask", ask)
    monkeypatch.setattr("barnabas.console.overview.area._MAX_FINDINGS", 1000)
    unused = f"http://{kafka.bootstrap}"
    with running_console(kafka.bootstrap, connect=unused, sql=unused) as url, Browser(url) as console:
        page = console.until("/", "the connector failed")
    assert all(link in page.html for link in ("/connectors/copy", "/sql/queries/Q", "/sql/queries/R"))
    assert "sesame" not in page.html


def test_an_overdue_check_is_not_shown_as_fine(kafka, monkeypatch):
    async def nothing(*_):
        return []

    monkeypatch.setattr(checkup, "_cluster", nothing)
    monkeypatch.setattr(checkup, "_streams", nothing)
    with running_console(kafka.bootstrap) as url, Browser(url) as console:
        console.until("/", "Nothing is wrong")
        monkeypatch.setattr(checkup, "_OVERDUE_SECONDS", -3600)
        text = console.get("/").text
    assert ("Still being checked: the services" in text, "Nothing is wrong" in text) == (True, False)
