"""The connections of one member of the quorum to the others.

There are two connections to each member. A fetch waits at the leader until there is news, and a connection responds to
its requests in order, so votes need a connection of their own. Names are resolved at each connect. Nothing is
remembered about a failed connection: the core says when to try again.
"""

from __future__ import annotations

from collections.abc import Callable

import trio

from barnabas.client.network.connection import ClientConnection, ConnectionLost, RequestTimedOut
from barnabas.client.network.traffic import Traffic
from barnabas.net.addresses import host_port_text
from barnabas.net.transport import Network
from barnabas.protocol.errors import ErrorCode, LocalProtocolError
from barnabas.protocol.message import RequestMessage, ResponseMessage
from barnabas.raft.messages import FetchRequest, FetchSnapshotRequest
from barnabas.raft.ready import Message
from barnabas.runtime.logging import get_logger
from barnabas.server.listeners.node_connections import NOT_A_NODE, connect_node

log = get_logger(__name__)

_ConnectionKey = tuple[str, int, bool]
"""Host, port, and whether the connection is for fetches."""


class Peers:
    """Sends the core's messages, and reports the result of each once."""

    def __init__(
        self,
        network: Network,
        nursery: trio.Nursery,
        *,
        client_id: str,
        request_timeout: float,
        on_response: Callable[[int, ResponseMessage], None],
        failed: Callable[[int, bool], None],
        closed: Callable[[int], None],
        traffic: Traffic | None = None,
    ) -> None:
        """`on_response(correlation, response)` or `failed(correlation, unreachable)` reports the result of a message.
        `closed(node id)` reports that the connection for fetches to that node broke (-1: its id is unknown).
        """
        self._network = network
        self._nursery = nursery
        self._client_id = client_id
        self._timeout = request_timeout
        self._on_response = on_response
        self._failed = failed
        self._closed = closed
        self._traffic = traffic
        self._connections: dict[_ConnectionKey, ClientConnection] = {}
        self._node_ids: dict[_ConnectionKey, int] = {}
        self._troubles: dict[_ConnectionKey, str] = {}

    def send(self, message: Message, request: RequestMessage) -> None:
        """Start to send `request`, which is the wire form of `message`."""
        self._nursery.start_soon(self._exchange, message, request)

    def troubles(self) -> str:
        """Why peers did not respond when they were last asked, with their addresses. Empty if all did."""
        having: dict[str, set[str]] = {}
        for (host, port, _), why in self._troubles.items():
            having.setdefault(why, set()).add(host_port_text(host, port))
        return "; ".join(f"{', '.join(sorted(addresses))}: {why}" for why, addresses in sorted(having.items()))

    def close(self) -> None:
        """Closes all connections."""
        for connection in self._connections.values():
            connection.close()

    async def _exchange(self, message: Message, request: RequestMessage) -> None:
        key = (message.to.host, message.to.port, isinstance(message.request, FetchRequest | FetchSnapshotRequest))
        try:
            # One limit for everything, because a connect to a host that drops packets must also end.
            with trio.fail_after(self._timeout):
                connection = await self._connected(key, message.peer_id)
                response = await connection.request(request)
        except (trio.TooSlowError, RequestTimedOut):
            if (hanging := self._connections.get(key)) is not None:
                hanging.close("no answer in time")
            self._set_trouble(key, f"no answer within {self._timeout:g} s")
            self._failed(message.correlation, False)
        except (ConnectionLost, LocalProtocolError) as error:
            # LocalProtocolError: the peer supports no version that can express this request.
            self._set_trouble(key, str(error))
            self._failed(message.correlation, isinstance(error, ConnectionLost))
        else:
            if getattr(response, "error_code", None) == ErrorCode.CLUSTER_AUTHORIZATION_FAILED:
                self._set_trouble(key, NOT_A_NODE)
                self._failed(message.correlation, False)
                return
            self._set_trouble(key, None)
            self._on_response(message.correlation, response)

    async def _connected(self, key: _ConnectionKey, peer_id: int) -> ClientConnection:
        self._node_ids[key] = peer_id
        connection = self._connections.get(key)
        if connection is not None and not connection.closed:
            return connection
        host, port, for_fetches = key
        connection = await connect_node(
            self._network,
            host,
            port,
            self._client_id,
            nursery=self._nursery,
            request_timeout=self._timeout,
            traffic=self._traffic,
        )
        other = self._connections.get(key)
        if other is not None and not other.closed:
            connection.close("another one was made meanwhile")
            return other
        self._connections[key] = connection
        if for_fetches:
            connection.on_close(lambda _: self._closed(self._node_ids[key]))
        return connection

    def _set_trouble(self, key: _ConnectionKey, trouble: str | None) -> None:
        """Log a problem with a peer when it changes, and not at every attempt."""
        if trouble is not None:
            trouble = trouble.removeprefix(f"{host_port_text(*key[:2])}: ")
        if self._troubles.get(key) != trouble:
            if trouble is None:
                log.info("quorum peer answers again", host=key[0], port=key[1])
                del self._troubles[key]
            else:
                log.info("quorum peer does not answer", host=key[0], port=key[1], reason=trouble)
                self._troubles[key] = trouble
