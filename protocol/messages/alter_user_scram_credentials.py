"""AlterUserScramCredentials, API key 51. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct


class AlterUserScramCredentialsRequest(RequestMessage, kw_only=True):
    """AlterUserScramCredentialsRequest: version 0, flexible from 0."""

    deletions: list[AlterUserScramCredentialsRequest.ScramCredentialDeletion] = []
    upsertions: list[AlterUserScramCredentialsRequest.ScramCredentialUpsertion] = []
    restored: list[AlterUserScramCredentialsRequest.RestoredCredential] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("deletions", "[]ScramCredentialDeletion", (0, 32767), None, None, -1, (), False, True),
        ("upsertions", "[]ScramCredentialUpsertion", (0, 32767), None, None, -1, (), False, True),
        ("restored", "[]RestoredCredential", (0, 32767), None, (0, 32767), 10000, (), True, True),
    )
    NAME: ClassVar[str] = "AlterUserScramCredentialsRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 0)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.ALTER_USER_SCRAM_CREDENTIALS

    class ScramCredentialDeletion(Struct, kw_only=True):
        """A struct of AlterUserScramCredentialsRequest."""

        name: str = ""
        mechanism: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("name", "string", (0, 32767), None, None, -1, "", False, True),
            ("mechanism", "int8", (0, 32767), None, None, -1, 0, False, True),
        )

    class ScramCredentialUpsertion(Struct, kw_only=True):
        """A struct of AlterUserScramCredentialsRequest."""

        name: str = ""
        mechanism: int = 0
        iterations: int = 0
        salt: bytes = b""
        salted_password: bytes = b""

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("name", "string", (0, 32767), None, None, -1, "", False, True),
            ("mechanism", "int8", (0, 32767), None, None, -1, 0, False, True),
            ("iterations", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("salt", "bytes", (0, 32767), None, None, -1, b"", False, True),
            ("salted_password", "bytes", (0, 32767), None, None, -1, b"", False, True),
        )

    class RestoredCredential(Struct, kw_only=True):
        """A struct of AlterUserScramCredentialsRequest."""

        name: str = ""
        mechanism: int = 0
        iterations: int = 0
        salt: bytes = b""
        stored_key: bytes = b""
        server_key: bytes = b""

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("name", "string", (0, 32767), None, None, -1, "", False, True),
            ("mechanism", "int8", (0, 32767), None, None, -1, 0, False, True),
            ("iterations", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("salt", "bytes", (0, 32767), None, None, -1, b"", False, True),
            ("stored_key", "bytes", (0, 32767), None, None, -1, b"", False, True),
            ("server_key", "bytes", (0, 32767), None, None, -1, b"", False, True),
        )


class AlterUserScramCredentialsResponse(ResponseMessage, kw_only=True):
    """AlterUserScramCredentialsResponse: version 0, flexible from 0."""

    throttle_time_ms: int = 0
    results: list[AlterUserScramCredentialsResponse.AlterUserScramCredentialsResult] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("throttle_time_ms", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("results", "[]AlterUserScramCredentialsResult", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "AlterUserScramCredentialsResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 0)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.ALTER_USER_SCRAM_CREDENTIALS

    class AlterUserScramCredentialsResult(Struct, kw_only=True):
        """A struct of AlterUserScramCredentialsResponse."""

        user: str = ""
        error_code: int = 0
        error_message: str | None = ""

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("user", "string", (0, 32767), None, None, -1, "", False, True),
            ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
            ("error_message", "string", (0, 32767), (0, 32767), None, -1, "", False, True),
        )
