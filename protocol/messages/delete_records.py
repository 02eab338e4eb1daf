"""DeleteRecords, API key 21. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct
from barnabas.protocol.types import Part


class DeleteRecordsRequest(RequestMessage, kw_only=True):
    """DeleteRecordsRequest: versions 0 to 2, flexible from 2."""

    topics: list[DeleteRecordsRequest.DeleteRecordsTopic] = []
    timeout_ms: int = 0

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("topics", "[]DeleteRecordsTopic", (0, 32767), None, None, -1, (), False, True),
        ("timeout_ms", "int32", (0, 32767), None, None, -1, 0, False, True),
    )
    NAME: ClassVar[str] = "DeleteRecordsRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 2)
    FLEXIBLE_FROM: ClassVar[int | None] = 2
    API_KEY: ClassVar[ApiKey] = ApiKey.DELETE_RECORDS

    class DeleteRecordsPartition(Struct, kw_only=True):
        """A struct of DeleteRecordsRequest."""

        partition_index: int = 0
        offset: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("partition_index", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("offset", "int64", (0, 32767), None, None, -1, 0, False, True),
        )

    class DeleteRecordsTopic(Struct, kw_only=True):
        """A struct of DeleteRecordsRequest."""

        name: str = ""
        partitions: list[DeleteRecordsRequest.DeleteRecordsPartition] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("name", "string", (0, 32767), None, None, -1, "", False, True),
            ("partitions", "[]DeleteRecordsPartition", (0, 32767), None, None, -1, (), False, True),
        )


class DeleteRecordsResponse(ResponseMessage, kw_only=True):
    """DeleteRecordsResponse: versions 0 to 2, flexible from 2."""

    throttle_time_ms: int = 0
    topics: list[DeleteRecordsResponse.DeleteRecordsTopicResult] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("throttle_time_ms", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("topics", "[]DeleteRecordsTopicResult", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "DeleteRecordsResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 2)
    FLEXIBLE_FROM: ClassVar[int | None] = 2
    API_KEY: ClassVar[ApiKey] = ApiKey.DELETE_RECORDS

    class DeleteRecordsPartitionResult(Struct, kw_only=True):
        """A struct of DeleteRecordsResponse."""

        partition_index: int = 0
        low_watermark: int = 0
        error_code: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("partition_index", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("low_watermark", "int64", (0, 32767), None, None, -1, 0, False, True),
            ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
        )

    class DeleteRecordsTopicResult(Struct, kw_only=True):
        """A struct of DeleteRecordsResponse."""

        name: str = ""
        partitions: list[DeleteRecordsResponse.DeleteRecordsPartitionResult] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("name", "string", (0, 32767), None, None, -1, "", False, True),
            ("partitions", "[]DeleteRecordsPartitionResult", (0, 32767), None, None, -1, (), False, True),
        )
