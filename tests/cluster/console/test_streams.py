"""The console lists streams applications, draws them, resets them, and trusts nothing in their status."""

import itertools
import re

from msgspec.structs import replace

from barnabas.client.blocking import Producer
from barnabas.streams.status import Restore, StepStatus, TaskStatus
from barnabas.streams.topology.description import StepDescription
from tests.support.console.browser import MARKUP, Browser
from tests.support.console.running import running_console
from tests.support.streams.reports import busy_instance, publish, shop


def test_an_application_is_listed_and_drawn_with_rates_lag_and_restores(kafka, console):
    description = shop("drawn")
    publish(kafka, description, busy_instance(description))
    listed = console.until("/streams", "drawn", q="drawn")
    assert listed.rows()[-1][:5] == ["drawn", "restoring 3,000 offsets left", "1", "4,500/s", "1,240"]
    page = console.get("/streams/drawn")
    assert "topic · 1,500/s · lag 1,240" in page.html
    assert "sum · restoring 25% · 12 late" in page.html
    assert re.search(r"2023-11-14.{1,30}the task of orders-1", page.text, re.DOTALL)
    assert page.html.count("topology-line look-up") == 2
    corners = [(int(x), int(y)) for x, y in re.findall(r'<rect x="(\d+)" y="(\d+)"', page.html)]
    assert len(corners) == len(description.steps) - 1, "both ends of the repartition topic are one box"
    assert all(a[1] != b[1] or abs(a[0] - b[0]) > 250 for a, b in itertools.combinations(corners, 2))
    assert "still runs" in console.preview("streams-reset", application="drawn", status=None).text


def test_a_stopped_application_can_be_reset(kafka, console):
    publish(kafka, shop("idle"))
    kafka.create_topic("idle-spent-changelog")
    assert "Delete the topic idle-spent-changelog" in console.preview("streams-reset", application="idle").text
    assert "Reset idle." in console.act("streams-reset", confirm="idle", application="idle").text
    assert "no streams application idle" in console.get("/streams/idle", status=404).text


def test_markup_and_absurd_numbers_in_a_status_are_only_shown(kafka, console):
    steps = (StepDescription(MARKUP, MARKUP, MARKUP, ("nobody",), MARKUP, (MARKUP,)),)
    description, huge = replace(shop("odd"), steps=steps), 10**400
    task = TaskStatus(
        sub_topology=MARKUP,
        partition=huge,
        role="active",
        is_restoring=True,
        lags={"orders": huge},
        restores=[Restore("spent", -huge, 0, huge)],
        waits_for=MARKUP,
    )
    figures = {MARKUP: StepStatus(received=huge, rate=1.7e308, late=-1)}
    odd = busy_instance(description, name=MARKUP, error=MARKUP, tasks=[task], steps=figures, commits=huge)
    publish(kafka, description, odd, replace(odd, name="old", reported_at=-1.7e308))
    page = console.get("/streams/odd")
    assert (MARKUP in page.text, MARKUP in page.html, "<rect" in page.html) == (True, False, True)
    console.until("/streams", "odd", q="odd")


def test_a_circle_is_drawn_and_errors_are_hidden_with_the_records(kafka):
    steps = (StepDescription("a", "map", "a", ("b",)), StepDescription("b", "map", "a", ("a",)))
    description = replace(shop("circle"), steps=steps)
    publish(kafka, description, busy_instance(description, state="failed", error="cannot read 4111-1111"))
    with running_console(kafka.bootstrap, hidden_records=("orders",)) as url, Browser(url) as console:
        text = console.get("/streams/circle").text
    assert ("flow downwards" in text, "web-1 has failed" in text, "4111" in text) == (True, True, False)


def test_a_status_that_is_no_text_or_too_deep_is_not_an_application(kafka, console):
    for name, value in {"bytes": b'{"name": "\xff"}', "deep": b'{"more":' + b"[" * 200_000}.items():
        publish(kafka, shop(name))
        with Producer(kafka.bootstrap) as producer:
            producer.send(f"{name}-status", value, key=b"instance/a")
        assert "no streams application" in console.get(f"/streams/{name}", status=404).text
