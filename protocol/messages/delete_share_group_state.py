"""DeleteShareGroupState, API key 86. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct
from barnabas.protocol.types import Part, ZERO_UUID


class DeleteShareGroupStateRequest(RequestMessage, kw_only=True):
    """DeleteShareGroupStateRequest: version 0, flexible from 0."""

    group_id: str = ""
    topics: list[DeleteShareGroupStateRequest.DeleteStateData] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("group_id", "string", (0, 32767), None, None, -1, "", False, True),
        ("topics", "[]DeleteStateData", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "DeleteShareGroupStateRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 0)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.DELETE_SHARE_GROUP_STATE

    class PartitionData(Struct, kw_only=True):
        """A struct of DeleteShareGroupStateRequest."""

        partition: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("partition", "int32", (0, 32767), None, None, -1, 0, False, True),
        )

    class DeleteStateData(Struct, kw_only=True):
        """A struct of DeleteShareGroupStateRequest."""

        topic_id: bytes = ZERO_UUID
        partitions: list[DeleteShareGroupStateRequest.PartitionData] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic_id", "uuid", (0, 32767), None, None, -1, ZERO_UUID, False, True),
            ("partitions", "[]PartitionData", (0, 32767), None, None, -1, (), False, True),
        )


class DeleteShareGroupStateResponse(ResponseMessage, kw_only=True):
    """DeleteShareGroupStateResponse: version 0, flexible from 0."""

    results: list[DeleteShareGroupStateResponse.DeleteStateResult] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("results", "[]DeleteStateResult", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "DeleteShareGroupStateResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 0)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.DELETE_SHARE_GROUP_STATE

    class PartitionResult(Struct, kw_only=True):
        """A struct of DeleteShareGroupStateResponse."""

        partition: int = 0
        error_code: int = 0
        error_message: str | None = None

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("partition", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
            ("error_message", "string", (0, 32767), (0, 32767), None, -1, None, False, True),
        )

    class DeleteStateResult(Struct, kw_only=True):
        """A struct of DeleteShareGroupStateResponse."""

        topic_id: bytes = ZERO_UUID
        partitions: list[DeleteShareGroupStateResponse.PartitionResult] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic_id", "uuid", (0, 32767), None, None, -1, ZERO_UUID, False, True),
            ("partitions", "[]PartitionResult", (0, 32767), None, None, -1, (), False, True),
        )
