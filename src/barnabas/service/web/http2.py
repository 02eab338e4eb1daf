"""One connection of HTTP/2, between h2 and an ASGI application. Its memory is bounded in both directions.

- A client gets credit for a request's body only as the application reads it. So a request holds one window at most.
- The application waits until the client has given credit for its response, and until the socket has taken what came
  before. A request that waits holds back no other request.
- Nothing is read while the responses to pings and settings pile up.
- A request counts against the limit until its task ends, even if the client has reset it.
"""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from math import inf
from typing import Any, Final
from urllib.parse import unquote

import trio
from h2 import events
from h2.config import H2Configuration
from h2.connection import H2Connection
from h2.errors import ErrorCodes
from h2.exceptions import ProtocolError
from starlette.types import ASGIApp, Message, Scope

from barnabas.runtime.logging import get_logger

log = get_logger(__name__)

MAX_REQUESTS: Final = 100
"""At once on a connection. h2 tells the client this number."""
WINDOW_BYTES: Final = 65_535
"""The credit with which a request's body begins, as the protocol has it."""
_DUPLEX_BYTES: Final = 4 << 20
"""The window of a request that goes on beside its response. ksqlDB's Java client sends bursts regardless of credit."""
_WHOLE_SECONDS: Final = 5.0
"""How long a short message waits for enough credit to go in one frame. A client need give none while some is left."""
_FRAME_BYTES: Final = 16_384
"""Every client takes frames of this size."""
_OUTPUT_BYTES: Final = 64 * 1024
_GOODBYE_SECONDS: Final = 1.0


class _H2(H2Connection):
    def _receive_goaway_frame(self, frame: Any) -> tuple[list[Any], list[events.Event]]:
        """h2 would send nothing more. But a goodbye without an error leaves the client's own requests open."""
        return ([], []) if frame.error_code == ErrorCodes.NO_ERROR else super()._receive_goaway_frame(frame)


class _Request:
    def __init__(self, stream_id: int, *, wants_body: bool) -> None:
        self.id: Final = stream_id
        self.wants_body: Final = wants_body
        self.body: Final = bytearray()
        self.credit = 0
        """What the client gets back when the application takes `body`. Padding counts too."""
        self.has_arrived = self.was_read = self.has_response = False
        self.is_over = False
        """The response is complete, or nobody wants it."""
        self.changed: Final = trio.lowlevel.ParkingLot()

    def end(self) -> None:
        self.is_over = True
        self.changed.unpark_all()


class Http2Connection:
    """`scope` has what all requests share. A client that takes nothing for `stall` seconds loses what waits for it."""

    def __init__(
        self, app: ASGIApp, stream: trio.abc.Stream, scope: Mapping[str, Any], *, idle: float, stall: float
    ) -> None:
        self._app, self._stream, self._scope = app, stream, scope
        self._idle_seconds, self._stall_seconds = idle, stall
        self._h2: Final = _H2(H2Configuration(client_side=False, header_encoding=None))
        self._requests: Final[dict[int, _Request]] = {}
        self._output = bytearray()
        self._has_output: Final = trio.lowlevel.ParkingLot()
        self._has_room: Final = trio.lowlevel.ParkingLot()
        self._reading: Final = trio.CancelScope()
        self._is_closing = False

    async def run(self, first: bytes) -> None:
        """Serve until the client leaves and all requests have ended. `first` has the bytes that were read already."""
        self._h2.initiate_connection()
        # h2 gives credit back in halves of the window. With this one, unread bodies cannot use up the other half.
        self._h2.increment_flow_control_window(2 * MAX_REQUESTS * _DUPLEX_BYTES)
        self._reading.deadline = trio.current_time() + self._idle_seconds
        writing = trio.CancelScope()
        async with trio.open_nursery() as nursery:
            nursery.start_soon(self._write, writing)
            with self._reading, suppress(trio.BrokenResourceError, ProtocolError):  # h2 tells the client its mistake
                await self._read(first, nursery)
            if self._reading.cancelled_caught:
                self._h2.close_connection()
            self._is_closing = True
            for request in self._requests.values():
                request.end()
            self._has_room.unpark_all()
            self._flush()
            self._has_output.unpark_all()
            writing.deadline = trio.current_time() + _GOODBYE_SECONDS

    # -- the socket --------------------------------------------------------------------------------------------------

    async def _read(self, data: bytes | bytearray, nursery: trio.Nursery) -> None:
        while data:
            found = self._h2.receive_data(bytes(data))
            if any(isinstance(event, events.ConnectionTerminated) for event in found):
                return
            for event in found:
                self._handle(event, nursery)
            self._flush()
            while len(self._output) > 4 * _OUTPUT_BYTES:
                await self._has_room.park()
            data = await self._stream.receive_some(_OUTPUT_BYTES)

    async def _write(self, writing: trio.CancelScope) -> None:
        with writing, suppress(trio.BrokenResourceError, trio.TooSlowError):
            while self._output or not self._is_closing:
                if not self._output:
                    await self._has_output.park()
                    continue
                data, self._output = self._output, bytearray()
                with trio.fail_after(self._stall_seconds):
                    await self._stream.send_all(data)
                self._has_room.unpark_all()
        self._reading.cancel()

    def _flush(self) -> None:
        if data := self._h2.data_to_send():
            self._output += data
            self._has_output.unpark_all()

    def _handle(self, event: events.Event, nursery: trio.Nursery) -> None:
        request = self._requests.get(getattr(event, "stream_id", 0))
        match event:
            case events.RequestReceived():
                self._begin(event, nursery)
            case events.DataReceived() if request is None or request.is_over:
                self._h2.acknowledge_received_data(event.flow_controlled_length, event.stream_id)
            case events.DataReceived() if request is not None:
                request.body.extend(event.data)
                request.credit += event.flow_controlled_length
            case events.StreamEnded() if request is not None:
                request.has_arrived = True
            case events.StreamReset() if request is not None:
                request.end()
            case events.RemoteSettingsChanged() | events.WindowUpdated(stream_id=0):
                for each in self._requests.values():
                    each.changed.unpark_all()
        if request is not None:
            request.changed.unpark_all()

    # -- a request ---------------------------------------------------------------------------------------------------

    def _begin(self, event: events.RequestReceived, nursery: trio.Nursery) -> None:
        if len(self._requests) >= MAX_REQUESTS:
            self._reset(event.stream_id, ErrorCodes.REFUSED_STREAM)
            return
        scope = self._scope_of(event)
        request = self._requests[event.stream_id] = _Request(event.stream_id, wants_body=scope["method"] != "HEAD")
        self._reading.deadline = inf
        nursery.start_soon(self._serve, request, scope)

    def _scope_of(self, event: events.RequestReceived) -> Scope:
        given: list[Any] = list(event.headers)
        own = {name: value for name, value in given if name.startswith(b":")}
        headers = [(name, value) for name, value in given if name not in own]
        if b":authority" in own:  # h2 has checked that a Host header says the same
            headers.insert(0, (b"host", own[b":authority"]))
        path, _, query = own.get(b":path", b"").partition(b"?")
        return {
            **self._scope,
            "type": "http",
            "asgi": {"version": "3.0", "spec_version": "2.1"},
            "http_version": "2",
            "method": own[b":method"].decode("latin-1").upper(),
            "path": unquote(path.decode("latin-1")),
            "raw_path": path,
            "query_string": query,
            "root_path": "",
            "headers": headers,
        }

    async def _serve(self, request: _Request, scope: Scope) -> None:
        async def receive() -> Message:
            return await self._receive(request)

        async def send(message: Message) -> None:
            await self._send(request, message)

        try:
            if not request.is_over:
                if any(name == b"expect" and value.lower() == b"100-continue" for name, value in scope["headers"]):
                    self._h2.send_headers(request.id, [(b":status", b"100")])
                    self._flush()
                await self._app(scope, receive, send)
        except Exception:
            log.exception("a request failed")
        del self._requests[request.id]
        if self._is_closing:
            return
        if not request.is_over and request.has_response:
            self._reset(request.id, ErrorCodes.INTERNAL_ERROR)
        elif not request.is_over:
            self._h2.send_headers(request.id, [(b":status", b"500")], end_stream=True)
        self._give_credit(request, len(request.body))
        if not self._requests:
            self._reading.deadline = trio.current_time() + self._idle_seconds

    async def _receive(self, request: _Request) -> Message:
        await trio.lowlevel.checkpoint_if_cancelled()
        while not (request.is_over or request.credit or (request.has_arrived and not request.was_read)):
            await request.changed.park()
        if request.is_over:
            await trio.lowlevel.cancel_shielded_checkpoint()
            return {"type": "http.disconnect"}
        body = bytes(request.body[:WINDOW_BYTES])
        self._give_credit(request, len(body))
        request.was_read = request.has_arrived and not request.body
        return {"type": "http.request", "body": body, "more_body": not request.was_read}

    def _give_credit(self, request: _Request, taken: int) -> None:
        del request.body[:taken]
        if due := request.credit - len(request.body):
            self._h2.acknowledge_received_data(due, request.id)
        request.credit -= due
        self._flush()

    async def _send(self, request: _Request, message: Message) -> None:
        """Each message begins a frame of its own, because some clients take a frame for a row."""
        await trio.lowlevel.checkpoint_if_cancelled()
        if request.is_over:
            await trio.lowlevel.cancel_shielded_checkpoint()
        elif message["type"] == "http.response.start":
            self._h2.send_headers(request.id, [(b":status", b"%d" % message["status"]), *message.get("headers", ())])
            request.has_response = True
            if message["status"] == 200 and not request.has_arrived:
                self._h2.increment_flow_control_window(_DUPLEX_BYTES - WINDOW_BYTES, request.id)
        else:
            await self._send_body(request, message.get("body", b"") if request.wants_body else b"")
            if not (request.is_over or message.get("more_body")):
                self._h2.end_stream(request.id)
                request.end()
        self._flush()

    async def _send_body(self, request: _Request, body: bytes) -> None:
        is_short = len(body) <= min(self._h2.remote_settings.initial_window_size // 2, _FRAME_BYTES)
        sent, least = 0, len(body) if is_short else 1
        while sent < len(body) and not request.is_over:
            room = min(self._h2.local_flow_control_window(request.id), self._h2.max_outbound_frame_size, _OUTPUT_BYTES)
            if len(self._output) >= _OUTPUT_BYTES:
                await self._has_room.park()
            elif room >= least:
                self._h2.send_data(request.id, body[sent : sent + room])
                self._flush()
                sent += room
            elif least > 1:
                least = least if await self._gets_credit(request, least, _WHOLE_SECONDS) else 1
            elif not await self._gets_credit(request, 1, self._stall_seconds):
                self._reset(request.id, ErrorCodes.CANCEL)
                request.end()

    async def _gets_credit(self, request: _Request, least: int, seconds: float) -> bool:
        """Also true if the request needs none any more."""
        with trio.move_on_after(seconds) as waiting:
            while not request.is_over and self._h2.local_flow_control_window(request.id) < least:
                await request.changed.park()
        return request.is_over or not waiting.cancelled_caught

    def _reset(self, stream_id: int, code: ErrorCodes) -> None:
        with suppress(ProtocolError):  # the client may have reset it in the same read
            self._h2.reset_stream(stream_id, code)
