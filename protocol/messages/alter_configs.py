"""AlterConfigs, API key 33. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct


class AlterConfigsRequest(RequestMessage, kw_only=True):
    """AlterConfigsRequest: versions 0 to 2, flexible from 2."""

    resources: list[AlterConfigsRequest.AlterConfigsResource] = []
    validate_only: bool = False

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("resources", "[]AlterConfigsResource", (0, 32767), None, None, -1, (), False, True),
        ("validate_only", "bool", (0, 32767), None, None, -1, False, False, True),
    )
    NAME: ClassVar[str] = "AlterConfigsRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 2)
    FLEXIBLE_FROM: ClassVar[int | None] = 2
    API_KEY: ClassVar[ApiKey] = ApiKey.ALTER_CONFIGS

    class AlterableConfig(Struct, kw_only=True):
        """A struct of AlterConfigsRequest."""

        name: str = ""
        value: str | None = ""

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("name", "string", (0, 32767), None, None, -1, "", False, True),
            ("value", "string", (0, 32767), (0, 32767), None, -1, "", False, True),
        )

    class AlterConfigsResource(Struct, kw_only=True):
        """A struct of AlterConfigsRequest."""

        resource_type: int = 0
        resource_name: str = ""
        configs: list[AlterConfigsRequest.AlterableConfig] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("resource_type", "int8", (0, 32767), None, None, -1, 0, False, True),
            ("resource_name", "string", (0, 32767), None, None, -1, "", False, True),
            ("configs", "[]AlterableConfig", (0, 32767), None, None, -1, (), False, True),
        )


class AlterConfigsResponse(ResponseMessage, kw_only=True):
    """AlterConfigsResponse: versions 0 to 2, flexible from 2."""

    throttle_time_ms: int = 0
    responses: list[AlterConfigsResponse.AlterConfigsResourceResponse] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("throttle_time_ms", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("responses", "[]AlterConfigsResourceResponse", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "AlterConfigsResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 2)
    FLEXIBLE_FROM: ClassVar[int | None] = 2
    API_KEY: ClassVar[ApiKey] = ApiKey.ALTER_CONFIGS

    class AlterConfigsResourceResponse(Struct, kw_only=True):
        """A struct of AlterConfigsResponse."""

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
