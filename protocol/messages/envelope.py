"""Envelope, API key 58. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage
from barnabas.protocol.types import ZERO_UUID


class EnvelopeRequest(RequestMessage, kw_only=True):
    """EnvelopeRequest: version 0, flexible from 0."""

    request_data: bytes = b""
    request_principal: bytes | None = b""
    client_host_address: bytes = b""
    request_id: bytes = ZERO_UUID

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("request_data", "bytes", (0, 32767), None, None, -1, b"", False, True),
        ("request_principal", "bytes", (0, 32767), (0, 32767), None, -1, b"", False, True),
        ("client_host_address", "bytes", (0, 32767), None, None, -1, b"", False, True),
        ("request_id", "uuid", (0, 32767), None, (0, 32767), 10000, ZERO_UUID, True, True),
    )
    NAME: ClassVar[str] = "EnvelopeRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 0)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.ENVELOPE


class EnvelopeResponse(ResponseMessage, kw_only=True):
    """EnvelopeResponse: version 0, flexible from 0."""

    response_data: bytes | None = None
    error_code: int = 0
    metadata_offset: int = -1

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("response_data", "bytes", (0, 32767), (0, 32767), None, -1, None, False, True),
        ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
        ("metadata_offset", "int64", (0, 32767), None, (0, 32767), 10000, -1, True, True),
    )
    NAME: ClassVar[str] = "EnvelopeResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 0)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.ENVELOPE
