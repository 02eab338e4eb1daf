"""CreateAcls, API key 30. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct


class CreateAclsRequest(RequestMessage, kw_only=True):
    """CreateAclsRequest: versions 1 to 3, flexible from 2."""

    creations: list[CreateAclsRequest.AclCreation] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("creations", "[]AclCreation", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "CreateAclsRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (1, 3)
    FLEXIBLE_FROM: ClassVar[int | None] = 2
    API_KEY: ClassVar[ApiKey] = ApiKey.CREATE_ACLS

    class AclCreation(Struct, kw_only=True):
        """A struct of CreateAclsRequest."""

        resource_type: int = 0
        resource_name: str = ""
        resource_pattern_type: int = 3
        principal: str = ""
        host: str = ""
        operation: int = 0
        permission_type: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("resource_type", "int8", (0, 32767), None, None, -1, 0, False, True),
            ("resource_name", "string", (0, 32767), None, None, -1, "", False, True),
            ("resource_pattern_type", "int8", (1, 32767), None, None, -1, 3, False, True),
            ("principal", "string", (0, 32767), None, None, -1, "", False, True),
            ("host", "string", (0, 32767), None, None, -1, "", False, True),
            ("operation", "int8", (0, 32767), None, None, -1, 0, False, True),
            ("permission_type", "int8", (0, 32767), None, None, -1, 0, False, True),
        )


class CreateAclsResponse(ResponseMessage, kw_only=True):
    """CreateAclsResponse: versions 1 to 3, flexible from 2."""

    throttle_time_ms: int = 0
    results: list[CreateAclsResponse.AclCreationResult] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("throttle_time_ms", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("results", "[]AclCreationResult", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "CreateAclsResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (1, 3)
    FLEXIBLE_FROM: ClassVar[int | None] = 2
    API_KEY: ClassVar[ApiKey] = ApiKey.CREATE_ACLS

    class AclCreationResult(Struct, kw_only=True):
        """A struct of CreateAclsResponse."""

        error_code: int = 0
        error_message: str | None = ""

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
            ("error_message", "string", (0, 32767), (0, 32767), None, -1, "", False, True),
        )
