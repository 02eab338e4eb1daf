"""DescribeConfigs, API key 32. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct


class DescribeConfigsRequest(RequestMessage, kw_only=True):
    """DescribeConfigsRequest: versions 1 to 4, flexible from 4."""

    resources: list[DescribeConfigsRequest.DescribeConfigsResource] = []
    include_synonyms: bool = False
    include_documentation: bool = False

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("resources", "[]DescribeConfigsResource", (0, 32767), None, None, -1, (), False, True),
        ("include_synonyms", "bool", (1, 32767), None, None, -1, False, False, True),
        ("include_documentation", "bool", (3, 32767), None, None, -1, False, False, True),
    )
    NAME: ClassVar[str] = "DescribeConfigsRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (1, 4)
    FLEXIBLE_FROM: ClassVar[int | None] = 4
    API_KEY: ClassVar[ApiKey] = ApiKey.DESCRIBE_CONFIGS

    class DescribeConfigsResource(Struct, kw_only=True):
        """A struct of DescribeConfigsRequest."""

        resource_type: int = 0
        resource_name: str = ""
        configuration_keys: list[str] | None = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("resource_type", "int8", (0, 32767), None, None, -1, 0, False, True),
            ("resource_name", "string", (0, 32767), None, None, -1, "", False, True),
            ("configuration_keys", "[]string", (0, 32767), (0, 32767), None, -1, (), False, True),
        )


class DescribeConfigsResponse(ResponseMessage, kw_only=True):
    """DescribeConfigsResponse: versions 1 to 4, flexible from 4."""

    throttle_time_ms: int = 0
    results: list[DescribeConfigsResponse.DescribeConfigsResult] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("throttle_time_ms", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("results", "[]DescribeConfigsResult", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "DescribeConfigsResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (1, 4)
    FLEXIBLE_FROM: ClassVar[int | None] = 4
    API_KEY: ClassVar[ApiKey] = ApiKey.DESCRIBE_CONFIGS

    class DescribeConfigsSynonym(Struct, kw_only=True):
        """A struct of DescribeConfigsResponse."""

        name: str = ""
        value: str | None = ""
        source: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("name", "string", (1, 32767), None, None, -1, "", False, True),
            ("value", "string", (1, 32767), (0, 32767), None, -1, "", False, True),
            ("source", "int8", (1, 32767), None, None, -1, 0, False, True),
        )

    class DescribeConfigsResourceResult(Struct, kw_only=True):
        """A struct of DescribeConfigsResponse."""

        name: str = ""
        value: str | None = ""
        read_only: bool = False
        config_source: int = -1
        is_sensitive: bool = False
        synonyms: list[DescribeConfigsResponse.DescribeConfigsSynonym] = []
        config_type: int = 0
        documentation: str | None = ""

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("name", "string", (0, 32767), None, None, -1, "", False, True),
            ("value", "string", (0, 32767), (0, 32767), None, -1, "", False, True),
            ("read_only", "bool", (0, 32767), None, None, -1, False, False, True),
            ("config_source", "int8", (1, 32767), None, None, -1, -1, True, True),
            ("is_sensitive", "bool", (0, 32767), None, None, -1, False, False, True),
            ("synonyms", "[]DescribeConfigsSynonym", (1, 32767), None, None, -1, (), True, True),
            ("config_type", "int8", (3, 32767), None, None, -1, 0, True, True),
            ("documentation", "string", (3, 32767), (0, 32767), None, -1, "", True, True),
        )

    class DescribeConfigsResult(Struct, kw_only=True):
        """A struct of DescribeConfigsResponse."""

        error_code: int = 0
        error_message: str | None = ""
        resource_type: int = 0
        resource_name: str = ""
        configs: list[DescribeConfigsResponse.DescribeConfigsResourceResult] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
            ("error_message", "string", (0, 32767), (0, 32767), None, -1, "", False, True),
            ("resource_type", "int8", (0, 32767), None, None, -1, 0, False, True),
            ("resource_name", "string", (0, 32767), None, None, -1, "", False, True),
            ("configs", "[]DescribeConfigsResourceResult", (0, 32767), None, None, -1, (), False, True),
        )
