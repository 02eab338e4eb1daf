"""Sends a queue's requests: to other brokers over the network, and to this broker directly.

The queue is a core, such as `MarkerQueue`. It decides which requests are sent next, and has at most one under way to
each broker. So whatever is added meanwhile goes into that broker's next request.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Final, Generic, Protocol, TypeVar, cast

from barnabas.broker.channels.peer_channels import PeerUnavailable
from barnabas.runtime.logging import get_logger

if TYPE_CHECKING:
    from barnabas.broker.background import Background
    from barnabas.protocol.message import RequestMessage, ResponseMessage

log = get_logger(__name__)

Request = TypeVar("Request", bound="RequestMessage")
Response = TypeVar("Response", bound="ResponseMessage")
_Request_co = TypeVar("_Request_co", bound="RequestMessage", covariant=True)
_Response_contra = TypeVar("_Response_contra", bound="ResponseMessage", contravariant=True)


class Peers(Protocol):
    """`PeerChannels`."""

    async def request(self, broker_id: int, message: RequestMessage, version: int | None = None) -> ResponseMessage:
        """The broker's response. Raises PeerUnavailable."""
        ...


class RequestQueue(Protocol[_Request_co, _Response_contra]):
    def next_requests(self) -> Sequence[tuple[int, _Request_co]]:
        """The requests to send now, by broker."""
        ...

    def on_response(self, broker_id: int, response: _Response_contra) -> None: ...

    def failed(self, broker_id: int) -> None:
        """The broker did not respond."""
        ...


class QueuedRequests(Generic[Request, Response]):
    """A task exists only for each request that is under way to another broker."""

    def __init__(
        self,
        broker_id: int,
        queue: RequestQueue[Request, Response],
        peers: Peers,
        ask_here: Callable[[Request, Callable[[Response], None]], None],
        *,
        background: Background,
        spawn: Callable[..., None],
        after_sending: Callable[[], None] = lambda: None,
    ) -> None:
        """`ask_here` handles a request to this broker, and calls back with the response. `spawn` runs an async function
        in the background. `after_sending` is called each time that the queue was asked for requests.
        """
        self._broker_id: Final = broker_id
        self._queue: Final = queue
        self._peers: Final = peers
        self._ask_here: Final = ask_here
        self._background: Final = background
        self._spawn: Final = spawn
        self._after_sending: Final = after_sending
        self._is_scheduled = False

    def send_soon(self) -> None:
        """The queue may have new requests."""
        if not self._is_scheduled:
            self._is_scheduled = True
            self._background.soon(self._send)

    def _send(self) -> None:
        self._is_scheduled = False
        for broker_id, request in self._queue.next_requests():
            if broker_id == self._broker_id:
                self._ask_here(request, lambda response: self._on_response(self._broker_id, response))
            else:
                self._spawn(self._ask, broker_id, request)
        self._after_sending()

    async def _ask(self, broker_id: int, request: Request) -> None:
        try:
            response = cast(Response, await self._peers.request(broker_id, request))
        except PeerUnavailable as error:
            log.info("no answer from broker", broker=broker_id, request=type(request).__name__, reason=str(error))
            self._queue.failed(broker_id)
            self.send_soon()
        else:
            self._on_response(broker_id, response)

    def _on_response(self, broker_id: int, response: Response) -> None:
        self._queue.on_response(broker_id, response)
        self.send_soon()
