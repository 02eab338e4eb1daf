"""IncrementalAlterConfigs, API key 44. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct


class IncrementalAlterConfigsRequest(RequestMessage, kw_only=True):
    """IncrementalAlterConfigsRequest: versions 0 to 1, flexible from 1."""

    resources: list[IncrementalAlterConfigsRequest.AlterConfigsResource] = []
    validate_only: bool = False

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("resources", "[]AlterConfigsResource", (0, 32767), None, None, -1, (), False, True),
        ("validate_only", "bool", (0, 32767), None, None, -1, False, False, True),
    )
    NAME: ClassVar[str] = "IncrementalAlterConfigsRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 1)
    FLEXIBLE_FROM: ClassVar[int | None] = 1
    API_KEY: ClassVar[ApiKey] = ApiKey.INCREMENTAL_ALTER_CONFIGS

    class AlterableConfig(Struct, kw_only=True):
        """A struct of IncrementalAlterConfigsRequest."""

        name: str = ""
        config_operation: int = 0
        value: str | None = ""

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("name", "string", (0, 32767), None, None, -1, "", False, True),
            ("config_operation", "int8", (0, 32767), None, None, -1, 0, False, True),
            ("value", "string", (0, 32767), (0, 32767), None, -1, "", False, True),
        )

    class AlterConfigsResource(Struct, kw_only=True):
        """A struct of IncrementalAlterConfigsRequest."""

        resource_type: int = 0
        resource_name: str = ""
        configs: list[IncrementalAlterConfigsRequest.AlterableConfig] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("resource_type", "int8", (0, 32767), None, None, -1, 0, False, True),
            ("resource_name", "string", (0, 32767), None, None, -1, "", False, True),
            ("configs", "[]AlterableConfig", (0, 32767), None, None, -1, (), False, True),
        )


class IncrementalAlterConfigsResponse(ResponseMessage, kw_only=True):
    """IncrementalAlterConfigsResponse: versions 0 to 1, flexible from 1."""

    throttle_time_ms: int = 0
    responses: list[IncrementalAlterConfigsResponse.AlterConfigsResourceResponse] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("throttle_time_ms", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("responses", "[]AlterConfigsResourceResponse", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "IncrementalAlterConfigsResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 1)
    FLEXIBLE_FROM: ClassVar[int | None] = 1
    API_KEY: ClassVar[ApiKey] = ApiKey.INCREMENTAL_ALTER_CONFIGS

    class AlterConfigsResourceResponse(Struct, kw_only=True):
        """A struct of IncrementalAlterConfigsResponse."""

        error_code: int = 0
        error_message: str | None = ""
        resource_type: int = 0
        resource_name: str = ""

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
            ("error_message", "string", (0, 32767), (0, 32767), None, -1, "", False, True),
            ("resource_type", "int8", (0, 32767), None, None, -1, 0, False, True),
            ("resource_name", "string", (0, 32767), None, None, -1, "", False, True),
        )
