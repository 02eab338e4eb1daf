"""The guards of the HTTP client, on trio and blocking, and as the token endpoint uses it."""

import socket
import ssl
from contextlib import asynccontextmanager, closing, suppress
from functools import partial

import pytest
import trio
import trustme

from barnabas.client.authentication.token_endpoint import ALLOWED, Timeouts, check_address, fetch
from barnabas.net.http.blocking import ask
from barnabas.net.http.client import exchange
from barnabas.net.http.conversation import Request
from barnabas.net.transport import TcpNetwork

HOST = "127.0.0.1"
OK = b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nhi"


@asynccontextmanager
async def server(answer, *, tls=None, endless=False):
    """A port that gives this answer, or none, and the list of requests that it got."""
    heard = []

    async def serve(stream):
        stream = stream if tls is None else trio.SSLStream(stream, tls, server_side=True, https_compatible=True)
        with suppress(trio.BrokenResourceError):
            heard.append(await stream.receive_some())
            if answer is None:
                await trio.sleep_forever()
            await stream.send_all(answer)
            while endless:
                await stream.send_all(b"HTTP/1.1 102 Processing\r\n\r\n")

    async with trio.open_nursery() as nursery:
        [listener] = await nursery.start(partial(trio.serve_tcp, serve, 0, host=HOST))
        yield listener.socket.getsockname()[1], heard
        nursery.cancel_scope.cancel()


async def on_trio(port, request, seconds=30.0):
    with closing(await TcpNetwork().connect(HOST, port)) as transport:
        return await exchange(transport, HOST, request, timeout_seconds=seconds)


async def blocking(port, request, seconds=30.0):
    return await trio.to_thread.run_sync(ask, (HOST, port), request, seconds)


both = pytest.mark.parametrize("send", [on_trio, blocking])


@both
@pytest.mark.parametrize(
    ("answer", "is_exact"),
    [
        (OK, True),
        (b"HTTP/1.1 100 Continue\r\n\r\n" + OK, True),
        (OK.replace(b"OK\r\n", b"OK\r\nSet-Cookie: " + b"a" * 60_000 + b"\r\n"), True),
        (b"HTTP/1.0 200 OK\r\n\r\nhi", False),
        (b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nhi\r\n0\r\n\r\n", False),
    ],
    ids=["length", "continue", "long head", "until closed", "chunks"],
)
async def test_reads_each_form_of_answer(send, answer, is_exact):
    async with server(answer) as (port, heard):
        response = await send(port, Request("POST", "/a?b", [("X", "y")], b"body"))
    assert (response.status, response.reason, response.body, response.is_exact) == (200, "OK", b"hi", is_exact)
    assert heard[0].startswith(b"POST /a?b HTTP/1.1\r\n")
    assert heard[0].endswith(b"\r\n\r\nbody")


@both
@pytest.mark.parametrize(
    ("answer", "reason"),
    [
        (b"", "does not answer in HTTP: it closed the connection"),
        (b"SSH-2.0\r\n\r\n", "does not answer in HTTP"),
        (OK[:-1], "does not answer in HTTP"),
        (b"HTTP/1.1 200 OK\r\n\r\nlong", "longer than 3 bytes"),
        (None, "timed out"),
    ],
)
async def test_a_bad_answer_is_an_os_error(send, answer, reason):
    async with server(answer) as (port, _):
        with pytest.raises(OSError, match=reason):
            await send(port, Request("GET", "/", most_bytes=3), 0.05 if answer is None else 30)


@both
async def test_an_illegal_header_is_neither_sent_nor_quoted(send):
    async with server(OK) as (port, heard):
        with pytest.raises(OSError, match="does not allow") as raised:
            await send(port, Request("GET", "/", [("Authorization", "secret\r\nX: y")]))
    assert "secret" not in str(raised.value)
    assert not any(heard)


async def test_the_next_address_of_a_host_is_tried(monkeypatch):
    async with server(OK) as (port, _):
        with socket.socket() as refusing:
            refusing.bind((HOST, 0))
            places = [(socket.AF_INET, 0, 0, "", each) for each in (refusing.getsockname(), (HOST, port))]
            monkeypatch.setattr(socket, "getaddrinfo", lambda *_, **__: places)
            assert (await blocking(port, Request("GET", "/"))).body == b"hi"
            del places[1]
            with pytest.raises(ConnectionRefusedError):
                await blocking(port, Request("GET", "/"))


async def test_the_token_endpoint_follows_no_redirect_and_uses_no_proxy(monkeypatch):
    async with server(OK) as (other, heard):
        monkeypatch.setenv("http_proxy", f"http://{HOST}:{other}")
        async with server(f"HTTP/1.1 302 Found\r\nLocation: http://{HOST}:{other}/\r\n\r\n".encode()) as (port, _):
            with pytest.raises(OSError, match=f"^http://{HOST}:{port}/token: answers 302 Found$"):
                await fetch(f"http://{HOST}:{port}/token")
    assert not heard


async def test_the_token_endpoint_has_limits_of_size_and_time():
    async with server(b"HTTP/1.1 200 OK\r\n\r\n" + bytes(2 << 20)) as (port, _):
        with pytest.raises(OSError, match="longer than 1048576 bytes"):
            await fetch(f"http://{HOST}:{port}/")
    async with server(None) as (port, _):
        with pytest.raises(OSError, match=r": timed out$"):
            await fetch(f"http://{HOST}:{port}/", timeouts=Timeouts(read=0.05))
    async with server(b"", endless=True) as (port, _):
        with pytest.raises(OSError, match=r"no answer in 0\.2 s|timed out"):
            await fetch(f"http://{HOST}:{port}/", timeouts=Timeouts(0.1, 0.1))


async def test_the_token_endpoint_must_have_a_trusted_certificate():
    authority = trustme.CA()
    serving, trusting = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    authority.issue_cert(HOST).configure_cert(serving)
    authority.configure_trust(trusting)
    async with server(OK, tls=serving) as (port, heard):
        with pytest.raises(OSError, match=rf"^https://{HOST}:{port}/: \[SSL: CERTIFICATE_VERIFY_FAILED\]"):
            await fetch(f"https://{HOST}:{port}/")
        assert not heard
        assert await fetch(f"https://{HOST}:{port}/", tls=trusting) == b"hi"


@pytest.mark.parametrize("place", ["", f"{HOST}:http", f"{HOST}:70000", f"{HOST}:0", "ä..example"])
def test_a_token_endpoint_without_a_valid_host_and_port_is_refused_before_it_is_used(place):
    good, bad = f"https://{HOST}/token", f"https://{place}/token"
    environment = {"KAFKA_OPTS": f"-D{ALLOWED}={good},{bad}"}
    check_address(good, environment)
    with pytest.raises(ValueError, match="has no valid host and port"):
        check_address(bad, environment)
