"""AlterClientQuotas, API key 49. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct


class AlterClientQuotasRequest(RequestMessage, kw_only=True):
    """AlterClientQuotasRequest: versions 0 to 1, flexible from 1."""

    entries: list[AlterClientQuotasRequest.EntryData] = []
    validate_only: bool = False

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("entries", "[]EntryData", (0, 32767), None, None, -1, (), False, True),
        ("validate_only", "bool", (0, 32767), None, None, -1, False, False, True),
    )
    NAME: ClassVar[str] = "AlterClientQuotasRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 1)
    FLEXIBLE_FROM: ClassVar[int | None] = 1
    API_KEY: ClassVar[ApiKey] = ApiKey.ALTER_CLIENT_QUOTAS

    class EntityData(Struct, kw_only=True):
        """A struct of AlterClientQuotasRequest."""

        entity_type: str = ""
        entity_name: str | None = ""

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("entity_type", "string", (0, 32767), None, None, -1, "", False, True),
            ("entity_name", "string", (0, 32767), (0, 32767), None, -1, "", False, True),
        )

    class OpData(Struct, kw_only=True):
        """A struct of AlterClientQuotasRequest."""

        key: str = ""
        value: float = 0.0
        remove: bool = False

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("key", "string", (0, 32767), None, None, -1, "", False, True),
            ("value", "float64", (0, 32767), None, None, -1, 0.0, False, True),
            ("remove", "bool", (0, 32767), None, None, -1, False, False, True),
        )

    class EntryData(Struct, kw_only=True):
        """A struct of AlterClientQuotasRequest."""

        entity: list[AlterClientQuotasRequest.EntityData] = []
        ops: list[AlterClientQuotasRequest.OpData] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("entity", "[]EntityData", (0, 32767), None, None, -1, (), False, True),
            ("ops", "[]OpData", (0, 32767), None, None, -1, (), False, True),
        )


class AlterClientQuotasResponse(ResponseMessage, kw_only=True):
    """AlterClientQuotasResponse: versions 0 to 1, flexible from 1."""

    throttle_time_ms: int = 0
    entries: list[AlterClientQuotasResponse.EntryData] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("throttle_time_ms", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("entries", "[]EntryData", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "AlterClientQuotasResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 1)
    FLEXIBLE_FROM: ClassVar[int | None] = 1
    API_KEY: ClassVar[ApiKey] = ApiKey.ALTER_CLIENT_QUOTAS

    class EntityData(Struct, kw_only=True):
        """A struct of AlterClientQuotasResponse."""

        entity_type: str = ""
        entity_name: str | None = ""

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("entity_type", "string", (0, 32767), None, None, -1, "", False, True),
            ("entity_name", "string", (0, 32767), (0, 32767), None, -1, "", False, True),
        )

    class EntryData(Struct, kw_only=True):
        """A struct of AlterClientQuotasResponse."""

        error_code: int = 0
        error_message: str | None = ""
        entity: list[AlterClientQuotasResponse.EntityData] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
            ("error_message", "string", (0, 32767), (0, 32767), None, -1, "", False, True),
            ("entity", "[]EntityData", (0, 32767), None, None, -1, (), False, True),
        )
