"""OffsetDelete, API key 47. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct
from barnabas.protocol.types import Part


class OffsetDeleteRequest(RequestMessage, kw_only=True):
    """OffsetDeleteRequest: version 0, never flexible."""

    group_id: str = ""
    topics: list[OffsetDeleteRequest.OffsetDeleteRequestTopic] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("group_id", "string", (0, 32767), None, None, -1, "", False, True),
        ("topics", "[]OffsetDeleteRequestTopic", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "OffsetDeleteRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 0)
    FLEXIBLE_FROM: ClassVar[int | None] = None
    API_KEY: ClassVar[ApiKey] = ApiKey.OFFSET_DELETE

    class OffsetDeleteRequestPartition(Struct, kw_only=True):
        """A struct of OffsetDeleteRequest."""

        partition_index: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("partition_index", "int32", (0, 32767), None, None, -1, 0, False, True),
        )

    class OffsetDeleteRequestTopic(Struct, kw_only=True):
        """A struct of OffsetDeleteRequest."""

        name: str = ""
        partitions: list[OffsetDeleteRequest.OffsetDeleteRequestPartition] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("name", "string", (0, 32767), None, None, -1, "", False, True),
            ("partitions", "[]OffsetDeleteRequestPartition", (0, 32767), None, None, -1, (), False, True),
        )


class OffsetDeleteResponse(ResponseMessage, kw_only=True):
    """OffsetDeleteResponse: version 0, never flexible."""

    error_code: int = 0
    throttle_time_ms: int = 0
    topics: list[OffsetDeleteResponse.OffsetDeleteResponseTopic] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
        ("throttle_time_ms", "int32", (0, 32767), None, None, -1, 0, True, True),
        ("topics", "[]OffsetDeleteResponseTopic", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "OffsetDeleteResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 0)
    FLEXIBLE_FROM: ClassVar[int | None] = None
    API_KEY: ClassVar[ApiKey] = ApiKey.OFFSET_DELETE

    class OffsetDeleteResponsePartition(Struct, kw_only=True):
        """A struct of OffsetDeleteResponse."""

        partition_index: int = 0
        error_code: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("partition_index", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
        )

    class OffsetDeleteResponseTopic(Struct, kw_only=True):
        """A struct of OffsetDeleteResponse."""

        name: str = ""
        partitions: list[OffsetDeleteResponse.OffsetDeleteResponsePartition] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("name", "string", (0, 32767), None, None, -1, "", False, True),
            ("partitions", "[]OffsetDeleteResponsePartition", (0, 32767), None, None, -1, (), False, True),
        )
