"""DescribeDelegationToken, API key 41. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct


class DescribeDelegationTokenRequest(RequestMessage, kw_only=True):
    """DescribeDelegationTokenRequest: versions 1 to 3, flexible from 2."""

    owners: list[DescribeDelegationTokenRequest.DescribeDelegationTokenOwner] | None = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("owners", "[]DescribeDelegationTokenOwner", (0, 32767), (0, 32767), None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "DescribeDelegationTokenRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (1, 3)
    FLEXIBLE_FROM: ClassVar[int | None] = 2
    API_KEY: ClassVar[ApiKey] = ApiKey.DESCRIBE_DELEGATION_TOKEN

    class DescribeDelegationTokenOwner(Struct, kw_only=True):
        """A struct of DescribeDelegationTokenRequest."""

        principal_type: str = ""
        principal_name: str = ""

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("principal_type", "string", (0, 32767), None, None, -1, "", False, True),
            ("principal_name", "string", (0, 32767), None, None, -1, "", False, True),
        )


class DescribeDelegationTokenResponse(ResponseMessage, kw_only=True):
    """DescribeDelegationTokenResponse: versions 1 to 3, flexible from 2."""

    error_code: int = 0
    tokens: list[DescribeDelegationTokenResponse.DescribedDelegationToken] = []
    throttle_time_ms: int = 0

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
        ("tokens", "[]DescribedDelegationToken", (0, 32767), None, None, -1, (), False, True),
        ("throttle_time_ms", "int32", (0, 32767), None, None, -1, 0, False, True),
    )
    NAME: ClassVar[str] = "DescribeDelegationTokenResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (1, 3)
    FLEXIBLE_FROM: ClassVar[int | None] = 2
    API_KEY: ClassVar[ApiKey] = ApiKey.DESCRIBE_DELEGATION_TOKEN

    class DescribedDelegationTokenRenewer(Struct, kw_only=True):
        """A struct of DescribeDelegationTokenResponse."""

        principal_type: str = ""
        principal_name: str = ""

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("principal_type", "string", (0, 32767), None, None, -1, "", False, True),
            ("principal_name", "string", (0, 32767), None, None, -1, "", False, True),
        )

    class DescribedDelegationToken(Struct, kw_only=True):
        """A struct of DescribeDelegationTokenResponse."""

        principal_type: str = ""
        principal_name: str = ""
        token_requester_principal_type: str = ""
        token_requester_principal_name: str = ""
        issue_timestamp: int = 0
        expiry_timestamp: int = 0
        max_timestamp: int = 0
        token_id: str = ""
        hmac: bytes = b""
        renewers: list[DescribeDelegationTokenResponse.DescribedDelegationTokenRenewer] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("principal_type", "string", (0, 32767), None, None, -1, "", False, True),
            ("principal_name", "string", (0, 32767), None, None, -1, "", False, True),
            ("token_requester_principal_type", "string", (3, 32767), None, None, -1, "", False, True),
            ("token_requester_principal_name", "string", (3, 32767), None, None, -1, "", False, True),
            ("issue_timestamp", "int64", (0, 32767), None, None, -1, 0, False, True),
            ("expiry_timestamp", "int64", (0, 32767), None, None, -1, 0, False, True),
            ("max_timestamp", "int64", (0, 32767), None, None, -1, 0, False, True),
            ("token_id", "string", (0, 32767), None, None, -1, "", False, True),
            ("hmac", "bytes", (0, 32767), None, None, -1, b"", False, True),
            ("renewers", "[]DescribedDelegationTokenRenewer", (0, 32767), None, None, -1, (), False, True),
        )
