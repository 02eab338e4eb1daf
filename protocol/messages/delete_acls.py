"""DeleteAcls, API key 31. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct


class DeleteAclsRequest(RequestMessage, kw_only=True):
    """DeleteAclsRequest: versions 1 to 3, flexible from 2."""

    filters: list[DeleteAclsRequest.DeleteAclsFilter] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("filters", "[]DeleteAclsFilter", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "DeleteAclsRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (1, 3)
    FLEXIBLE_FROM: ClassVar[int | None] = 2
    API_KEY: ClassVar[ApiKey] = ApiKey.DELETE_ACLS

    class DeleteAclsFilter(Struct, kw_only=True):
        """A struct of DeleteAclsRequest."""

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


class DeleteAclsResponse(ResponseMessage, kw_only=True):
    """DeleteAclsResponse: versions 1 to 3, flexible from 2."""

    throttle_time_ms: int = 0
    filter_results: list[DeleteAclsResponse.DeleteAclsFilterResult] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("throttle_time_ms", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("filter_results", "[]DeleteAclsFilterResult", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "DeleteAclsResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (1, 3)
    FLEXIBLE_FROM: ClassVar[int | None] = 2
    API_KEY: ClassVar[ApiKey] = ApiKey.DELETE_ACLS

    class DeleteAclsMatchingAcl(Struct, kw_only=True):
        """A struct of DeleteAclsResponse."""

        error_code: int = 0
        error_message: str | None = ""
        resource_type: int = 0
        resource_name: str = ""
        pattern_type: int = 3
        principal: str = ""
        host: str = ""
        operation: int = 0
        permission_type: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
            ("error_message", "string", (0, 32767), (0, 32767), None, -1, "", False, True),
            ("resource_type", "int8", (0, 32767), None, None, -1, 0, False, True),
            ("resource_name", "string", (0, 32767), None, None, -1, "", False, True),
            ("pattern_type", "int8", (1, 32767), None, None, -1, 3, False, True),
            ("principal", "string", (0, 32767), None, None, -1, "", False, True),
            ("host", "string", (0, 32767), None, None, -1, "", False, True),
            ("operation", "int8", (0, 32767), None, None, -1, 0, False, True),
            ("permission_type", "int8", (0, 32767), None, None, -1, 0, False, True),
        )

    class DeleteAclsFilterResult(Struct, kw_only=True):
        """A struct of DeleteAclsResponse."""

        error_code: int = 0
        error_message: str | None = ""
        matching_acls: list[DeleteAclsResponse.DeleteAclsMatchingAcl] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
            ("error_message", "string", (0, 32767), (0, 32767), None, -1, "", False, True),
            ("matching_acls", "[]DeleteAclsMatchingAcl", (0, 32767), None, None, -1, (), False, True),
        )
