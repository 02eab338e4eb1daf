"""AlterReplicaLogDirs, API key 34. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct
from barnabas.protocol.types import Part


class AlterReplicaLogDirsRequest(RequestMessage, kw_only=True):
    """AlterReplicaLogDirsRequest: versions 1 to 2, flexible from 2."""

    dirs: list[AlterReplicaLogDirsRequest.AlterReplicaLogDir] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("dirs", "[]AlterReplicaLogDir", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "AlterReplicaLogDirsRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (1, 2)
    FLEXIBLE_FROM: ClassVar[int | None] = 2
    API_KEY: ClassVar[ApiKey] = ApiKey.ALTER_REPLICA_LOG_DIRS

    class AlterReplicaLogDirTopic(Struct, kw_only=True):
        """A struct of AlterReplicaLogDirsRequest."""

        name: str = ""
        partitions: list[int] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("name", "string", (0, 32767), None, None, -1, "", False, True),
            ("partitions", "[]int32", (0, 32767), None, None, -1, (), False, True),
        )

    class AlterReplicaLogDir(Struct, kw_only=True):
        """A struct of AlterReplicaLogDirsRequest."""

        path: str = ""
        topics: list[AlterReplicaLogDirsRequest.AlterReplicaLogDirTopic] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("path", "string", (0, 32767), None, None, -1, "", False, True),
            ("topics", "[]AlterReplicaLogDirTopic", (0, 32767), None, None, -1, (), False, True),
        )


class AlterReplicaLogDirsResponse(ResponseMessage, kw_only=True):
    """AlterReplicaLogDirsResponse: versions 1 to 2, flexible from 2."""

    throttle_time_ms: int = 0
    results: list[AlterReplicaLogDirsResponse.AlterReplicaLogDirTopicResult] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("throttle_time_ms", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("results", "[]AlterReplicaLogDirTopicResult", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "AlterReplicaLogDirsResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (1, 2)
    FLEXIBLE_FROM: ClassVar[int | None] = 2
    API_KEY: ClassVar[ApiKey] = ApiKey.ALTER_REPLICA_LOG_DIRS

    class AlterReplicaLogDirPartitionResult(Struct, kw_only=True):
        """A struct of AlterReplicaLogDirsResponse."""

        partition_index: int = 0
        error_code: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("partition_index", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
        )

    class AlterReplicaLogDirTopicResult(Struct, kw_only=True):
        """A struct of AlterReplicaLogDirsResponse."""

        topic_name: str = ""
        partitions: list[AlterReplicaLogDirsResponse.AlterReplicaLogDirPartitionResult] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic_name", "string", (0, 32767), None, None, -1, "", False, True),
            ("partitions", "[]AlterReplicaLogDirPartitionResult", (0, 32767), None, None, -1, (), False, True),
        )
