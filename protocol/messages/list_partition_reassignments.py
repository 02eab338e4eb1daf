"""ListPartitionReassignments, API key 46. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct
from barnabas.protocol.types import Part


class ListPartitionReassignmentsRequest(RequestMessage, kw_only=True):
    """ListPartitionReassignmentsRequest: version 0, flexible from 0."""

    timeout_ms: int = 60000
    topics: list[ListPartitionReassignmentsRequest.ListPartitionReassignmentsTopics] | None = None

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("timeout_ms", "int32", (0, 32767), None, None, -1, 60000, False, True),
        ("topics", "[]ListPartitionReassignmentsTopics", (0, 32767), (0, 32767), None, -1, None, False, True),
    )
    NAME: ClassVar[str] = "ListPartitionReassignmentsRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 0)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.LIST_PARTITION_REASSIGNMENTS

    class ListPartitionReassignmentsTopics(Struct, kw_only=True):
        """A struct of ListPartitionReassignmentsRequest."""

        name: str = ""
        partition_indexes: list[int] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("name", "string", (0, 32767), None, None, -1, "", False, True),
            ("partition_indexes", "[]int32", (0, 32767), None, None, -1, (), False, True),
        )


class ListPartitionReassignmentsResponse(ResponseMessage, kw_only=True):
    """ListPartitionReassignmentsResponse: version 0, flexible from 0."""

    throttle_time_ms: int = 0
    error_code: int = 0
    error_message: str | None = ""
    topics: list[ListPartitionReassignmentsResponse.OngoingTopicReassignment] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("throttle_time_ms", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
        ("error_message", "string", (0, 32767), (0, 32767), None, -1, "", False, True),
        ("topics", "[]OngoingTopicReassignment", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "ListPartitionReassignmentsResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 0)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.LIST_PARTITION_REASSIGNMENTS

    class OngoingPartitionReassignment(Struct, kw_only=True):
        """A struct of ListPartitionReassignmentsResponse."""

        partition_index: int = 0
        replicas: list[int] = []
        adding_replicas: list[int] = []
        removing_replicas: list[int] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("partition_index", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("replicas", "[]int32", (0, 32767), None, None, -1, (), False, True),
            ("adding_replicas", "[]int32", (0, 32767), None, None, -1, (), False, True),
            ("removing_replicas", "[]int32", (0, 32767), None, None, -1, (), False, True),
        )

    class OngoingTopicReassignment(Struct, kw_only=True):
        """A struct of ListPartitionReassignmentsResponse."""

        name: str = ""
        partitions: list[ListPartitionReassignmentsResponse.OngoingPartitionReassignment] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("name", "string", (0, 32767), None, None, -1, "", False, True),
            ("partitions", "[]OngoingPartitionReassignment", (0, 32767), None, None, -1, (), False, True),
        )
