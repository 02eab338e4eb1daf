"""DescribeClientQuotas, API key 48. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct


class DescribeClientQuotasRequest(RequestMessage, kw_only=True):
    """DescribeClientQuotasRequest: versions 0 to 1, flexible from 1."""

    components: list[DescribeClientQuotasRequest.ComponentData] = []
    strict: bool = False

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("components", "[]ComponentData", (0, 32767), None, None, -1, (), False, True),
        ("strict", "bool", (0, 32767), None, None, -1, False, False, True),
    )
    NAME: ClassVar[str] = "DescribeClientQuotasRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 1)
    FLEXIBLE_FROM: ClassVar[int | None] = 1
    API_KEY: ClassVar[ApiKey] = ApiKey.DESCRIBE_CLIENT_QUOTAS

    class ComponentData(Struct, kw_only=True):
        """A struct of DescribeClientQuotasRequest."""

        entity_type: str = ""
        match_type: int = 0
        match: str | None = ""

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("entity_type", "string", (0, 32767), None, None, -1, "", False, True),
            ("match_type", "int8", (0, 32767), None, None, -1, 0, False, True),
            ("match", "string", (0, 32767), (0, 32767), None, -1, "", False, True),
        )


class DescribeClientQuotasResponse(ResponseMessage, kw_only=True):
    """DescribeClientQuotasResponse: versions 0 to 1, flexible from 1."""

    throttle_time_ms: int = 0
    error_code: int = 0
    error_message: str | None = ""
    entries: list[DescribeClientQuotasResponse.EntryData] | None = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("throttle_time_ms", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
        ("error_message", "string", (0, 32767), (0, 32767), None, -1, "", False, True),
        ("entries", "[]EntryData", (0, 32767), (0, 32767), None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "DescribeClientQuotasResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 1)
    FLEXIBLE_FROM: ClassVar[int | None] = 1
    API_KEY: ClassVar[ApiKey] = ApiKey.DESCRIBE_CLIENT_QUOTAS

    class EntityData(Struct, kw_only=True):
        """A struct of DescribeClientQuotasResponse."""

        entity_type: str = ""
        entity_name: str | None = ""

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("entity_type", "string", (0, 32767), None, None, -1, "", False, True),
            ("entity_name", "string", (0, 32767), (0, 32767), None, -1, "", False, True),
        )

    class ValueData(Struct, kw_only=True):
        """A struct of DescribeClientQuotasResponse."""

        key: str = ""
        value: float = 0.0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("key", "string", (0, 32767), None, None, -1, "", False, True),
            ("value", "float64", (0, 32767), None, None, -1, 0.0, False, True),
        )

    class EntryData(Struct, kw_only=True):
        """A struct of DescribeClientQuotasResponse."""

        entity: list[DescribeClientQuotasResponse.EntityData] = []
        values: list[DescribeClientQuotasResponse.ValueData] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("entity", "[]EntityData", (0, 32767), None, None, -1, (), False, True),
            ("values", "[]ValueData", (0, 32767), None, None, -1, (), False, True),
        )
