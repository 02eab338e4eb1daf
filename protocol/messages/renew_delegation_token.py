"""RenewDelegationToken, API key 39. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage


class RenewDelegationTokenRequest(RequestMessage, kw_only=True):
    """RenewDelegationTokenRequest: versions 1 to 2, flexible from 2."""

    hmac: bytes = b""
    renew_period_ms: int = 0

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("hmac", "bytes", (0, 32767), None, None, -1, b"", False, True),
        ("renew_period_ms", "int64", (0, 32767), None, None, -1, 0, False, True),
    )
    NAME: ClassVar[str] = "RenewDelegationTokenRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (1, 2)
    FLEXIBLE_FROM: ClassVar[int | None] = 2
    API_KEY: ClassVar[ApiKey] = ApiKey.RENEW_DELEGATION_TOKEN


class RenewDelegationTokenResponse(ResponseMessage, kw_only=True):
    """RenewDelegationTokenResponse: versions 1 to 2, flexible from 2."""

    error_code: int = 0
    expiry_timestamp_ms: int = 0
    throttle_time_ms: int = 0

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
        ("expiry_timestamp_ms", "int64", (0, 32767), None, None, -1, 0, False, True),
        ("throttle_time_ms", "int32", (0, 32767), None, None, -1, 0, False, True),
    )
    NAME: ClassVar[str] = "RenewDelegationTokenResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (1, 2)
    FLEXIBLE_FROM: ClassVar[int | None] = 2
    API_KEY: ClassVar[ApiKey] = ApiKey.RENEW_DELEGATION_TOKEN
