"""DescribeUserScramCredentials, API key 50. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct


class DescribeUserScramCredentialsRequest(RequestMessage, kw_only=True):
    """DescribeUserScramCredentialsRequest: version 0, flexible from 0."""

    users: list[DescribeUserScramCredentialsRequest.UserName] | None = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("users", "[]UserName", (0, 32767), (0, 32767), None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "DescribeUserScramCredentialsRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 0)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.DESCRIBE_USER_SCRAM_CREDENTIALS

    class UserName(Struct, kw_only=True):
        """A struct of DescribeUserScramCredentialsRequest."""

        name: str = ""

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("name", "string", (0, 32767), None, None, -1, "", False, True),
        )


class DescribeUserScramCredentialsResponse(ResponseMessage, kw_only=True):
    """DescribeUserScramCredentialsResponse: version 0, flexible from 0."""

    throttle_time_ms: int = 0
    error_code: int = 0
    error_message: str | None = ""
    results: list[DescribeUserScramCredentialsResponse.DescribeUserScramCredentialsResult] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("throttle_time_ms", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
        ("error_message", "string", (0, 32767), (0, 32767), None, -1, "", False, True),
        ("results", "[]DescribeUserScramCredentialsResult", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "DescribeUserScramCredentialsResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 0)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.DESCRIBE_USER_SCRAM_CREDENTIALS

    class CredentialInfo(Struct, kw_only=True):
        """A struct of DescribeUserScramCredentialsResponse."""

        mechanism: int = 0
        iterations: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("mechanism", "int8", (0, 32767), None, None, -1, 0, False, True),
            ("iterations", "int32", (0, 32767), None, None, -1, 0, False, True),
        )

    class DescribeUserScramCredentialsResult(Struct, kw_only=True):
        """A struct of DescribeUserScramCredentialsResponse."""

        user: str = ""
        error_code: int = 0
        error_message: str | None = ""
        credential_infos: list[DescribeUserScramCredentialsResponse.CredentialInfo] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("user", "string", (0, 32767), None, None, -1, "", False, True),
            ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
            ("error_message", "string", (0, 32767), (0, 32767), None, -1, "", False, True),
            ("credential_infos", "[]CredentialInfo", (0, 32767), None, None, -1, (), False, True),
        )
