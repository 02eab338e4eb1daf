"""BeginQuorumEpoch, API key 53. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct
from barnabas.protocol.types import Part, ZERO_UUID


class BeginQuorumEpochRequest(RequestMessage, kw_only=True):
    """BeginQuorumEpochRequest: versions 0 to 1, flexible from 1."""

    cluster_id: str | None = None
    voter_id: int = -1
    topics: list[BeginQuorumEpochRequest.TopicData] = []
    leader_endpoints: list[BeginQuorumEpochRequest.LeaderEndpoint] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("cluster_id", "string", (0, 32767), (0, 32767), None, -1, None, False, True),
        ("voter_id", "int32", (1, 32767), None, None, -1, -1, True, True),
        ("topics", "[]TopicData", (0, 32767), None, None, -1, (), False, True),
        ("leader_endpoints", "[]LeaderEndpoint", (1, 32767), None, None, -1, (), True, True),
    )
    NAME: ClassVar[str] = "BeginQuorumEpochRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 1)
    FLEXIBLE_FROM: ClassVar[int | None] = 1
    API_KEY: ClassVar[ApiKey] = ApiKey.BEGIN_QUORUM_EPOCH

    class PartitionData(Struct, kw_only=True):
        """A struct of BeginQuorumEpochRequest."""

        partition_index: int = 0
        voter_directory_id: bytes = ZERO_UUID
        leader_id: int = 0
        leader_epoch: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("partition_index", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("voter_directory_id", "uuid", (1, 32767), None, None, -1, ZERO_UUID, True, True),
            ("leader_id", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("leader_epoch", "int32", (0, 32767), None, None, -1, 0, False, True),
        )

    class TopicData(Struct, kw_only=True):
        """A struct of BeginQuorumEpochRequest."""

        topic_name: str = ""
        partitions: list[BeginQuorumEpochRequest.PartitionData] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic_name", "string", (0, 32767), None, None, -1, "", False, True),
            ("partitions", "[]PartitionData", (0, 32767), None, None, -1, (), False, True),
        )

    class LeaderEndpoint(Struct, kw_only=True):
        """A struct of BeginQuorumEpochRequest."""

        name: str = ""
        host: str = ""
        port: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("name", "string", (1, 32767), None, None, -1, "", False, True),
            ("host", "string", (1, 32767), None, None, -1, "", False, True),
            ("port", "uint16", (1, 32767), None, None, -1, 0, False, True),
        )


class BeginQuorumEpochResponse(ResponseMessage, kw_only=True):
    """BeginQuorumEpochResponse: versions 0 to 1, flexible from 1."""

    error_code: int = 0
    topics: list[BeginQuorumEpochResponse.TopicData] = []
    node_endpoints: list[BeginQuorumEpochResponse.NodeEndpoint] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
        ("topics", "[]TopicData", (0, 32767), None, None, -1, (), False, True),
        ("node_endpoints", "[]NodeEndpoint", (1, 32767), None, (1, 32767), 0, (), False, True),
    )
    NAME: ClassVar[str] = "BeginQuorumEpochResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 1)
    FLEXIBLE_FROM: ClassVar[int | None] = 1
    API_KEY: ClassVar[ApiKey] = ApiKey.BEGIN_QUORUM_EPOCH

    class PartitionData(Struct, kw_only=True):
        """A struct of BeginQuorumEpochResponse."""

        partition_index: int = 0
        error_code: int = 0
        leader_id: int = 0
        leader_epoch: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("partition_index", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
            ("leader_id", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("leader_epoch", "int32", (0, 32767), None, None, -1, 0, False, True),
        )

    class TopicData(Struct, kw_only=True):
        """A struct of BeginQuorumEpochResponse."""

        topic_name: str = ""
        partitions: list[BeginQuorumEpochResponse.PartitionData] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic_name", "string", (0, 32767), None, None, -1, "", False, True),
            ("partitions", "[]PartitionData", (0, 32767), None, None, -1, (), False, True),
        )

    class NodeEndpoint(Struct, kw_only=True):
        """A struct of BeginQuorumEpochResponse."""

        node_id: int = 0
        host: str = ""
        port: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("node_id", "int32", (1, 32767), None, None, -1, 0, False, True),
            ("host", "string", (1, 32767), None, None, -1, "", False, True),
            ("port", "uint16", (1, 32767), None, None, -1, 0, False, True),
        )
