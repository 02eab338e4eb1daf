"""CreateDelegationToken, API key 38. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct


class CreateDelegationTokenRequest(RequestMessage, kw_only=True):
    """CreateDelegationTokenRequest: versions 1 to 3, flexible from 2."""

    owner_principal_type: str | None = ""
    owner_principal_name: str | None = ""
    renewers: list[CreateDelegationTokenRequest.CreatableRenewers] = []
    max_lifetime_ms: int = 0

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("owner_principal_type", "string", (3, 32767), (3, 32767), None, -1, "", False, True),
        ("owner_principal_name", "string", (3, 32767), (3, 32767), None, -1, "", False, True),
        ("renewers", "[]CreatableRenewers", (0, 32767), None, None, -1, (), False, True),
        ("max_lifetime_ms", "int64", (0, 32767), None, None, -1, 0, False, True),
    )
    NAME: ClassVar[str] = "CreateDelegationTokenRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (1, 3)
    FLEXIBLE_FROM: ClassVar[int | None] = 2
    API_KEY: ClassVar[ApiKey] = ApiKey.CREATE_DELEGATION_TOKEN

    class CreatableRenewers(Struct, kw_only=True):
        """A struct of CreateDelegationTokenRequest."""

        principal_type: str = ""
        principal_name: str = ""

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("principal_type", "string", (0, 32767), None, None, -1, "", False, True),
            ("principal_name", "string", (0, 32767), None, None, -1, "", False, True),
        )


class CreateDelegationTokenResponse(ResponseMessage, kw_only=True):
    """CreateDelegationTokenResponse: versions 1 to 3, flexible from 2."""

    error_code: int = 0
    principal_type: str = ""
    principal_name: str = ""
    token_requester_principal_type: str = ""
    token_requester_principal_name: str = ""
    issue_timestamp_ms: int = 0
    expiry_timestamp_ms: int = 0
    max_timestamp_ms: int = 0
    token_id: str = ""
    hmac: bytes = b""
    throttle_time_ms: int = 0

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
        ("principal_type", "string", (0, 32767), None, None, -1, "", False, True),
        ("principal_name", "string", (0, 32767), None, None, -1, "", False, True),
        ("token_requester_principal_type", "string", (3, 32767), None, None, -1, "", False, True),
        ("token_requester_principal_name", "string", (3, 32767), None, None, -1, "", False, True),
        ("issue_timestamp_ms", "int64", (0, 32767), None, None, -1, 0, False, True),
        ("expiry_timestamp_ms", "int64", (0, 32767), None, None, -1, 0, False, True),
        ("max_timestamp_ms", "int64", (0, 32767), None, None, -1, 0, False, True),
        ("token_id", "string", (0, 32767), None, None, -1, "", False, True),
        ("hmac", "bytes", (0, 32767), None, None, -1, b"", False, True),
        ("throttle_time_ms", "int32", (0, 32767), None, None, -1, 0, False, True),
    )
    NAME: ClassVar[str] = "CreateDelegationTokenResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (1, 3)
    FLEXIBLE_FROM: ClassVar[int | None] = 2
    API_KEY: ClassVar[ApiKey] = ApiKey.CREATE_DELEGATION_TOKEN
