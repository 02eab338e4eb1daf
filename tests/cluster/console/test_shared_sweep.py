"""Many browsers cost the cluster no more than one, and a lost broker leaves the pages usable."""

from contextlib import ExitStack
from functools import partial

import pytest

from barnabas import testing
from barnabas.client import blocking
from barnabas.client.admin import NewTopic
from barnabas.client.network.connection import ClientConnection
from barnabas.console.overview import checkup
from barnabas.console.sweep import brokers, shared, sweep
from tests.support.console.browser import Browser
from tests.support.console.running import running_console
from tests.support.waiting import eventually

PAGES = ("/", "/topics", "/topics?sort=-size", "/flow", "/topics/counted", "/topics/counted/groups")


def test_ten_sessions_send_no_request_that_one_has_not_sent(kafka, monkeypatch):
    kafka.create_topic("counted")
    monkeypatch.setattr(shared, "Sweep", partial(sweep.Sweep, interval=3600))
    monkeypatch.setattr(sweep, "_SECOND_PASS_AFTER", 3600)
    monkeypatch.setattr(sweep, "_LONGEST_PAUSE", 3600)
    monkeypatch.setattr(checkup, "_LONGEST_INTERVAL", 3600)
    monkeypatch.setattr(checkup, "_INTERVAL", 3600)
    sent, send = [], ClientConnection.send

    def counting(connection, message, *arguments, **named):
        if connection._core._client_id == "counted-console":
            sent.append(message.NAME)
        return send(connection, message, *arguments, **named)

    monkeypatch.setattr(ClientConnection, "send", counting)
    with running_console(kafka.bootstrap, security={"client_id": "counted-console"}) as url, ExitStack() as stack:
        browsers = [stack.enter_context(Browser(url)) for _ in range(10)]
        browsers[0].until("/", "Checked at")
        of_one = list(sent)
        for browser in browsers:
            for page in PAGES:
                assert "As of" in browser.get(page).text
    assert of_one.count("ListGroupsRequest") == 1
    assert sent == of_one


@pytest.fixture
def quick(monkeypatch):
    monkeypatch.setattr(shared, "Sweep", partial(sweep.Sweep, interval=0.3))
    monkeypatch.setattr(sweep, "_TIMES_ITS_COST", 1)
    monkeypatch.setattr(brokers, "TIMEOUT", 2.0)


@pytest.mark.costly
def test_a_paused_broker_then_a_dead_one_and_then_a_dead_cluster_leave_the_pages_usable(quick):
    with testing.cluster(brokers=2, settings={"broker.session.timeout.ms": 600_000}) as cluster:
        with blocking.Admin(cluster.bootstrap) as admin, blocking.Producer(cluster.bootstrap) as producer:
            admin.create_topics([NewTopic("on-one", assignments=[[1]]), NewTopic("on-two", assignments=[[2]])])
            for name in ("on-one", "on-two"):
                producer.send(name, b"x")
        with running_console(cluster.bootstrap) as url, Browser(url) as browser:
            browser.until("/", "2 of 2")

            cluster.node(1).pause()
            page = browser.until("/topics", "could not read broker 1")
            assert [(row[0], row[3]) for row in page.rows()] == [("on-one", "–"), ("on-two", "1")]
            assert "Broker 1 no answer" in browser.until("/", "it does not answer").text

            cluster.node(1).kill()
            assert browser.until("/topics", "on-one 1 offline", show="unhealthy").rows()[0][0] == "on-one 1 offline"
            assert "if it is running, its log says why" in browser.until("/", "is fenced").text
            assert browser.get("/topics/on-one").rows()[0][1] == "none"

            cluster.node(2).kill()
            assert len(browser.until("/topics", "The cluster does not answer").rows()) == 2
            cluster.node(2).start()
            eventually(lambda: "The cluster does not answer" not in browser.get("/topics").text)
