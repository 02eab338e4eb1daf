"""Frames: a length of four bytes, a header, a message.

The decoding functions take a frame without its length. The encoding functions prepend the length. A message's API and
version determine its header. Requests use header v1, or v2 in flexible versions. Responses use v0, or v1 in flexible
versions. ApiVersions responses always use v0, so that a client can read them without knowing the server's versions.
"""

from __future__ import annotations

import struct
from typing import TYPE_CHECKING

import msgspec

from barnabas.compiled import compiled
from barnabas.protocol.api_keys import API_VERSIONS, ApiKey
from barnabas.protocol.codec import encode_frame
from barnabas.protocol.decoder import skip_tags
from barnabas.protocol.errors import LocalProtocolError, MalformedMessage
from barnabas.protocol.message import MAX_VERSION, RequestMessage, ResponseMessage
from barnabas.protocol.records.loops import COMPILED_CODEC
from barnabas.protocol.types import MAX_STRING_BYTES, Buffer, Part

if TYPE_CHECKING or COMPILED_CODEC:
    from barnabas.protocol import _codec  # pyright: ignore[reportMissingModuleSource]

_REQUEST = struct.Struct(">hhih")
_INT32 = struct.Struct(">i")
_NO_TAGS = b"\0"
_NEVER = MAX_VERSION + 1
REQUEST_TAGS_FROM = {
    key: _NEVER if api.request_flexible_from is None else api.request_flexible_from for key, api in API_VERSIONS.items()
}
"""For each API, the first version whose header ends in tagged fields."""
_RESPONSE_TAGS_FROM = {
    key: _NEVER if api.response_flexible_from is None or key == ApiKey.API_VERSIONS else api.response_flexible_from
    for key, api in API_VERSIONS.items()
}


class RequestHeader(msgspec.Struct, gc=False):
    """The header before a request. `api_key` is always in `API_VERSIONS`, but `api_version` can be anything."""

    api_key: int
    api_version: int
    correlation_id: int
    client_id: str | None

    def __str__(self) -> str:
        return f"{ApiKey(self.api_key).name} v{self.api_version} #{self.correlation_id} from {self.client_id!r}"


@compiled
def decode_request_header(frame: Buffer) -> tuple[RequestHeader, int]:
    """The header of a request and the offset of its body. A request for an unknown API is malformed.

    The version is not checked here, because ApiVersions is answered at any version. The client id need not be valid
    UTF-8, because Kafka accepts any bytes there.
    """
    if COMPILED_CODEC and (found := _codec.request_header(frame, REQUEST_TAGS_FROM, RequestHeader)):
        return found
    try:
        key, version, correlation_id, length = _REQUEST.unpack_from(frame)
    except struct.error:
        raise MalformedMessage(f"ends too early, {len(frame)} bytes long", 0, "RequestHeader") from None
    if key not in REQUEST_TAGS_FROM:
        raise MalformedMessage(f"unknown API key {key}", 0, "RequestHeader.request_api_key")
    offset = _REQUEST.size
    client_id = None
    if length >= 0:
        end = offset + length
        if end > len(frame):
            reason = f"{length} bytes announced, {len(frame) - offset} left"
            raise MalformedMessage(reason, offset, "RequestHeader.client_id")
        client_id = str(frame[offset:end], "utf-8", "replace")
        offset = end
    if version >= REQUEST_TAGS_FROM[key]:
        offset = _skip_tags(frame, offset, "RequestHeader")
    return RequestHeader(key, version, correlation_id, client_id), offset


@compiled
def decode_response_header(api_key: int, version: int, frame: Buffer) -> tuple[int, int]:
    """The correlation id of a response to a request of this API and version, and the offset of its body."""
    has_tags = version >= _RESPONSE_TAGS_FROM[api_key]
    if COMPILED_CODEC and (found := _codec.response_header(frame, has_tags)):
        return found
    try:
        (correlation_id,) = _INT32.unpack_from(frame)
    except struct.error:
        raise MalformedMessage(f"ends too early, {len(frame)} bytes long", 0, "ResponseHeader") from None
    return correlation_id, _skip_tags(frame, _INT32.size, "ResponseHeader") if has_tags else _INT32.size


@compiled
def encode_request(correlation_id: int, client_id: str | None, message: RequestMessage, version: int) -> list[Part]:
    """The whole frame of a request, its length included, in parts. See `codec.encode_frame`."""
    client = b"" if client_id is None else client_id.encode("utf-8", "replace")
    if len(client) > MAX_STRING_BYTES:
        raise LocalProtocolError(f"client id of {len(client)} bytes")
    length = -1 if client_id is None else len(client)
    header = _REQUEST.pack(message.API_KEY, version, correlation_id, length) + client
    if message.FLEXIBLE_FROM is not None and version >= message.FLEXIBLE_FROM:
        header += _NO_TAGS
    return encode_frame(message, version, header)


@compiled
def encode_response(correlation_id: int, message: ResponseMessage, version: int) -> list[Part]:
    """The whole frame of a response, its length included, in parts. See `codec.encode_frame`."""
    header = _INT32.pack(correlation_id)
    if version >= _RESPONSE_TAGS_FROM.get(message.API_KEY, _NEVER):
        header += _NO_TAGS
    return encode_frame(message, version, header)


def _skip_tags(frame: Buffer, offset: int, path: str) -> int:
    try:
        return skip_tags(frame, offset, len(frame))
    except IndexError:
        raise MalformedMessage(f"ends too early, {len(frame)} bytes long", offset, path) from None
    except ValueError as error:
        raise MalformedMessage(str(error), offset, path) from None
