"""A page in Chromium follows a topic through a load balancer, while the bridge that serves it is killed."""

import socket
import socketserver
import subprocess
import sys
import threading
from contextlib import ExitStack, contextmanager, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import urlsplit

import pytest

from barnabas import testing
from barnabas.client.blocking import Producer
from tests.support.console import chromium as driver

pytestmark = [pytest.mark.costly, pytest.mark.skipif(driver.PROGRAM is None, reason=driver.MISSING)]

FOLLOW = """url => new Promise(opened => {
    window.got = [];
    const events = new EventSource(url);
    events.onmessage = event => got.push(JSON.parse(event.data).value);
    events.addEventListener("position", opened);
})"""
PRODUCE = """url => fetch(url, {
    method: "POST",
    headers: {"Content-Type": "application/vnd.kafka.json.v2+json"},
    body: JSON.stringify({records: [{value: 300}]}),
}).then(response => response.status, () => "blocked")"""


class Page(BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.send_header("Content-Type", "text/html")
        self.end_headers()

    def log_message(self, *_):
        pass


class Balancer(socketserver.BaseRequestHandler):
    """Each connection goes to the first bridge that accepts it."""

    def handle(self):
        for port in self.server.ports:
            with suppress(ConnectionRefusedError), socket.create_connection(("127.0.0.1", port)) as bridge:
                sending = threading.Thread(target=copy, args=(self.request, bridge))
                sending.start()
                copy(bridge, self.request)
                sending.join()
                return


def copy(source, target):
    with suppress(OSError):
        while data := source.recv(65536):
            target.sendall(data)
    with suppress(OSError):
        target.shutdown(socket.SHUT_RDWR)


@contextmanager
def serving(handler, ports=()):
    with ThreadingHTTPServer(("127.0.0.1", 0), handler) as server:
        server.ports = ports
        threading.Thread(target=server.serve_forever).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()


@contextmanager
def bridge_process(bootstrap, origin):
    settings = ["listeners=127.0.0.1:0", f"bootstrap.servers={bootstrap}", f"access.control.allow.origin={origin}"]
    command = [sys.executable, "-m", "barnabas.cli", "bridge", *(f"--override={each}" for each in settings)]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        try:
            ready = next(line for line in process.stdout if line.startswith("ready: bridge.url="))
            yield process, urlsplit(ready.strip().partition("=")[2]).port
        finally:
            process.terminate()


def test_a_page_gets_each_record_once_across_the_kill_of_its_bridge():
    with ExitStack() as stack:
        kafka = stack.enter_context(testing.kafka(topics={"orders": 3}))
        producer = stack.enter_context(Producer(kafka.bootstrap))
        origin, foreign = (stack.enter_context(serving(Page)) for _ in range(2))
        bridges, ports = zip(
            *(stack.enter_context(bridge_process(kafka.bootstrap, origin)) for _ in range(2)), strict=True
        )
        url = f"{stack.enter_context(serving(Balancer, ports))}/topics/orders"
        page = stack.enter_context(driver.chromium()).new_page()
        page.set_default_timeout(120_000)
        page.goto(foreign)
        assert page.evaluate(PRODUCE, url) == "blocked"
        page.goto(origin)
        page.evaluate(FOLLOW, f"{url}/events")
        for number in range(300):
            producer.send("orders", b"%d" % number, partition=number % 3)
            if number == 50:
                page.wait_for_function("got.length > 50")
            if number == 100:
                bridges[0].kill()
        assert page.evaluate(PRODUCE, url) == 200
        page.wait_for_function("got.length > 300")
        got = page.evaluate("got")
        bridges[1].terminate()
        assert bridges[1].wait() == 0
    assert sorted(got) == list(range(301))
    got.remove(300)
    assert sorted(got, key=lambda each: each % 3) == sorted(range(300), key=lambda each: each % 3)
