"""Makes HTTP requests for callers that have no event loop, such as the supervisor. It does not import trio."""

from __future__ import annotations

import errno
import selectors
import socket
from collections.abc import Iterable
from contextlib import ExitStack, closing
from typing import Final

from barnabas import system
from barnabas.net import real_time
from barnabas.net.addresses import host_port_text
from barnabas.net.http.conversation import PIECE, Conversation, Request, Response

Address = tuple[str, int]


def ask(address: Address, request: Request, seconds: float) -> Response:
    """Send the request without encryption, and block until the response has come. Raises OSError."""
    response = ask_at_once([address], request, seconds)[address]
    if isinstance(response, OSError):
        raise response
    return response


def ask_at_once(addresses: Iterable[Address], request: Request, seconds: float) -> dict[Address, Response | OSError]:
    """The response or the error from each address. Silent ones cost `seconds` only once, however many there are."""
    responses: dict[Address, Response | OSError] = dict.fromkeys(addresses, TimeoutError("timed out"))
    deadline = real_time.monotonic() + seconds
    with selectors.DefaultSelector() as selector, ExitStack() as calls:
        due = [calls.enter_context(closing(_Call(address, request, selector))) for address in responses]
        while True:
            for call in due:
                try:
                    response = call.advance()
                except OSError as error:
                    responses[call.address] = error
                    call.close()
                else:
                    if response is not None:
                        responses[call.address] = response
                        call.close()
            left = deadline - real_time.monotonic()
            if left <= 0 or not selector.get_map():
                return responses
            due = [key.data for key, _ in selector.select(left)]


class _Call:
    """One conversation on a non-blocking socket, which stays in the selector until `close`."""

    def __init__(self, address: Address, request: Request, selector: selectors.BaseSelector) -> None:
        self.address: Final = address
        self._selector: Final = selector
        self._conversation: Final = Conversation(host_port_text(*address), request)
        self._unsent = self._conversation.request
        self._socket: socket.socket | None = None
        self._places: list[tuple[int, tuple[object, ...]]] = []
        """The addresses of the host that have not been tried."""

    def advance(self) -> Response | None:
        """Take the next step: at first, and then whenever the socket is ready."""
        if self._socket is None:
            host, port = self.address
            name = host.encode() if host.isascii() else host  # passing bytes avoids importing the IDNA codec
            try:
                found = socket.getaddrinfo(name, port, type=socket.SOCK_STREAM)
            except UnicodeError as error:
                raise OSError(errno.EHOSTUNREACH, f"cannot resolve {host!r}: {error}") from None
            self._places = [(each[0], each[4]) for each in found]
            self._connect(errno.EHOSTUNREACH)
        elif not self._unsent:
            return self._conversation.receive(self._socket.recv(PIECE))
        elif failure := self._socket.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR):
            self._connect(failure)
        else:
            self._places.clear()  # the request must not reach a second server
            self._unsent = self._unsent[self._socket.send(self._unsent) :]
            if not self._unsent:
                self._selector.modify(self._socket, selectors.EVENT_READ, self)
        return None

    def _connect(self, failure: int) -> None:
        """Begin to connect to the host's next address. Raises the last failure if there is none."""
        while self._places:
            self.close()
            family, place = self._places.pop(0)
            try:
                self._socket = socket.socket(family, socket.SOCK_STREAM)
            except OSError:  # for example, the machine has no IPv6
                if not self._places:
                    raise
                continue
            self._socket.setblocking(False)
            self._selector.register(self._socket, selectors.EVENT_WRITE, self)
            failure = self._socket.connect_ex(place)
            if failure in (0, *system.CONNECTING):
                return
        raise system.socket_error(failure)

    def close(self) -> None:
        if self._socket is not None:
            self._selector.unregister(self._socket)
            self._socket.close()
            self._socket = None
