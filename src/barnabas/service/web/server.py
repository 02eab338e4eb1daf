"""Accepts connections, and hands each to Hypercorn.

Hypercorn's own `serve` has no limit on connections, reads its certificate only once, and cannot end while a client
refuses to read. So the loop that accepts is ours.

Hypercorn speaks only HTTP/1.1 here. With HTTP/2, it keeps in memory all that a slow client has not read yet, never ends
a request whose client has left, and drops every open request when a connection has had a thousand. A service that needs
HTTP/2 gets it from `web.http2`, on the same port.
"""

from __future__ import annotations

import logging
import socket
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final, cast

import h11
import trio
from hypercorn.app_wrappers import ASGIWrapper
from hypercorn.config import Config
from hypercorn.events import Event, RawData
from hypercorn.protocol import events as stream_events
from hypercorn.protocol.h11 import H11Protocol
from hypercorn.trio.tcp_server import TCPServer
from hypercorn.trio.worker_context import WorkerContext
from starlette.types import ASGIApp

from barnabas.net.addresses import host_port_text
from barnabas.runtime.failure import NodeFailure
from barnabas.runtime.logging import get_logger
from barnabas.runtime.monitoring.connection_warnings import Complaints
from barnabas.runtime.monitoring.metrics import Metrics
from barnabas.runtime.settings.settings import SettingsError
from barnabas.service.access.gate import Gate
from barnabas.service.web.guards import Guards
from barnabas.service.web.settings import WebSettings

if TYPE_CHECKING:
    from barnabas.runtime.tls import TlsListener

log = get_logger(__name__)

_HANDSHAKE_SECONDS: Final = 10.0
_HTTP2_PREFACE: Final = b"PRI * HTTP/2.0\r\n"
_PIECE_BYTES: Final = 64 * 1024
_STALL_SECONDS: Final = 60.0
"""A client that takes no piece of a response for this long loses its connection."""


class _ToOurLog(logging.Handler):
    def emit(self, record: logging.LogRecord) -> None:
        if record.exc_info:
            log.exception("a request failed")
        else:
            log.warning("the HTTP server complains", reason=record.getMessage())


class _Http1(H11Protocol):
    async def _check_protocol(self, event: object) -> None:
        """Ignore a client's wish for HTTP/2."""

    async def stream_send(self, event: stream_events.Event) -> None:
        """After such a wish, Hypercorn would read nothing until the response ends, and miss that its client leaves."""
        if isinstance(event, stream_events.Response) and self.connection.their_state is h11.SEND_BODY:
            # Hypercorn closes the connection after an early response, and would not tell the client.
            event = replace(event, headers=[*event.headers, (b"connection", b"close")])
        await super().stream_send(event)
        if isinstance(event, stream_events.Response):
            await self.can_read.set()


class _Connection(TCPServer):
    first = b""
    """What was read from the stream before."""

    async def run(self) -> None:
        with trio.CancelScope() as self._whole:
            await super().run()

    async def _read_data(self) -> None:
        """Hypercorn would keep a connection that its client has closed until the idle time is over."""
        of = self.protocol
        of.protocol = _Http1(
            of.app, of.config, of.context, of.task_group, of.state, of.ssl, of.client, of.server, of.send
        )
        if self.first:
            await of.handle(RawData(self.first))
        await super()._read_data()
        await self.context.terminated.set()

    async def protocol_send(self, event: Event) -> None:
        """Hypercorn would wait for ever for a client that does not read."""
        if not isinstance(event, RawData):
            await super().protocol_send(event)
            return
        async with self.send_lock:
            # Half of a message would spoil the rest, so the application cannot cancel this.
            with trio.CancelScope(shield=True) as sending, suppress(trio.BrokenResourceError, trio.ClosedResourceError):
                for at in range(0, len(event.data), _PIECE_BYTES):
                    sending.deadline = trio.current_time() + _STALL_SECONDS
                    await self.stream.send_all(event.data[at : at + _PIECE_BYTES])
                return
            self._whole.cancel()


class WebServer:
    """Serves an ASGI application behind the guards."""

    def __init__(
        self,
        app: ASGIApp,
        settings: WebSettings,
        *,
        tls: TlsListener | None = None,
        metrics: Metrics | None = None,
        missing: Callable[[], Sequence[str]] = tuple,
        gate: Gate | None = None,
    ) -> None:
        """`missing` says what the application still waits for. `gate` logs in those who want metrics with names."""
        self._settings: Final = settings
        self._tls: Final = tls
        self._open: Final[set[trio.SocketStream]] = set()
        self._complaints: Final = Complaints()
        self._config: Final = Config()
        self._config.include_server_header = False
        self._config.ssl_handshake_timeout = _HANDSHAKE_SECONDS
        self._config.keep_alive_timeout = settings.idle_seconds
        self._config.h11_max_incomplete_size = 128 * 1024  # a URL may hold a long name, and a position per partition
        self._config.errorlog = logging.Logger("hypercorn", logging.WARNING)
        self._config.errorlog.addHandler(_ToOurLog())
        metrics = metrics or Metrics()
        metrics.gauge("barnabas_web_connections", "Open HTTP connections.", lambda: len(self._open))
        self._guarded: Final = Guards(app, settings, metrics, missing, gate)
        self._app: Final = ASGIWrapper(cast(Any, self._guarded))

    async def serve(self, *, task_status: trio.TaskStatus[str] = trio.TASK_STATUS_IGNORED) -> None:
        """Run until cancelled. `task_status` gets the URL. Raises NodeFailure if the address cannot be used."""
        host, port = self._settings.host, self._settings.port
        try:
            listeners = await trio.open_tcp_listeners(port, host="127.0.0.1" if host == "localhost" else host)
        except OSError as error:
            reason = error.strerror or error
            raise NodeFailure(f"cannot listen on {host_port_text(host, port)} (listeners): {reason}") from None
        address = host_port_text(host, listeners[0].socket.getsockname()[1])
        async with trio.open_nursery() as nursery:
            await nursery.start(trio.serve_listeners, self._converse, listeners)
            task_status.started(f"{'http' if self._tls is None else 'https'}://{address}")
            try:
                await trio.sleep_forever()
            finally:
                for stream in self._open:  # writes are shielded from cancellation
                    with suppress(OSError):
                        stream.socket.shutdown(socket.SHUT_RDWR)

    async def _converse(self, stream: trio.SocketStream) -> None:
        if len(self._open) >= self._settings.max_connections:
            with suppress(OSError):  # the client may be gone already
                peer = host_port_text(*stream.socket.getpeername()[:2])
                self._complaints.warn("connection refused", reason="barnabas.http.max.connections", peer=peer)
            return
        self._open.add(stream)
        try:
            if self._settings.http2:
                await self._speak_either(stream)
            else:
                await self._speak_http1(self._secured(stream))
        except* (OSError, SettingsError, trio.BrokenResourceError, trio.ClosedResourceError) as errors:
            log.debug("connection lost", reason=str(errors.exceptions[0]))
        except* Exception:
            log.exception("a connection failed")
        finally:
            self._open.discard(stream)

    async def _speak_http1(self, stream: Any, first: bytes = b"") -> None:
        connection = _Connection(self._app, self._config, WorkerContext(None), cast(Any, {}), stream)
        connection.first = first
        await connection.run()

    async def _speak_either(self, plain: trio.SocketStream) -> None:
        """The first bytes tell the version. That also serves clients that use TLS without ALPN."""
        from barnabas.service.web.http2 import Http2Connection  # noqa: PLC0415 - only some services speak it

        plain.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, True)  # a query can be silent for days
        stream, first = self._secured(plain), b""
        with trio.move_on_after(_HANDSHAKE_SECONDS):
            while len(first) < len(_HTTP2_PREFACE) and _HTTP2_PREFACE.startswith(first):
                if not (more := await stream.receive_some(_PIECE_BYTES)):
                    return
                first += more
        if first.startswith(_HTTP2_PREFACE):
            scope = {
                "scheme": "http" if self._tls is None else "https",
                "client": plain.socket.getpeername()[:2],
                "server": plain.socket.getsockname()[:2],
            }
            idle = self._settings.idle_seconds
            await Http2Connection(self._guarded, stream, scope, idle=idle, stall=_STALL_SECONDS).run(first)
        elif not _HTTP2_PREFACE.startswith(first) and (self._tls is None or stream.selected_alpn_protocol() != "h2"):
            await self._speak_http1(stream, first)

    def _secured(self, stream: trio.SocketStream) -> Any:
        if self._tls is None:
            return stream
        context = self._tls.context()
        if self._settings.http2:
            context.set_alpn_protocols(["h2", "http/1.1"])
        return trio.SSLStream(stream, context, server_side=True, https_compatible=True)
