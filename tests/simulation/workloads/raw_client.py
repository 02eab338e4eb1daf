"""A client that sends each request exactly as it is given, without retries or translation for old versions."""

from __future__ import annotations

from typing import Any

from barnabas.net.transport import Transport
from barnabas.protocol import codec, framing
from barnabas.protocol.messages import response_class
from barnabas.protocol.messages.sasl_authenticate import SaslAuthenticateRequest
from barnabas.protocol.messages.sasl_handshake import SaslHandshakeRequest
from tests.simulation.world.cluster import BROKER_PORT, CONTROLLER_PORT, Cluster, Node


class RawClient:
    """Logs in with PLAIN, with the user's name as the password. For one task at a time."""

    def __init__(self, cluster: Cluster, user: str) -> None:
        self._network = cluster.network.at("client-1")
        self._user = user
        self._transports: dict[Node, Transport] = {}

    async def ask(self, node: Node, request: Any, version: int) -> Any:
        """The answer. None if the connection fails or closes."""
        transport = self._transports.pop(node, None)
        try:
            if transport is None:
                transport = await self._network.connect(node.host, BROKER_PORT if node.is_broker else CONTROLLER_PORT)
                await _exchange(transport, SaslHandshakeRequest(mechanism="PLAIN"), 1)
                login = f"\0{self._user}\0{self._user}".encode()
                await _exchange(transport, SaslAuthenticateRequest(auth_bytes=login), 1)
            answer = await _exchange(transport, request, version)
            self._transports[node], transport = transport, None
        except OSError:
            return None
        finally:
            if transport is not None:
                transport.close()
        return answer


async def _exchange(transport: Transport, request: Any, version: int) -> Any:
    left = memoryview(b"".join(framing.encode_request(1, "raw", request, version)))
    while left := left[transport.send_nowait([left]) :]:
        await transport.wait_writable()
    frame = await _receive(transport, int.from_bytes(await _receive(transport, 4), "big"))
    _, offset = framing.decode_response_header(request.API_KEY, version, frame)
    return codec.decode(response_class(request.API_KEY), version, frame, offset)[0]


async def _receive(transport: Transport, size: int) -> memoryview:
    left = whole = memoryview(bytearray(size))
    while left:
        if not (count := await transport.recv_into(left)):
            raise ConnectionError("the node has closed the connection")
        left = left[count:]
    return whole
