"""A small HTTP/1.1 server on h11, for a node's own pages and for whatever else serves HTTP in this process.

    async def handle(request: HttpRequest) -> HttpResponse:
        schema = await request.read()          # sends "100 Continue" if the client waits for that
        return json_response(200, {"id": register(schema)})

A handler is called when a request's head has arrived. The body is received only if the handler reads it, up to a limit.
If the body is not read to its end, the connection closes after the response. The requests on a connection are answered
one after another.

`HttpLimits` bounds the connections, the size of bodies, and the time that a client may take.
"""

from __future__ import annotations

import json
import re
from collections.abc import Awaitable, Callable, Mapping
from http import HTTPStatus
from typing import Final, Protocol, TypeAlias

import h11
import msgspec
import trio

from barnabas.net.addresses import host_port_text, parse_host_port
from barnabas.net.send_queue import SendQueue
from barnabas.net.transport import Listener, Network, Transport
from barnabas.runtime.accept_errors import AcceptTrouble
from barnabas.runtime.failure import NodeFailure
from barnabas.runtime.logging import get_logger

log = get_logger(__name__)

_SCHEME_AND_HOST: Final = re.compile(r"^https?://[^/]*/?", re.IGNORECASE)
"""A request may name a whole URL instead of a path (RFC 9112, section 3.2.2)."""
_MAX_HEAD_BYTES: Final = 16 * 1024
_READ_BYTES: Final = 4096
_BYTES_FOR_TIMEOUT: Final = 256 * 1024
_LINGER_SECONDS: Final = 2.0
_LENGTH: Final = re.compile(rb"^content-length[ \t]*:(.*)$", re.IGNORECASE | re.MULTILINE)


class HttpLimits(msgspec.Struct, frozen=True):
    """Bounds of a server. Sizes in bytes, times in seconds."""

    max_connections: int = 64
    """Further connections are closed at once."""
    max_body_bytes: int = 1024 * 1024
    timeout_seconds: float = 30.0
    """The time a client gets to send a head or a body, or to read a response. It is renewed for each 256 KiB."""


class HttpResponse(msgspec.Struct, frozen=True):
    """A response's status, type and body, and any other headers."""

    status: int
    content_type: str
    body: bytes
    headers: tuple[tuple[str, str], ...] = ()


def text_response(status: int, text: str) -> HttpResponse:
    return HttpResponse(status, "text/plain; charset=utf-8", f"{text}\n".encode())


def json_response(status: int, content: Mapping[str, object]) -> HttpResponse:
    return HttpResponse(status, "application/json", json.dumps(content).encode() + b"\n")


class HttpError(Exception):
    """Ends the handling of a request with this response."""

    def __init__(self, status: int, text: str) -> None:
        super().__init__(text)
        self.response: Final = text_response(status, text)


class HttpRequest:
    """A request whose head has arrived."""

    def __init__(self, head: h11.Request, read: Callable[[int | None], Awaitable[bytes]], peer: str = "") -> None:
        self.peer: Final = peer
        """The client's host."""
        path, _, query = head.target.decode("ascii", "replace").partition("?")
        self.method: Final = head.method.decode("ascii")
        self.path: Final = _SCHEME_AND_HOST.sub("/", path)
        """The path as the client sent it, still percent-encoded."""
        self.query: Final = query
        self._headers: Final = head.headers
        self._read: Final = read
        self._body: bytes | None = None

    def header(self, name: str) -> str | None:
        """The value of a header, matched case-insensitively. Several values are joined with commas."""
        wanted = name.lower().encode()
        values = [value.decode("latin-1") for known, value in self._headers if known == wanted]
        return ", ".join(values) if values else None

    async def read(self, limit: int | None = None) -> bytes:
        """The body. `limit` in bytes overrides `HttpLimits.max_body_bytes`.

        Raises HttpError if the body is too large or malformed, or if the client stalls. Let the error propagate: it
        becomes the response.
        """
        if self._body is None:
            self._body = await self._read(limit)
        return self._body


Handler: TypeAlias = Callable[[HttpRequest], Awaitable[HttpResponse]]


class Tls(Protocol):
    """Encrypts the connections of a listener, as `TlsListener` does."""

    async def accept(self, below: Transport, /) -> tuple[Transport, object] | None:
        """The connection after its handshake, and its user. None or OSError if the client is refused."""
        ...


class HttpServer:
    """Responds to requests at `host:port` with a handler. `bind`, then `serve` until cancelled."""

    def __init__(
        self,
        network: Network,
        address: str,
        handle: Handler,
        limits: HttpLimits | None = None,
        *,
        setting: str = "http.listener",
        tls: Tls | None = None,
    ) -> None:
        """Raises NodeFailure if the address is not host:port. `setting` names the address's source in error messages.
        `tls` encrypts the connections.
        """
        try:
            self.host, self.port = parse_host_port(address)
        except ValueError as error:
            raise NodeFailure(f"{setting}: {error}") from None
        self._setting = setting
        self._tls = tls
        self._network = network
        self._handle = handle
        self._limits = limits or HttpLimits()
        self._listener: Listener | None = None
        self._open = 0

    async def bind(self) -> None:
        """Start listening, and set `port` to the bound port. Raises NodeFailure if the port is in use."""
        try:
            self._listener = await self._network.listen(self.host, self.port)
        except OSError as error:
            reason = error.strerror or error
            raise NodeFailure(
                f"cannot listen on {host_port_text(self.host, self.port)} ({self._setting}): {reason}"
            ) from None
        self.port = self._listener.port

    async def serve(self) -> None:
        """Serve until cancelled."""
        assert self._listener is not None, "bind first"
        trouble = AcceptTrouble(self._setting)
        try:
            async with trio.open_nursery() as nursery:
                while True:
                    try:
                        transport = await self._listener.accept()
                    except (OSError, MemoryError) as error:
                        await trouble.wait_out(error)
                        continue
                    if self._open >= self._limits.max_connections:
                        transport.close()
                    else:
                        self._open += 1
                        nursery.start_soon(self._serve_one, transport)
        finally:
            self._listener.close()

    async def _serve_one(self, transport: Transport) -> None:
        try:
            if self._tls is not None:
                accepted = await self._tls.accept(transport)
                if accepted is None:
                    return
                transport = accepted[0]
            await _HttpConnection(transport, self._handle, self._limits).run()
        except (OSError, trio.TooSlowError):
            pass  # the client has gone, or does not read its response, so no error can be sent
        finally:
            self._open -= 1
            transport.close()


class _HttpConnection:
    """One client's requests, one after another."""

    def __init__(self, transport: Transport, handle: Handler, limits: HttpLimits) -> None:
        self._transport = transport
        self._handle = handle
        self._limits = limits
        self._h11 = h11.Connection(h11.SERVER, max_incomplete_event_size=_MAX_HEAD_BYTES)
        self._buffer = memoryview(bytearray(_READ_BYTES))
        self._received = 0
        """The bytes received of the current head or body."""
        self._began_at = 0.0
        """When the wait for the current head or body began."""
        self._length: int | None = None
        """The length of the body, or None if it is chunked."""
        self._next: h11.Event | type[h11.NEED_DATA] | type[h11.PAUSED] = h11.NEED_DATA
        """The event after the head."""

    async def run(self) -> None:
        while await self._serve_one():
            self._h11.start_next_cycle()

    async def _serve_one(self) -> bool:
        """Receive and respond to a request. Returns whether another may follow on this connection."""
        try:
            head = await self._receive_head()
        except h11.RemoteProtocolError as error:
            await self._send(text_response(error.error_status_hint, str(error)), head_only=False, close=True)
            await self._linger()
            return False
        except trio.TooSlowError:
            if self._h11.trailing_data[0]:
                await self._send(text_response(408, "the request did not come in time"), head_only=False, close=True)
            return False
        if head is None:
            return False
        response = await self._response_to(HttpRequest(head, self._read_body, self._transport.peer.rpartition(":")[0]))
        close = not isinstance(self._next, h11.EndOfMessage)
        await self._send(response, head_only=head.method == b"HEAD", close=close)
        if close and response.status != 408:
            await self._linger()
        return self._h11.our_state is h11.DONE and self._h11.their_state is h11.DONE

    async def _response_to(self, request: HttpRequest) -> HttpResponse:
        try:
            return await self._handle(request)
        except HttpError as error:
            return error.response
        except Exception:
            log.exception("page failed", path=request.path)
            return text_response(500, "this page failed; the log says why")

    # -- in ------------------------------------------------------------------------------------------------------

    async def _receive_head(self) -> h11.Request | None:
        """The next request's head, or None if the client has closed. Raises RemoteProtocolError and TooSlowError."""
        self._begin()
        while True:
            before = self._h11.trailing_data[0]
            event = self._h11.next_event()
            if isinstance(event, h11.Request):
                self._length = _body_length(event, before[: len(before) - len(self._h11.trailing_data[0])])
                self._next = self._h11.next_event()
                return event
            if event is not h11.NEED_DATA:
                return None
            await self._receive()

    async def _read_body(self, limit: int | None) -> bytes:
        """See `HttpRequest.read`."""
        most = self._limits.max_body_bytes if limit is None else limit
        body = bytearray()
        self._begin()
        try:
            if self._length is not None and self._length > most:
                raise _too_large(most)
            if self._h11.they_are_waiting_for_100_continue:
                await self._send_events(h11.InformationalResponse(status_code=100, headers=[], reason="Continue"))
            while not isinstance(self._next, h11.EndOfMessage):
                if isinstance(self._next, h11.Data):
                    body += self._next.data
                    if len(body) > most:
                        raise _too_large(most)
                else:
                    await self._receive()
                self._next = self._h11.next_event()
        except h11.RemoteProtocolError as error:
            raise HttpError(error.error_status_hint, str(error)) from None
        except trio.TooSlowError:
            raise HttpError(408, "the body did not come in time") from None
        except OSError:
            raise HttpError(400, "the connection was lost") from None  # the response will not arrive either
        return bytes(body)

    def _begin(self) -> None:
        self._began_at, self._received = trio.current_time(), 0

    async def _receive(self) -> None:
        """Wait for more bytes. Raises TooSlowError."""
        try:
            count = self._transport.recv_into_nowait(self._buffer)
            await trio.lowlevel.checkpoint()  # a body in one-byte chunks is a lot of work, so let other tasks run
        except BlockingIOError:
            with trio.fail_at(self._deadline(self._began_at, self._received)):
                count = await self._transport.recv_into(self._buffer)
        self._received += count
        self._h11.receive_data(bytes(self._buffer[:count]))

    def _deadline(self, began_at: float, done: int) -> float:
        return began_at + self._limits.timeout_seconds * (1 + done // _BYTES_FOR_TIMEOUT)

    # -- out -----------------------------------------------------------------------------------------------------

    async def _send(self, response: HttpResponse, *, head_only: bool, close: bool) -> None:
        headers = [
            ("Content-Type", response.content_type),
            ("Content-Length", str(len(response.body))),
            *response.headers,
            *([("Connection", "close")] if close else []),
        ]
        reason = HTTPStatus(response.status).phrase
        head = h11.Response(status_code=response.status, headers=headers, reason=reason)
        body = [] if head_only else [h11.Data(data=response.body)]
        await self._send_events(head, *body, h11.EndOfMessage())

    async def _send_events(self, *events: h11.Event) -> None:
        """OSError if the client is gone, TooSlowError if it does not read."""
        queue = SendQueue()
        queue.extend([self._h11.send(event) or b"" for event in events])
        began_at, sent = trio.current_time(), 0
        while queue.size:
            count = self._transport.send_nowait(queue.head())
            queue.sent(count)
            sent += count
            if queue.size:
                with trio.fail_at(self._deadline(began_at, sent)):
                    await self._transport.wait_writable()

    async def _linger(self) -> None:
        """Keep reading for a moment. Closing while the client is sending would reset the connection, and the client
        would lose the response.
        """
        self._transport.end_sending()
        with trio.move_on_after(_LINGER_SECONDS):
            while await self._transport.recv_into(self._buffer):
                await trio.lowlevel.checkpoint()


def _body_length(request: h11.Request, head: bytes) -> int | None:
    """The length that the client declared, or None for a chunked body.

    h11 accepts a Content-Length that is repeated or combined with chunked encoding. A proxy in front of this server may
    interpret that differently, and the two would disagree on where the next request begins. These cases therefore raise
    RemoteProtocolError.
    """
    lengths = _LENGTH.findall(head)
    if len(lengths) > 1 or any(b"," in length for length in lengths):
        raise h11.RemoteProtocolError("more than one Content-Length")
    if any(name == b"transfer-encoding" for name, _ in request.headers):
        if lengths:
            raise h11.RemoteProtocolError("both Content-Length and Transfer-Encoding")
        return None
    return int(lengths[0]) if lengths else 0


def _too_large(most: int) -> HttpError:
    return HttpError(413, f"the body is larger than {most} bytes")
