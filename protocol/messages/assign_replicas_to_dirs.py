"""AssignReplicasToDirs, API key 73. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct
from barnabas.protocol.types import Part, ZERO_UUID


class AssignReplicasToDirsRequest(RequestMessage, kw_only=True):
    """AssignReplicasToDirsRequest: version 0, flexible from 0."""

    broker_id: int = 0
    broker_epoch: int = -1
    directories: list[AssignReplicasToDirsRequest.DirectoryData] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("broker_id", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("broker_epoch", "int64", (0, 32767), None, None, -1, -1, False, True),
        ("directories", "[]DirectoryData", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "AssignReplicasToDirsRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 0)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.ASSIGN_REPLICAS_TO_DIRS

    class PartitionData(Struct, kw_only=True):
        """A struct of AssignReplicasToDirsRequest."""

        partition_index: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("partition_index", "int32", (0, 32767), None, None, -1, 0, False, True),
        )

    class TopicData(Struct, kw_only=True):
        """A struct of AssignReplicasToDirsRequest."""

        topic_id: bytes = ZERO_UUID
        partitions: list[AssignReplicasToDirsRequest.PartitionData] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic_id", "uuid", (0, 32767), None, None, -1, ZERO_UUID, False, True),
            ("partitions", "[]PartitionData", (0, 32767), None, None, -1, (), False, True),
        )

    class DirectoryData(Struct, kw_only=True):
        """A struct of AssignReplicasToDirsRequest."""

        id: bytes = ZERO_UUID
        topics: list[AssignReplicasToDirsRequest.TopicData] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("id", "uuid", (0, 32767), None, None, -1, ZERO_UUID, False, True),
            ("topics", "[]TopicData", (0, 32767), None, None, -1, (), False, True),
        )


class AssignReplicasToDirsResponse(ResponseMessage, kw_only=True):
    """AssignReplicasToDirsResponse: version 0, flexible from 0."""

    throttle_time_ms: int = 0
    error_code: int = 0
    directories: list[AssignReplicasToDirsResponse.DirectoryData] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("throttle_time_ms", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
        ("directories", "[]DirectoryData", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "AssignReplicasToDirsResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 0)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.ASSIGN_REPLICAS_TO_DIRS

    class PartitionData(Struct, kw_only=True):
        """A struct of AssignReplicasToDirsResponse."""

        partition_index: int = 0
        error_code: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("partition_index", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
        )

    class TopicData(Struct, kw_only=True):
        """A struct of AssignReplicasToDirsResponse."""

        topic_id: bytes = ZERO_UUID
        partitions: list[AssignReplicasToDirsResponse.PartitionData] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic_id", "uuid", (0, 32767), None, None, -1, ZERO_UUID, False, True),
            ("partitions", "[]PartitionData", (0, 32767), None, None, -1, (), False, True),
        )

    class DirectoryData(Struct, kw_only=True):
        """A struct of AssignReplicasToDirsResponse."""

        id: bytes = ZERO_UUID
        topics: list[AssignReplicasToDirsResponse.TopicData] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("id", "uuid", (0, 32767), None, None, -1, ZERO_UUID, False, True),
            ("topics", "[]TopicData", (0, 32767), None, None, -1, (), False, True),
        )
