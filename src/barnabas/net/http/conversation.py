"""A request as bytes, and the reader of its response, with the limits on its size. Pure."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Final

import h11

_MAX_BYTES: Final = 64 * 1024 * 1024
_MAX_HEAD_BYTES: Final = 256 * 1024
"""Identity providers send long cookies and policies in their headers."""
PIECE: Final = 16 * 1024


@dataclass(frozen=True, slots=True)
class Request:
    """A request, and the size of the longest body that is accepted as its response."""

    method: str
    target: str
    headers: Sequence[tuple[str, str]] = ()
    body: bytes = b""
    most_bytes: int = _MAX_BYTES


@dataclass(frozen=True, slots=True)
class Response:
    """A response. It `is_exact` if it declared its length, and nothing came with it beyond that length."""

    status: int
    reason: str
    body: bytes
    is_exact: bool
    headers: tuple[tuple[bytes, bytes], ...] = field(default=(), compare=False, repr=False)
    """The names are in lower case."""


class Conversation:
    """The bytes of one request, and the reader of its response. No I/O."""

    def __init__(self, host: str, request: Request) -> None:
        self._h11: Final = h11.Connection(h11.CLIENT, max_incomplete_event_size=_MAX_HEAD_BYTES)
        self._most: Final = request.most_bytes
        self._head: h11.Response | None = None
        self._body: Final = bytearray()
        length = [] if request.method == "GET" and not request.body else [("Content-Length", str(len(request.body)))]
        headers = [("Host", host), *request.headers, *length, ("Accept-Encoding", "identity"), ("Connection", "close")]
        try:
            head = h11.Request(method=request.method, target=request.target, headers=headers)
        except (h11.LocalProtocolError, UnicodeError):  # their texts may quote a header with a password
            raise OSError("the address or a header has characters that HTTP does not allow") from None
        events = (head, h11.Data(data=request.body), h11.EndOfMessage())
        self.request: Final = b"".join(self._h11.send(event) or b"" for event in events)

    @property
    def status(self) -> int | None:
        """That of the response, once its head has arrived."""
        return None if self._head is None else self._head.status_code

    def take_body(self) -> bytes:
        """The part of the body that has arrived. It no longer counts for the limit, and the response will lack it."""
        body = bytes(self._body)
        self._body.clear()
        return body

    def receive(self, data: bytes) -> Response | None:
        """Take the next bytes, or b"" at the end of the stream. Returns the response once it is whole."""
        self._h11.receive_data(data)
        try:
            while (event := self._h11.next_event()) is not h11.NEED_DATA:
                if isinstance(event, h11.Response):
                    self._head = event
                elif isinstance(event, h11.Data):
                    self._body.extend(event.data)
                    if len(self._body) > self._most:
                        raise OSError(f"the answer is longer than {self._most} bytes")
                elif isinstance(event, h11.EndOfMessage):
                    return self._response()
        except h11.RemoteProtocolError as error:
            why = "it closed the connection" if not data and self._head is None else error
            raise OSError(f"it does not answer in HTTP: {why}") from None
        return None

    def _response(self) -> Response:
        assert self._head is not None
        is_exact = b"content-length" in dict(self._head.headers) and not self._h11.trailing_data[0]
        return Response(
            self._head.status_code,
            self._head.reason.decode("latin-1"),
            bytes(self._body),
            is_exact,
            tuple(self._head.headers),
        )
