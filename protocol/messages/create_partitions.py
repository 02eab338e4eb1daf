"""CreatePartitions, API key 37. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct
from barnabas.protocol.types import Part


class CreatePartitionsRequest(RequestMessage, kw_only=True):
    """CreatePartitionsRequest: versions 0 to 3, flexible from 2."""

    topics: list[CreatePartitionsRequest.CreatePartitionsTopic] = []
    timeout_ms: int = 0
    validate_only: bool = False

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("topics", "[]CreatePartitionsTopic", (0, 32767), None, None, -1, (), False, True),
        ("timeout_ms", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("validate_only", "bool", (0, 32767), None, None, -1, False, False, True),
    )
    NAME: ClassVar[str] = "CreatePartitionsRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 3)
    FLEXIBLE_FROM: ClassVar[int | None] = 2
    API_KEY: ClassVar[ApiKey] = ApiKey.CREATE_PARTITIONS

    class CreatePartitionsAssignment(Struct, kw_only=True):
        """A struct of CreatePartitionsRequest."""

        broker_ids: list[int] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("broker_ids", "[]int32", (0, 32767), None, None, -1, (), False, True),
        )

    class CreatePartitionsTopic(Struct, kw_only=True):
        """A struct of CreatePartitionsRequest."""

        name: str = ""
        count: int = 0
        assignments: list[CreatePartitionsRequest.CreatePartitionsAssignment] | None = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("name", "string", (0, 32767), None, None, -1, "", False, True),
            ("count", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("assignments", "[]CreatePartitionsAssignment", (0, 32767), (0, 32767), None, -1, (), False, True),
        )


class CreatePartitionsResponse(ResponseMessage, kw_only=True):
    """CreatePartitionsResponse: versions 0 to 3, flexible from 2."""

    throttle_time_ms: int = 0
    results: list[CreatePartitionsResponse.CreatePartitionsTopicResult] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("throttle_time_ms", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("results", "[]CreatePartitionsTopicResult", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "CreatePartitionsResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 3)
    FLEXIBLE_FROM: ClassVar[int | None] = 2
    API_KEY: ClassVar[ApiKey] = ApiKey.CREATE_PARTITIONS

    class CreatePartitionsTopicResult(Struct, kw_only=True):
        """A struct of CreatePartitionsResponse."""

        name: str = ""
        error_code: int = 0
        error_message: str | None = None

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("name", "string", (0, 32767), None, None, -1, "", False, True),
            ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
            ("error_message", "string", (0, 32767), (0, 32767), None, -1, None, False, True),
        )
