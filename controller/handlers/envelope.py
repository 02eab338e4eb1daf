"""Envelope (KIP-590): a client's request that a broker forwards.

The request is handled as if the client had sent it here. Its response returns inside the envelope's.
"""

from __future__ import annotations

import ipaddress
from collections.abc import Callable
from typing import Final

from barnabas.controller.parts import ControllerParts
from barnabas.protocol import codec, framing
from barnabas.protocol.errors import ErrorCode, LocalProtocolError, RemoteProtocolError, WireError
from barnabas.protocol.framing import RequestHeader
from barnabas.protocol.message import RequestMessage, ResponseMessage
from barnabas.protocol.messages.envelope import EnvelopeRequest, EnvelopeResponse
from barnabas.protocol.types import Part
from barnabas.runtime.logging import get_logger
from barnabas.runtime.principal import BROKER, Principal
from barnabas.server.requests.apis import FORWARDED
from barnabas.server.requests.dispatch import Api, ApiTable, Request

log = get_logger(__name__)

_LENGTH_BYTES: Final = 4


def make_handler(parts: ControllerParts) -> Callable[[Request[EnvelopeRequest]], None]:
    return EnvelopeHandler(parts).handle


class EnvelopeHandler:
    def __init__(self, parts: ControllerParts) -> None:
        self._parts: Final = parts

    def handle(self, envelope: Request[EnvelopeRequest]) -> None:
        try:
            request = open_envelope(envelope, self._parts.table, lambda: self._parts.driver.runtime.committed_offset)
            if not self._parts.driver.active:
                raise WireError(ErrorCode.NOT_CONTROLLER)
        except WireError as error:
            envelope.reply(EnvelopeResponse(error_code=error.code))
        else:
            envelope.admit_same_api()  # a broker forwards one request at a time for each of its connections
            request.give_to(request.api)


class ForwardedRequest(Request[RequestMessage]):
    __slots__ = ("_committed", "_envelope", "_host", "_principal", "id")

    def __init__(
        self,
        envelope: Request[EnvelopeRequest],
        principal: Principal,
        host: str,
        header: RequestHeader,
        body: RequestMessage,
        api: Api,
        committed: Callable[[], int],
    ) -> None:
        super().__init__(header, body, envelope.connection, api, envelope.received_at, envelope.size)
        self.id: Final = envelope.body.request_id
        """The same id each time that the broker sends this request."""
        self._envelope: Final = envelope
        self._principal: Final = principal
        self._host: Final = host
        self._committed: Final = committed

    @property
    def principal(self) -> Principal:
        """The client, or the broker if it sends a request of its own."""
        return self._envelope.principal if self._is_brokers_own else self._principal

    @property
    def host(self) -> str:
        return self._envelope.host if self._is_brokers_own else self._host

    @property
    def _is_brokers_own(self) -> bool:
        return self._principal.type == BROKER

    def reply(self, message: ResponseMessage | None) -> None:
        assert message is not None, "every API that is forwarded has an answer"
        self.amended(message)
        try:
            frame = framing.encode_response(self.header.correlation_id, message, self.version)
        except LocalProtocolError as error:  # affects only this response; keep running
            log.error("handler failed", request=repr(self), exc_info=error)
            self._envelope.reply(EnvelopeResponse(error_code=ErrorCode.UNKNOWN_SERVER_ERROR))
        else:
            self._envelope.reply(
                EnvelopeResponse(response_data=_without_length(frame), metadata_offset=self._committed())
            )


def open_envelope(
    envelope: Request[EnvelopeRequest], table: ApiTable, committed: Callable[[], int]
) -> ForwardedRequest:
    """The request in the envelope. WireError if it is malformed, or if brokers may not forward its API."""
    body = envelope.body
    try:
        principal = Principal.from_bytes(body.request_principal or b"")
    except RemoteProtocolError as error:
        raise WireError(ErrorCode.PRINCIPAL_DESERIALIZATION_FAILURE) from error
    try:
        host = str(ipaddress.ip_address(bytes(body.client_host_address)))
        header, offset = framing.decode_request_header(body.request_data)
        api = table.find(header.api_key) if header.api_key in FORWARDED else None
        if api is None:
            raise WireError(ErrorCode.INVALID_REQUEST)
        if not api.min_version <= header.api_version <= api.max_version:
            raise WireError(ErrorCode.UNSUPPORTED_VERSION)
        message, _ = codec.decode(api.request_class, header.api_version, body.request_data, offset)
    except (RemoteProtocolError, ValueError) as error:
        raise WireError(ErrorCode.INVALID_REQUEST) from error
    return ForwardedRequest(envelope, principal, host, header, message, api, committed)


def _without_length(parts: list[Part]) -> bytes:
    frame = b"".join(bytes(part) for part in parts if isinstance(part, bytes | bytearray | memoryview))
    return frame[_LENGTH_BYTES:]
