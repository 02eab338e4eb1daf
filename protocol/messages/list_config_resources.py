"""ListConfigResources, API key 74. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct


class ListConfigResourcesRequest(RequestMessage, kw_only=True):
    """ListConfigResourcesRequest: versions 0 to 1, flexible from 0."""

    resource_types: list[int] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("resource_types", "[]int8", (1, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "ListConfigResourcesRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 1)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.LIST_CONFIG_RESOURCES


class ListConfigResourcesResponse(ResponseMessage, kw_only=True):
    """ListConfigResourcesResponse: versions 0 to 1, flexible from 0."""

    throttle_time_ms: int = 0
    error_code: int = 0
    config_resources: list[ListConfigResourcesResponse.ConfigResource] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("throttle_time_ms", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
        ("config_resources", "[]ConfigResource", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "ListConfigResourcesResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 1)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.LIST_CONFIG_RESOURCES

    class ConfigResource(Struct, kw_only=True):
        """A struct of ListConfigResourcesResponse."""

        resource_name: str = ""
        resource_type: int = 16

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("resource_name", "string", (0, 32767), None, None, -1, "", False, True),
            ("resource_type", "int8", (1, 32767), None, None, -1, 16, True, True),
        )
