"""DescribeAcls, API key 29. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct


class DescribeAclsRequest(RequestMessage, kw_only=True):
    """DescribeAclsRequest: versions 1 to 3, flexible from 2."""

    resource_type_filter: int = 0
    resource_name_filter: str | None = ""
    pattern_type_filter: int = 3
    principal_filter: str | None = ""
    host_filter: str | None = ""
    operation: int = 0
    permission_type: int = 0

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("resource_type_filter", "int8", (0, 32767), None, None, -1, 0, False, True),
        ("resource_name_filter", "string", (0, 32767), (0, 32767), None, -1, "", False, True),
        ("pattern_type_filter", "int8", (1, 32767), None, None, -1, 3, False, True),
        ("principal_filter", "string", (0, 32767), (0, 32767), None, -1, "", False, True),
        ("host_filter", "string", (0, 32767), (0, 32767), None, -1, "", False, True),
        ("operation", "int8", (0, 32767), None, None, -1, 0, False, True),
        ("permission_type", "int8", (0, 32767), None, None, -1, 0, False, True),
    )
    NAME: ClassVar[str] = "DescribeAclsRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (1, 3)
    FLEXIBLE_FROM: ClassVar[int | None] = 2
    API_KEY: ClassVar[ApiKey] = ApiKey.DESCRIBE_ACLS


class DescribeAclsResponse(ResponseMessage, kw_only=True):
    """DescribeAclsResponse: versions 1 to 3, flexible from 2."""

    throttle_time_ms: int = 0
    error_code: int = 0
    error_message: str | None = ""
    resources: list[DescribeAclsResponse.DescribeAclsResource] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("throttle_time_ms", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
        ("error_message", "string", (0, 32767), (0, 32767), None, -1, "", False, True),
        ("resources", "[]DescribeAclsResource", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "DescribeAclsResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (1, 3)
    FLEXIBLE_FROM: ClassVar[int | None] = 2
    API_KEY: ClassVar[ApiKey] = ApiKey.DESCRIBE_ACLS

    class AclDescription(Struct, kw_only=True):
        """A struct of DescribeAclsResponse."""

        principal: str = ""
        host: str = ""
        operation: int = 0
        permission_type: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("principal", "string", (0, 32767), None, None, -1, "", False, True),
            ("host", "string", (0, 32767), None, None, -1, "", False, True),
            ("operation", "int8", (0, 32767), None, None, -1, 0, False, True),
            ("permission_type", "int8", (0, 32767), None, None, -1, 0, False, True),
        )

    class DescribeAclsResource(Struct, kw_only=True):
        """A struct of DescribeAclsResponse."""

        resource_type: int = 0
        resource_name: str = ""
        pattern_type: int = 3
        acls: list[DescribeAclsResponse.AclDescription] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("resource_type", "int8", (0, 32767), None, None, -1, 0, False, True),
            ("resource_name", "string", (0, 32767), None, None, -1, "", False, True),
            ("pattern_type", "int8", (1, 32767), None, None, -1, 3, False, True),
            ("acls", "[]AclDescription", (0, 32767), None, None, -1, (), False, True),
        )
