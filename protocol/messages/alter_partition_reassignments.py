"""AlterPartitionReassignments, API key 45. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct
from barnabas.protocol.types import Part


class AlterPartitionReassignmentsRequest(RequestMessage, kw_only=True):
    """AlterPartitionReassignmentsRequest: versions 0 to 1, flexible from 0."""

    timeout_ms: int = 60000
    allow_replication_factor_change: bool = True
    topics: list[AlterPartitionReassignmentsRequest.ReassignableTopic] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("timeout_ms", "int32", (0, 32767), None, None, -1, 60000, False, True),
        ("allow_replication_factor_change", "bool", (1, 32767), None, None, -1, True, False, True),
        ("topics", "[]ReassignableTopic", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "AlterPartitionReassignmentsRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 1)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.ALTER_PARTITION_REASSIGNMENTS

    class ReassignablePartition(Struct, kw_only=True):
        """A struct of AlterPartitionReassignmentsRequest."""

        partition_index: int = 0
        replicas: list[int] | None = None

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("partition_index", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("replicas", "[]int32", (0, 32767), (0, 32767), None, -1, None, False, True),
        )

    class ReassignableTopic(Struct, kw_only=True):
        """A struct of AlterPartitionReassignmentsRequest."""

        name: str = ""
        partitions: list[AlterPartitionReassignmentsRequest.ReassignablePartition] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("name", "string", (0, 32767), None, None, -1, "", False, True),
            ("partitions", "[]ReassignablePartition", (0, 32767), None, None, -1, (), False, True),
        )


class AlterPartitionReassignmentsResponse(ResponseMessage, kw_only=True):
    """AlterPartitionReassignmentsResponse: versions 0 to 1, flexible from 0."""

    throttle_time_ms: int = 0
    allow_replication_factor_change: bool = True
    error_code: int = 0
    error_message: str | None = ""
    responses: list[AlterPartitionReassignmentsResponse.ReassignableTopicResponse] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("throttle_time_ms", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("allow_replication_factor_change", "bool", (1, 32767), None, None, -1, True, True, True),
        ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
        ("error_message", "string", (0, 32767), (0, 32767), None, -1, "", False, True),
        ("responses", "[]ReassignableTopicResponse", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "AlterPartitionReassignmentsResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 1)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.ALTER_PARTITION_REASSIGNMENTS

    class ReassignablePartitionResponse(Struct, kw_only=True):
        """A struct of AlterPartitionReassignmentsResponse."""

        partition_index: int = 0
        error_code: int = 0
        error_message: str | None = ""

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("partition_index", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
            ("error_message", "string", (0, 32767), (0, 32767), None, -1, "", False, True),
        )

    class ReassignableTopicResponse(Struct, kw_only=True):
        """A struct of AlterPartitionReassignmentsResponse."""

        name: str = ""
        partitions: list[AlterPartitionReassignmentsResponse.ReassignablePartitionResponse] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("name", "string", (0, 32767), None, None, -1, "", False, True),
            ("partitions", "[]ReassignablePartitionResponse", (0, 32767), None, None, -1, (), False, True),
        )
