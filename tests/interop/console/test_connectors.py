"""A connector from pasted JSON, in a real browser."""

from __future__ import annotations

import json

import pytest

from barnabas import testing
from barnabas.client.blocking import Producer
from barnabas.connect.runtime.settings import ALLOWED_PATHS
from tests.support.connect.workers import worker_in_thread
from tests.support.console.chromium import Tab
from tests.support.console.running import running_console
from tests.support.waiting import eventually


def paste_and_transform(tab, file):
    page = tab.page
    config = {"connector.class": "FileStreamSink", "topics": "lines", "file": str(file), "tasks.max": 1}
    tab.go("/connector-classes")
    page.fill("#json", '{"name": "copy"\n "config": {}}')
    page.click("#paste button")
    page.wait_for_selector("#trouble:has-text('Line 2, column 2')")
    tab.check("connector-paste")
    page.fill("#json", json.dumps({"name": "copy", "config": config}))
    page.click("#paste button")
    page.click("summary:text('Value converter')")
    page.select_option("[name='setting:value.converter']", "org.apache.kafka.connect.storage.StringConverter")
    page.click("summary:text('Transforms and predicates')")
    page.select_option("[name='add:transforms']", "org.apache.kafka.connect.transforms.HoistField$Value")
    with page.expect_navigation():
        page.click("button[value='add:transforms']")
    page.fill("[name='setting:transforms.HoistField.field']", "hoisted")
    tab.check("connector-form")
    with page.expect_navigation():
        page.press("[name=name]", "Enter")
    assert page.locator("#confirm").count(), tab.text
    tab.submit()
    eventually(lambda: file.exists() and "hoisted" in file.read_text())
    page.wait_for_selector(".stats dt:text('Lag')")
    tab.check("connector-sink")


@pytest.mark.costly
def test_a_pasted_sink_gets_a_converter_and_a_transform(chromium, tmp_path):
    with testing.kafka(topics=["lines"]) as kafka:
        with Producer(kafka.bootstrap) as producer:
            producer.send("lines", b"one")
        settings = {"bootstrap.servers": kafka.bootstrap, "offset.flush.interval.ms": "50"}
        settings["offset.storage.file.filename"] = str(tmp_path / "offsets")
        settings[ALLOWED_PATHS] = str(tmp_path)
        with (
            worker_in_thread(settings, {}) as worker,
            running_console(kafka.bootstrap, connect=worker.url) as address,
            Tab(chromium, address) as tab,
        ):
            paste_and_transform(tab, tmp_path / "copy.txt")
