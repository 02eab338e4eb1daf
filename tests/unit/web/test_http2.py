"""HTTP/2 keeps little in memory, whatever the client and the application do."""

from __future__ import annotations

from collections import defaultdict
from contextlib import asynccontextmanager, suppress
from types import SimpleNamespace

import httpx
import pytest
import trio
from h2 import events
from h2.connection import H2Connection
from h2.errors import ErrorCodes
from hyperframe.frame import DataFrame, GoAwayFrame
from starlette.requests import Request
from starlette.responses import PlainTextResponse
from trio.testing import lockstep_stream_pair, wait_all_tasks_blocked

from barnabas.service.web.http2 import MAX_REQUESTS, WINDOW_BYTES, Http2Connection
from barnabas.service.web.server import WebServer
from barnabas.service.web.settings import WebSettings
from tests.support.logs import capture_logs
from tests.support.security.tls import client_context, server_context
from tests.support.waiting import SECONDS

IDLE, STALL = 1000, 60
ROW = b"x" * 1000


class App:
    def __init__(self):
        self.written = self.running = 0
        self.go = trio.Event()

    async def __call__(self, scope, receive, send):
        self.running += 1
        try:
            await getattr(self, scope["path"][1:])(scope, receive, send)
        finally:
            self.running -= 1

    async def endless(self, scope, receive, send):
        await send({"type": "http.response.start", "status": 200, "headers": []})
        async with trio.open_nursery() as nursery:
            nursery.start_soon(self._write, send)
            while (await receive())["type"] != "http.disconnect":
                pass
            nursery.cancel_scope.cancel()

    async def _write(self, send):
        while True:
            await send({"type": "http.response.body", "body": ROW, "more_body": True})
            self.written += len(ROW)

    async def size(self, scope, receive, send):
        await PlainTextResponse(str(len(await Request(scope, receive).body())))(scope, receive, send)

    async def later(self, scope, receive, send):
        await self.go.wait()
        await self.size(scope, receive, send)

    async def duplex(self, scope, receive, send):
        await send({"type": "http.response.start", "status": 200, "headers": []})
        await self.go.wait()
        sizes = [len(piece) async for piece in Request(scope, receive).stream()]
        await send({"type": "http.response.body", "body": b"%d %d" % (sum(sizes), max(sizes))})

    async def early(self, scope, receive, send):
        await PlainTextResponse("no", 403)(scope, receive, send)

    async def broken(self, scope, receive, send):
        if scope["query_string"]:
            await send({"type": "http.response.start", "status": 200, "headers": []})
        raise RuntimeError("a bug")


class Client:
    """It gives no credit by itself."""

    def __init__(self, stream):
        self.stream, self.h2, self.app = stream, H2Connection(), App()
        self.bodies, self.statuses, self.resets, self.goodbye = defaultdict(bytes), {}, {}, None
        self.reading, self.closed = trio.CancelScope(), trio.Event()
        self.h2.initiate_connection()
        self.h2.increment_flow_control_window(2**30)

    async def read(self):
        with self.reading, suppress(trio.ClosedResourceError):
            async for data in self.stream:
                for event in self.h2.receive_data(data):
                    match event:
                        case events.DataReceived():
                            self.bodies[event.stream_id] += event.data
                        case events.ResponseReceived() | events.InformationalResponseReceived():
                            self.statuses[event.stream_id] = int(dict(event.headers)[b":status"])
                        case events.StreamReset():
                            self.resets[event.stream_id] = event.error_code
                        case events.ConnectionTerminated():
                            self.goodbye = event.error_code

    async def settle(self):
        if data := self.h2.data_to_send():
            await self.stream.send_all(data)
        await wait_all_tasks_blocked()

    async def ask(self, path, *, end=True, method="POST", more=()):
        number = self.h2.get_next_available_stream_id()
        headers = [(":method", method), (":path", path), (":scheme", "http"), (":authority", "localhost")]
        self.h2.send_headers(number, [*headers, *more], end_stream=end)
        await self.settle()
        return number

    async def upload(self, number, most):
        """Sends as long as there is credit, and returns how much that was."""
        sent = 0
        while size := min(self.h2.local_flow_control_window(number), 16384, most - sent):
            self.h2.send_data(number, b"x" * size)
            sent += size
            await self.settle()
        return sent


@asynccontextmanager
async def connected():
    ours, theirs = lockstep_stream_pair()
    client = Client(ours)

    async def serve(first):
        await Http2Connection(client.app, theirs, {}, idle=IDLE, stall=STALL).run(first)
        client.closed.set()

    async with trio.open_nursery() as nursery:
        nursery.start_soon(serve, client.h2.data_to_send())
        nursery.start_soon(client.read)
        await client.settle()
        yield client
        nursery.cancel_scope.cancel()


async def test_a_slow_reader_gets_whole_rows_and_holds_back_only_its_own_response(mock_clock):
    async with connected() as client:
        slow = await client.ask("/endless")
        assert (len(client.bodies[slow]), client.app.written) == (65_000, 65_000)
        assert client.bodies[await client.ask("/size")] == b"0"
        client.h2.increment_flow_control_window(10_000, slow)
        await client.settle()
        assert (len(client.bodies[slow]), client.app.written) == (75_000, 75_000)


async def test_credit_alone_does_not_make_the_server_keep_a_response(autojump_clock):
    async with connected() as client:
        number = await client.ask("/endless")
        client.reading.cancel()
        client.h2.increment_flow_control_window(2**29, number)
        await client.settle()
        assert WINDOW_BYTES < client.app.written < 4 * WINDOW_BYTES
        await client.closed.wait()
        assert (trio.current_time(), client.app.running) == (STALL, 0)


async def test_a_response_that_gets_no_credit_is_given_up(autojump_clock):
    async with connected() as client:
        number = await client.ask("/endless")
        await trio.sleep(STALL / 2)
        assert len(client.bodies[number]) == WINDOW_BYTES
        await trio.sleep(STALL)
        assert (client.resets, client.app.running) == ({number: ErrorCodes.CANCEL}, 0)
        assert client.bodies[await client.ask("/size")] == b"0"


async def test_a_fast_writer_waits_for_the_application_and_holds_back_nobody():
    async with connected() as client:
        waiting = [await client.ask("/later", end=False) for _ in range(3)]
        assert [await client.upload(each, 500_000) for each in waiting] == [WINDOW_BYTES] * 3
        other = await client.ask("/size", end=False)
        assert await client.upload(other, 500_000) == 500_000
        client.app.go.set()
        await client.settle()
        assert await client.upload(waiting[0], 200_000) == 200_000
        client.h2.end_stream(waiting[0])
        await client.settle()
        assert int(client.bodies[waiting[0]]) == WINDOW_BYTES + 200_000


async def test_a_body_that_nobody_wants_is_dropped():
    async with connected() as client:
        number = await client.ask("/early", end=False)
        assert (client.statuses[number], await client.upload(number, 300_000)) == (403, 300_000)


async def test_pings_wait_while_their_answers_are_not_read():
    async with connected() as client:
        client.reading.cancel()
        for _ in range(1000):
            client.h2.ping(b"12345678")
        pings, sent = client.h2.data_to_send(), []

        async def send():
            for _ in range(100):
                await client.stream.send_all(pings)
                sent.append(len(pings))

        async with trio.open_nursery() as nursery:
            nursery.start_soon(send)
            await wait_all_tasks_blocked()
            nursery.cancel_scope.cancel()
        assert sum(sent) < 400_000


async def test_a_request_ends_when_its_client_resets_it_or_leaves():
    async with connected() as client:
        first, _ = await client.ask("/endless"), await client.ask("/endless")
        client.h2.reset_stream(first)
        await client.settle()
        assert client.app.running == 1
        await client.stream.aclose()
        await client.closed.wait()
        assert client.app.running == 0


async def test_requests_that_were_reset_count_until_they_end():
    async with connected() as client:
        for _ in range(MAX_REQUESTS):
            client.h2.reset_stream(await client.ask("/later"))
        number = await client.ask("/later")
        assert (client.resets, client.app.running) == ({number: ErrorCodes.REFUSED_STREAM}, MAX_REQUESTS)


async def test_a_bug_fails_only_its_request():
    with capture_logs() as logs:
        async with connected() as client:
            before, within = await client.ask("/broken"), await client.ask("/broken?late")
            assert (client.statuses[before], client.resets) == (500, {within: ErrorCodes.INTERNAL_ERROR})
            head = await client.ask("/size", method="HEAD")
            assert (client.statuses[head], client.bodies[head]) == (200, b"")
    assert [each["event"] for each in logs] == ["a request failed"] * 2


async def test_an_idle_client_is_told_goodbye(autojump_clock):
    async with connected() as client:
        await client.ask("/later")
        await trio.sleep(3 * IDLE)
        client.app.go.set()
        await client.closed.wait()
        await wait_all_tasks_blocked()
        assert (trio.current_time(), client.goodbye) == (4 * IDLE, ErrorCodes.NO_ERROR)


async def test_a_wrong_frame_ends_the_connection():
    async with connected() as client:
        await client.ask("/endless")
        await client.stream.send_all(bytes(9))
        await client.closed.wait()
        await wait_all_tasks_blocked()
        assert (client.goodbye, client.app.running) == (ErrorCodes.PROTOCOL_ERROR, 0)


async def test_a_client_that_says_goodbye_still_gets_its_responses():
    async with connected() as client:
        number = await client.ask("/later")
        await client.stream.send_all(GoAwayFrame().serialize())
        await client.settle()
        client.app.go.set()
        await client.settle()
        assert client.bodies[number] == b"0"
        await client.stream.send_all(GoAwayFrame(error_code=ErrorCodes.INTERNAL_ERROR).serialize())
        await client.closed.wait()


async def test_a_burst_that_does_not_wait_for_credit_is_taken_once_the_response_has_begun():
    async with connected() as client:
        number = await client.ask("/duplex", end=False)
        for _ in range(200):
            await client.stream.send_all(DataFrame(number, ROW).serialize())
            await client.settle()
            assert client.goodbye is None
        client.h2.end_stream(number)
        await client.settle()
        client.app.go.set()
        await client.settle()
        assert client.bodies[number] == b"200000 %d" % WINDOW_BYTES


async def test_a_client_that_asks_is_told_to_send_its_body():
    async with connected() as client:
        assert client.statuses[await client.ask("/size", end=False, more=[("expect", "100-Continue")])] == 100


async def test_a_client_that_wished_for_an_upgrade_is_seen_to_leave(nursery):
    ended = trio.Event()

    async def silent(scope, receive, send):
        await wait_all_tasks_blocked()
        await send({"type": "http.response.start", "status": 200, "headers": []})
        await send({"type": "http.response.body", "body": ROW, "more_body": True})
        while (await receive())["type"] != "http.disconnect":
            pass
        ended.set()

    url = httpx.URL(await nursery.start(WebServer(silent, WebSettings(http2=True)).serve))
    async with await trio.open_tcp_stream(url.host, url.port) as stream:
        await stream.send_all(b"GET / HTTP/1.1\r\nHost: localhost\r\nConnection: Upgrade\r\nUpgrade: h2c\r\n\r\n")
        got = b""
        while ROW not in got:
            got += await stream.receive_some() or pytest.fail("the server has hung up")
    with trio.fail_after(SECONDS):
        await ended.wait()


@pytest.mark.parametrize("encrypts", [False, True])
async def test_one_port_has_both_versions_behind_the_guards(nursery, encrypts):
    settings = WebSettings(http2=True, max_request_bytes=1000, endless_paths=("/later",))
    context = server_context.__wrapped__()  # the server changes it
    tls, app = SimpleNamespace(context=lambda: context) if encrypts else None, App()
    url = await nursery.start(WebServer(app, settings, tls=tls).serve)
    app.go.set()
    for http2, version in (False, "HTTP/1.1"), (True, "HTTP/2"):
        async with httpx.AsyncClient(
            base_url=url, http1=not http2 or encrypts, http2=http2, verify=client_context(), timeout=None
        ) as http:
            answer = await http.post("/later", content=b"x" * 200_000)
            assert (answer.http_version, answer.text) == (version, "200000")
            assert (await http.post("/size", content=b"x" * 1001)).status_code == 413
        async with httpx.AsyncClient(http1=not http2, http2=http2, verify=client_context(), timeout=None) as http:
            assert (await http.get(f"{url}/size", headers={"host": "other.test"})).status_code == 421
