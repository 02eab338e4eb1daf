"""InitializeShareGroupState, API key 83. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct
from barnabas.protocol.types import Part, ZERO_UUID


class InitializeShareGroupStateRequest(RequestMessage, kw_only=True):
    """InitializeShareGroupStateRequest: version 0, flexible from 0."""

    group_id: str = ""
    topics: list[InitializeShareGroupStateRequest.InitializeStateData] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("group_id", "string", (0, 32767), None, None, -1, "", False, True),
        ("topics", "[]InitializeStateData", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "InitializeShareGroupStateRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 0)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.INITIALIZE_SHARE_GROUP_STATE

    class PartitionData(Struct, kw_only=True):
        """A struct of InitializeShareGroupStateRequest."""

        partition: int = 0
        state_epoch: int = 0
        start_offset: int = 0
        finished: list[int] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("partition", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("state_epoch", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("start_offset", "int64", (0, 32767), None, None, -1, 0, False, True),
            ("finished", "[]int64", (0, 32767), None, (0, 32767), 10000, (), True, True),
        )

    class InitializeStateData(Struct, kw_only=True):
        """A struct of InitializeShareGroupStateRequest."""

        topic_id: bytes = ZERO_UUID
        partitions: list[InitializeShareGroupStateRequest.PartitionData] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic_id", "uuid", (0, 32767), None, None, -1, ZERO_UUID, False, True),
            ("partitions", "[]PartitionData", (0, 32767), None, None, -1, (), False, True),
        )


class InitializeShareGroupStateResponse(ResponseMessage, kw_only=True):
    """InitializeShareGroupStateResponse: version 0, flexible from 0."""

    results: list[InitializeShareGroupStateResponse.InitializeStateResult] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("results", "[]InitializeStateResult", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "InitializeShareGroupStateResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 0)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.INITIALIZE_SHARE_GROUP_STATE

    class PartitionResult(Struct, kw_only=True):
        """A struct of InitializeShareGroupStateResponse."""

        partition: int = 0
        error_code: int = 0
        error_message: str | None = None

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("partition", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
            ("error_message", "string", (0, 32767), (0, 32767), None, -1, None, False, True),
        )

    class InitializeStateResult(Struct, kw_only=True):
        """A struct of InitializeShareGroupStateResponse."""

        topic_id: bytes = ZERO_UUID
        partitions: list[InitializeShareGroupStateResponse.PartitionResult] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic_id", "uuid", (0, 32767), None, None, -1, ZERO_UUID, False, True),
            ("partitions", "[]PartitionResult", (0, 32767), None, None, -1, (), False, True),
        )
