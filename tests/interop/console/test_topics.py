"""The overview, the topics and the flow in a real browser."""

import re

import pytest

from barnabas.client import blocking
from barnabas.client.admin import NewTopic
from barnabas.client.schemas import Schema
from barnabas.client.schemas.rest import SchemaRegistry
from tests.support.console.browser import MARKUP

TOPIC, GROUP, QUEUE = "seen.orders", f"seen-{MARKUP}", "seen-workers"


@pytest.fixture(scope="module")
def orders(site):
    with blocking.Admin(site.bootstrap) as admin, blocking.Producer(site.bootstrap) as producer:
        admin.create_topics([NewTopic(TOPIC, 2, 1)])
        for partition in (0, 0, 0, 1):
            producer.send(TOPIC, b"x", partition=partition)
        admin.alter_group_offsets(GROUP, {(TOPIC, 0): 1, (TOPIC, 1): 0})
        admin.alter_share_group_offsets(QUEUE, {(TOPIC, 0): 2, (TOPIC, 1): 1})
    schema = Schema('{"type":"enum","name":"Size","doc":"<img src=x onerror=alert(1)>","symbols":["S"]}')
    SchemaRegistry(site.registry).blocking.register(f"{TOPIC}-value", schema)


def cells(tab):
    return [row.locator("td").all_inner_texts() for row in tab.page.locator("tbody tr").all()]


def follow(tab, name, within="main"):
    with tab.page.expect_navigation():
        tab.page.locator(within).get_by_role("link", name=name, exact=True).first.click()


@pytest.mark.costly
@pytest.mark.turns("site")
def test_from_the_list_through_a_topic_to_the_flow(tab, orders):
    tab.go(f"/topics?q={TOPIC}")
    tab.page.locator("tbody td:last-child", has_text=re.compile("^4$")).wait_for()  # the page keeps itself up to date
    [[_, partitions, _, records, size, *_]] = cells(tab)
    assert (partitions, records, size.endswith(" B")) == ("2", "4", True)
    tab.check("topics")
    follow(tab, TOPIC)
    assert [row[5] for row in cells(tab)] == ["3", "1"]
    tab.check("topic")
    for title, text in (
        ("Settings", "retention.ms"),
        ("Tiers", "brokers' disks"),
        ("Permissions", "ACL"),
        ("Schema", "<img"),
    ):
        follow(tab, title, ".tabs")
        assert text in tab.text
    tab.check("topic-schema")
    follow(tab, "Groups", ".tabs")
    assert [(row[0], row[1], row[4]) for row in cells(tab)] == [(GROUP, "classic", "3"), (QUEUE, "queue", "1")]
    assert all(row[5].endswith(("s", "min")) for row in cells(tab))
    follow(tab, "Show in the flow")
    assert tab.page.locator(".flow-line").count() == 2
    tab.check("flow")
    tab.page.locator(".flow-box", has_text=QUEUE).focus()
    with tab.page.expect_navigation():
        tab.page.keyboard.press("Enter")
    assert [row[:3] for row in cells(tab)] == [[TOPIC, QUEUE, "1"]]


@pytest.mark.turns("site")
def test_the_overview_fills_itself(tab, orders):
    tab.go("/")
    tab.page.get_by_text("Checked at").wait_for()
    tab.page.wait_for_function("() => document.querySelectorAll('.chart-line').length == 2")
    assert "Broker 1" in tab.text
    assert "leader" in tab.text
    assert "could not" not in tab.page.inner_text("#overview")
    tab.check("overview")


@pytest.mark.costly
@pytest.mark.turns("site")
def test_a_topic_from_its_creation_to_its_deletion(tab, site):
    name = "seen.brief"
    tab.go("/topics")
    follow(tab, "Create topic")
    tab.page.fill("[name=topic]", name)
    tab.page.fill("[name=partitions]", "1")
    tab.page.fill("[name=settings]", "retention.ms=3600000")
    tab.check("topic-create")
    tab.submit()
    assert f"barnabas topic create {name} --partitions 1 --set retention.ms=3600000" in tab.text
    with blocking.Producer(site.bootstrap) as producer:
        for _ in range(3):
            producer.send(name, b"x")

    follow(tab, "Add partitions")
    tab.page.fill("[name=partitions]", "2")
    tab.submit(confirm=name)
    assert [row[5] for row in cells(tab)] == ["3", "0"]

    follow(tab, "Delete old records")
    tab.page.select_option("[name=before]", "offset")
    tab.page.fill("[name=value]", "2")
    tab.submit(confirm=name)
    assert [row[3] for row in cells(tab)] == ["2", "0"]

    follow(tab, "Delete topic")
    tab.submit(confirm=name)
    assert f"Deleted the topic {name}" in tab.text
    assert name not in [row[0] for row in cells(tab)]
