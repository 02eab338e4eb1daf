"""What web/ does before a page is made: the Host check, headers, limits, health, metrics, a proxy's prefix."""

from __future__ import annotations

import socket
from contextlib import suppress

import httpx
import pytest

from barnabas.console.frame import AS_USER, Area, Page
from barnabas.service.web import server
from barnabas.service.web.settings import WebSettings
from tests.support.console.browser import Browser
from tests.support.console.running import running_console
from tests.support.console.sample_area import sample_area
from tests.support.waiting import eventually


def started(**web):
    return running_console("127.0.0.1:1", areas=[sample_area([])], web=WebSettings(**web))


@pytest.fixture(scope="module")
def browser():
    with started(allowed_hosts=("kafka.test",), max_request_bytes=1000) as url, Browser(url) as opened:
        yield opened


@pytest.mark.parametrize(
    ("host", "status"),
    [
        ("localhost:1", 200),
        ("[::1]:80", 200),
        ("KAFKA.test", 200),
        ("other.test", 421),
        ("127.0.0.1.test", 421),
        ("[", 421),
    ],
)
def test_only_known_host_names_get_pages(browser, host, status):
    for path in ("/test/jobs", "/metrics", "/static/base.css"):
        assert browser.http.get(path, headers={"host": host}).status_code == status
    assert browser.http.get("/health/ready", headers={"host": host}).status_code == 200


def test_every_answer_has_the_policy_and_is_counted(browser):
    for path in ("/test/jobs", "/test/nothing", "/static/console.js", "/static/nothing"):
        headers = browser.http.get(path).headers
        assert headers["content-security-policy"].startswith("default-src 'none'; script-src 'self';")
        assert headers["x-content-type-options"] == "nosniff"
    assert browser.get("/jobs").response.headers["cache-control"] == "no-store"
    assert 'barnabas_web_requests_total{status="404"} 2.0' in browser.http.get("/metrics").text


def test_a_large_body_is_refused_with_and_without_its_length(browser):
    form = {"content-type": "application/x-www-form-urlencoded"}
    for content in (b"a=" + b"x" * 2000, iter([b"a=1&" * 200] * 2)):
        answer = browser.http.post("/test/do/remove", content=content, headers=form)
        assert (answer.status_code, "barnabas.http.max.request.bytes" in answer.text) == (413, True)


def test_an_answer_before_the_body_says_that_the_connection_ends(browser):
    with socket.create_connection(("127.0.0.1", browser.http.base_url.port)) as connection:
        connection.sendall(b"POST /test/do/remove HTTP/1.1\r\nHost: localhost\r\nContent-Length: 2000\r\n\r\n")
        assert b"\r\nconnection: close\r\n" in connection.recv(65536).lower()


def test_connections_are_bounded():
    def is_served():
        try:
            return browser.http.get("/health/live", headers={"connection": "close"}).is_success
        except httpx.TransportError:
            return False

    with started(max_connections=1) as url, Browser(url) as browser:
        with socket.create_connection(("127.0.0.1", httpx.URL(url).port)) as first:
            first.sendall(b"GET /test/sample/stream HTTP/1.1\r\nHost: localhost\r\n\r\n")
            assert first.recv(12) == b"HTTP/1.1 200"
            assert not is_served()
        eventually(is_served)
        with socket.create_connection(("127.0.0.1", httpx.URL(url).port)) as unread, suppress(ConnectionError):
            unread.sendall(
                b"POST /test/jobs/a HTTP/1.1\r\nHost: other.test\r\nTransfer-Encoding: chunked\r\n\r\n"
                + b"1\r\nx\r\n" * 100
            )
            unread.recv(12)
        eventually(is_served, "a body that nobody has read does not keep its connection")


@pytest.mark.parametrize("path", ["/kafka/test/do/remove", "/test/do/remove"], ids=["kept", "removed"])
def test_behind_a_proxy_all_links_have_the_prefix(path):
    with started(public_url="https://proxy.test/kafka/") as url, Browser(url) as browser:
        answer = browser.http.get(path, headers={"host": "proxy.test"})
        first = browser.http.get("/kafka", follow_redirects=False)
    assert first.headers["location"] == "/kafka/test/"
    assert {"Path=/kafka/", "Secure"} <= set(answer.headers["set-cookie"].split("; "))
    assert answer.headers["set-cookie"].startswith("__Secure-")
    assert answer.text.count('="/') == answer.text.count('="/kafka/') > 5


def test_a_wish_for_http_2_is_ignored(browser):
    wish = {"connection": "Upgrade, HTTP2-Settings", "upgrade": "h2c", "http2-settings": ""}
    assert browser.http.get("/health/live", headers=wish).status_code == 200


def test_a_client_that_stops_reading_loses_its_connection(monkeypatch):
    async def endless(visit):
        async def work(send):
            try:
                while True:
                    await send("x" * 100_000)
            finally:
                ended.append(True)

        return visit.events(work)

    ended = []
    monkeypatch.setattr(server, "_STALL_SECONDS", 0.2)
    with (
        running_console("127.0.0.1:1", areas=[Area("endless", "Endless", [Page("/endless", endless, AS_USER)])]) as url,
        socket.create_connection(("127.0.0.1", httpx.URL(url).port)) as stalled,
    ):
        stalled.sendall(b"GET /test/endless HTTP/1.1\r\nHost: localhost\r\n\r\n")
        eventually(lambda: ended)


def test_forms_and_previews_are_bounded():
    done = []
    with running_console("127.0.0.1:1", areas=[sample_area(done)]) as url, Browser(url) as one, Browser(url) as other:
        assert "larger than 65,536 bytes" in one.post("/login", 413, **{f"f{n}": "x" * 1000 for n in range(70)}).text
        name = "a&=+% é😀" * 5000 + "z"
        one.act("remove", name, name=name)
        assert done == [f"{name} 1"]
        old = one.preview("remove", name="old", more="x" * 2_100_000)
        new = other.preview("remove", name="new", more="x" * 2_100_000)
        one.agree(old, "old", 409)
        other.agree(new, "new")


def test_names_and_numbers_that_kafka_cannot_carry_are_mistakes(console):
    long = "x" * 33_000
    for path in (f"/topics/{long}", f"/topics/{long}/records"):
        assert "cannot carry" in console.get(path, 400).text
    assert "cannot carry" in console.get(f"/groups/{long}").text
    console.preview("topic-create", 400, topic=long)
    console.get(f"/brokers/{'9' * 5000}", 404)
