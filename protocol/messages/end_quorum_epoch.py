"""EndQuorumEpoch, API key 54. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct
from barnabas.protocol.types import Part, ZERO_UUID


class EndQuorumEpochRequest(RequestMessage, kw_only=True):
    """EndQuorumEpochRequest: versions 0 to 1, flexible from 1."""

    cluster_id: str | None = None
    topics: list[EndQuorumEpochRequest.TopicData] = []
    leader_endpoints: list[EndQuorumEpochRequest.LeaderEndpoint] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("cluster_id", "string", (0, 32767), (0, 32767), None, -1, None, False, True),
        ("topics", "[]TopicData", (0, 32767), None, None, -1, (), False, True),
        ("leader_endpoints", "[]LeaderEndpoint", (1, 32767), None, None, -1, (), True, True),
    )
    NAME: ClassVar[str] = "EndQuorumEpochRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 1)
    FLEXIBLE_FROM: ClassVar[int | None] = 1
    API_KEY: ClassVar[ApiKey] = ApiKey.END_QUORUM_EPOCH

    class ReplicaInfo(Struct, kw_only=True):
        """A struct of EndQuorumEpochRequest."""

        candidate_id: int = 0
        candidate_directory_id: bytes = ZERO_UUID

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("candidate_id", "int32", (1, 32767), None, None, -1, 0, False, True),
            ("candidate_directory_id", "uuid", (1, 32767), None, None, -1, ZERO_UUID, False, True),
        )

    class PartitionData(Struct, kw_only=True):
        """A struct of EndQuorumEpochRequest."""

        partition_index: int = 0
        leader_id: int = 0
        leader_epoch: int = 0
        preferred_successors: list[int] = []
        preferred_candidates: list[EndQuorumEpochRequest.ReplicaInfo] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("partition_index", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("leader_id", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("leader_epoch", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("preferred_successors", "[]int32", (0, 0), None, None, -1, (), True, True),
            ("preferred_candidates", "[]ReplicaInfo", (1, 32767), None, None, -1, (), True, True),
        )

    class TopicData(Struct, kw_only=True):
        """A struct of EndQuorumEpochRequest."""

        topic_name: str = ""
        partitions: list[EndQuorumEpochRequest.PartitionData] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic_name", "string", (0, 32767), None, None, -1, "", False, True),
            ("partitions", "[]PartitionData", (0, 32767), None, None, -1, (), False, True),
        )

    class LeaderEndpoint(Struct, kw_only=True):
        """A struct of EndQuorumEpochRequest."""

        name: str = ""
        host: str = ""
        port: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("name", "string", (1, 32767), None, None, -1, "", False, True),
            ("host", "string", (1, 32767), None, None, -1, "", False, True),
            ("port", "uint16", (1, 32767), None, None, -1, 0, False, True),
        )


class EndQuorumEpochResponse(ResponseMessage, kw_only=True):
    """EndQuorumEpochResponse: versions 0 to 1, flexible from 1."""

    error_code: int = 0
    topics: list[EndQuorumEpochResponse.TopicData] = []
    node_endpoints: list[EndQuorumEpochResponse.NodeEndpoint] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
        ("topics", "[]TopicData", (0, 32767), None, None, -1, (), False, True),
        ("node_endpoints", "[]NodeEndpoint", (1, 32767), None, (1, 32767), 0, (), False, True),
    )
    NAME: ClassVar[str] = "EndQuorumEpochResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 1)
    FLEXIBLE_FROM: ClassVar[int | None] = 1
    API_KEY: ClassVar[ApiKey] = ApiKey.END_QUORUM_EPOCH

    class PartitionData(Struct, kw_only=True):
        """A struct of EndQuorumEpochResponse."""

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
        """A struct of EndQuorumEpochResponse."""

        topic_name: str = ""
        partitions: list[EndQuorumEpochResponse.PartitionData] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic_name", "string", (0, 32767), None, None, -1, "", False, True),
            ("partitions", "[]PartitionData", (0, 32767), None, None, -1, (), False, True),
        )

    class NodeEndpoint(Struct, kw_only=True):
        """A struct of EndQuorumEpochResponse."""

        node_id: int = 0
        host: str = ""
        port: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("node_id", "int32", (1, 32767), None, None, -1, 0, False, True),
            ("host", "string", (1, 32767), None, None, -1, "", False, True),
            ("port", "uint16", (1, 32767), None, None, -1, 0, False, True),
        )
