"""ElectLeaders, API key 43. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct
from barnabas.protocol.types import Part


class ElectLeadersRequest(RequestMessage, kw_only=True):
    """ElectLeadersRequest: versions 0 to 2, flexible from 2."""

    election_type: int = 0
    topic_partitions: list[ElectLeadersRequest.TopicPartitions] | None = []
    timeout_ms: int = 60000

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("election_type", "int8", (1, 32767), None, None, -1, 0, False, True),
        ("topic_partitions", "[]TopicPartitions", (0, 32767), (0, 32767), None, -1, (), False, True),
        ("timeout_ms", "int32", (0, 32767), None, None, -1, 60000, False, True),
    )
    NAME: ClassVar[str] = "ElectLeadersRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 2)
    FLEXIBLE_FROM: ClassVar[int | None] = 2
    API_KEY: ClassVar[ApiKey] = ApiKey.ELECT_LEADERS

    class TopicPartitions(Struct, kw_only=True):
        """A struct of ElectLeadersRequest."""

        topic: str = ""
        partitions: list[int] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic", "string", (0, 32767), None, None, -1, "", False, True),
            ("partitions", "[]int32", (0, 32767), None, None, -1, (), False, True),
        )


class ElectLeadersResponse(ResponseMessage, kw_only=True):
    """ElectLeadersResponse: versions 0 to 2, flexible from 2."""

    throttle_time_ms: int = 0
    error_code: int = 0
    replica_election_results: list[ElectLeadersResponse.ReplicaElectionResult] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("throttle_time_ms", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("error_code", "int16", (1, 32767), None, None, -1, 0, False, True),
        ("replica_election_results", "[]ReplicaElectionResult", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "ElectLeadersResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 2)
    FLEXIBLE_FROM: ClassVar[int | None] = 2
    API_KEY: ClassVar[ApiKey] = ApiKey.ELECT_LEADERS

    class PartitionResult(Struct, kw_only=True):
        """A struct of ElectLeadersResponse."""

        partition_id: int = 0
        error_code: int = 0
        error_message: str | None = ""

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("partition_id", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
            ("error_message", "string", (0, 32767), (0, 32767), None, -1, "", False, True),
        )

    class ReplicaElectionResult(Struct, kw_only=True):
        """A struct of ElectLeadersResponse."""

        topic: str = ""
        partition_result: list[ElectLeadersResponse.PartitionResult] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic", "string", (0, 32767), None, None, -1, "", False, True),
            ("partition_result", "[]PartitionResult", (0, 32767), None, None, -1, (), False, True),
        )
