"""Requests with bodies: lengths, chunks, limits, and clients that wait, stall or contradict themselves."""

from __future__ import annotations

from collections.abc import AsyncIterator

import pytest
import trio
import trio.testing

from barnabas.net.memory import MemoryNetwork
from barnabas.net.transport import Network, TcpNetwork, Transport
from barnabas.runtime.http.server import HttpLimits, HttpRequest, HttpResponse, HttpServer

LIMITS = HttpLimits(max_body_bytes=1000)


class Echo:
    """Answers with what it read; does not read what is sent to /unread."""

    def __init__(self) -> None:
        self.requests: list[HttpRequest] = []

    async def handle(self, request: HttpRequest) -> HttpResponse:
        self.requests.append(request)
        if request.path == "/unread":
            return HttpResponse(200, "text/plain", b"unread")
        if request.path == "/broken":
            raise FileNotFoundError("schemas")
        limit = 2 if request.path == "/two" else None
        if request.path == "/twice":
            await request.read()
        return HttpResponse(201, "text/plain", await request.read(limit), (("X-Echo", "yes"),))


class Client:
    """Sends bytes, and reads until the server closes."""

    def __init__(self, transport: Transport) -> None:
        self.transport = transport

    async def send(self, data: bytes) -> None:
        view = memoryview(data)
        while view:
            view = view[self.transport.send_nowait([view]) :]
            if view:
                await self.transport.wait_writable()

    async def receive(self, until: bytes = b"") -> bytes:
        received, view = bytearray(), memoryview(bytearray(65536))
        while not (until and received.endswith(until)) and (count := await self.transport.recv_into(view)):
            received += view[:count]
        return bytes(received)

    async def ask(self, data: bytes) -> bytes:
        await self.send(data)
        return await self.receive()


async def serve(nursery: trio.Nursery, network: Network, echo: Echo) -> Client:
    server = HttpServer(network, "127.0.0.1:0", echo.handle, LIMITS)
    await server.bind()
    nursery.start_soon(server.serve)
    return Client(await network.connect("127.0.0.1", server.port))


@pytest.fixture
def echo() -> Echo:
    return Echo()


@pytest.fixture
async def client(nursery: trio.Nursery, echo: Echo) -> Client:
    return await serve(nursery, MemoryNetwork(), echo)


@pytest.fixture
async def tcp(nursery: trio.Nursery, echo: Echo) -> AsyncIterator[Client]:
    client = await serve(nursery, TcpNetwork(), echo)
    yield client
    client.transport.close()


def post(*headers: str, path: str = "/", body: bytes = b"", close: bool = True) -> bytes:
    lines = [f"POST {path} HTTP/1.1", "Host: x", *(["Connection: close"] if close else []), *headers, "", ""]
    return "\r\n".join(lines).encode() + body


CHUNKED = "Transfer-Encoding: chunked"
BODIES = {
    "by length": post("Content-Length: 11", body=b"hello world"),
    "in chunks": post(CHUNKED, body=b"5\r\nhello\r\n6;x=y\r\n world\r\n0\r\nTrailer: z\r\n\r\n"),
}


@pytest.mark.parametrize("data", BODIES.values(), ids=BODIES)
async def test_a_body_is_read(client: Client, echo: Echo, data: bytes) -> None:
    answer = await client.ask(data)
    assert answer.startswith(b"HTTP/1.1 201 Created\r\n")
    assert b"X-Echo: yes" in answer
    assert answer.endswith(b"\r\n\r\nhello world")
    assert (echo.requests[0].method, echo.requests[0].header("HOST")) == ("POST", "x")
    assert echo.requests[0].header("Accept") is None


async def test_a_body_may_be_read_again(client: Client) -> None:
    assert (await client.ask(post("Content-Length: 5", path="/twice", body=b"hello"))).endswith(b"\r\n\r\nhello")


@pytest.mark.parametrize("data", BODIES.values(), ids=BODIES)
async def test_a_body_that_comes_byte_by_byte(client: Client, data: bytes) -> None:
    for byte in data:
        await client.send(bytes([byte]))
        await trio.testing.wait_all_tasks_blocked()
    assert (await client.receive()).endswith(b"\r\n\r\nhello world")


async def test_a_target_has_a_path_and_a_query(client: Client, echo: Echo) -> None:
    await client.ask(post("Content-Length: 0", path="/subjects/a%2Fb?deleted=true&x=?"))
    assert (echo.requests[0].path, echo.requests[0].query) == ("/subjects/a%2Fb", "deleted=true&x=?")


async def test_pipelined_requests_are_answered_in_order(client: Client) -> None:
    parts = [post("Content-Length: 1", body=b"a", close=False), post(CHUNKED, body=b"1\r\nb\r\n0\r\n\r\n", close=False)]
    answers = await client.ask(b"".join(parts) + post("Content-Length: 1", body=b"c"))
    assert [part[:1] for part in answers.split(b"\r\n\r\n")[1:]] == [b"a", b"b", b"c"]


async def test_a_body_as_large_as_allowed(client: Client) -> None:
    assert (await client.ask(post("Content-Length: 1000", body=b"x" * 1000))).endswith(b"x" * 1000)


@pytest.mark.parametrize(
    "data",
    [
        post("Content-Length: 1001", body=b"x" * 1001),
        post("Content-Length: 1001"),
        post("Content-Length: 99999999999999999999"),
        post("Content-Length: 1001", "Expect: 100-continue"),
        post(CHUNKED, body=b"3e9\r\n" + b"x" * 1001),
        post(CHUNKED, body=b"1\r\nx\r\n" * 1001),
        post("Content-Length: 3", path="/two", body=b"abc"),
    ],
)
async def test_a_body_that_is_too_large(client: Client, data: bytes) -> None:
    answer = await client.ask(data)
    assert answer.startswith(b"HTTP/1.1 413 ")
    assert b"Connection: close" in answer


@pytest.mark.parametrize(
    ("data", "status"),
    [
        (post("Content-Length: 5", CHUNKED, body=b"0\r\n\r\n"), 400),
        (post(CHUNKED, "Content-Length: 5", body=b"0\r\n\r\n"), 400),
        (post("Content-Length: 5", "Content-Length: 6", body=b"hello!"), 400),
        (post("Content-Length: 5", "content-length : 5", body=b"hello"), 400),
        (post("Content-Length: 5", "content-length: 5", body=b"hello"), 400),
        (post("Content-Length: 5, 5", body=b"hello"), 400),
        (post("Content-Length: -5", body=b"hello"), 400),
        (post("Content-Length: +5", body=b"hello"), 400),
        (post("Content-Length: five", body=b"hello"), 400),
        (post("Content-Length: " + "9" * 30), 400),
        (post(CHUNKED, body=b"five\r\nhello\r\n0\r\n\r\n"), 400),
        (post(CHUNKED, body=b"-5\r\nhello\r\n0\r\n\r\n"), 400),
        (post(CHUNKED, body=b"0x5\r\nhello\r\n0\r\n\r\n"), 400),
        (post(CHUNKED, body=b"f" * 30 + b"\r\nhello"), 400),
        (post(CHUNKED, body=b"4\r\nhello\r\n0\r\n\r\n"), 400),
        (post(CHUNKED, body=b"5\r\nhelloXX0\r\n\r\n"), 400),
        (post("Transfer-Encoding: gzip, chunked", body=b"0\r\n\r\n"), 501),
        (post(CHUNKED, CHUNKED, body=b"0\r\n\r\n"), 501),
    ],
)
@pytest.mark.parametrize("late", [False, True], ids=["at once", "the body later"])
async def test_a_malformed_body(client: Client, data: bytes, status: int, late: bool) -> None:
    if late:
        head, _, body = data.partition(b"\r\n\r\n")
        await client.send(head + b"\r\n\r\n")
        await trio.testing.wait_all_tasks_blocked()
        data = body
    answer = await client.ask(data)
    assert answer.startswith(b"HTTP/1.1 %d " % status)
    assert answer.count(b"HTTP/1.1") == 1
    assert b"Connection: close" in answer


async def test_a_client_that_hangs_up_in_its_body(client: Client, events: list[dict[str, object]]) -> None:
    await client.send(post("Content-Length: 5", body=b"he"))
    client.transport.end_sending()
    assert (await client.receive()).startswith(b"HTTP/1.1 400 ")
    assert events == []


async def test_a_client_that_waits_for_100_continue(client: Client) -> None:
    await client.send(post("Content-Length: 5", "Expect: 100-continue"))
    assert await client.receive(b"\r\n\r\n") == b"HTTP/1.1 100 Continue\r\n\r\n"
    assert (await client.ask(b"hello")).endswith(b"\r\n\r\nhello")


async def test_a_client_that_waits_hears_at_once_that_its_body_is_not_wanted(client: Client) -> None:
    answer = await client.ask(post("Content-Length: 5", "Expect: 100-continue", path="/unread", close=False))
    assert answer.startswith(b"HTTP/1.1 200 OK")
    assert b"Connection: close" in answer


async def test_a_client_that_stalls(client: Client, autojump_clock: trio.testing.MockClock) -> None:
    assert (await client.ask(post("Content-Length: 5", body=b"he"))).startswith(b"HTTP/1.1 408 ")
    assert trio.current_time() == pytest.approx(30)


async def test_a_client_that_sends_a_byte_now_and_then(client: Client, autojump_clock: trio.testing.MockClock) -> None:
    await client.send(post("Content-Length: 500"))
    for _ in range(5):
        await trio.sleep(5.5)
        await client.send(b"x")
    assert (await client.receive()).startswith(b"HTTP/1.1 408 ")
    assert trio.current_time() == pytest.approx(30)


async def test_half_a_head(client: Client, autojump_clock: trio.testing.MockClock) -> None:
    assert (await client.ask(b"POST / HTTP/1.1\r\nHost: x\r\n")).startswith(b"HTTP/1.1 408 ")


async def test_a_client_without_another_request_is_closed_silently(
    client: Client, autojump_clock: trio.testing.MockClock
) -> None:
    answer = await client.ask(post("Content-Length: 1", body=b"a", close=False))
    assert answer.endswith(b"\r\n\r\na")
    assert trio.current_time() == pytest.approx(30)


async def test_a_slow_client_has_time_for_a_large_body(
    nursery: trio.Nursery, autojump_clock: trio.testing.MockClock
) -> None:
    network, size = MemoryNetwork(), 1024 * 1024
    server = HttpServer(network, "127.0.0.1:0", Echo().handle)
    await server.bind()
    nursery.start_soon(server.serve)
    client = Client(await network.connect("127.0.0.1", server.port))
    await client.send(post(f"Content-Length: {size}"))
    for _ in range(16):
        await trio.sleep(5)
        await client.send(b"x" * (size // 16))
    assert (await client.receive()).endswith(b"x" * 1000)


async def test_an_answer_arrives_while_the_client_still_sends(tcp: Client) -> None:
    """A socket that is closed with bytes unread resets the connection, and the answer may be lost."""
    await tcp.send(post("Content-Length: 4000000", body=b"x" * 4_000_000))
    assert (await tcp.receive()).startswith(b"HTTP/1.1 413 ")


async def test_head_has_no_body(client: Client) -> None:
    answer = await client.ask(b"HEAD /unread HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n")
    assert b"Content-Length: 6" in answer
    assert answer.endswith(b"\r\n\r\n")


async def test_a_handler_that_fails(client: Client, events: list[dict[str, object]]) -> None:
    assert (await client.ask(post("Content-Length: 0", path="/broken"))).startswith(b"HTTP/1.1 500 ")
    assert [event["event"] for event in events] == ["page failed"]


async def test_the_end_of_a_stream_leaves_the_other_direction_open(tcp: Client) -> None:
    await tcp.send(post("Content-Length: 2", body=b"ok"))
    tcp.transport.end_sending()
    assert (await tcp.receive()).endswith(b"\r\n\r\nok")
    with pytest.raises(OSError, match="Broken pipe"):
        tcp.transport.send_nowait([b"more"])
